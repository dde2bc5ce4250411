#include "client/gateway/base/snapshots.h"
#include <fmt/format.h>
#include <algorithm>
#include "client/gateway/base/java_exception.h"
#include "client/gateway/base/operations.h"
#include "common/base/printable.h"

namespace picket::gateway {
static Task<Status> ChangeSnapshot(Actor& actor, proto::SnapshotRequest::Action action, std::string name,
                                   proto::SnapshotResponse* response) {
  PICKET_CO_TRY(CheckText("the snapshot name", name));
  proto::SnapshotRequest request;
  request.set_action(action);
  request.set_path(actor.path);
  request.set_name(std::move(name));
  co_return co_await AsStatus(actor.fs.Snapshot(request), response);
}

Task<Result<std::string>> CreateSnapshot(Actor& actor, std::string name) {
  proto::SnapshotResponse response;
  PICKET_CO_TRY(co_await ChangeSnapshot(actor, proto::SnapshotRequest::CREATE, std::move(name), &response));
  co_return response.snapshots().empty() ? std::string() : response.snapshots(0).content();
}

Task<Status> DeleteSnapshot(Actor& actor, std::string name) {
  return ChangeSnapshot(actor, proto::SnapshotRequest::REMOVE, std::move(name), nullptr);
}

}  // namespace picket::gateway
