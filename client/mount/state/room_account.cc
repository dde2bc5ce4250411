#include "client/mount/state/room_account.h"

#include <algorithm>

#include "common/rpc/error_proto.h"

namespace picket::mount {
namespace {

uint64_t Beyond(uint64_t value, uint64_t limit) { return value - std::min(value, limit); }

}  // namespace

RoomAccount::RoomAccount(QuotaRooms& rooms, const proto::FileStatus& file, const proto::Room& room, uint64_t revision)
    : rooms_(rooms),
      chunk_size_(file.chunk_size()),
      length_(file.length()),
      dense_length_(file.stored_bytes() == file.length() ? file.length() : 0) {
  Join(room, revision);
}

RoomAccount::Chunk RoomAccount::ChunkAt(uint64_t index) const {
  if (const auto known = chunks_.find(index); known != chunks_.end()) return known->second;
  const uint64_t start = index * chunk_size_;
  const uint64_t least = std::min(Beyond(dense_length_, start), chunk_size_);
  const uint64_t most = std::min(Beyond(length_, start), chunk_size_);
  const uint64_t copy_bytes = snapshots_ ? most * replication_ : 0;
  return {.stored = least, .copy_bytes = copy_bytes, .end = 0, .estimated = least < most || copy_bytes > 0};
}

RoomAccount::Debt RoomAccount::DebtOf(const Chunk& chunk) const {
  const uint64_t growth = Beyond(chunk.end, chunk.stored);
  return chunk.end == 0 ? Debt() : Debt{growth * replication_ + chunk.copy_bytes, growth};
}

// A gap before the write is stored as zeros, if it is in the same chunk.
RoomAccount::Chunk RoomAccount::Written(uint64_t index, Range write) const {
  Chunk chunk = ChunkAt(index);
  chunk.end = std::max(chunk.end, std::min(write.end - index * chunk_size_, chunk_size_));
  return chunk;
}

RoomAccount::Debt RoomAccount::CostOf(Range write) const {
  Debt cost;
  for (uint64_t index = FirstOf(write); index < EndOf(write); ++index) {
    cost = cost + DebtOf(Written(index, write)) - DebtOf(ChunkAt(index));
  }
  return cost;
}

const QuotaRoom* RoomAccount::Exceeded(Range write) const {
  if (quotas_.empty()) return nullptr;
  const Debt cost = CostOf(write);
  for (const auto& [directory, quota] : quotas_) {
    if (cost.To(*quota) > Beyond(quota->free_bytes, quota->debt_bytes)) return quota.get();
  }
  return nullptr;
}

bool RoomAccount::Knows(Range write) const {
  for (uint64_t index = FirstOf(write); index < EndOf(write); ++index) {
    if (ChunkAt(index).estimated) return false;
  }
  return true;
}

void RoomAccount::Charge(Range write) {
  const Debt cost = CostOf(write);
  for (uint64_t index = FirstOf(write); index < EndOf(write); ++index) {
    chunks_.insert_or_assign(index, Written(index, write));
  }
  if (FirstOf(write) * chunk_size_ <= dense_length_) dense_length_ = std::max(dense_length_, write.end);
  length_ = std::max(length_, write.end);
  debt_ = debt_ + cost;
  for (const auto& [directory, quota] : quotas_) quota->debt_bytes += cost.To(*quota);
}

void RoomAccount::Cut(uint64_t length) {
  length_ = std::min(length_, length);
  dense_length_ = std::min(dense_length_, length);
  for (auto& [index, chunk] : chunks_) chunk.end = std::min(chunk.end, Beyond(length, index * chunk_size_));
  Recount(0);
}

void RoomAccount::Recount(uint64_t revision) {
  Debt debt;
  for (const auto& [index, chunk] : chunks_) debt = debt + DebtOf(chunk);
  for (const auto& [directory, quota] : quotas_) {
    const uint64_t paid = Beyond(debt_.To(*quota), debt.To(*quota));
    quota->debt_bytes = quota->debt_bytes - debt_.To(*quota) + debt.To(*quota);
    if (paid == 0 || revision <= quota->answered_revision) continue;
    quota->free_bytes = Beyond(quota->free_bytes, paid);
    quota->paid_revision = std::max(quota->paid_revision, revision);
  }
  debt_ = debt;
}

void RoomAccount::Settle(const std::function<bool(Range)>& is_unsealed, uint64_t revision) {
  std::erase_if(chunks_, [&](const auto& entry) {
    return !is_unsealed({entry.first * chunk_size_, (entry.first + 1) * chunk_size_});
  });
  Recount(revision);
}

void RoomAccount::Close(uint64_t revision) {
  chunks_.clear();
  Recount(revision);
  Leave();
}

std::vector<uint64_t> RoomAccount::Question(Range write) {
  std::vector<uint64_t> indexes;
  for (uint64_t index = FirstOf(write); index < EndOf(write) && indexes.size() < kMaxAskedChunks; ++index) {
    chunks_.insert_or_assign(index, ChunkAt(index));
    indexes.push_back(index);
  }
  for (const bool estimated : {true, false}) {
    for (const auto& [index, chunk] : chunks_) {
      const bool asked = FirstOf(write) <= index && index < EndOf(write);
      if (chunk.estimated == estimated && !asked && indexes.size() < kMaxAskedChunks) indexes.push_back(index);
    }
  }
  return indexes;
}

void RoomAccount::Learn(const proto::Room& room, const std::vector<uint64_t>& indexes, uint64_t revision) {
  Join(room, revision);
  for (int i = 0; i < room.chunks_size() && i < std::ssize(indexes); ++i) {
    const auto chunk = chunks_.find(indexes[static_cast<size_t>(i)]);
    if (chunk == chunks_.end()) continue;
    chunk->second = {room.chunks(i).length(), room.chunks(i).copy_bytes(), chunk->second.end, false};
  }
  Recount(revision);
}

void RoomAccount::Join(const proto::Room& room, uint64_t revision) {
  replication_ = std::max(room.replication(), 1U);
  snapshots_ = room.snapshots();
  unknown_ = room.unknown();
  answered_revision_ = revision;
  QuotaRooms joined;
  for (const proto::Room::Quota& told : room.quotas()) {
    std::shared_ptr<QuotaRoom>& quota = rooms_[{told.directory(), told.size()}];
    if (!quota) quota = std::make_shared<QuotaRoom>();
    if (!joined.emplace(std::pair(told.directory(), told.size()), quota).second) continue;
    quota->size = told.size();
    ++quota->accounts;
    quota->debt_bytes += debt_.To(*quota);
    if (told.has_refusal()) quota->refusal = FromProto(told.refusal());
    if (revision < std::max(quota->answered_revision, quota->paid_revision)) continue;
    quota->free_bytes = told.free_bytes();
    quota->answered_revision = revision;
  }
  Leave();
  quotas_ = std::move(joined);
}

void RoomAccount::Leave() {
  for (const auto& [directory, quota] : quotas_) {
    quota->debt_bytes -= debt_.To(*quota);
    if (--quota->accounts == 0) rooms_.erase(directory);
  }
  quotas_.clear();
}

bool RoomAccount::OwesTo(const QuotaRoom& quota) const {
  return debt_.To(quota) > 0 &&
         std::ranges::any_of(quotas_, [&](const auto& own) { return own.second.get() == &quota; });
}

uint64_t RoomAccount::SizeDebt() const {
  return std::ranges::any_of(quotas_, [](const auto& own) { return own.second->size; }) ? debt_.size : 0;
}

bool RoomAccount::HasEstimates() const {
  return std::ranges::any_of(chunks_, [](const auto& entry) {
    const Chunk& chunk = entry.second;
    return chunk.end > 0 && (chunk.estimated || chunk.copy_bytes > 0);
  });
}

}  // namespace picket::mount
