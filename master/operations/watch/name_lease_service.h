// Serves NAME_LEASE, the long poll by which a mount renews its lease and learns what to drop (name_leases.h).
//
// Leases are only in memory, so a new master does not know what mounts have cached. It refuses the requests that an
// unknown mount bases on cached names (I1025), and serves nobody while a lease of its predecessor may be running:
//
// I1026  A single master writes a row before its first lease. If it finds the row at its start, it begins no user's
//        request until the earlier leases are over.
// I1027  The master of a group gives no lease beyond its tenure, and resigns only when its leases are over. Its
//        successor therefore never waits.
// Runs on the master's executor.
#pragma once

#include <functional>
#include <optional>

#include "common/rpc/server.h"
#include "master/metadata/metadata.h"
#include "master/operations/watch/name_leases.h"

namespace picket {
namespace proto {
class NameLeaseRequest;
class NameLeaseResponse;
}  // namespace proto

class NameLeaseService {
 public:
  static constexpr Nanos kLongestWait = 10s;  // below MasterClient::kAttemptTimeout
  static constexpr Nanos kKeepRow = 1min;     // after the last lease
  static constexpr size_t kRecallsPerResponse = 1024;

  // `tenure_end` is empty for a single master.
  NameLeaseService(Env& env, Metadata& metadata, NameLeases& leases, std::function<Mono()> tenure_end);

  // REQUIRES: no earlier master serves any longer.
  Status Begin();
  void Register(RpcServer* server);
  void AddTasks(TaskRunner* tasks);

  // kConflict with kNameMoved if the request relies on the cached names of a holder that this master does not know.
  // Somebody else's holder counts as unknown. An unknown holder is removed from `caller`.
  Status Admit(const RpcRequest& request, proto::Caller* caller, const proto::MutationId* mutation);
  // How long users' requests must still wait for the leases of an earlier master.
  Nanos StartWait() const;
  // Asks all leases back, and gives none for a while. Returns when they are over.
  Task<> EndLeases();
  // The same before a stop, so that the next start need not wait.
  Task<> Leave();

 private:
  using Holder = NameLeases::Holder;

  Task<Result<RpcReply>> Poll(RpcRequest raw);
  Result<std::shared_ptr<Holder>> HolderOf(const RpcRequest& raw);
  Task<> Park(std::shared_ptr<Holder> holder, const proto::NameLeaseRequest& request, Mono until);
  bool MayLease(const Holder& holder) const;
  proto::NameLeaseResponse Respond(Holder& holder, const proto::NameLeaseRequest& request);
  void FollowRoot(Holder& holder, InodeId root);
  Task<> WriteRow();
  Task<Status> RemoveRow();
  bool HasDurableRow() const { return row_revision_ && *row_revision_ <= store_.durable_revision(); }

  Env& env_;
  MetaStore& store_;
  const Namespace& names_;
  AnswerTable& answers_;
  const Serving& serving_;
  const DutyHandle duty_;
  NameLeases& leases_;
  const std::function<Mono()> tenure_end_;
  std::optional<uint64_t> row_revision_;
  Mono row_needed_;  // when a mount last asked for a lease
  Mono earlier_leases_end_ = Mono::min();
  Mono no_leases_until_ = Mono::min();
};

}  // namespace picket
