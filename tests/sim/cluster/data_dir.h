// Where each server of a simulated cluster keeps its data.
#pragma once

namespace picket::sim {

inline constexpr const char* kDataDir = "/picket";

}  // namespace picket::sim
