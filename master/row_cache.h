// Rows that were read lately, found by their key at once, missing ones too: most names that are made are looked for
// first. Bounded in bytes; what came first goes first: to note each use would cost more than to read a row again.
#pragma once

#include <boost/unordered/unordered_flat_set.hpp>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace picket {

class RowCache {
 public:
  using Value = std::optional<std::string_view>;  // nothing: there is no such row

  explicit RowCache(size_t bytes_max) : bytes_max_(bytes_max) {}
  RowCache(const RowCache&) = delete;
  ~RowCache() { Clear(); }

  // Null: the cache cannot tell. What it returns is valid until the next change.
  const Value* Find(std::string_view key) const;
  const Value* Put(std::string_view key, Value value);
  // The row has changed: what is held of it follows. Null: it is gone.
  void Update(std::string_view key, const std::string* value);
  void Forget(std::string_view key);
  void Clear();

  size_t bytes() const { return bytes_; }
  // More rows are about to push out others.
  bool full() const { return bytes_ > bytes_max_ - bytes_max_ / 64; }

 private:
  // The bytes of its key and its value follow it in the same piece of memory: to look at a row that is in no cache of
  // the processor takes longer than all the rest.
  struct Row {
    std::string_view key;
    Value value;
    Row* newer = nullptr;
    Row* older = nullptr;
  };
  static std::string_view KeyOf(const Row* row) { return row->key; }
  static std::string_view KeyOf(std::string_view key) { return key; }
  struct Hash {
    using is_transparent = void;
    size_t operator()(const auto& row) const { return std::hash<std::string_view>()(KeyOf(row)); }
  };
  struct Equal {
    using is_transparent = void;
    bool operator()(const auto& a, const auto& b) const { return KeyOf(a) == KeyOf(b); }
  };

  static Row* Make(std::string_view key, Value value);
  static size_t SizeOf(const Row* row);
  static bool Overwrite(Row* row, Value value);
  void Erase(Row* row);

  const size_t bytes_max_;
  size_t bytes_ = 0;
  boost::unordered_flat_set<Row*, Hash, Equal> rows_;
  Row* newest_ = nullptr;
  Row* oldest_ = nullptr;
};

}  // namespace picket
