// The arguments of picket-mount, which are also those that mount(8) gives to a helper.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/mount/mount.h"
#include "common/env/env.h"

namespace picket::fuse {

struct Settings {
  enum class Action : uint8_t { kMount, kCheck, kUnmount, kHelp, kVersion };
  Action action = Action::kMount;
  std::string source;   // [MASTERS]:/PATH
  std::string masters;  // empty: as for every client
  mount::Options mount;
  bool is_helper = false;
  bool foreground = false;
  bool nonempty = false;
  bool encrypt = false;
  bool inherit_locks = false;
  bool job = false;  // for picket lock --mount; see client/cli/locks/job_mount.h
  std::string job_tag;
  mount::VolumeClaim volume;          // with an ID, it becomes that of `mount`
  Nanos wait{};                       // for the master and for the volume
  uint32_t stop_timeout_ms = 90'000;  // how long a stop waits while no data moves
  std::string config;
  std::string credentials;
  std::string log_file;
  LogLevel log_level = LogLevel::kInfo;
  std::optional<Endpoint> metrics;
  std::vector<std::string> kernel_options;
};

extern const char* const kUsage;

// kInvalidArgument, naming the argument or option. `is_helper`: mount(8) runs the program.
Result<Settings> ParseCommandLine(const std::vector<std::string>& args, bool is_helper);

}  // namespace picket::fuse
