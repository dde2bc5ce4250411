#include "client/gateway/base/snapshots.h"
#include "client/gateway/hdfs/calls.h"

namespace picket::gateway {
namespace {
using hadoop::Empty;
using hadoop::PathAndText;
using hadoop::Text;
Task<Status> CreateSnapshotCall(Actor& actor, const PathAndText& request, Text* response) {
  PICKET_CO_TRY(actor.About(request.path()));
  auto path = co_await CreateSnapshot(actor, request.text());
  if (!path) co_return Fail(std::move(path).error());
  response->set_value(std::move(*path));
  co_return Status();
}

Task<Status> DeleteSnapshotCall(Actor& actor, const PathAndText& request, Empty*) {
  PICKET_CO_TRY(actor.About(request.path()));
  co_return co_await DeleteSnapshot(actor, request.text());
}

// Every directory allows snapshots.
Task<Status> AllowSnapshotCall(Actor& actor, const Text& request, Empty*) {
  PICKET_CO_TRY(actor.About(request.value()));
  proto::FileStatus status;
  co_return co_await Stat(actor, &status);
}

}  // namespace
void AddSnapshotCalls(Calls* calls) {
  calls->insert({
      {"createSnapshot", CallOf<CreateSnapshotCall>(kMutates)},
      {"deleteSnapshot", CallOf<DeleteSnapshotCall>(kMutates)},
      {"allowSnapshot", CallOf<AllowSnapshotCall>()},
  });
}
}  // namespace picket::gateway
