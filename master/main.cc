// picket-master: flags and configuration file in, a Master out.
#include <filesystem>
#include <memory>

#include "common/daemon/daemon.h"
#include "common/daemon/memory_budget.h"
#include "common/env/posix/process/resource_limits.h"
#include "common/obs/log.h"
#include "common/obs/units.h"
#include "common/security/monitor_gate.h"
#include "master/master.h"
#include "master/program/directory_commands.h"
#include "master/program/group_commands.h"
#include "master/program/restore_commands.h"
#include "master/program/settings.h"

namespace picket {
namespace {

class MasterDaemon final : public Daemon {
 public:
  MasterDaemon(Env& env, MasterOptions options)
      : env_(env), secured_(HasSecurityState(options.dir)), master_(env, Hooked(std::move(options))) {}
  Task<Status> Start() override { return master_.Start(); }
  Task<> Stop() override {
    co_await master_.Leave();
    master_.Stop();
  }
  Task<> Measure(MetricsPage* page) override { return master_.Measure(page); }
  Result<std::string> Health() const override { return master_.Health(); }
  Status AdmitMonitor(const PeerIdentity& peer) const override { return monitors().Admit(peer, env_.WallNanos()); }
  bool RequiresTls() const override { return monitors().RequiresTls(); }

 private:
  MonitorGate monitors() const { return {master_.security(), secured_}; }
  MasterOptions Hooked(MasterOptions options) {
    options.restart = [this] { abandon(Status()); };
    options.quit = [this](Error error) { abandon(Fail(std::move(error))); };
    return options;
  }

  Env& env_;
  const bool secured_;
  Master master_;
};

}  // namespace
}  // namespace picket

int main(int argc, char** argv) {
  using namespace picket;
  MasterSettings settings;
  Config config;
  Bind(&config, &settings);

  DaemonSpec spec;
  spec.name = "picket-master";
  spec.summary = "The master of a Picket cluster: manages the namespace, chunks and leases.";
  spec.config = &config;
  spec.listen = &settings.options.listen;
  spec.http = &settings.http;
  spec.check = [&](std::vector<std::string>* warnings) -> Status {
    if (!config.IsSet("renew_deadline")) FitRenewDeadline(&settings.options.group);
    if (std::error_code ignored; std::filesystem::exists(settings.options.dir + "/" + std::string(kGroupFile), ignored)) {
      settings.etcd.FindManaged(settings.options.dir);
    }
    PICKET_TRY(CheckSettings(config, settings, warnings));
    return settings.etcd.Load(settings.options.dir);
  };
  spec.make = [&](Env& env) -> std::unique_ptr<Daemon> {
    // etcd's members may have changed since the process started.
    if (const Status loaded = settings.etcd.managed ? settings.etcd.Load(settings.options.dir) : Status(); !loaded) {
      env.Log(LogLevel::kWarning, loaded.error().ToString());
    }
    MasterOptions options = settings.ToOptions();
    if (const auto limit = posix::ReadCgroupLimits().memory_bytes; limit && !config.IsSet("cache")) {
      options.cache_bytes = CacheBytesWithin(*limit, options.cache_bytes);
      PICKET_LOG(env, kInfo, "the memory limit is {}, so cache is {}", FormatSizeRounded(*limit),
                 FormatSize(options.cache_bytes));
    }
    if (const auto limit = posix::ReadCgroupLimits().memory_bytes; limit && !config.IsSet("memory_budget")) {
      options.memory_budget = MemoryBudgetWithin(*limit, options.memory_budget);
    }
    return std::make_unique<MasterDaemon>(env, std::move(options));
  };
  DirectoryTools directory_tools;
  directory_tools.AddTo(&spec);
  RestoreTool restore;
  restore.AddTo(&spec);
  ClusterRestoreTool cluster_restore;
  cluster_restore.AddTo(&spec);
  GroupTools group_tools;
  group_tools.AddTo(&spec);
  MoveTool move_tool;
  move_tool.AddTo(&spec);
  return RunDaemon(argc, argv, spec);
}
