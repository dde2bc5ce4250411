#include "tests/sim/cluster/operator.h"

#include "client/core/file_system.h"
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

Task<> Operator::Ask(Operator* self, ServerId server) {
  FileSystemOptions options;
  options.master = self->master_;
  options.user = options.group = "sim";  // a superuser of Cluster
  FileSystem fs(*self->desk_, options);
  Wish& wish = self->wishes_[server];
  while (!wish.granted) {
    const Action action = wish.action;
    proto::ServerAdminRequest request;
    request.set_action(action);
    request.set_server(ToString(server));
    request.set_maintenance_ms(static_cast<uint64_t>(kMaintenance / 1ms));
    auto answer = co_await fs.ServerAdmin(request);
    // Taken back it must be. What else is refused, as the last ones that may leave are, stays as it is.
    const bool settled = answer || (action != proto::ServerAdminRequest::RECOMMISSION && !FaultsExplain(answer.error().code));
    wish.granted = settled && wish.action == action;
    if (!settled) co_await self->desk_->Sleep(kPause);
  }
  wish.asking = false;
}

}  // namespace picket::sim
