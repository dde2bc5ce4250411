// The table of promises (name_leases.h). A change looks them up by directory and name. Each holder's are also kept in
// order of age, so that the oldest can be recalled when it has too many. Runs on the master's executor.
#pragma once

#include <array>
#include <cstdint>
#include <list>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"

namespace picket {

class NamePromises {
 public:
  enum class Kind : uint8_t {
    kEntries,  // on all names in a directory
    kBrief,    // on the name of a file; it also ends when the mount gives up its `period`
    kLasting,  // on the name of a directory
  };
  template <class Text>
  struct KeyOf {
    uint64_t directory = 0;
    Text name;  // empty for an entries promise
    uint64_t holder = 0;
  };
  using Key = KeyOf<std::string>;
  using KeyView = KeyOf<std::string_view>;
  struct Promise;
  using Row = std::pair<const Key, Promise>;
  struct Promise {
    uint64_t period = 0;  // of a brief one
    uint64_t recall = 0;  // not 0: it is recalled, and ends when the holder confirms this number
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

  // Each batch looks several keys up, and most comparisons end at the directory.
  struct Order {
    using is_transparent = void;
    bool operator()(const auto& a, const auto& b) const {
      if (a.directory != b.directory) return a.directory < b.directory;
      const int order = std::string_view(a.name).compare(b.name);
      return order != 0 ? order < 0 : a.holder < b.holder;
    }
  };

  static size_t ListOf(const Promise& promise) {
    return promise.recall != 0 ? kRecalled : static_cast<size_t>(promise.kind);
  }

  std::map<Key, Promise, Order> rows_;
  std::map<uint64_t, Ages> ages_;  // by holder
};

}  // namespace picket
