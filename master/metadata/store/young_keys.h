// Tells without LevelDB that a row does not exist, as that of a name that is about to be made. Such a look-up would go
// through every level, and LevelDB compacts the files that many look-ups pass in vain.
//
// Ids rise, so new rows are mostly at the end of their table. Each watched table has a frontier beyond which it had no
// row; keys that were put beyond it since are in a Bloom filter. When that is full, the frontiers move behind them all.
// Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace picket {

class YoungKeys {
 public:
  explicit YoungKeys(size_t bytes);

  // Of the table that this key is of (keys.h). REQUIRES: it has no row with a greater one.
  void Watch(const std::string& frontier);
  // Of every row that is put from then on.
  void Note(std::string_view key);
  // False: there is no such row, for certain.
  bool MayExist(std::string_view key) const;

 private:
  struct Table {
    std::string frontier;
    std::string greatest;  // that was noted, or the frontier
  };
  struct Bits {
    size_t word;
    uint64_t mask;
  };
  bool IsYoung(std::string_view key) const;
  Bits BitsOf(std::string_view key) const;

  std::map<char, Table> tables_;
  std::vector<uint64_t> filter_;
  size_t keys_ = 0;  // in it
};

}  // namespace picket
