#include "master/writing/files/lock_queue.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/mutation.h"

namespace picket {
namespace {

uint64_t EpochOfPosition(uint64_t position) { return position >> 32; }

std::pair<bool, uint64_t> RankInLine(const LockQueue::Place& place) { return {!place->first, place->position}; }

}  // namespace

bool LockQueue::HasExpired(const Waiter& waiter) const {
  return waiter.requests == 0 && env_.Now() - waiter.answered >= kGrace && !PICKET_MUTANT(queue_expires);
}

bool LockQueue::Counts(const Waiter& waiter) const {
  const bool disconnected = waiter.poll && waiter.poll->Abandoned(env_.Now());
  return !disconnected && !HasExpired(waiter);
}

bool LockQueue::HasRoom(const Waiter& waiter) const {
  size_t of_client = 0;
  const ClientId client = waiter.id.client;
  for (auto it = places_.lower_bound({client}); it != places_.end() && it->first.client == client; ++it) ++of_client;
  const auto line = lines_.find(waiter.path);
  return places_.size() < kMaxWaiters && of_client < kMaxWaitersOfClient &&
         (line == lines_.end() || line->second->places.size() < kMaxWaitersOfLock);
}

void LockQueue::Add(const Place& place, uint32_t epoch) {
  last_position_ = std::max(last_position_, uint64_t{epoch} << 32);
  if (place->position == 0 || place->position > last_position_) place->position = ++last_position_;
  if (EpochOfPosition(place->position) < epoch && !first_return_) first_return_ = env_.Now();
  std::shared_ptr<Line>& line = lines_[place->path];
  if (!line) line = std::make_shared<Line>(env_);
  line->places.insert(std::ranges::upper_bound(line->places, RankInLine(place), {}, RankInLine), place);
  places_[place->id] = place;
  place->listed = true;
}

void LockQueue::Remove(const Place& place) {
  if (!std::exchange(place->listed, false)) return;
  const std::shared_ptr<Line> line = lines_.at(place->path);
  std::erase(line->places, place);
  places_.erase(place->id);
  line->changed.NotifyAll();
  if (!line->places.empty()) return;
  line_of_file_.erase(line->file);
  lines_.erase(place->path);
}

void LockQueue::RemoveExpired() {
  if (env_.Now() - swept_ < kGrace) return;
  swept_ = env_.Now();
  for (auto it = places_.begin(); it != places_.end();) {
    const Place place = (it++)->second;
    if (HasExpired(*place)) Remove(place);
  }
}

LockQueue::Place LockQueue::Enter(Waiter waiter, uint32_t epoch) {
  RemoveExpired();
  const auto found = places_.find(waiter.id);
  Place place = found != places_.end() ? found->second : nullptr;
  if (!place || place->path != waiter.path || HasExpired(*place) || (waiter.first && !place->first)) {
    if (place) Remove(place);
    place = std::make_shared<Waiter>(std::move(waiter));
    if (HasRoom(*place)) Add(place, epoch);
  }
  ++place->requests;
  place->asked = env_.Now();
  place->poll.reset();
  return place;
}

LockQueue::Place LockQueue::BeginPoll(const Id& id, const Deadline& poll) {
  const auto found = places_.find(id);
  if (found == places_.end()) return nullptr;
  ++found->second->requests;
  found->second->asked = env_.Now();
  found->second->poll = poll;
  return found->second;
}

void LockQueue::End(const Place& place, bool keep) {
  --place->requests;
  place->answered = env_.Now();
  if (!keep) Remove(place);
}

LockQueue::Turn LockQueue::TurnOf(const Waiter& waiter, uint32_t epoch) const {
  const auto line = lines_.find(waiter.path);
  if (line == lines_.end() || waiter.first || PICKET_MUTANT(queue_order)) return Turn::kNow;
  const bool regrouping = first_return_ && env_.Now() - *first_return_ < kGrace && !PICKET_MUTANT(queue_regroups);
  Turn turn = Turn::kNow;
  for (const Place& other : line->second->places) {
    if (regrouping && EpochOfPosition(other->position) < epoch) turn = Turn::kUnknown;
    if (other.get() == &waiter) break;
    if ((waiter.shared && other->shared) || !Counts(*other)) continue;
    if (other->requests > 0 || other->asked > waiter.asked) return Turn::kBehind;
    turn = Turn::kUnknown;
  }
  return turn;
}

size_t LockQueue::CountAhead(const Waiter& waiter) const {
  const auto line = lines_.find(waiter.path);
  if (line == lines_.end()) return 0;
  size_t ahead = 0;
  for (const Place& other : line->second->places) {
    if (other.get() == &waiter) break;
    if (Counts(*other)) ++ahead;
  }
  return ahead;
}

void LockQueue::Dismiss(const std::string& path) {
  const auto line = lines_.find(path);
  if (line == lines_.end()) return;
  for (const Place& place : std::vector(line->second->places)) Remove(place);
}

Task<> LockQueue::AwaitChange(Place place, InodeId file, Nanos timeout) {
  const std::shared_ptr<Line> line = lines_.at(place->path);
  line_of_file_.erase(std::exchange(line->file, file));
  line_of_file_[file] = line;
  std::ignore = co_await line->changed.WaitFor(timeout);
}

void LockQueue::Wake(InodeId file) {
  if (const auto line = line_of_file_.find(file); line != line_of_file_.end()) line->second->changed.NotifyAll();
}

}  // namespace picket
