// Reads many ranges of many files at once, without read-ahead. Runs on the executor of the FileSystem.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "client/core/file_system.h"

namespace picket {

// A negative bound counts from the end of the file. Both are clamped to the file.
struct WantedRange {
  size_t index = 0;  // for TakeRange
  int64_t begin = 0;
  int64_t end = 0;
};
using RangesByPath = std::map<std::string, std::vector<WantedRange>>;
using TakeRange = std::function<void(size_t index, const Result<Buffer>& bytes)>;

// Opens each file once, so its ranges are of one content. Calls `take` once for each range. When the master is
// unavailable, the files that were not begun fail with the same error.
Task<> ReadFileRanges(FileSystem* files, RangesByPath ranges, TakeRange take);

}  // namespace picket
