#include "master/upkeep/coding/conversion_pool.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "common/obs/log.h"
#include "master/chunks/fragments/fragment_placement.h"

namespace picket {
namespace {

Nanos DoubledWait(unsigned failures, Nanos limit) {
  constexpr unsigned kMaxDoublings = 16;
  return std::min<Nanos>(500ms * (1U << std::min(failures, kMaxDoublings)), limit);
}

}  // namespace

Task<> ConversionPool::WaitWhilePaused() {
  for (;;) {
    std::string reason = options_.pause_reason();
    if (reason.empty() && pause_.failures > 0 && env_.Now() < pause_.until) reason = "after a failure";
    if (reason.empty()) break;
    status_.state = "paused: " + reason;
    co_await env_.Sleep(kRecheckInterval);
  }
  SetActiveState();
}

std::string ConversionPool::WhyDelayed(ChunkId chunk) const {
  if (!enabled()) return "conversion is off, because the master's coding_max_conversions is 0";
  if (const auto found = backoffs_.find(chunk); found != backoffs_.end()) {
    return "the last attempt failed: " + found->second.cause;
  }
  return status_.state.starts_with("paused") ? "conversion is " + status_.state : "";
}

Task<bool> ConversionPool::Start(InodeId file, uint64_t index, ChunkId chunk) {
  if (const auto found = backoffs_.find(chunk); found != backoffs_.end() && env_.Now() < found->second.until) {
    co_return false;
  }
  while (running_.size() >= options_.max) co_await freed_.Wait();
  if (!running_.emplace(file, index).second) co_return true;
  status_.under_way = running_.size();
  env_.Spawn(Work({file, index}));
  co_return true;
}

Task<> ConversionPool::Work(Place place) {
  Result<bool> more = true;
  while (more && *more) {
    co_await WaitWhilePaused();
    more = co_await Step(place);
  }
  if (!more) left_undone_ = true;
  running_.erase(place);
  status_.under_way = running_.size();
  SetActiveState();
  freed_.NotifyAll();
}

Task<Result<bool>> ConversionPool::Step(Place place) {
  PICKET_CO_ASSIGN(subjects, conversion_.SubjectsOf(place.first, place.second, 1));
  if (subjects.empty() || subjects.front().chunk.record.index() != place.second) co_return false;
  const Conversion::Subject& subject = subjects.front();
  const CodingPlan::Step step = subject.plan.step;
  if (step == CodingPlan::Step::kWait) left_undone_ = true;
  if (step == CodingPlan::Step::kKeep || step == CodingPlan::Step::kWait) co_return false;
  PICKET_CO_ASSIGN(servers, ChooseServers(subject));
  if (servers.empty()) {
    co_await freed_.WaitFor(kRecheckInterval);
    co_return true;
  }
  for (const ServerId server : servers) ++load_[server];
  Status outcome;
  if (step == CodingPlan::Step::kConvert) {
    outcome = co_await conversion_.Convert(subject, servers);
  } else {
    outcome = co_await copier_.Decode(place.first, subject.chunk);
  }
  for (const ServerId server : servers) {
    if (--load_[server] == 0) load_.erase(server);
  }
  freed_.NotifyAll();
  NoteOutcome(subject, outcome);
  PICKET_CO_TRY(outcome);
  co_return step == CodingPlan::Step::kRecode;
}

Result<std::vector<ServerId>> ConversionPool::PlaceOn(const Conversion::Subject& subject,
                                                      const std::vector<PlacementCandidate>& candidates,
                                                      std::vector<ServerId> exclude) const {
  return PlaceFragments({.rules = FragmentRules::From(subject.applied.policy),
                         .chunk_length = subject.chunk.record.length(),
                         .replicas = view_.RedundancyOf(subject.chunk.id, subject.chunk.record).confirmed,
                         .exclude = std::move(exclude),
                         .tie = env_.Random(),
                         .layout = servers_.Layout(),
                         .frees_replicas = subject.plan.step == CodingPlan::Step::kConvert},
                        candidates);
}

std::vector<PlacementCandidate> ConversionPool::CandidatesAfterWork() const {
  std::vector<PlacementCandidate> candidates = servers_.Candidates();
  for (PlacementCandidate& candidate : candidates) {
    candidate.free_bytes -= std::min(candidate.free_bytes, servers_.Find(candidate.server)->incoming_bytes());
  }
  return candidates;
}

Result<std::vector<ServerId>> ConversionPool::ChooseServers(const Conversion::Subject& subject) {
  const Redundancy redundancy = view_.RedundancyOf(subject.chunk.id, subject.chunk.record);
  if (!redundancy.CanBeRead(&Redundancy::confirmed)) return Fail(Code::kUnavailable, "the chunk cannot be read now");
  std::vector<ServerId> busy;
  for (const auto& [server, load] : load_) {
    if (load >= options_.max_per_server) busy.push_back(server);
  }
  std::erase_if(avoided_until_, [this](const auto& entry) { return entry.second <= env_.Now(); });
  auto avoided = std::ranges::to<std::vector>(std::views::keys(avoided_until_));
  if (subject.plan.step != CodingPlan::Step::kDecode) {
    // Also before recoding, which must not leave the chunk replicated.
    const std::vector<PlacementCandidate> candidates = servers_.Candidates();
    auto targets = PlaceOn(subject, candidates, avoided);
    if (!targets && !avoided.empty()) targets = PlaceOn(subject, candidates, avoided = {});
    if (!targets) {
      lack_ = targets.error().message;
      return targets;
    }
  }
  if (subject.plan.step == CodingPlan::Step::kConvert) {
    busy.insert(busy.end(), avoided.begin(), avoided.end());
    return PlaceOn(subject, CandidatesAfterWork(), std::move(busy)).value_or(std::vector<ServerId>());
  }
  std::vector<ServerId> sources = redundancy.confirmed;
  for (const Redundancy& fragment : redundancy.fragments) {
    if (!fragment.confirmed.empty()) sources.push_back(fragment.confirmed.front());
  }
  if (std::ranges::find_first_of(sources, busy) != sources.end()) sources.clear();
  return sources;
}

void ConversionPool::NoteOutcome(const Conversion::Subject& subject, const Status& outcome) {
  const ChunkId chunk = subject.chunk.id;
  if (!outcome && outcome.error().detail == ErrorDetail::kCodingOutdated) {
    ++status_.outdated;
    env_.Reached("conversion_outdated");
    PICKET_LOG(env_, kDebug, "{}", outcome.error().message);
    return;
  }
  if (!outcome) {
    NoteFailure(chunk, outcome.error());
    return;
  }
  backoffs_.erase(chunk);
  pause_ = {};
  if (subject.plan.step == CodingPlan::Step::kConvert) {
    ++status_.converted;
    status_.converted_bytes += subject.chunk.record.length();
    env_.Reached("chunk_converted");
  } else {
    ++status_.decoded;
    env_.Reached("chunk_decoded_for_policy");
  }
}

void ConversionPool::NoteFailure(ChunkId chunk, const Error& error) {
  ++status_.failed;
  status_.last_failure = fmt::format("chunk {}: {}", ToString(chunk), error.ToString());
  env_.Reached("conversion_failed");
  PICKET_LOG(env_, kWarning, "a conversion failed and will be tried again: {}", status_.last_failure);
  const Mono now = env_.Now();
  if (error.server != 0 && servers_.Find(ServerId(error.server)) != nullptr) {
    avoided_until_[ServerId(error.server)] = now + kAvoidTime;
  }
  if (backoffs_.size() >= kMaxBackoffs && !backoffs_.contains(chunk)) backoffs_.erase(backoffs_.begin());
  Backoff& backoff = backoffs_[chunk];
  // The message may name what the chunk's readers cannot see, such as the directory of a quota.
  backoff.cause = fmt::format("{}; 'picket admin repair status' has the details", CodeName(error.code));
  backoff.until = now + DoubledWait(++backoff.failures, kMaxChunkBackoff);
  // One user's full quota must not hold up the others.
  if (error.code == Code::kQuotaExceeded) return;
  // Attempts that ran side by side count once.
  if (pause_.failures == 0 || now >= pause_.until) pause_.until = now + DoubledWait(++pause_.failures, kMaxPause);
}

}  // namespace picket
