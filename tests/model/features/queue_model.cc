#include "tests/model/features/queue_model.h"

#include <algorithm>

namespace picket::model {
namespace {

using QueuePhase = QueueState::Phase;

bool ClientsConflict(size_t a, size_t b) { return a != b && std::max(a, b) >= 2; }

// A new master cannot know of waiters that have not returned, so a newcomer may pass those.
bool PassesRunningWaiter(const QueueState& s, size_t client) {
  const uint8_t position = s.clients[client].position;
  for (size_t i = 0; i < s.clients.size(); ++i) {
    const QueueState::Client& other = s.clients[i];
    if (!ClientsConflict(client, i) || other.paused || other.position > position) continue;
    if (other.phase == QueuePhase::kQueued) return true;
    if (other.phase == QueuePhase::kForgotten && position <= s.arrivals_at_failover) return true;
  }
  return false;
}

}  // namespace

bool QueueModel::MayTake(const State& s, size_t client) const {
  const State::Client& own = s.clients[client];
  if (own.phase != QueuePhase::kQueued || (own.paused && rules_.queue_asks != 0)) return false;
  const bool regroups = own.position <= s.arrivals_at_failover && rules_.queue_regroups != 0;
  for (size_t i = 0; i < s.clients.size(); ++i) {
    const State::Client& other = s.clients[i];
    if (regroups && other.phase == QueuePhase::kForgotten && !other.paused) return false;
    const bool ahead = other.phase == QueuePhase::kQueued && other.position < own.position && rules_.queue_order != 0;
    if (ClientsConflict(client, i) && (ahead || other.phase == QueuePhase::kHolds)) return false;
  }
  return true;
}

void QueueModel::Progress(const State& s, size_t client, std::vector<Step>* out) const {
  const auto step = [&](const char* text, QueuePhase phase) {
    out->push_back({{"client", client + 1, text}, s});
    out->back().next.clients[client].phase = phase;
  };
  const State::Client& own = s.clients[client];
  if (MayTake(s, client)) {
    step("gets the lock", QueuePhase::kHolds);
    if (PassesRunningWaiter(s, client)) out->back().violation = "I693: an earlier waiter is passed";
  }
  if (own.paused) {
    if (own.phase == QueuePhase::kQueued && rules_.queue_expires != 0) step("loses its place", QueuePhase::kExpired);
  } else if (own.phase == QueuePhase::kHolds) {
    step("releases the lock", QueuePhase::kDone);
  } else if (own.phase == QueuePhase::kForgotten || own.phase == QueuePhase::kExpired) {
    step("returns to its position", QueuePhase::kQueued);
  }
}

void QueueModel::Successors(const State& s, std::vector<Step>* out) const {
  State failed_over = s;
  failed_over.arrivals_at_failover = s.arrivals;
  for (size_t i = 0; i < s.clients.size(); ++i) {
    Progress(s, i, out);
    State next = s;
    State::Client& own = next.clients[i];
    if (own.phase == QueuePhase::kQueued) failed_over.clients[i].phase = QueuePhase::kForgotten;
    if (own.phase == QueuePhase::kNew) {
      own = {QueuePhase::kQueued, ++next.arrivals};
      out->push_back({{"client", i + 1, "arrives"}, next});
    } else if (own.paused || own.phase == QueuePhase::kQueued) {
      own.paused = !own.paused;
      out->push_back({{"client", i + 1, own.paused ? "pauses" : "resumes"}, next});
    }
  }
  out->push_back({{"the master", 0, "fails over"}, failed_over});
}

std::string QueueModel::CheckQuiet(const State& s) const {
  std::vector<Step> steps;
  for (size_t i = 0; i < s.clients.size(); ++i) Progress(s, i, &steps);
  const auto waits = [](const State::Client& client) { return client.phase == QueuePhase::kQueued && !client.paused; };
  return steps.empty() && std::ranges::any_of(s.clients, waits) ? "I694: a paused waiter blocks the queue" : "";
}

std::string QueueModel::Describe(const State& s) const {
  constexpr std::array kNames = {"new", "queued", "forgotten", "expired", "holds", "done"};
  std::string text = "    ";
  for (const State::Client& client : s.clients) {
    text += std::string(" ") + kNames[static_cast<size_t>(client.phase)] + (client.paused ? " (paused)" : "");
  }
  return text + "\n";
}

}  // namespace picket::model
