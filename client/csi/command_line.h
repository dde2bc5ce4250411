// The command line of picket-csi(8).
#pragma once

#include <expected>
#include <optional>
#include <string>

#include "client/csi/kubernetes/loops.h"

namespace picket::csi {

// Within the state directory.
inline constexpr std::string_view kMounterSocket = "/mounter.sock";

struct Settings {
  std::string command;  // controller, node or mounter
  std::string socket;
  std::string driver_name = "picket.csi";
  std::string masters;
  std::string credentials;
  std::string user;
  std::string node_name;
  std::string state_directory = "/var/lib/picket-csi";
  std::string invitation_file;
  std::optional<KubernetesOptions> kubernetes;
};

// Or the exit code, after the help, the version or an error has been printed.
std::expected<Settings, int> ParseCommandLine(int argc, char** argv);

}  // namespace picket::csi
