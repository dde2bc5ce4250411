#include "tests/sim/cluster/operator.h"

#include "client/core/session/master_client.h"
#include "proto/group.pb.h"
#include "tests/sim/workloads/workload.h"

namespace picket::sim {
namespace {

constexpr Nanos kMaintenance = 10min;
constexpr Nanos kPause = 2s;

}  // namespace

void Operator::Want(ServerId server, Action action) {
  Wish& wish = wishes_[server];
  // The end of a long fault comes after all were taken back, perhaps in the last moment of the run.
  if (action == proto::ServerAdminRequest::RECOMMISSION && wish.action == action) return;
  wish.action = action;
  wish.granted = false;
  if (std::exchange(wish.asking, true)) return;
  desk_->Spawn(Ask(this, server));
}

void Operator::TakeBack() {
  for (const auto& [server, wish] : wishes_) Want(server, proto::ServerAdminRequest::RECOMMISSION);
}

bool Operator::done() const {
  return std::ranges::none_of(wishes_, [](const auto& wish) { return wish.second.asking; });
}

bool Operator::MayBeOut(ServerId server) const {
  const auto wish = wishes_.find(server);
  return wish != wishes_.end() && (wish->second.asking || wish->second.action != proto::ServerAdminRequest::RECOMMISSION);
}

FileSystemOptions Operator::ClientOptions() const {
  FileSystemOptions options;
  options.master = master_;
  options.user = options.group = "sim";  // a superuser of Cluster
  return options;
}

void Operator::FailOver(uint32_t epoch) { desk_->Spawn(AskToResign(this, epoch)); }

Task<> Operator::AskToResign(Operator* self, uint32_t epoch) {
  FileSystem fs(*self->desk_, self->ClientOptions());
  proto::FailoverRequest request;
  request.set_epoch(epoch);
  (void)co_await fs.master().Read<proto::FailoverResponse>(proto::FAILOVER, request, self->desk_->Now() + kPause);
}

Task<> Operator::Ask(Operator* self, ServerId server) {
  FileSystem fs(*self->desk_, self->ClientOptions());
  Wish& wish = self->wishes_[server];
  while (!wish.granted) {
    const Action action = wish.action;
    proto::ServerAdminRequest request;
    request.set_action(action);
    request.set_server(ToString(server));
    request.set_maintenance_ms(static_cast<uint64_t>(kMaintenance / 1ms));
    auto answer = co_await fs.admin().ServerAdmin(request);
    // Taken back it must be. What else is refused, as the last ones that may leave are, stays as it is.
    const bool settled = answer || (action != proto::ServerAdminRequest::RECOMMISSION && !FaultsExplain(answer.error().code));
    wish.granted = settled && wish.action == action;
    if (!settled) co_await self->desk_->Sleep(kPause);
  }
  wish.asking = false;
}

}  // namespace picket::sim
