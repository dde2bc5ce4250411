// The clock by which a cluster deletes what is old. See Client::SafeClock.
#pragma once

#include <cstdint>
#include <optional>

namespace picket::client {

enum class ClockAction : uint8_t {
  kShow,
  kAccept,       // sets the safe clock to the master's; kConflict unless most hosts agree with the master
  kForceAccept,  // the same, whatever the hosts say
};

// Times are nanoseconds since the Unix epoch. Ages are judged by the earlier of the two.
struct ClockStatus {
  int64_t master_ns = 0;
  int64_t safe_ns = 0;
  uint32_t hosts = 0;           // of the active master and the chunkservers
  uint32_t agreeing_hosts = 0;  // with the master's clock
  // If the two clocks differ by over an hour and most hosts agree: until the safe clock follows by itself.
  std::optional<uint64_t> accepted_in_ms = {};
  int64_t moved_ns = 0;  // by this call
};

}  // namespace picket::client
