// picket-chunkserver: serves the replicas of one directory.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <filesystem>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "chunkserver/add_disk.h"
#include "chunkserver/chunkserver.h"
#include "chunkserver/disk/data_dirs.h"
#include "chunkserver/join.h"
#include "common/base/utf8.h"
#include "common/daemon/daemon.h"
#include "common/daemon/first_line.h"
#include "common/daemon/memory_budget.h"
#include "common/env/posix/process/config_file.h"
#include "common/env/posix/process/resource_limits.h"
#include "common/identity/encryption_watch.h"
#include "common/obs/log.h"
#include "common/security/monitor_gate.h"

namespace picket {
namespace {

struct Settings {
  ChunkserverOptions options;
  std::vector<std::string> disks;
  Endpoint http;
  std::string rack_script;
  std::string socket_dir;
  int64_t io_threads = kAutomaticIoThreads;
};

// What outlives a server within its process.
struct ProcessState {
  bool disk_failed = false;  // and no server has started since
  bool secured = false;      // a directory has had a security state, which a failed disk no longer shows
};

// After the failure of its last disk, the process keeps no file open, so that the disk can be unmounted and checked. It
// starts a new server when a directory can be opened again.
class ChunkserverDaemon final : public Daemon {
 public:
  ChunkserverDaemon(Env& env, Settings settings, ProcessState& process)
      : env_(env), settings_(std::move(settings)), process_(process) {
    process_.secured = process_.secured || HasSecurityState(settings_.options.dir) ||
                       std::ranges::any_of(settings_.disks, HasSecurityState);
  }
  Task<Status> Start() override {
    if (!settings_.rack_script.empty()) {
      // Nothing is served yet that it could hold up.
      auto rack = FirstLineOf(settings_.rack_script, kRackScriptTime);
      if (!rack) co_return Fail(std::move(rack).error().WithNextStep("see the setting rack_script"));
      settings_.options.rack = std::move(*rack);
    }
    settings_.options.disks = fmt::format("{}", fmt::join(settings_.disks, ","));
    settings_.options.after_disk_failure = process_.disk_failed;
    settings_.options.restart = [this] {
      process_.disk_failed = true;
      process_.secured = RequiresTls();
      abandon(Status());
    };
    Status started;
    if (process_.disk_failed) started = co_await TryDirectories();
    if (started) started = co_await server_.emplace(env_, settings_.options).Start();
    if (started) process_.disk_failed = false;
    if (!process_.disk_failed) co_return started;
    waiting_ = Error(Code::kIoError, "this server waits for a disk that works: " + started.error().message)
                   .WithNextStep("mount or repair the disk; for a new one, run 'picket cluster replace-disk'");
    env_.Log(LogLevel::kError, waiting_->ToString());
    env_.Spawn(AwaitDisk());
    co_return Status();
  }
  Task<> Stop() override {
    if (server_) server_->Stop();
    co_return;
  }
  Task<> Measure(MetricsPage* page) override {
    if (waiting_) page->Gauge("picket_healthy", "1 when /healthz says so.", 0);
    if (server_ && !waiting_) co_await server_->Measure(page);
  }
  Result<std::string> Health() const override {
    if (waiting_) return Fail(*waiting_);
    return server_ ? server_->Health() : Fail(Code::kUnavailable, "starting");
  }
  Status AdmitMonitor(const PeerIdentity& peer) const override { return monitors().Admit(peer, env_.WallNanos()); }
  bool RequiresTls() const override { return monitors().RequiresTls(); }

 private:
  MonitorGate monitors() const { return {server_ ? server_->security() : nullptr, process_.secured}; }

  Task<Status> TryDirectories() {
    const auto dirs = co_await cs::OpenDataDirs(&env_, settings_.options.dir, settings_.options.disks);
    if (!dirs) co_return Fail(dirs.error());
    co_return Status();
  }

  // A server whose start has failed holds the directories' locks, so then only a new start can try them.
  Task<> AwaitDisk() {
    for (Status usable = Fail(*waiting_); !usable;) {
      co_await env_.Sleep(kDiskWait);
      usable = Status();
      if (!server_) usable = co_await TryDirectories();
    }
    abandon(Status());
  }

  static constexpr std::chrono::seconds kRackScriptTime{10};
  static constexpr std::chrono::seconds kDiskWait{5};

  Env& env_;
  Settings settings_;
  ProcessState& process_;
  std::optional<Error> waiting_;
  std::optional<Chunkserver> server_;
};

struct InitSettings {
  std::string dir;
  std::string secret;
  std::string join;
  MasterList master;
};

void BindJoin(Config* config, InitSettings* s) {
  config->Addresses("master", &s->master, "With --join: the master's address, if not the one in the invitation.", 7400);
  config->Text("join", &s->join, "For a cluster with TLS: a file with the output of `picket server invite`; - for standard input.");
}

Task<Result<std::string>> Join(Env* env, InitSettings settings, bool is_new) {
  const auto text = ReadConfigFile(settings.join == "-" ? "/dev/stdin" : settings.join);
  // The argument may be the invitation itself, which must not be repeated.
  if (!text) co_return Fail(Code::kInvalidArgument, "--join names no file that can be read; give a file of at most 1 MiB with the invitation, or -");
  const std::string masters = settings.master.host.empty() ? "" : settings.master.ToString();
  co_return co_await JoinChunkserver(env, settings.dir, *text, masters, is_new);
}

Task<Result<std::string>> Init(Env* env, InitSettings settings) {
  if (!settings.join.empty()) co_return co_await Join(env, settings, /*is_new=*/true);
  auto secret = co_await LoadClusterSecret(&env->fs(), settings.secret);
  if (!secret) co_return Fail(std::move(secret).error());
  auto server = co_await InitChunkserver(env, settings.dir, *secret);
  if (!server) co_return Fail(std::move(server).error());
  co_return settings.dir + " is now chunkserver " + ToString(*server) + " of cluster " + secret->cluster;
}

void Bind(Config* config, Settings* s) {
  ChunkserverOptions* o = &s->options;
  config->Text("dir", &o->dir, "The data directory, created by `picket-chunkserver init`.");
  config->Required();
  config->List("disks", &s->disks,
               "Further data directories, on other disks, created by `picket disk add`.\n"
               "The server remembers them; listing them here lets it start even if `dir` has failed.");
  BindSelfEncrypting(config, &o->self_encrypting);
  config->Duration("disk_patience", &o->disk_patience, 1s, 1h,
                   "A disk that hangs for this long is marked failed and its replicas are reported lost.\n"
                   "It should be longer than a busy disk needs, and shorter than the master's `dead_after`.");
  BindIoThreads(config, &s->io_threads,
                "Threads that send, receive, encrypt and checksum file data when the server is busy.");
  config->Addresses("master", &o->master, "The master's address, or the addresses of a group of masters.", 7400);
  config->Address("listen", &o->listen,
                  "The address on which clients, the master and other chunkservers connect.\n"
                  "Port 0 picks a free port, which clients learn from the master.");
  config->Address("advertise", &o->advertise,
                  "The address that others use to reach this server, if it differs from `listen`.\n"
                  "Servers that advertise the same host are one failure domain.\n"
                  "Empty or port 0: taken from `listen`.");
  config->Text("socket_dir", &s->socket_dir,
               "The directory of the Unix socket through which clients on this machine connect. none: only TCP.\n"
               "Empty: $PICKET_SOCKET_DIR, or else /run/picket if it exists. Clients look in the same two places.");
  config->Word("local_reads", &o->local_reads, {"hosts", "all", "none"},
               "Which clients on this machine may get a read-only descriptor of a replica that they may read.\n"
               "A descriptor cannot be revoked. Without TLS, `hosts` means all.");
  BindHttp(config, &s->http);
  config->Name("rack", &o->rack, "This server's rack. A chunk's replicas are spread over racks and hosts.");
  config->Text("rack_script", &s->rack_script,
               "A command that prints the rack as its first line. It runs once at each start.\n"
               "Empty: use `rack`.");
  config->Size("memory_budget", &o->memory_budget, kMinMemoryBudget, uint64_t{1} << 40,
               "Memory for requests in progress and unsent responses. When it runs out, the user who holds the most "
               "waits first.\nThe default is at most an eighth of the cgroup's memory limit.");
  config->Size("reserve", &o->reserve_bytes, 0, uint64_t{1} << 50, "The space to keep free on each disk.");
  config->Size("capacity", &o->capacity_bytes, 0, uint64_t{1} << 50,
               "The maximum space for replicas on this server, for disks shared with other software.\n"
               "0B: limited only by free space.");
  config->Duration("quarantine", &o->quarantined_for, 0s, 24h * 365,
                   "How long deleted replicas are kept, unless their disk needs the space.");
  config->Size("clone_bandwidth", &o->clone_bytes_per_second, 0, uint64_t{1} << 40,
               "The maximum total rate of copies to this server for re-replication and balancing,\n"
               "in bytes per second. 0B: no limit; the master may still limit each copy.");
  config->Duration("scrub_period", &o->scrub_period, 0s, 24h * 365,
                   "How often every replica is reread, to detect corruption while valid replicas still exist.\n"
                   "0s: only on `picket scrub now`.");
  config->Size("scrub_bandwidth", &o->scrub_bytes_per_second, 0, uint64_t{1} << 40,
               "The maximum rate of scrubbing, in bytes per second. 0B: no limit.");
}

Status CheckSettings(const Config& config, const Settings& s, std::vector<std::string>* warnings) {
  const ChunkserverOptions& o = s.options;
  const auto refuse = [](std::string why) { return Fail(Code::kInvalidArgument, std::move(why)); };
  if (const Endpoint& told = o.advertise.host.empty() ? o.listen : o.advertise; IsWildcardHost(told.host)) {
    return refuse(fmt::format("nobody can connect to {}; set `advertise` to an address of this machine", told.host));
  }
  if (o.master.port == 0) return refuse("master has port 0; write the port that the master listens on");
  for (const auto& [name, own] : {std::pair("listen", o.listen), {"advertise", o.advertise}, {"http", s.http}}) {
    if (std::ranges::count(o.master.all(), own) > 0) return refuse(fmt::format("{0} and master are both {1}; give {0} another port", name, own.ToString()));
  }
  if (o.dir.contains('\n')) return refuse("dir contains a line break; rename the directory");
  std::vector<std::string> dirs = s.disks;
  dirs.insert(dirs.begin(), o.dir);
  std::set<std::filesystem::path> seen;
  for (const std::string& dir : dirs) {
    if (!seen.insert((std::filesystem::path(dir) / "").lexically_normal()).second) {
      warnings->push_back(fmt::format("{} is named twice in dir and disks, and counts as one disk; remove the duplicate", dir));
    } else if (!IsUtf8(dir)) {
      warnings->push_back(fmt::format("the name of {} is not UTF-8, so `picket disk` cannot manage it; rename it", dir));
    }
  }
  if (config.IsSet("rack") && !s.rack_script.empty()) {
    warnings->push_back("rack is ignored because rack_script is set; remove one of them");
  }
  return {};
}

}  // namespace
}  // namespace picket

int main(int argc, char** argv) {
  using namespace picket;
  Settings settings;
  Config config;
  Bind(&config, &settings);
  InitSettings init;
  Config init_config;
  init_config.Text("dir", &init.dir, "The directory to create; its parent must exist.");
  init_config.Required();
  init_config.Text("secret", &init.secret, "The cluster secret, copied from the master's directory. Required without --join.");
  BindJoin(&init_config, &init);
  Config join_config;
  join_config.Text("dir", &init.dir, "The directory of a stopped chunkserver.");
  join_config.Required();
  BindJoin(&join_config, &init);
  join_config.Required();
  std::string disk;
  Config disk_config;
  disk_config.Text("dir", &init.dir, "The directory of a stopped chunkserver.");
  disk_config.Required();
  disk_config.Text("disk", &disk, "The directory to create; its parent must exist.");
  disk_config.Required();

  DaemonSpec spec;
  spec.name = "picket-chunkserver";
  spec.summary = "Picket's chunkserver: stores and serves chunk replicas.";
  spec.config = &config;
  spec.listen = &settings.options.listen;
  spec.http = &settings.http;
  spec.disk_patience = &settings.options.disk_patience;
  spec.io_threads = &settings.io_threads;
  spec.socket_dirs = [&settings] { return posix::ServerSocketDirs(settings.socket_dir); };
  spec.check = [&](std::vector<std::string>* warnings) { return CheckSettings(config, settings, warnings); };
  ProcessState process;
  spec.make = [&](Env& env) {
    if (const auto limit = posix::ReadCgroupLimits().memory_bytes; limit && !config.IsSet("memory_budget")) {
      settings.options.memory_budget = MemoryBudgetWithin(*limit, settings.options.memory_budget);
    }
    return std::make_unique<ChunkserverDaemon>(env, settings, process);
  };
  spec.tools.push_back({"init", kInitSummary, &init_config, [&init](Env& env) { return Init(&env, init); }});
  spec.tools.back().example = "--dir /var/lib/picket/chunkserver --secret cluster.secret";
  spec.tools.back().check = [&init]() -> Status {
    if (init.secret.empty() != init.join.empty()) return {};
    return Fail(Code::kInvalidArgument, "either --secret or, for a cluster with TLS, --join is required");
  };
  spec.tools.push_back({"join", "Get a new certificate for an existing directory, and exit", &join_config,
                        [&init](Env& env) { return Join(&env, init, /*is_new=*/false); }});
  spec.tools.back().example = "--dir /var/lib/picket/chunkserver --join - < invitation";
  spec.tools.push_back({"add-disk", "Create a further data directory for a stopped server, and exit", &disk_config,
                        [&](Env& env) { return AddDiskOffline(&env, init.dir, disk); }});
  spec.tools.back().example = "--dir /srv/disk1/picket --disk /srv/disk2/picket";
  return RunDaemon(argc, argv, spec);
}
