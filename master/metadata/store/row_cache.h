// Rows that were read lately, found by their key at once, missing ones too: most names that are made are looked for
// first. Bounded in bytes; what came first goes first: to note each use would cost more than to read a row again.
// So rows lie one behind the other in segments, which are dropped as a whole, and need neither links nor an allocation.
#pragma once

#include <boost/unordered/unordered_flat_set.hpp>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace picket {

class RowCache {
 public:
  using Value = std::optional<std::string_view>;  // nothing: there is no such row

  explicit RowCache(size_t bytes_max);
  RowCache(const RowCache&) = delete;

  // Nothing: the cache cannot tell. What these two return is valid until the next change.
  std::optional<Value> Find(std::string_view key) const;
  Value Put(std::string_view key, Value value);
  // The row has changed: what is held of it follows. Null: it is gone.
  void Update(std::string_view key, const std::string* value);
  void Forget(std::string_view key);
  void Clear();

  size_t bytes() const { return bytes_; }
  // More rows would take the place of others, not of what is outdated.
  bool full() const { return bytes_ - outdated_bytes_ > bytes_max_ - bytes_max_ / 32; }

 private:
  // The bytes of its key and its value follow it: to look at a row that is in no cache of the processor takes longer than
  // all the rest.
  struct Row {
    uint32_t key_size : 30;
    uint32_t exists : 1;
    uint32_t outdated : 1;  // it is in no index, and only waits for the end of its segment
    uint32_t value_size;

    std::string_view key() const { return {reinterpret_cast<const char*>(this + 1), key_size}; }
    Value value() const { return exists ? Value({key().data() + key_size, value_size}) : std::nullopt; }
    size_t size() const { return (sizeof(Row) + key_size + value_size + alignof(Row) - 1) / alignof(Row) * alignof(Row); }
    bool Overwrite(Value now);
  };
  struct Segment {
    std::unique_ptr<char[]> memory;
    size_t capacity = 0;
    size_t used = 0;
  };
  struct HashedKey {
    explicit HashedKey(std::string_view k) : key(k), hash(std::hash<std::string_view>()(k)) {}
    std::string_view key;
    size_t hash;
  };
  struct Hash {
    using is_transparent = void;
    size_t operator()(const HashedKey& key) const { return key.hash; }
    size_t operator()(const Row* row) const { return HashedKey(row->key()).hash; }
  };
  struct Equal {
    using is_transparent = void;
    bool operator()(const HashedKey& key, const Row* row) const { return key.key == row->key(); }
    bool operator()(const Row* a, const Row* b) const { return a == b; }  // no two rows of an index have one key
  };
  using Index = boost::unordered_flat_set<Row*, Hash, Equal>;

  size_t ShardOf(const HashedKey& key) const { return key.hash & (shards_.size() - 1); }
  Row* LookUp(const HashedKey& key) const;
  Row* Append(std::string_view key, Value value);
  void Outdate(Row* row);
  void DropOldestSegment();

  const size_t bytes_max_;
  size_t bytes_ = 0;
  size_t outdated_bytes_ = 0;     // among them
  std::deque<Segment> segments_;  // the oldest first
  std::vector<Index> shards_;     // one index that grows would stop the master for as long as the cache is large
};

}  // namespace picket
