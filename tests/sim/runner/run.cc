#include "tests/sim/runner/run.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <optional>

#include "tests/sim/checkers/coding_checker.h"
#include "tests/sim/cluster/age_checker.h"
#include "tests/sim/cluster/cluster.h"
#include "tests/sim/cluster/convergence.h"
#include "tests/sim/cluster/health_drill.h"
#include "tests/sim/cluster/scattered_files.h"
#include "tests/sim/cluster/verdict_checker.h"
#include "tests/sim/workloads/workload.h"

namespace picket::sim {
namespace {

// After the last fault: leases, dead servers and clients' patience have run out by then.
constexpr Nanos kHealLimit = 200s;
constexpr Nanos kWindDownLimit = 20min;
constexpr Nanos kVerifyLimit = 30min;
// After the last operation: sessions of those who walked away have ended, all that is wanted is copied, and all that
// is not is deleted.
constexpr Nanos kConvergeLimit = 30min;
constexpr Nanos kOperatorsPatience = 4min;

// Everything must work again: a client that has seen nothing of it makes a directory and a whole file.
Task<bool> Probe(Env* env, MasterList master, std::string path) {
  FileSystemOptions options;
  options.master = std::move(master);
  FileSystem fs(*env, options);
  CreateFileOptions create;
  create.parents = true;
  create.chunk_size = 1 << 20;
  auto writer = co_await fs.Create(path, create);
  if (!writer) co_return false;
  Buffer bytes = Buffer::Copy("all is well");
  auto written = co_await (*writer)->Write(bytes);
  if (!written) co_return false;
  auto closed = co_await (*writer)->Close();
  co_return closed.has_value();
}

Task<> VerifyAll(Env* env, MasterList master, Workload* workload) {
  FileSystemOptions options;
  options.master = std::move(master);
  FileSystem fs(*env, options);
  co_await workload->Verify(env, &fs);
}

Task<std::optional<std::string>> LookForConvergence(Env* env, Cluster* cluster, bool operate) {
  FileSystemOptions options;
  options.master = cluster->master_endpoint();
  FileSystem fs(*env, options);
  if (operate) {
    auto lost = co_await GiveUpWhatIsLost(cluster, &fs);
    if (lost) co_return lost;
  }
  auto complaint = co_await FirstNotConverged(cluster, &fs);
  co_return complaint;
}

void Converge(World& world, Cluster& cluster, int64_t percent) {
  std::string complaint;
  const Nanos patient_until = world.now() + kOperatorsPatience;
  const Nanos end = world.now() + kConvergeLimit;
  for (Nanos pause = 10s; !world.failed(); pause = std::min<Nanos>(2 * pause, 2min)) {
    auto look = LookForConvergence(&cluster.observer(), &cluster, world.now() >= patient_until);
    auto found = RunTask(world, cluster.observer(), std::move(look), kVerifyLimit);
    if (found && !*found) return;
    complaint = found ? **found : "the master does not answer";
    if (world.now() >= end) return world.Fail("not-converged", complaint);
    world.RunFor(pause * percent / 100);
  }
}

// Most of a plan's faults end before the master must have noticed them. So some runs end with one that stays.
void JudgeLastingFault(const World& world, const Cluster& cluster, VerdictChecker& verdict) {
  Rng rng = world.Stream("lasting fault");
  const size_t count = cluster.servers().size();
  if (count < 2 || !rng.Chance(0.3)) return;
  const size_t chosen = rng.Below(count);
  const uint64_t kind = rng.Below(5);
  for (size_t i = 0; i < count; ++i) {
    const auto hit = [&](FaultKind fault) {
      verdict.Apply({.kind = fault, .node = cluster.servers()[i]->name(), .lasts = 24h});
    };
    if (kind == 0 && i == chosen) hit(FaultKind::kKill);
    if (kind == 1 && i == chosen) hit(FaultKind::kDeadDisk);
    if (kind == 2 && cluster.RackOf(i) == cluster.RackOf(chosen)) hit(FaultKind::kIsolate);
    if (kind == 3 && i != chosen) hit(FaultKind::kDiskFull);
    if (kind == 4 && i != chosen) hit(FaultKind::kPause);
  }
  verdict.AwaitAgreement();
}

// No heartbeat shows these faults. The master gets the time that it needs to find them by trying.
void AddHiddenFault(World& world, const Cluster& cluster) {
  Rng rng = world.Stream("hidden fault");
  if (rng.Chance(0.1)) {
    for (const Node* from : cluster.servers()) {
      for (const Node* to : cluster.servers()) world.Cut(*from, *to);
    }
    world.RunFor(90s);
  } else if (rng.Chance(0.05)) {
    for (Node* node : cluster.servers()) {
      for (const std::string& path : ArchiveBasesOn(*node)) node->disk().FlipBit(path, rng.Below(100), 1);
    }
    world.RunFor(6min);
  }
}

bool IsCalm(const Plan& plan) {
  const Settings& s = plan.settings;
  const auto kills_client = [](const Fault& f) {
    return (f.kind == FaultKind::kKill || f.kind == FaultKind::kPower) && f.node.starts_with('c');
  };
  return s.tail_percent + s.loss_per_mille + s.corrupt_per_mille + s.buggify_percent == 0 && s.latency_us <= 1000 &&
         s.disk_us <= 500 && s.sync_us <= 2000 && std::ranges::all_of(plan.faults, kills_client);
}

void Drive(World& world, Cluster& cluster, Workload& workload, VerdictChecker& verdict, ScatteredFiles& scattered,
           const Plan& plan, const std::set<size_t>& skip) {
  const std::vector<Fault>& faults = plan.faults;
  for (const Fault& fault : faults) {
    if (fault.kind == FaultKind::kScatter) scattered.Prepare(static_cast<uint64_t>(fault.argument));
  }
  if (world.failed()) return;
  if (std::ranges::any_of(faults, [](const Fault& f) { return f.kind == FaultKind::kLate; })) cluster.RememberRequests();
  const Nanos begin = world.now();
  for (size_t i = 0; i < faults.size(); ++i) {
    if (skip.contains(i)) continue;
    world.At(begin + faults[i].at, [&verdict, &scattered, &fault = faults[i]] {
      verdict.Apply(fault);
      if (fault.kind == FaultKind::kScatter) scattered.Damage(static_cast<uint64_t>(fault.argument));
    });
  }
  cluster.StartClients(&workload);
  world.RunFor(std::chrono::seconds(plan.settings.seconds));
  if (world.failed()) return;

  verdict.HealAll();
  if (!world.RunUntil([&] { return cluster.AllRegistered(); }, kHealLimit)) {
    return world.Fail("not-healed", "a server does not come back after the last fault");
  }
  bool well = false;
  for (int i = 0; !well && i < 4 && !world.failed(); ++i) {
    if (i > 0) world.RunFor(1s);  // a master sees only then that its disk has room again
    well = RunTask(world, cluster.observer(),
                   Probe(&cluster.observer(), cluster.master_endpoint(), fmt::format("/probe/{}", i)), kHealLimit)
               .value_or(false);
  }
  if (world.failed()) return;
  if (!well) return world.Fail("not-healed", "a new client cannot write a file after the last fault");

  workload.Stop();
  if (!world.RunUntil([&] { return cluster.ClientsDone(); }, kWindDownLimit)) {
    return world.Fail("stuck", "operations do not end of client" + cluster.UnfinishedClients());
  }
  world.RunFor(30s * plan.settings.settle_percent / 100);
  if (!RunTask(world, cluster.observer(), VerifyAll(&cluster.observer(), cluster.master_endpoint(), &workload),
               kVerifyLimit) &&
      !world.failed()) {
    return world.Fail("stuck", "the final reading does not end");
  }
  scattered.Verify();
  if (plan.settings.day_s > 0) return;  // files and snapshots keep coming and going
  if (plan.work == std::vector{std::string(kRenameWorkload)}) return;  // it harms no chunk, and the rest would cost most
  Converge(world, cluster, plan.settings.settle_percent);
  if (world.failed()) return;
  cluster.CheckDisks();
  cluster.CheckLeaks();
  verdict.AwaitAgreement();
  if (!world.failed()) JudgeLastingFault(world, cluster, verdict);
  verdict.Stop();
  AddHiddenFault(world, cluster);
  DrillWrite(world, cluster);
  DrillRestore(world, cluster);
}

}  // namespace

RunResult Run(const Plan& plan, const RunOptions& options) {
  RunResult result;
  Config config = ToConfig(plan.settings);
  config.print = options.print;
  config.print_from = options.print_from;
  config.log_level = options.level;
  if (options.level == LogLevel::kDebug) config.log_ring_lines = 100'000;
  World world(config, plan.seed);
  Cluster::Shape shape = ToShape(plan.settings);
  shape.gateways = std::ranges::count(plan.work, kGatewayWorkload) + std::ranges::count(plan.work, kInterfaceWorkload) > 0;
  shape.prepare = options.prepare;
  std::unique_ptr<Workload> workload;
  shape.master.on_store = [&workload](MetaStore& store) { workload->StoreOpened(&store); };
  CodingChecker coding(&world);
  world.AddObserver([&coding](Node&, const ProtocolEvent& event) { coding.OnEvent(event); });
  Cluster cluster(world, shape);
  const Surroundings surroundings{.world = &world,
                                  .clients = shape.clients,
                                  .chunk_size = std::bit_floor(static_cast<uint64_t>(plan.settings.chunk_mib)) << 20,
                                  .harm = &cluster.harm(),
                                  .gateways = cluster.gateway_hosts(),
                                  .calm = IsCalm(plan)};
  workload = MakeWorkload(plan.work, surroundings);
  ScatteredFiles scattered(world, cluster);
  std::optional<VerdictChecker> verdict;
  std::optional<AgeChecker> ages;
  cluster.Start();
  if (!world.failed() && plan.settings.day_s > 0) ages.emplace(world, cluster);
  if (!world.failed()) Drive(world, cluster, *workload, verdict.emplace(world, cluster), scattered, plan, options.skip);
  if (!world.failed() && ages) ages->AwaitDeaths();

  if (world.failed()) cluster.NoteReplicas();
  result.hash = world.hash();
  result.virtual_time = world.now();
  result.steps = world.steps();
  result.marks = world.marks();
  result.summary = fmt::format("servers={} clients={} faults={} events={} {}", shape.chunkservers, shape.clients,
                               plan.faults.size(), cluster.checker().events(), workload->Summary());
  if (verdict) result.summary += fmt::format(" verdicts={}", verdict->looks());
  if (const uint64_t batches = cluster.guard_checker().guarded_batches()) {
    result.summary += fmt::format(" guarded-batches={}", batches);
  }
  if (ages) result.summary += ages->Summary();
  if (scattered.damaged() > 0) result.summary += fmt::format(" scattered={}", scattered.damaged());
  if (coding.conversions() > 0) result.summary += fmt::format(" conversions={}", coding.conversions());
  if (const MasterGroup* group = cluster.group()) result.summary += fmt::format(" terms={}", group->checker().terms());
  if (const LateRequests* late = cluster.late_requests()) {
    result.summary += fmt::format(" late={} refused={}", late->delivered(), late->refused());
  }
  result.violation = world.violation();
  result.log.assign(world.log().begin(), world.log().end());
  world.ShutDown();  // while those whom its nodes know are still there
  return result;
}

}  // namespace picket::sim
