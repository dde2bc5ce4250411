// Where the parts of a volume are (docs/protocol/volumes.md).
#pragma once

#include <string>
#include <string_view>

namespace picket {

inline constexpr std::string_view kVolumesPath = "/volumes";
inline constexpr std::string_view kVolumeDataName = "data";
inline constexpr std::string_view kVolumeLockName = "lock";

inline std::string VolumePath(std::string_view name) { return std::string(kVolumesPath).append("/").append(name); }
inline std::string VolumeDataPath(std::string_view name) {
  return VolumePath(name).append("/").append(kVolumeDataName);
}

}  // namespace picket
