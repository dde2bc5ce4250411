// How many metadata rows the masters of this process have read or staged, on their one executor. The simulator fails a
// step that touches too many (I462).
#pragma once

#include <cstdint>

namespace picket {

inline uint64_t rows_touched = 0;

// Ends a step by the rows touched since construction. A count of items is not enough where an item needs a path, which
// costs a row for each directory above it.
class RowBudget {
 public:
  static constexpr uint64_t kRows = 10'000;

  bool spent() const { return rows_touched - begun_ >= kRows; }

 private:
  uint64_t begun_ = rows_touched;
};

}  // namespace picket
