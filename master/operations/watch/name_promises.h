// The promises that mounts hold: by directory and name for the changes that meet them, and by age for each holder.
// Runs on the master's executor.
#pragma once

#include <array>
#include <cstdint>
#include <list>
#include <map>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "common/base/ids.h"

namespace picket {

class NamePromises {
 public:
  enum class Kind : uint8_t { kEntries, kBrief, kLasting };
  // Directory, name and holder. The name of an entries promise is empty.
  using Key = std::tuple<uint64_t, std::string, uint64_t>;
  using KeyView = std::tuple<uint64_t, std::string_view, uint64_t>;
  struct Promise;
  using Row = std::pair<const Key, Promise>;
  struct Promise {
    uint64_t period = 0;  // of a brief one
    uint64_t recall = 0;  // whose confirmation ends it
    std::list<Row*>::iterator place;
    Kind kind = Kind::kEntries;
    bool names_directory = false;
  };

  // Replaces an earlier promise, also one that is recalled.
  Promise& Grant(const KeyView& key, Kind kind);
  Row* Find(const KeyView& key);
  // Appends the holders of promises on exactly that name.
  void AddHolders(InodeId directory, std::string_view name, std::vector<uint64_t>* holders) const;
  // The promise stands until it is erased, but no longer counts towards the holder's share.
  void MarkRecalled(Row* row, uint64_t recall);
  void Erase(Row* row);
  void EraseRecalled(uint64_t holder);
  void EraseBriefBefore(uint64_t holder, uint64_t period);
  void EraseAll(uint64_t holder);
  // The promise to recall next if the holder has more than `share`, or null.
  Row* Excess(uint64_t holder, size_t share);

  size_t size() const { return rows_.size(); }

 private:
  static constexpr size_t kRecalled = 3;
  using Ages = std::array<std::list<Row*>, kRecalled + 1>;  // by kind, and then the recalled ones; oldest first

  static size_t ListOf(const Promise& promise) {
    return promise.recall != 0 ? kRecalled : static_cast<size_t>(promise.kind);
  }

  std::map<Key, Promise, std::less<>> rows_;
  std::map<uint64_t, Ages> ages_;  // by holder
};

}  // namespace picket
