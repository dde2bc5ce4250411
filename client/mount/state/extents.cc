#include "client/mount/state/extents.h"

#include <algorithm>
#include <cstring>

#include "client/core/write/extent_map.h"

namespace picket::mount {

Buffer Overlay(Env& env, uint64_t offset, size_t size, const std::vector<Buffer>& below,
               const std::vector<Extent>& extents) {
  if (extents.size() == 1 && extents[0].bytes.size() == size) return extents[0].bytes;
  Buffer whole = env.Allocate(size);
  size_t filled = 0;
  for (const Buffer& piece : below) {
    std::memcpy(whole.data() + filled, piece.data(), piece.size());
    filled += piece.size();
  }
  std::memset(whole.data() + filled, 0, size - filled);
  for (const Extent& extent : extents) {
    std::memcpy(whole.data() + (extent.offset - offset), extent.bytes.data(), extent.bytes.size());
  }
  return whole;
}

void Extents::Add(Env& env, uint64_t offset, Buffer bytes) {
  Remove(offset, offset + bytes.size());
  if (offset != run_end_ || bytes.size() >= kKeptBytes) spare_ = Buffer();
  if (offset != run_end_) run_begin_ = offset;
  run_end_ = offset + bytes.size();
  bytes_ += bytes.size();
  if (bytes.size() >= kKeptBytes) {
    memory_ += bytes.size() + kOverheadBytes;
    extents_.emplace(offset, std::move(bytes));
    return;
  }
  while (!bytes.empty()) {
    if (spare_.empty()) {
      const uint64_t wanted = std::max<uint64_t>(bytes.size(), 4 * (offset - run_begin_));
      spare_ = env.Allocate(std::min(wanted, kPacketBytes - offset % kPacketBytes));
      memory_ += spare_.size() + kOverheadBytes;
    }
    const size_t size = std::min(bytes.size(), spare_.size());
    std::memcpy(spare_.data(), bytes.data(), size);
    const auto after = extents_.lower_bound(offset);
    auto* const before = after == extents_.begin() ? nullptr : &*std::prev(after);
    if (before != nullptr && before->first + before->second.size() == offset &&
        before->second.memory() == spare_.memory() && before->second.data() + before->second.size() == spare_.data()) {
      Buffer& last = before->second;
      last = Buffer(last.memory(), static_cast<size_t>(last.data() - last.memory().get()), last.size() + size);
    } else {
      extents_.emplace_hint(after, offset, spare_.Slice(0, size));
    }
    spare_ = size == spare_.size() ? Buffer() : spare_.Slice(size, spare_.size() - size);
    bytes = bytes.Slice(size, bytes.size() - size);
    offset += size;
  }
}

std::vector<Extent> Extents::Within(uint64_t begin, uint64_t end) const { return ExtentsWithin(extents_, begin, end); }

bool Extents::Overlaps(uint64_t begin, uint64_t end) const {
  const auto after = extents_.lower_bound(end);
  return after != extents_.begin() && std::prev(after)->first + std::prev(after)->second.size() > begin;
}

Extent Extents::TakeNext() {
  auto it = extents_.lower_bound(taken_end_);
  if (it == extents_.end()) it = extents_.begin();
  Extent extent{it->first, std::move(it->second)};
  extents_.erase(it);
  taken_end_ = extent.end();
  bytes_ -= extent.bytes.size();
  memory_ = empty() ? spare_.size() : memory_ - std::min<uint64_t>(memory_, extent.bytes.size());
  return extent;
}

Extent Extents::TakeJoined(Env& env) {
  std::vector<Extent> run{TakeNext()};
  const uint64_t begin = run.front().offset;
  for (auto next = extents_.find(taken_end_); next != extents_.end(); next = extents_.find(taken_end_)) {
    if (taken_end_ % kPacketBytes == 0 || taken_end_ + next->second.size() - begin > kJoinedBytes) break;
    run.push_back(TakeNext());
  }
  return {begin, Overlay(env, begin, taken_end_ - begin, {}, run)};
}

void Extents::Remove(uint64_t begin, uint64_t end) { bytes_ -= RemoveExtents(extents_, begin, end); }

}  // namespace picket::mount
