// What the converter is doing, for metrics and reports. The counts begin at 0 when a master becomes active.
#pragma once

#include <cstdint>
#include <string>

namespace picket {

struct ConversionStatus {
  uint64_t converted = 0;        // chunks
  uint64_t converted_bytes = 0;  // of their content
  uint64_t decoded = 0;          // for `none`, or on the way to another code; not those for writers
  uint64_t failed = 0;           // attempts
  uint64_t outdated = 0;         // attempts that lost to a writer, a copy, a deletion or a new policy
  uint64_t under_way = 0;
  uint64_t waiting = 0;        // chunks that the last complete pass had to leave for later
  std::string state = "idle";  // "idle", "running", "off", or "paused: " and the reason
  std::string lack;            // what the cluster lacks for some policy; empty if nothing
  std::string last_failure;
};

}  // namespace picket
