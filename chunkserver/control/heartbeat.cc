#include "chunkserver/control/heartbeat.h"

#include "chunkserver/control/activity.h"
#include "common/base/clock_offset.h"
#include "common/obs/log.h"
#include "common/rpc/congestion.h"
#include "common/rpc/known_masters.h"
#include "common/rpc/retry.h"
#include "common/rpc/user_load.h"

namespace picket::cs {
namespace {

// A lost connection is noticed this soon, whatever the heartbeat interval: a master that has restarted cannot replace a
// failed primary before the other members have registered again.
constexpr Nanos kConnectionCheck = 1s;

// The master could not be reached, or did not answer: the session may well live on.
bool IsSilence(Code code) {
  return code == Code::kUnavailable || code == Code::kDeadlineExceeded || code == Code::kConnectionLost ||
         code == Code::kNotActive;
}

RetryPolicy Pauses() {
  RetryPolicy policy;
  policy.initial = Heartbeat::kFirstPause;
  policy.max = Heartbeat::kLongestPause;
  return policy;
}

}  // namespace

void Heartbeat::Complain(const Error& e) {
  // A connection's error tells nothing new each time; another code does.
  const std::string reason(CodeName(e.code));
  if (reason == complaint_) return;
  complaint_ = reason;
  const std::string text = "master " + master_.endpoint().ToString() + ": " + e.ToString() +
                           "; what is here is served meanwhile, and trying goes on";
  if (IsSilence(e.code)) {
    env_.Log(LogLevel::kWarning, text);
  } else {
    env_.Log(LogLevel::kError, text);  // an operator has to look
  }
}

void Heartbeat::LearnStandbys(const std::vector<std::string>& addresses) {
  MasterSet listed{self_.cluster, state_.mark().timeline, state_.mark().epoch.number};
  for (const std::string& address : addresses) {
    if (const auto at = ParseEndpoint(address)) listed.masters.push_back(*at);
  }
  if (!listed.masters.empty()) listed.masters.push_back(master_.endpoint());
  if (const auto& known = env_.known_masters()) known->Learn(std::move(listed), master_.endpoint());
  master_.Learn(addresses, state_.mark().epoch.number);
  standbys_.ReportTo(addresses);
}

Task<> Heartbeat::Run() {
  for (int failures = 0; !stopped_;) {
    if (DisksHaveFailed()) {
      (void)co_await stopping_.WaitFor(kConnectionCheck);
      continue;
    }
    found_ = false;
    auto session = co_await registrar_.Register();
    if (stopped_) co_return;
    if (session) {
      failures = 0;
      complaint_.clear();
      registered_ = true;
      clock_offset_ms_ = session->clock_offset_ms;
      LearnStandbys(session->standbys);
      PICKET_LOG(env_, kInfo, "registered with master {} (epoch {})", master_.endpoint().ToString(),
                 state_.mark().epoch.number);
      const Error lost = co_await BeatUntilLost(*session);
      registered_ = false;
      if (stopped_) co_return;
      PICKET_LOG(env_, kInfo, "master {}: {}; registering again", master_.endpoint().ToString(), lost.ToString());
      continue;
    }
    const Error& e = session.error();
    Complain(e);
    const Nanos pause = NextDelay(Pauses(), ++failures, env_.Random(), std::chrono::milliseconds(e.retry_after_ms));
    if (!found_) (void)co_await stopping_.WaitFor(pause);
    if (found_) failures = 0;
  }
}

Task<> Heartbeat::AwaitBeat(Nanos pause) {
  const Mono begun = env_.Now();
  while (!stopped_ && !found_) {
    const Mono due = begun + (soon_ ? std::min(pause, kSoonest) : pause);
    if (env_.Now() >= due) break;
    const bool woken = co_await stopping_.WaitFor(std::min(due - env_.Now(), kConnectionCheck));
    if (!woken && !master_.connected()) break;
  }
  soon_ = found_ = false;
}

Task<Error> Heartbeat::BeatUntilLost(MasterSession session) {
  int silent = 0;
  while (true) {
    // Beats of many servers are spread by what each adds or takes away.
    const auto tenth = static_cast<uint64_t>(session.heartbeat.count()) / 10;
    Nanos pause = session.heartbeat - Nanos(static_cast<int64_t>(env_.Random() % (tenth + 1)));
    if (silent > 0) pause = std::min(pause, NextDelay(Pauses(), silent, env_.Random()));
    co_await AwaitBeat(pause);
    if (stopped_) co_return Error(Code::kUnavailable, "stopping");
    if (told_disks_failed_ && DisksHaveFailed()) continue;
    auto answer = co_await BeatOnce(&session);
    if (stopped_) co_return Error(Code::kUnavailable, "stopping");
    if (!answer) {
      if (!IsSilence(answer.error().code)) co_return std::move(answer).error();
      ++silent;
      Complain(answer.error());
      continue;
    }
    if (silent > 0) PICKET_LOG(env_, kInfo, "master {} answers again", master_.endpoint().ToString());
    silent = 0;
    complaint_.clear();
    const Epoch epoch{answer->epoch().number(), answer->epoch().nonce()};
    if (epoch != state_.mark().epoch) {
      co_return Error(Code::kStaleEpoch, "its epoch is " + std::to_string(epoch.number) + ", the one known here is " +
                                             std::to_string(state_.mark().epoch.number));
    }
    state_.SeeRevision(epoch, answer->revision());
    LearnStandbys({answer->standbys().begin(), answer->standbys().end()});
    if (answer->has_keys()) {
      if (Status learned = verifier_.Learn(answer->keys()); !learned) co_return learned.error();
    }
    if (answer->report_again()) {
      if (Status reported = co_await registrar_.ReportAll(session.number); !reported) co_return reported.error();
    }
  }
}

Task<Result<proto::HeartbeatResponse>> Heartbeat::BeatOnce(const MasterSession* session) {
  if (on_beat_) on_beat_();
  proto::HeartbeatRequest beat;
  beat.set_server(self_.server.value);
  beat.set_session(session->number);
  beat.set_security(registrar_.options().security_number());
  beat.set_key_ring(verifier_.ring_number());
  if (!DisksHaveFailed()) *beat.mutable_space() = co_await housekeeper_.Space();
  beat.mutable_space()->MergeFrom(registrar_.options().describe_disks());
  const auto extensions = leases_.TakeExtensions();
  for (const auto& e : extensions) *beat.add_extensions() = e;
  const size_t limit = std::exchange(change_limit_, kFewChanges);
  ChangeLog::Changes changes = changes_.Take(limit);
  for (ChunkId chunk : changes.changed) {
    ReplicaPtr replica = store_.Find(chunk);
    if (!replica || replica->marks().state == ReplicaState::kNone) continue;
    *beat.add_changed() = ReplicaStore::Report(*replica, self_.incarnation);
  }
  for (ChunkId chunk : changes.removed) beat.add_removed(chunk.value);
  housekeeper_.Offer(&beat);
  for (ServerId server : pace_.TakeSlow()) beat.add_slow_servers(server.value);
  beat.set_activity(DescribeActivity(served_, store_, &changes_.refusals(), env_.Now(), clock_offset_ms_));
  Nanos congestion = Congestion::Of(env_).Confirmed(master_.endpoint(), env_.Now());
  // The master then keeps the reservations of the files that wait here.
  if (std::ranges::any_of(store_.disks(), [](const DiskPtr& disk) { return disk->queue->backlogged(); })) {
    congestion = std::max({congestion, Congestion::kMinAllowance, session->heartbeat});
  }
  beat.set_congestion_ms(static_cast<uint32_t>(congestion / 1ms));
  beat.set_limits_digest(limits_digest_);
  beat.set_beat(++beats_);
  const Mono sent = env_.Now();
  const Nanos timeout = std::clamp<Nanos>(session->heartbeat, 1s, Registrar::kCallTimeout);
  auto answer = co_await registrar_.Tell<proto::HeartbeatResponse>(proto::HEARTBEAT, beat, timeout);
  if (!answer) {
    leases_.PutBack(extensions);
    changes_.PutBack(std::move(changes));
    co_return answer;
  }
  told_disks_failed_ = beat.space().disks() == proto::Space::DISKS_FAILED;
  changes_.refusals().Delivered();
  registrar_.options().learn_security(answer->security());
  if (answer->has_user_limits()) {
    limits_digest_ = DigestOfLimits(answer->user_limits());
    store_.SetLimits(DecodeLimits(answer->user_limits(), FairResource::kDisk, BackgroundLimits()));
  }
  verifier_.LearnClock(answer->wall_ns(), sent);
  clock_offset_ms_ = ClockOffsetMs(env_.WallNanos(), env_.Now() - sent, answer->wall_ns());
  for (const auto& e : answer->extended()) {
    leases_.Extend(ChunkId(e.chunk()), Version(e.version()), sent, std::chrono::milliseconds(answer->lease_ms()));
  }
  housekeeper_.Accept(beat, *answer, sent);
  // Over a full link, a large heartbeat would take so long that the master suspects this server.
  const size_t reported = std::max(changes.changed.size(), changes.removed.size());
  const Nanos took = env_.Now() - sent;
  if (took < timeout / 3) change_limit_ = std::clamp(4 * reported, kFewChanges, kMaxChanges);
  if (took > timeout) Congestion::Of(env_).NoteAt(master_.endpoint(), 2 * took, env_.Now());
  if (reported == limit || leases_.more_extensions()) BeatSoon();
  co_return answer;
}

}  // namespace picket::cs
