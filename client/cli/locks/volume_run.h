// picket volume run.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/cli/shell/context.h"

namespace picket::cli {

struct VolumeRun {
  // With this lease, a standby takes over within 15 s even if a chunkserver has died with the holder.
  static constexpr uint32_t kDefaultTtlMs = 8000;
  static constexpr uint32_t kForever = UINT32_MAX;

  std::string name;
  std::string directory;  // empty: a temporary one
  std::string id;         // empty: a random one
  uint32_t ttl_ms = kDefaultTtlMs;
  uint32_t wait_ms = kForever;
  std::optional<uint64_t> token;
  std::vector<std::string> mount_options;
  std::vector<std::string> command;
};

// Waits for the volume, mounts it, and runs the command. Returns its exit code, or kExitFenced if the volume was lost.
// REQUIRES: no other thread runs.
int RunOnVolume(Context& context, const VolumeRun& run);

}  // namespace picket::cli
