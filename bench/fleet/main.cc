// picket-fleet: a master's metadata and its chunkservers, as many as one likes, to see what a master needs for them.
// bench/scale runs it.
//
//   picket-fleet fill --dir DIR --chunks N --servers N
//   picket-fleet replicas --dir DIR --chunks N --into DIR
//   picket-fleet run --dir DIR --chunks N --servers N --master HOST:PORT --pid PID
//   picket-fleet change --dir DIR --master-port PORT --per-second N
//   picket-fleet upload --dir DIR --master-port PORT --key KEY [--first-file N]
// `run` prints a line of JSON for each phase.
#include <fcntl.h>

#include <CLI/CLI.hpp>
#include <csignal>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <list>
#include <nlohmann/json.hpp>
#include <optional>

#include "bench/fleet/clients.h"
#include "bench/fleet/fleet.h"
#include "bench/fleet/replicas.h"
#include "bench/fleet/uploads.h"
#include "bench/load/meter.h"
#include "common/env/posix/fd.h"
#include "common/env/posix/posix_env.h"
#include "master/master.h"

namespace picket::bench {
namespace {

constexpr char kOwner[] = "bench";  // of the generated files; no superuser, so the master checks its permissions

struct Options {
  std::string dir;
  std::string into;
  std::string key;
  std::optional<uint64_t> first_file;
  Shape shape{.chunks = 1'000'000, .servers = 100};
  uint16_t master_port = kMasterPort;
  pid_t master_pid = 0;
  uint16_t standby_port = 0;
  pid_t standby_pid = 0;
  uint64_t changes_per_second = 2000;
  int64_t settle_s = 0;
  int64_t cold_s = 0;
  uint64_t open_files = 10'000;
  uint64_t absent = 0;
  int64_t quiet_s = 15;
  int64_t patience_s = 1500;  // for the reports, and the end of safe mode
};

MasterList MastersOf(const Options& options) {
  MasterList masters(Endpoint("127.0.0.1", options.master_port));
  if (options.standby_port != 0) masters.others.emplace_back("127.0.0.1", options.standby_port);
  return masters;
}

void EvictFromPageCache(const std::string& dir) {
  for (const auto& entry : std::filesystem::directory_iterator(dir)) {
    const posix::UniqueFd file(::open(entry.path().c_str(), O_RDONLY));
    if (file) ::posix_fadvise(file.get(), 0, 0, POSIX_FADV_DONTNEED);
  }
}

double ResidentMib(pid_t pid) {
  std::ifstream statm("/proc/" + std::to_string(pid) + "/statm");
  uint64_t all = 0, resident = 0;
  statm >> all >> resident;
  return static_cast<double>(resident) * 4096 / (1 << 20);
}

nlohmann::json Quantiles(std::vector<double> us) {
  if (us.empty()) return nullptr;
  std::ranges::sort(us);
  const auto at = [&](double q) { return us[static_cast<size_t>(q * static_cast<double>(us.size() - 1))]; };
  return {{"count", us.size()}, {"p50_us", at(0.5)}, {"p99_us", at(0.99)}, {"max_us", us.back()}};
}

class Run {
 public:
  Run(Env& env, const Options& options, ClusterSecret secret)
      : env_(env),
        options_(options),
        fleet_(env, options.shape, std::move(secret), MastersOf(options)),
        clients_(env, options.shape, MastersOf(options), kOwner),
        measured_(options.master_pid) {}

  Task<Status> Script() {
    PICKET_CO_TRY(co_await clients_.AwaitActive(Deadline()));
    env_.Spawn(Clients::Look(&clients_, options_.shape.files(), Clients::kStatEvery));
    const double empty = Begin();
    PICKET_CO_TRY(fleet_.Start(options_.absent));
    PICKET_CO_TRY(co_await AwaitAll(&Fleet::reported));
    Print("reports", {{"replicas", fleet_.replicas()}, {"registrations", fleet_.registered()}, {"before_mib", empty}});

    Begin();
    PICKET_CO_TRY(co_await clients_.AwaitStart(Deadline()));
    Print("safe_mode", {});
    if (options_.standby_port != 0) PICKET_CO_TRY(co_await FailOver());

    if (options_.settle_s > 0) clients_.Stop();
    co_await env_.Sleep(std::chrono::seconds(options_.settle_s));
    Begin();
    co_await env_.Sleep(std::chrono::seconds(options_.quiet_s));
    Print("heartbeats", {});
    if (options_.cold_s > 0) co_await StatColdFiles();

    const double before = Begin();
    auto opened = co_await clients_.OpenFiles(options_.open_files);
    if (!opened) co_return Fail(opened.error());
    auto renewed = co_await clients_.Renew();
    if (!renewed) co_return Fail(renewed.error());
    Print("open_files", {{"opened", Quantiles(*opened)}, {"renewal_us", *renewed}, {"before_mib", before}});
    co_return Status();
  }

  // Prints the number of changes so far, every second.
  Task<Status> Change() {
    PICKET_CO_TRY(co_await clients_.AwaitActive(Deadline()));
    env_.Spawn(Clients::Change(&clients_, options_.changes_per_second));
    for (const Mono end = Deadline(); env_.Now() < end; co_await env_.Sleep(1s)) {
      std::puts(std::to_string(clients_.changes()).c_str());
      std::fflush(stdout);
    }
    co_return Status();
  }

  Task<Status> Upload() {
    files_.emplace(env_, FileSystemOptions{.master = MastersOf(options_), .user = kOwner, .group = kOwner});
    return options_.first_file ? MakeLargestUpload(&*files_, options_.key, *options_.first_file)
                               : CompleteLargestUpload(&*files_, options_.key);
  }

 private:
  Mono Deadline() const { return env_.Now() + std::chrono::seconds(options_.patience_s); }
  Task<Status> AwaitAll(uint64_t (Fleet::*finished)() const) {
    for (const Mono end = Deadline(); (fleet_.*finished)() < options_.shape.servers - options_.absent;) {
      if (env_.Now() > end) co_return Fail(Code::kDeadlineExceeded, "not every server could report: " + fleet_.complaint());
      co_await env_.Sleep(10ms);
    }
    co_return Status();
  }

  // Kills the active master. From here on the standby is measured.
  Task<Status> FailOver() {
    measured_ = options_.standby_pid;
    const double empty = Begin();
    fleet_.ReportTo(MastersOf(options_).others.front());
    PICKET_CO_TRY(co_await AwaitAll(&Fleet::reported_to_standby));
    Print("standby", {{"replicas", fleet_.replicas()}, {"before_mib", empty}});

    Begin();
    fleet_.ExpectTakeover();
    ::kill(options_.master_pid, SIGKILL);
    co_await env_.Sleep(100ms);
    PICKET_CO_TRY(co_await clients_.AwaitActive(Deadline()));
    Print("takeover", {});

    Begin();
    const Mono begun = env_.Now();
    PICKET_CO_TRY(co_await AwaitAll(&Fleet::reported));
    const double reports_s = std::chrono::duration<double>(env_.Now() - begun).count();
    PICKET_CO_TRY(co_await clients_.AwaitStart(Deadline()));
    Print("new_term", {{"reports_s", reports_s}, {"replicas", fleet_.replicas()}});
    co_return Status();
  }

  // One client looks at one file, while 16 others look at any, without a pause.
  Task<> StatColdFiles() {
    constexpr int kColdClients = 16;
    clients_.Stop();
    EvictFromPageCache(options_.dir + (options_.standby_port != 0 ? "2/meta" : "/meta"));
    Begin();
    Clients& hot = others_.emplace_back(env_, options_.shape, MastersOf(options_), kOwner);
    Clients& cold = others_.emplace_back(env_, options_.shape, MastersOf(options_), kOwner);
    env_.Spawn(Clients::Look(&hot, 1, 2ms));
    for (int i = 0; i < kColdClients; ++i) env_.Spawn(Clients::Look(&cold, options_.shape.files(), 0ns));
    co_await env_.Sleep(std::chrono::seconds(options_.cold_s));
    Print("cold", {{"stat", Quantiles(hot.TakeStats())}, {"cold_stat", Quantiles(cold.TakeStats())}});
    hot.Stop();
    cold.Stop();
  }

  // Resident memory of the master now.
  double Begin() {
    fleet_.TakeBeats();
    clients_.TakeStats();
    meter_.emplace(std::vector{measured_});
    return ResidentMib(measured_);
  }
  void Print(const char* phase, nlohmann::json facts) {
    const Measured took = meter_->Stop();
    const Fleet::Beats beats = fleet_.TakeBeats();
    nlohmann::json line{{"phase", phase},
                        {"seconds", took.seconds},
                        {"master_cpu_s", took.cpu_s - took.client_cpu_s},
                        {"master_mib", ResidentMib(measured_)},
                        {"beats", Quantiles(beats.answered_us)},
                        {"beats_late", beats.late},
                        {"beats_failed", beats.failed},
                        {"stat", Quantiles(clients_.TakeStats())}};
    if (!facts.is_null()) line.update(facts);
    std::puts(line.dump().c_str());
    std::fflush(stdout);
  }

  Env& env_;
  const Options options_;
  Fleet fleet_;
  Clients clients_;
  std::list<Clients> others_;
  std::optional<FileSystem> files_;
  pid_t measured_;
  std::optional<Meter> meter_;
};

Task<Status> Measure(PosixEnv* env, const Options* options, std::unique_ptr<Run>* run, Task<Status> (Run::*script)()) {
  auto secret = co_await LoadClusterSecret(&env->fs(), options->dir + "/" + std::string(kSecretFile));
  if (!secret) co_return Fail(secret.error());
  *run = std::make_unique<Run>(*env, *options, std::move(*secret));
  co_return co_await ((**run).*script)();
}

Task<> Keep(PosixEnv* env, Task<Status> task, std::optional<Status>* outcome) {
  outcome->emplace(co_await std::move(task));
  env->RequestStop();
}

int Main(int argc, char** argv) {
  CLI::App app("A master's metadata and its chunkservers, as many as one likes.", "picket-fleet");
  Options options;
  app.require_subcommand(1);
  app.fallthrough();
  app.add_option("--dir", options.dir, "The master's directory")->required();
  app.add_option("--chunks", options.shape.chunks, "Chunks in the cluster")->check(CLI::Range(1, 100'000'000));
  app.add_option("--servers", options.shape.servers, "Chunkservers")->check(CLI::Range(1, 4096));
  app.add_option("--replication", options.shape.replication, "Replicas of each chunk")->check(CLI::Range(1, 16));
  app.add_option("--chunks-per-file", options.shape.chunks_per_file, "Chunks in each file")->check(CLI::Range(1, 10'000));
  app.add_flag("--coded", options.shape.coded, "Every chunk is coded with RS(6,3)");
  CLI::App* fill = app.add_subcommand("fill", "Make the directory, with metadata of closed files");
  CLI::App* replicas = app.add_subcommand("replicas", "Make the directory of a real chunkserver that has every chunk");
  replicas->add_option("--into", options.into, "That directory")->required();
  CLI::App* run = app.add_subcommand("run", "Be its chunkservers, and measure the master");
  run->add_option("--master-port", options.master_port, "Where it listens, on loopback")->required();
  run->add_option("--pid", options.master_pid, "Its process")->required();
  run->add_option("--open-files", options.open_files, "Files that are open at once in the last phase");
  run->add_option("--absent", options.absent, "Chunkservers that never come")->check(CLI::Range(0, 1));
  run->add_option("--quiet", options.quiet_s, "Seconds in which there are heartbeats only");
  run->add_option("--settle", options.settle_s, "Seconds before those. If there are any, no client runs in either");
  run->add_option("--cold", options.cold_s, "Seconds in which clients look at files that are not in the page cache");
  run->add_option("--standby-port", options.standby_port, "A standby in the directory DIR2. The active master is killed");
  run->add_option("--standby-pid", options.standby_pid, "The standby's process");
  CLI::App* change = app.add_subcommand("change", "Make directories at a steady rate");
  change->add_option("--master-port", options.master_port, "Where the master listens, on loopback")->required();
  change->add_option("--per-second", options.changes_per_second, "The rate");
  CLI::App* upload = app.add_subcommand("upload", "Make a multipart upload of 10,000 parts, or complete it");
  upload->add_option("--master-port", options.master_port, "Where the master listens, on loopback")->required();
  upload->add_option("--key", options.key, "In the bucket /bench")->required();
  upload->add_option("--first-file", options.first_file, "The file that becomes part 1. Without it, complete the upload");
  CLI11_PARSE(app, argc, argv);
  if (options.shape.replication > options.shape.servers) {
    std::fprintf(stderr, "picket-fleet: %llu replicas need as many servers\n",
                 static_cast<unsigned long long>(options.shape.replication));
    return 2;
  }

  std::optional<Status> outcome;
  PosixEnv env({.name = "picket-fleet", .log_level = LogLevel::kWarning});
  MetadataMaker maker(env);
  std::unique_ptr<Run> running;
  const auto script = run->parsed() ? &Run::Script : upload->parsed() ? &Run::Upload : &Run::Change;
  Task<Status> task = fill->parsed()       ? maker.Make(options.dir, options.shape)
                      : replicas->parsed() ? MakeReplicas(&env, options.dir, options.into, options.shape)
                                           : Measure(&env, &options, &running, script);
  env.Spawn(Keep(&env, std::move(task), &outcome));
  env.Run();
  if (outcome && *outcome) return 0;
  std::fprintf(stderr, "picket-fleet: %s\n", outcome ? outcome->error().ToString().c_str() : "interrupted");
  return 1;
}

}  // namespace
}  // namespace picket::bench

int main(int argc, char** argv) { return picket::bench::Main(argc, argv); }
