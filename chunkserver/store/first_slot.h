// What a power cut may leave of a replica that was being made: names, and of the first slot ever written a part.
#pragma once

#include <string_view>

#include "chunkserver/disk/replica_format.h"
#include "common/env/zeros.h"

namespace picket::cs {

// `why`: of NewestSlot, that neither of these slots is valid. Later ones would have left more than zeros behind the first.
inline bool FirstSlotIsTorn(const Error& why, std::string_view both) {
  return why.code == Code::kCorrupt && (both.size() <= kSlotSize || IsAllZeros(both.substr(kSlotSize)));
}

}  // namespace picket::cs
