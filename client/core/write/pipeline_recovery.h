// Pipeline recovery for every kind of writer: decides which server failed, and asks the master for a new version of
// the chunk on the others. The caller then resends whatever was not acknowledged.
// Runs on one executor, with one recovery at a time.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>

#include "client/core/session/master_client.h"
#include "client/core/session/server_health.h"
#include "client/core/write/chunk_stream.h"
#include "client/core/write/write_failure.h"
#include "client/core/write/write_patience.h"

namespace picket {

class PipelineRecovery {
 public:
  struct Writer {
    // An error ends the recovery. Checked after every wait.
    std::function<Status()> usable;
    // Adds the session's credentials and the acknowledged length to a request.
    std::function<void(proto::GrantRequest*)> complete;
    // Only for a chunk that has several writers: whether another one has sealed it.
    std::function<Task<Result<bool>>()> sealed_by_another = nullptr;
  };

  // The references must outlive this object.
  PipelineRecovery(Env& env, std::shared_ptr<MasterClient> master, ServerHealth& health, WritePatience& patience)
      : env_(env), master_(std::move(master)), health_(health), patience_(patience) {}

  // Records a failure of this pipeline, and says what follows from it.
  WriteFailure Classify(const Error& cause, const proto::WriteGrant& pipeline);
  // Names the failed server, if there is one, in the next requests for a grant; probes a silent primary first.
  // Returns that server.
  Task<std::optional<ServerId>> Blame(WriteFailure failure, proto::Hop primary);
  // Asks for a new version of `broken`'s chunk until it is granted, refused for good, or the writer's time is up.
  // Returns no grant if another writer has sealed the chunk.
  Task<Result<std::optional<proto::WriteGrant>>> Regrant(proto::WriteGrant broken, Error cause, Writer writer);
  // For a stream whose token has expired: a newly signed token for the same version. Returns none, and leaves the
  // stream broken for another cause, if it takes a new version.
  Task<Result<std::optional<proto::WriteToken>>> Refresh(std::shared_ptr<ChunkStream> stream,
                                                         std::function<Status()> usable);

  // The servers that were named since the last grant.
  const std::set<ServerId>& failed() const { return failed_; }
  void Granted() { failed_.clear(); }

 private:
  Env& env_;
  const std::shared_ptr<MasterClient> master_;
  ServerHealth& health_;
  WritePatience& patience_;
  std::set<ServerId> failed_;
};

}  // namespace picket
