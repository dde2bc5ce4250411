// Many rows at once, of a table whose key is a number. Rows that are neighbours, as the inodes of files that were made
// together, are a step of a cursor apart, where a look-up searches every level of LevelDB; to put the cursor somewhere
// costs several look-ups.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "common/base/coding.h"
#include "master/metadata/database/meta_database.h"

namespace picket {

// The keys of such a table, one after the other in the same memory.
class NumberedKey {
 public:
  explicit NumberedKey(std::string_view table) : key_(table) { PutBigEndian64(&key_, 0); }
  std::string_view Of(uint64_t number) {
    StoreFixed<uint64_t>(key_.data() + key_.size() - sizeof number, __builtin_bswap64(number));
    return key_;
  }

 private:
  std::string key_;
};

struct WantedRow {
  uint64_t number = 0;
  std::optional<std::string_view>* value = nullptr;  // is set if there is such a row
};

// Sorts `wanted`. The values lie in `memory`; after an error none is set.
// With `stop_at_miss`, it fails as soon as a row has had to come from the disk.
Status ReadNumberedRows(const MetaDatabase& database, std::string_view table, std::span<WantedRow> wanted,
                        std::string* memory, bool stop_at_miss);

}  // namespace picket
