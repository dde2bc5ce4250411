// Key ranges in which a seek has found only removed rows. Work that makes hundreds of scans in one turn, such as a look
// into many emptied directories, then steps over those rows a few times instead of in each scan.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "master/metadata/database/meta_database.h"

namespace picket {

// After every key if the cursor is at the end.
inline std::string_view PositionOf(const MetaDatabase::Cursor& cursor) {
  return cursor.valid() ? cursor.key() : "\xff";
}

class EmptyRanges {
 public:
  // A cursor at the first row that is not before `from`.
  MetaDatabase::Cursor Seek(const MetaDatabase& database, const std::string& from);

 private:
  struct Range {
    std::string begin;
    int passes = 0;  // each from an earlier key
  };

  uint64_t writes_ = 0;                  // any write ends what is known
  std::map<std::string, Range> ranges_;  // by the key after it
};

}  // namespace picket
