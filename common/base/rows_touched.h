// How many metadata rows the masters of this process have read or staged, on their one executor. The simulator fails a
// step that touches too many (I462).
#pragma once

#include <cstdint>

namespace picket {

inline uint64_t rows_touched = 0;

}  // namespace picket
