// picket-torture-worker: one client of a cluster under torture. It runs a workload until SIGTERM and writes what it
// did, and what came of it, into its history.
//
// Exit codes: 0 told to stop, or done; 1 the history cannot be written; 2 usage; 3 a greedy user read wrong bytes.
#include <CLI/CLI.hpp>

#include <cstdio>

#include "tests/fault/torture/worker/greedy.h"
#include "tests/fault/torture/worker/interfaces.h"
#include "tests/fault/torture/worker/workload.h"

namespace picket::torture {
namespace {

struct Arguments {
  std::string masters;
  std::string config;
  std::string workload;
  std::string history;
  std::string root;
  std::string greedy_as;
  uint32_t id = 0;
  uint32_t workers = 1;
  uint64_t seed = 1;
  uint64_t max_mib = 48;
  uint32_t timeout_ms = 30000;
  bool list = false;
  bool serve_model = false;
  bool serve_steps = false;
};

const Workload* Find(std::string_view name) {
  for (const Workload& workload : Workloads()) {
    if (workload.name == name) return &workload;
  }
  return nullptr;
}

int List() {
  for (const Workload& workload : Workloads()) {
    std::printf("%-12s%s\n", std::string(workload.name).c_str(), std::string(workload.text).c_str());
  }
  return 0;
}

// A master that is down or out of reach is part of the game.
std::unique_ptr<client::Client> Connect(const Arguments& arguments, Pace& pace) {
  const client::Options options = {.master = arguments.masters,
                                   .config_file = arguments.config,
                                   .connect_timeout_ms = std::min(arguments.timeout_ms, 4000u),
                                   .operation_timeout_ms = arguments.timeout_ms,
                                   .user = arguments.greedy_as};
  std::string told;
  do {
    auto cluster = client::Client::Connect(options);
    if (cluster) return std::move(*cluster);
    if (std::exchange(told, cluster.error().ToString()) != told) {
      std::fprintf(stderr, "picket-torture-worker: %s\n", told.c_str());
    }
  } while (pace.Rest(std::chrono::milliseconds(300)));
  return nullptr;
}

int Run(const Arguments& arguments, const Workload& workload) {
  Pace pace;
  auto history = History::Open(arguments.history, arguments.id, workload.name, arguments.seed);
  if (!history) return 1;
  if (auto cluster = Connect(arguments, pace)) {
    Dice dice(arguments.seed * 1'000'003 + arguments.id * 1'009 + history->incarnation());
    std::string root = arguments.root;
    while (root.ends_with('/')) root.pop_back();
    workload.run({.cluster = *cluster,
                  .history = *history,
                  .pace = pace,
                  .dice = dice,
                  .root = std::move(root),
                  .max_bytes = arguments.max_mib << 20});
  }
  history->Close();
  return 0;
}

}  // namespace
}  // namespace picket::torture

int main(int argc, char** argv) {
  using namespace picket::torture;
  Arguments arguments;
  CLI::App app("One client of a cluster under torture.", "picket-torture-worker");
  app.set_version_flag("--version", "picket-torture-worker " PICKET_VERSION);
  app.add_flag("--list", arguments.list, "name the workloads");
  app.add_option("--masters", arguments.masters, "the master, HOST:PORT");
  app.add_option("--config", arguments.config, "a client.toml instead");
  app.add_option("--workload", arguments.workload, "what to do");
  app.add_option("--id", arguments.id, "of this worker, unique in the run");
  app.add_option("--workers", arguments.workers, "how many there are in the run");
  app.add_option("--seed", arguments.seed, "of all its decisions");
  app.add_option("--history", arguments.history, "file that what it does is appended to");
  app.add_option("--root", arguments.root, "directory in the cluster, last part the workload's name");
  app.add_option("--max-mib", arguments.max_mib, "of finished files that it leaves behind");
  app.add_option("--timeout-ms", arguments.timeout_ms, "of one operation");
  app.add_option("--greedy-as", arguments.greedy_as, "flood the cluster as this user, in --root, without a history");
  app.add_flag("--serve-model", arguments.serve_model, "plan and judge rounds through all interfaces, from standard input");
  app.add_flag("--serve-steps", arguments.serve_steps, "carry out steps of such rounds, from standard input");
  CLI11_PARSE(app, argc, argv);
  if (arguments.serve_model) return ServeModel();
  if (arguments.serve_steps) return ServeSteps();
  if (arguments.list) return List();
  if (!arguments.greedy_as.empty()) {
    Pace pace;
    const auto cluster = Connect(arguments, pace);
    return !cluster || RunGreedy(*cluster, pace, arguments.root) ? 0 : 3;
  }
  const Workload* workload = Find(arguments.workload);
  if (workload == nullptr || arguments.history.empty() || arguments.root.empty()) {
    std::fprintf(stderr, "picket-torture-worker: give --workload (see --list), --history and --root\n");
    return 2;
  }
  return Run(arguments, *workload);
}
