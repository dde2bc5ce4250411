// What this chunkserver has done for erasure coding since it started.
#pragma once

#include <cstdint>

#include "common/obs/metrics.h"

namespace picket::cs {

struct CodingCounters {
  void Measure(MetricsPage* page) const;

  uint64_t fragments_built = 0;    // from whole replicas
  uint64_t fragments_rebuilt = 0;  // from other fragments
  uint64_t chunks_decoded = 0;
  uint64_t codings_proved = 0;
  uint64_t decoded_bytes = 0;
  uint64_t failed_inputs = 0;
  uint64_t decode_mismatches = 0;
};

}  // namespace picket::cs
