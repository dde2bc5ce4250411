// Who has a volume: its attachments, and the grants in its guard's row (I1001, I1002). The model is
// tests/model/features/volume_model.h.
//
// 1. Unless the volume is shared, it has at most one grant and one attachment, and that is the grant's if there is one.
// 2. An attachment is added only when the one before it has been released, so its files are recovered.
// 3. Each step judges the request anew, because the grant may have ended during a wait.
// Runs on the master's executor.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "master/metadata/txn/change.h"
#include "master/writing/attachments/attachment_table.h"
#include "master/writing/volumes/volume.h"
#include "proto/volumes.pb.h"

namespace picket {

class VolumeHolders {
 public:
  static constexpr int kMaxGrants = 1024;  // of a shared volume

  VolumeHolders(Env& env, Changes changes, Namespace& names, AttachmentTable& attachments)
      : env_(env), changes_(changes), names_(names), attachments_(attachments) {}

  // `row` has the connection's fingerprint, which it keeps only if its grant names that.
  Task<Result<proto::AttachResponse>> Attach(proto::AttachRequest request, record::Attachment row, Mono deadline);
  Task<Result<proto::VolumeResponse>> Grant(proto::VolumeRequest request, Mono deadline);
  // Returns when the attachments with that ID have been released.
  Task<Result<proto::VolumeResponse>> Revoke(proto::VolumeRequest request, Mono deadline);
  // kLeaseConflict if it has a grant or an attachment, and kWaitingFor while the last one is being released.
  Status CheckFree(const FoundVolume& volume) const;

 private:
  static constexpr Nanos kLongestWait = 2s;  // of one request
  static constexpr Nanos kPoll = 100ms;

  // Why a request has to wait. The batch of such a step is staged too.
  using Obstacle = std::optional<Error>;
  // Why the request may end that attachment at once; empty if it may not.
  using Replaces = std::function<std::string(const record::Attachment&)>;

  // Repeats `step`, which sets the response or returns an obstacle.
  template <class Response, class Request>
  Task<Result<Response>> Await(const Request& request, proto::Method method, Mono deadline, bool will_wait,
                               std::function<Result<Obstacle>(Batch*, Response*)> step);
  Result<Obstacle> TryAttach(const proto::AttachRequest& request, record::Attachment row, Batch* batch,
                             proto::AttachResponse* response);
  // Returns whether the claim has the newest outside token.
  Result<bool> JudgeClaim(const proto::AttachRequest& request, const record::Attachment& row, const FoundVolume& volume,
                          Batch* batch) const;
  Result<Obstacle> TryGrant(const proto::VolumeRequest& request, Batch* batch);
  Result<proto::VolumeResponse> EndGrant(const proto::VolumeRequest& request, Batch* batch);
  // Ends the attachments that yield to the request.
  Obstacle Vacate(const FoundVolume& volume, const Replaces& replaces, Batch* batch);
  Error HeldBy(const FoundVolume& volume, const AttachmentTable::Attachment& holder) const;
  Mono EndOfWait(Mono deadline) const;

  Env& env_;
  const Changes changes_;
  Namespace& names_;
  AttachmentTable& attachments_;
};

}  // namespace picket
