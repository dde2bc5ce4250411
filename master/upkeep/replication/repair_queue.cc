#include "master/upkeep/replication/repair_queue.h"

#include <algorithm>
#include <iterator>

#include "common/base/check.h"

namespace picket {

std::string_view RepairPriorityName(RepairPriority priority) {
  switch (priority) {
    case RepairPriority::kLastCopy:
      return "one replica left";
    case RepairPriority::kBelowMin:
      return "too few to write";
    case RepairPriority::kBelowGoal:
      return "below the goal";
    case RepairPriority::kSpread:
      return "all in one rack";
    case RepairPriority::kSpreadHosts:
      return "on too few hosts";
    case RepairPriority::kBalance:
      return "to balance servers";
  }
  return "?";
}

RepairQueue::Rank RepairQueue::RankOf(ChunkId chunk, const Entry& entry) {
  const RepairUrgency& u = entry.urgency;
  return Rank(!u.blocks_client, u.priority, u.survivable_losses, u.trash, entry.since, chunk);
}

void RepairQueue::Unlink(ChunkId chunk, const Entry& entry) {
  if (entry.state == State::kReady) ready_.erase(RankOf(chunk, entry));
  if (entry.state == State::kLater) (entry.reason.empty() ? later_ : blocked_later_).erase({entry.when, chunk});
  if (entry.state == State::kCopied) return;
  if (entry.reason.empty()) {
    --waiting_[static_cast<size_t>(entry.urgency.priority)];
  } else {
    blocked_.erase(chunk);
  }
}

void RepairQueue::Link(ChunkId chunk, const Entry& entry) {
  if (entry.state == State::kReady) ready_.insert(RankOf(chunk, entry));
  if (entry.state == State::kLater) (entry.reason.empty() ? later_ : blocked_later_).insert({entry.when, chunk});
  if (entry.state == State::kCopied) return;
  if (entry.reason.empty()) {
    ++waiting_[static_cast<size_t>(entry.urgency.priority)];
  } else {
    blocked_.insert(chunk);
  }
}

void RepairQueue::Put(ChunkId chunk, RepairUrgency urgency, Mono now) {
  const auto known = entries_.find(chunk);
  if (known != entries_.end()) {
    Entry& entry = known->second;
    Unlink(chunk, entry);
    urgency.blocks_client = urgency.blocks_client || entry.urgency.blocks_client;
    entry.urgency = urgency;
    Link(chunk, entry);
    return;
  }
  Entry entry;
  entry.urgency = urgency;
  entry.since = now;
  if (entries_.size() >= capacity_) {
    overflowed_ = true;
    if (blocked_.empty() && (ready_.empty() || *ready_.rbegin() < RankOf(chunk, entry))) return;
    Remove(blocked_.empty() ? std::get<ChunkId>(*ready_.rbegin()) : *blocked_.rbegin());
  }
  Link(chunk, entries_.emplace(chunk, std::move(entry)).first->second);
}

bool RepairQueue::TakeOverflow() { return entries_.size() <= capacity_ / 2 && std::exchange(overflowed_, false); }

void RepairQueue::Block(ChunkId chunk, std::string reason, Mono when) {
  PICKET_CHECK(!reason.empty());
  Entry& entry = entries_.at(chunk);
  Unlink(chunk, entry);
  entry.state = State::kLater;
  entry.when = when;
  entry.reason = std::move(reason);
  Link(chunk, entry);
}

void RepairQueue::Started(ChunkId chunk) {
  Entry& entry = entries_.at(chunk);
  Unlink(chunk, entry);
  entry.state = State::kCopied;
  entry.reason.clear();
  Link(chunk, entry);
}

void RepairQueue::Retry(ChunkId chunk, Mono when, ServerId avoid) {
  const auto known = entries_.find(chunk);
  if (known == entries_.end()) return;
  Entry& entry = known->second;
  Unlink(chunk, entry);
  entry.state = State::kLater;
  entry.when = when;
  entry.avoid = avoid;
  entry.failures += avoid ? 1 : 0;
  Link(chunk, entry);
}

void RepairQueue::Remove(ChunkId chunk) {
  const auto known = entries_.find(chunk);
  if (known == entries_.end()) return;
  Unlink(chunk, known->second);
  entries_.erase(known);
}

void RepairQueue::Wake(Mono now, size_t limit) {
  for (const auto* later : {&later_, &blocked_later_}) {
    for (size_t i = 0; i < limit && !later->empty() && later->begin()->first <= now; ++i) {
      const ChunkId chunk = later->begin()->second;
      Entry& entry = entries_.at(chunk);
      Unlink(chunk, entry);
      entry.state = State::kReady;
      Link(chunk, entry);
    }
  }
}

void RepairQueue::WakeBlocked(Mono now, size_t limit) {
  std::vector<ChunkId> woken;
  std::ranges::copy_n(blocked_.begin(), static_cast<std::ptrdiff_t>(std::min(limit, blocked_.size())),
                      std::back_inserter(woken));
  for (ChunkId chunk : woken) {
    Entry& entry = entries_.at(chunk);
    if (entry.state == State::kLater) Block(chunk, std::string(entry.reason), now);
  }
}

std::vector<ChunkId> RepairQueue::Ready(size_t limit) const {
  std::vector<ChunkId> out;
  for (const Rank& rank : ready_) {
    if (out.size() >= limit) break;
    out.push_back(std::get<ChunkId>(rank));
  }
  return out;
}

std::vector<ChunkId> RepairQueue::ReadyBehindHead(size_t limit) {
  std::vector<ChunkId> out;
  if (ready_.size() <= limit) return out;
  auto at = std::next(ready_.begin(), static_cast<std::ptrdiff_t>(limit));
  if (looked_until_ && *looked_until_ >= *at && *looked_until_ < *ready_.rbegin())
    at = ready_.upper_bound(*looked_until_);
  for (; at != ready_.end() && out.size() < limit; ++at) {
    out.push_back(std::get<ChunkId>(*at));
    looked_until_ = *at;
  }
  return out;
}

std::optional<size_t> RepairQueue::Before(ChunkId chunk, size_t limit) const {
  const auto entry = entries_.find(chunk);
  if (entry == entries_.end() || entry->second.state != State::kReady) return std::nullopt;
  size_t before = 0;
  for (auto at = ready_.find(RankOf(chunk, entry->second)); at != ready_.begin() && before < limit; --at) ++before;
  return before;
}

std::vector<std::pair<ChunkId, std::string>> RepairQueue::Blocked(size_t limit) const {
  std::vector<std::pair<ChunkId, std::string>> out;
  for (ChunkId chunk : blocked_) {
    if (out.size() >= limit) break;
    out.emplace_back(chunk, entries_.at(chunk).reason);
  }
  return out;
}

}  // namespace picket
