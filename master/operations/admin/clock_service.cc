#include "master/operations/admin/clock_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "common/base/clock_offset.h"
#include "common/base/mutation.h"
#include "common/base/utc_time.h"
#include "master/metadata/namespace/access/access.h"

namespace picket {
namespace {

// Of the servers on one host, the greatest counts.
enum class ClockVote : uint8_t { kSilent, kAgrees, kDisagrees };

}  // namespace

void ClockService::Register(RpcServer* server) {
  server->Handle<proto::AGE_CLOCK>([this](auto request, Mono) {
    if (request.action() != proto::AgeClockRequest::ACCEPT) return Show();
    return metadata_.changes.Run<proto::AgeClockRequest, proto::AgeClockResponse>(
        std::move(request), proto::AGE_CLOCK, std::bind_front(&ClockService::Accept, this));
  });
}

void ClockService::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "the comparison of clocks",
              .effect = TaskEffect::kObserves,
              .interval = age_clock().observation_period(),
              .starts_at_once = true,
              .step = [this](const TaskContext&) { return Observe(); }});
}

ClockVotes ClockService::CountVotes() const {
  std::map<std::string, ClockVote> hosts{{advertised_.host, ClockVote::kAgrees}};
  // Absent servers count too: a wrong clock may be the reason why they cannot connect.
  for (const auto& [id, server] : known_.all()) {
    if (servers_.DutyOf(id) != Duty::kLetGo) hosts.try_emplace(server.hop().host(), ClockVote::kSilent);
  }
  for (const auto& [id, server] : servers_.all()) {
    if (servers_.LivenessOf(server) != Liveness::kLive) continue;
    const int64_t offset_ms = activity_.ClockOffsetMsOf(id);
    const bool close = offset_ms >= -kMaxClockOffsetMs && offset_ms <= kMaxClockOffsetMs;
    ClockVote& vote = hosts[server.endpoint.host];
    vote = std::max(vote, close ? ClockVote::kAgrees : ClockVote::kDisagrees);
  }
  ClockVotes votes;
  for (const auto& [host, vote] : hosts) {
    ++votes.hosts;
    if (vote == ClockVote::kAgrees) ++votes.agreeing;
    if (vote == ClockVote::kDisagrees) ++votes.disagreeing;
  }
  return votes;
}

StepResult ClockService::Observe() {
  age_clock().Observe(CountVotes());
  co_return NextStep::Idle();
}

proto::AgeClockResponse ClockService::Describe() const {
  const ClockVotes votes = CountVotes();
  proto::AgeClockResponse response;
  response.set_revision(metadata_.store.revision());
  response.set_wall_ns(age_clock().wall_ns());
  response.set_safe_ns(age_clock().safe_ns());
  response.set_hosts(votes.hosts);
  response.set_agreeing_hosts(votes.agreeing);
  if (const auto left = age_clock().TimeUntilAccepted())
    response.set_accepted_in_ms(static_cast<uint64_t>(*left / 1ms));
  return response;
}

Task<Result<proto::AgeClockResponse>> ClockService::Show() const {
  const proto::AgeClockResponse response = Describe();
  PICKET_CO_TRY(co_await metadata_.store.ReadBarrier());
  co_return response;
}

Result<proto::AgeClockResponse> ClockService::Accept(const proto::AgeClockRequest& request, Batch* batch) {
  PICKET_TRY(CheckAccess(metadata_.names, request));
  if (const ClockVotes votes = CountVotes();
      !votes.confirm() && !request.force() && !PICKET_MUTANT(age_accept_confirmed)) {
    const std::string why = fmt::format(
        "the master's clock shows {} UTC, and only {} of {} hosts agree; if it is wrong, data would be deleted early",
        FormatUtc(age_clock().wall_ns(), "%F %T"), votes.agreeing, votes.hosts);
    return Fail(Error(Code::kConflict, why)
                    .WithNextStep("set the clocks right and start the absent chunkservers, as 'picket cluster status' "
                                  "says; if the master's clock is right, use --force"));
  }
  const Nanos moved = age_clock().Accept();
  metadata_.clock_keeper.Put(batch);
  proto::AgeClockResponse response = Describe();
  response.set_moved_ns(moved.count());
  return response;
}

}  // namespace picket
