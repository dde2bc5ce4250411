#include "master/metadata/store/row_cache.h"

#include <algorithm>
#include <bit>
#include <new>

namespace picket {
namespace {

constexpr size_t kIndexBytesPerRow = 20;  // at most: just after it has grown
constexpr size_t kBytesPerShard = 4 << 20;
constexpr size_t kLargestSegment = 64 << 10;
constexpr size_t kFewestSegments = 128;

}  // namespace

RowCache::RowCache(size_t bytes_max) : bytes_max_(bytes_max), shards_(std::bit_ceil(bytes_max / kBytesPerShard)) {}

std::optional<RowCache::Value> RowCache::Find(std::string_view key) const {
  const Row* const row = LookUp(HashedKey(key));
  if (row == nullptr) return std::nullopt;
  return std::make_optional(row->value());
}

RowCache::Value RowCache::Put(std::string_view key, Value value) {
  const HashedKey hashed(key);
  if (Row* const old = LookUp(hashed)) {
    if (old->Overwrite(value)) return old->value();
    Outdate(old);
  }
  Row* const row = Append(key, value);
  shards_[ShardOf(hashed)].insert(row);
  bytes_ += kIndexBytesPerRow;
  // The newest row stays, however large.
  while (bytes_ > bytes_max_ && segments_.size() > 1) DropOldestSegment();
  return row->value();
}

void RowCache::Update(std::string_view key, const std::string* value) {
  const Value now = value == nullptr ? Value() : Value(*value);
  if (Row* const row = LookUp(HashedKey(key)); row != nullptr && !row->Overwrite(now)) Put(key, now);
}

void RowCache::Forget(std::string_view key) {
  if (segments_.empty()) return;
  if (Row* const row = LookUp(HashedKey(key))) Outdate(row);
}

void RowCache::Clear() {
  for (Index& index : shards_) index.clear();
  segments_.clear();
  bytes_ = outdated_bytes_ = 0;
}

// Most changes of a row leave its length.
bool RowCache::Row::Overwrite(Value now) {
  if (!exists || !now || now->size() != value_size) return value() == now;
  now->copy(reinterpret_cast<char*>(this + 1) + key_size, value_size);
  return true;
}

inline RowCache::Row* RowCache::LookUp(const HashedKey& key) const {
  const Index& index = shards_[ShardOf(key)];
  const auto found = index.find(key);
  return found == index.end() ? nullptr : *found;
}

RowCache::Row* RowCache::Append(std::string_view key, Value value) {
  const std::string_view bytes = value.value_or("");
  const Row head{static_cast<uint32_t>(key.size()), value.has_value(), /*outdated=*/false, static_cast<uint32_t>(bytes.size())};
  if (segments_.empty() || segments_.back().used + head.size() > segments_.back().capacity) {
    const size_t capacity = std::max(head.size(), std::min(kLargestSegment, bytes_max_ / kFewestSegments));
    segments_.push_back({std::make_unique_for_overwrite<char[]>(capacity), capacity});
    bytes_ += capacity;
  }
  Segment& segment = segments_.back();
  char* const at = segment.memory.get() + segment.used;
  segment.used += head.size();
  key.copy(at + sizeof(Row), key.size());
  bytes.copy(at + sizeof(Row) + key.size(), bytes.size());
  return new (at) Row(head);
}

void RowCache::Outdate(Row* row) {
  const HashedKey key(row->key());
  shards_[ShardOf(key)].erase(key);
  row->outdated = true;
  bytes_ -= kIndexBytesPerRow;
  outdated_bytes_ += row->size();
}

void RowCache::DropOldestSegment() {
  const Segment& segment = segments_.front();
  for (size_t at = 0; at < segment.used;) {
    Row* const row = std::launder(reinterpret_cast<Row*>(segment.memory.get() + at));
    if (!row->outdated) Outdate(row);
    at += row->size();
  }
  outdated_bytes_ -= segment.used;
  bytes_ -= segment.capacity;
  segments_.pop_front();
}

}  // namespace picket
