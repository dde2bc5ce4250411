#include "client/csi/command_line.h"

#include <sys/un.h>

#include <CLI/CLI.hpp>

#include "client/blocking/settings.h"
#include "client/csi/base/ids.h"
#include "client/csi/base/log.h"
#include "common/env/net.h"
#include "common/obs/units.h"

namespace picket::csi {
namespace {

constexpr int kExitUsage = 2;
constexpr size_t kMaxDriverNameBytes = 63;

struct Flags {
  Settings settings;
  std::string endpoint;
  bool use_kubernetes = false;
  KubernetesOptions kubernetes{.service_account = "/var/run/secrets/kubernetes.io/serviceaccount"};
  std::string interval = "5s";
};

void AddPluginFlags(CLI::App* command, Flags* flags, const std::string& loop) {
  command->add_option("--endpoint", flags->endpoint, "The socket to serve, as unix:///PATH")->required();
  command->add_option("--master", flags->settings.masters, "The masters, as HOST:PORT,...")->required();
  command->add_option("--driver-name", flags->settings.driver_name, "The name of the CSIDriver");
  CLI::Option* const on = command->add_flag("--kubernetes", flags->use_kubernetes, loop);
  command->add_option("--api-server", flags->kubernetes.api_server, "Its URL (default: that of this pod)")->needs(on);
  command->add_option("--service-account", flags->kubernetes.service_account, "The directory with token and ca.crt")
      ->needs(on);
  command->add_option("--interval", flags->interval, "How often to look")->needs(on);
}

std::string ApiServerOfPod() {
  const std::string host = client::Variable("KUBERNETES_SERVICE_HOST");
  if (host.empty()) return "";
  return fmt::format("https://{}:{}", host.contains(':') ? "[" + host + "]" : host,
                     client::Variable("KUBERNETES_SERVICE_PORT"));
}

// Returns what is wrong, or "".
std::string Complete(Flags* flags) {
  Settings& settings = flags->settings;
  constexpr std::string_view kScheme = "unix://";
  const std::string& state = settings.state_directory;
  if (!state.starts_with('/') || state.contains(',')) return "--state-dir: give an absolute path without a comma";
  if (state.size() + kMounterSocket.size() >= sizeof(sockaddr_un::sun_path))
    return "--state-dir: too long for a socket";
  if (settings.command == "mounter") {
    settings.socket = state + std::string(kMounterSocket);
    return "";
  }
  // Nothing authenticates a caller but the socket's mode.
  if (!flags->endpoint.starts_with("unix:///")) return "--endpoint: give a Unix socket, such as unix:///csi/csi.sock";
  settings.socket = flags->endpoint.substr(kScheme.size());
  if (settings.socket.size() >= sizeof(sockaddr_un::sun_path)) return "--endpoint: too long for a socket";
  if (const auto masters = ParseMasterList(settings.masters); !masters) return "--master: " + Describe(masters.error());
  if (!IsNodeName(settings.driver_name) || settings.driver_name.size() > kMaxDriverNameBytes) {
    return fmt::format("--driver-name: use up to {} letters, digits, '-' and '.'", kMaxDriverNameBytes);
  }
  if (settings.command == "node" && !IsNodeName(settings.node_name)) {
    return fmt::format("--node-name: use up to {} letters, digits, '-' and '.'", kMaxNodeNameBytes);
  }
  if (!flags->use_kubernetes) return "";
  KubernetesOptions& kubernetes = settings.kubernetes.emplace(flags->kubernetes);
  kubernetes.driver_name = settings.driver_name;
  kubernetes.interval = ParseDuration(flags->interval).value_or(0s);
  if (kubernetes.interval < 100ms || kubernetes.interval > 1h) return "--interval: use a duration from 100ms to 1h";
  if (kubernetes.api_server.empty()) kubernetes.api_server = ApiServerOfPod();
  while (kubernetes.api_server.ends_with('/')) kubernetes.api_server.pop_back();
  return kubernetes.api_server.starts_with("https://") ? ""
                                                       : "--kubernetes: run in a pod, or give --api-server https://...";
}

}  // namespace

std::expected<Settings, int> ParseCommandLine(int argc, char** argv) {
  Flags flags;
  Settings& settings = flags.settings;
  CLI::App app("Picket's CSI driver for Kubernetes. See picket-csi(8).", "picket-csi");
  app.option_defaults()->always_capture_default();
  app.set_version_flag("--version", "picket-csi " PICKET_VERSION);
  app.require_subcommand(1);
  CLI::App* const controller = app.add_subcommand("controller", "Create, grant and delete volumes and snapshots");
  AddPluginFlags(controller, &flags, "Move volumes from lost nodes");
  controller->add_option("--credentials", settings.credentials, "A credentials directory, for a secure cluster");
  controller->add_option("--user", settings.user, "Who owns the volumes, unless the credentials are a user's");
  CLI::App* const node = app.add_subcommand("node", "Give this node's pods the volumes that are granted to it");
  AddPluginFlags(node, &flags, "Restart pods whose mount has died");
  node->add_option("--node-name", settings.node_name, "The name of this node in Kubernetes")->required();
  node->add_option("--invitation", settings.invitation_file, "A file with an invitation, for a secure cluster");
  CLI::App* const mounter = app.add_subcommand("mounter", "Run this node's mounts");
  for (CLI::App* const command : {node, mounter}) {
    command->add_option("--state-dir", settings.state_directory, "For the node's credentials and the mounter's socket");
  }
  std::string mistake;
  try {
    app.parse(argc, argv);
    settings.command = app.get_subcommands().front()->get_name();
    mistake = Complete(&flags);
  } catch (const CLI::ParseError& error) {
    if (error.get_exit_code() == 0) return std::unexpected(app.exit(error));
    mistake = error.what();
  }
  if (mistake.empty()) return settings;
  Log("picket-csi: {}; see: picket-csi --help", mistake);
  return std::unexpected(kExitUsage);
}

}  // namespace picket::csi
