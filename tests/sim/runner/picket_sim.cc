// picket-sim: runs, replays and shrinks simulated clusters. tests/sim/README.md explains the work with it.
#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <malloc.h>

#include <cstdio>
#include <fstream>
#include <sstream>

#include "tests/sim/runner/explain.h"
#include "tests/sim/runner/isolated.h"
#include "tests/sim/runner/run.h"
#include "tests/sim/runner/seeds.h"
#include "tests/sim/runner/selection.h"
#include "tests/sim/runner/shrink.h"
#include "tests/sim/workloads/workload.h"

namespace picket::sim {
namespace {

struct Arguments {
  SeedsOptions options;
  std::string seeds;
  std::string derive_from;
  Ledger ledger;
  MarksWanted marks;
  bool list = false;
  uint64_t replay = 0;
  std::string script;
  std::string skip;
  bool debug = false;
  double from = 0;
  std::string output;
  std::string about = "a run as it was";
};

bool ParseRange(const std::string& text, uint64_t* first, uint64_t* last) {
  const size_t dots = text.find("..");
  char* end = nullptr;
  *first = std::strtoull(text.c_str(), &end, 10);
  *last = dots == std::string::npos ? *first : std::strtoull(text.c_str() + dots + 2, nullptr, 10);
  return end != text.c_str() && *first <= *last;
}

std::set<size_t> ParseList(const std::string& text) {
  std::set<size_t> out;
  std::istringstream in(text);
  for (std::string item; std::getline(in, item, ',');) {
    uint64_t first = 0;
    uint64_t last = 0;
    if (!ParseRange(item, &first, &last)) continue;
    for (uint64_t i = first; i <= last; ++i) out.insert(i);
  }
  return out;
}

// A number of its own for each text: the first seed of a commit.
uint64_t Hash(const std::string& text) {
  uint64_t h = 14695981039346656037ull;
  for (char c : text) h = (h ^ static_cast<uint8_t>(c)) * 1099511628211ull;
  return h;
}

int Refuse(const std::string& why) {
  std::fprintf(stderr, "picket-sim: %s\n", why.c_str());
  return 2;
}

int List() {
  std::printf("scenarios (--scenario NAME; without: everything is left to the seed)\n");
  for (const auto& [name, about] : ScenarioNames()) std::printf("  %-16s %s\n", name.c_str(), about.c_str());
  std::printf("workloads (--workload NAME, several run together)\n");
  for (const std::string& name : WorkloadNames()) std::printf("  %s\n", name.c_str());
  std::printf("settings (--set NAME=VALUE or NAME=A..B; here: what a seed picks from)\n");
  for (const SettingRow& row : SettingRows()) {
    const std::string range = fmt::format("{}..{}", row.range.low, row.range.high);
    std::printf("  %-18s %-12s %s\n", row.name.data(), range.c_str(), row.meaning.data());
  }
  return 0;
}

// The run that the arguments name: a seed of a scenario, or a file that says all of it.
Result<Plan> PlanOf(const Arguments& args) {
  Selection selection = args.options.selection;
  if (!args.script.empty()) selection.scenario = args.script.contains('/') ? args.script : "./" + args.script;
  auto scenario = selection.Load();
  if (!scenario) return Fail(scenario.error());
  if (!args.script.empty() && !scenario->seed) {
    return Fail(Code::kInvalidArgument, args.script + " has no line \"seed N\": it is a scenario, see --scenario");
  }
  return Draw(*scenario, scenario->seed.value_or(args.replay));
}

bool Write(const std::string& path, const std::string& text) {
  std::ofstream out(path);
  out << text;
  return static_cast<bool>(out.flush());
}

int Replay(const Arguments& args) {
  auto plan = PlanOf(args);
  if (!plan) return Refuse(plan.error().message);
  if (!args.output.empty() && !Write(args.output, ToText(*plan, args.about))) {
    return Refuse(args.output + " cannot be written");
  }
  RunOptions options;
  options.skip = ParseList(args.skip);
  options.print = args.options.verbose;
  // What led to a failure is told in any case.
  options.level = args.debug || !args.options.verbose ? LogLevel::kDebug : LogLevel::kInfo;
  options.print_from = Nanos(static_cast<int64_t>(args.from * 1e9));
  const RunResult r = Run(*plan, options);
  if (args.options.verbose) {
    for (size_t i = 0; i < plan->faults.size(); ++i) {
      std::printf("fault %zu%s: %s\n", i, options.skip.contains(i) ? " (skipped)" : "", ToText(plan->faults[i]).c_str());
    }
  }
  std::printf("seed=%llu hash=%016llx virtual=%.0fs steps=%llu %s\n", static_cast<unsigned long long>(plan->seed),
              static_cast<unsigned long long>(r.hash), static_cast<double>(r.virtual_time.count()) * 1e-9,
              static_cast<unsigned long long>(r.steps), r.summary.c_str());
  if (!r.violation) return 0;
  std::printf("%sVIOLATION seed=%llu t=%.3fs invariant=%s: %s\n", Explain(*plan, r).c_str(),
              static_cast<unsigned long long>(plan->seed), static_cast<double>(r.violation->time.count()) * 1e-9,
              r.violation->invariant.c_str(), r.violation->detail.c_str());
  return 1;
}

int ShrinkSeed(const Arguments& args) {
  auto plan = PlanOf(args);
  if (!plan) return Refuse(plan.error().message);
  const std::string invariant = RunForked(*plan).invariant;
  if (invariant.empty()) return Refuse(fmt::format("seed {} breaks nothing", plan->seed));
  Shrinker shrinker([&](const Plan& candidate) { return RunForked(candidate).invariant == invariant; },
                    [](const std::string& step) {
                      std::printf("%s\n", step.c_str());
                      std::fflush(stdout);
                    });
  const Plan small = shrinker.Shrink(*plan);
  const std::string script = ToText(small, invariant + ": " + RunForked(small).detail);
  std::printf("%s after %d runs:\n%s", invariant.c_str(), shrinker.runs(), script.c_str());
  return args.output.empty() || Write(args.output, script) ? 0 : Refuse(args.output + " cannot be written");
}

int Seeds(const Arguments& args, bool serve) {
  uint64_t first = 0;
  uint64_t last = 0;
  if (!ParseRange(args.seeds, &first, &last)) return Refuse("--seeds wants A..B");
  if (!args.derive_from.empty()) {
    const uint64_t base = 1'000'000 + Hash(args.derive_from) % 1'000'000'000 * 1000;
    first += base;
    last += base;
  }
  auto scenario = args.options.selection.Load();
  if (!scenario) return Refuse(scenario.error().message);
  if (serve) {
    ServeRange(*scenario, first, last);
    return 0;
  }
  if (!args.ledger.path.empty()) return RunCampaign(args.options, args.ledger, args.marks, first, last);
  const SeedsResult result = RunSeeds(args.options, first, last);
  return ReportMarks(result.marks, args.marks) && result.violations == 0 ? 0 : 1;
}

void AddSelection(CLI::App* app, Selection* selection) {
  app->add_option("--scenario", selection->scenario, "what runs: a name that --list shows, or a file");
  app->add_option("--workload", selection->workloads, "instead of the scenario's; several run together")
      ->check(CLI::IsMember(WorkloadNames()));
  app->add_option("--secs", selection->seconds, "virtual seconds with faults (60, if the scenario does not say it)")
      ->check(CLI::Range(1, 100000));
  app->add_option("--set", selection->settings, "over the scenario's: NAME=VALUE, or NAME=A..B for the seed to pick");
}

int Main(int argc, char** argv) {
  CLI::App app("Runs a simulated Picket cluster under faults. The same seed and build give the same run.", "picket-sim");
  Arguments args;
  app.add_option("--seeds", args.seeds, "run the seeds A..B, each in turn");
  AddSelection(&app, &args.options.selection);
  app.add_flag("--list", args.list, "name scenarios, workloads and settings");
  app.add_flag("--twice", args.options.twice, "run every seed in two processes and compare their hashes");
  app.add_flag("--marks", args.marks.all, "with --seeds: say which rare paths were taken, and how often");
  app.add_option("--marks-required", args.marks.expected, "with --seeds: fail when a mark that this file asks for is never reached")
      ->check(CLI::ExistingFile);
  app.add_option("--derive", args.derive_from, "add a number derived from this text (a commit) to the seeds");
  auto* commit = app.add_option("--commit", args.ledger.commit, "what the ledger's lines are of: git rev-parse HEAD");
  app.add_option("--ledger", args.ledger.path, "with --seeds: run those that this file does not have, and note them in it")
      ->needs(commit);
  auto* replay = app.add_option("--replay", args.replay, "run this seed here, and say what led to its failure");
  app.add_option("--script", args.script, "run this file, which says all of a run, here")->check(CLI::ExistingFile);
  app.add_option("--skip-faults", args.skip, "with --replay: leave these out, as in 0,3..7");
  app.add_option("-o,--output", args.output, "with --replay: write all of the run to this file, for --script");
  app.add_option("--about", args.about, "the first line of that file");
  app.add_flag("-v,--verbose", args.options.verbose, "what happens, on stderr; with --seeds: a line for each seed");
  app.add_flag("--debug", args.debug, "with -v: every protocol event too");
  app.add_option("--from", args.from, "with -v: print from this virtual second on");
  auto* shrink = app.add_subcommand("shrink", "make a seed's run smaller while it breaks the same invariant");
  shrink->add_option("seed", args.replay, "the seed");
  shrink->add_option("--script", args.script, "start from this file")->check(CLI::ExistingFile);
  AddSelection(shrink, &args.options.selection);
  shrink->add_option("-o,--output", args.output, "write what is left to this file");
  auto* serve = app.add_subcommand("serve", "")->group("");
  serve->add_option("--seeds", args.seeds);
  AddSelection(serve, &args.options.selection);
  CLI11_PARSE(app, argc, argv);

  if (args.list) return List();
  if (shrink->parsed()) return ShrinkSeed(args);
  if (!args.seeds.empty()) return Seeds(args, serve->parsed());
  if (replay->count() > 0 || !args.script.empty()) return Replay(args);
  return Refuse("say --seeds A..B, --replay SEED or --script FILE (--help for more)");
}

}  // namespace
}  // namespace picket::sim

int main(int argc, char** argv) {
  // A run takes and gives back a lot of memory in large pieces. Kept, it need not be cleared by the kernel each time,
  // which took as long as all else.
  mallopt(M_MMAP_THRESHOLD, 1 << 30);
  mallopt(M_TRIM_THRESHOLD, 1 << 30);
  return picket::sim::Main(argc, argv);
}
