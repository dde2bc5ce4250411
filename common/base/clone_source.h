// What a volume was cloned from. The master knows that only until the clone is complete (docs/protocol/volumes.md).
#pragma once

#include <string>
#include <string_view>

namespace picket {

// An extended attribute of /volumes/NAME.
inline constexpr std::string_view kCloneSourceAttribute = "user.clone-of";

// Its value. Without a snapshot, the clone is of the volume's present state.
inline std::string CloneSourceText(const std::string& volume, const std::string& snapshot) {
  return snapshot.empty() ? volume : volume + "@" + snapshot;
}

}  // namespace picket
