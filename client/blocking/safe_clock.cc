// The library's call for AGE_CLOCK.
#include "client/blocking/name_calls.h"
#include "proto/operations.pb.h"

namespace picket::client {
namespace {

Task<picket::Result<proto::AgeClockResponse>> CallAgeClock(FileSystem* files, ClockAction action) {
  const bool accepts = action != ClockAction::kShow;
  proto::AgeClockRequest request;
  request.set_action(accepts ? proto::AgeClockRequest::ACCEPT : proto::AgeClockRequest::SHOW);
  request.set_force(action == ClockAction::kForceAccept);
  co_return co_await files->ChangeIf<proto::AgeClockResponse>(accepts, proto::AGE_CLOCK, request);
}

}  // namespace

Result<ClockStatus> NameCalls::SafeClock(ClockAction action) {
  const auto call = [action](FileSystem& files) { return CallAgeClock(&files, action); };
  PICKET_ASSIGN(response, Call<proto::AgeClockResponse>(call));
  ClockStatus status{.master_ns = response.wall_ns(),
                     .safe_ns = response.safe_ns(),
                     .hosts = response.hosts(),
                     .agreeing_hosts = response.agreeing_hosts(),
                     .moved_ns = response.moved_ns()};
  if (response.has_accepted_in_ms()) status.accepted_in_ms = response.accepted_in_ms();
  return status;
}

}  // namespace picket::client
