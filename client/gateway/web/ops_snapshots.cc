#include <fmt/format.h>
#include "client/gateway/base/snapshots.h"
#include "client/gateway/web/json.h"
#include "client/gateway/web/web_call.h"

namespace picket::gateway {
namespace {
Task<Status> CreateSnapshotOp(WebCall& call) {
  const auto path = co_await CreateSnapshot(call.actor, call.url.Text("snapshotname"));
  co_return path ? call.Json(fmt::format(R"({{"Path":{}}})", JsonString(*path))) : Fail(path.error());
}

Task<Status> DeleteSnapshotOp(WebCall& call) {
  const std::string name = call.url.Required("snapshotname");
  PICKET_CO_TRY(call.url.problem());
  co_return call.Done(co_await DeleteSnapshot(call.actor, name));
}

// Every directory allows snapshots.
Task<Status> AllowSnapshotOp(WebCall& call) {
  proto::FileStatus status;
  co_return call.Done(co_await Stat(call.actor, &status));
}

}  // namespace
void AddSnapshotOperations(WebOperations* operations) {
  using enum WebOperation::Conditions;
  operations->insert({
      {"createsnapshot", {"PUT", CreateSnapshotOp, kRefused}},
      {"deletesnapshot", {"DELETE", DeleteSnapshotOp, kRefused}},
      {"allowsnapshot", {"PUT", AllowSnapshotOp}},
  });
}
}  // namespace picket::gateway
