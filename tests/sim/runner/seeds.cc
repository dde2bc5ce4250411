#include "tests/sim/runner/seeds.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <mutex>
#include <thread>

#include "tests/sim/runner/ledger.h"

namespace picket::sim {
namespace {

void Say(const std::string& line) {
  std::fputs((line + "\n").c_str(), stdout);
  std::fflush(stdout);
}

void SayViolation(const Outcome& o, const Selection& selection) {
  std::string command = fmt::format("{} --replay {}", Self(), o.seed);
  for (const std::string& argument : selection.Arguments()) command += " " + argument;
  Say(fmt::format("VIOLATION seed={} t={:.3f}s invariant={} workload={}: {}; replay: {}", o.seed, o.violation_seconds,
                  o.invariant, o.workloads.empty() ? "?" : o.workloads, o.detail, command));
}

}  // namespace

std::string Self() {
  char path[4096];
  const ssize_t n = ::readlink("/proc/self/exe", path, sizeof path);
  return n > 0 ? std::string(path, static_cast<size_t>(n)) : "picket-sim";
}

bool ReportMarks(const Marks& reached, const MarksWanted& wanted) {
  if (wanted.all) {
    for (const auto& [mark, times] : reached) Say(fmt::format("mark {} reached {} times", mark, times));
  }
  bool whole = true;
  for (const ExpectedMark& mark : ReadExpectedMarks(wanted.expected)) {
    if (reached.contains(mark.name)) continue;
    const bool must = mark.why_not.empty();
    if (must || wanted.all) Say(fmt::format("mark {} was never reached{}", mark.name, must ? "" : ": " + mark.why_not));
    whole &= !must;
  }
  return whole;
}

SeedsResult RunSeeds(const SeedsOptions& options, uint64_t first, uint64_t last) {
  std::mutex mutex;
  std::map<uint64_t, Outcome> outcomes[2];
  SeedsResult result;
  const auto side = [&](int which) {
    RunRange(Self(), options.selection.Arguments(), first, last, which == 0 ? 0 : 5000, [&](const Outcome& o) {
      const std::lock_guard lock(mutex);
      outcomes[which][o.seed] = o;
      if (which != 0) return;
      if (options.verbose) {
        Say(fmt::format("seed={} hash={:016x} virtual={:.0f}s {} {}", o.seed, o.hash, o.virtual_seconds, o.workloads, o.summary));
      }
      if (o.invariant.empty()) return;
      ++result.violations;
      SayViolation(o, options.selection);
    });
  };
  if (options.twice) {
    std::thread other(side, 1);
    side(0);
    other.join();
  } else {
    side(0);
  }
  uint64_t hash = 0;
  for (auto& [seed, o] : outcomes[0]) {
    hash = (hash ^ o.hash) * 1099511628211ull;
    result.virtual_seconds += o.virtual_seconds;
    AddTo(&result.marks, o.marks);
    if (!options.twice) continue;
    const Outcome& again = outcomes[1][seed];
    if (again.hash == o.hash && again.invariant == o.invariant) continue;
    ++result.violations;
    Outcome different = o;
    different.invariant = "determinism";
    different.detail = fmt::format("hash {:016x} in one process, {:016x} in another", o.hash, again.hash);
    SayViolation(different, options.selection);
  }
  Say(fmt::format("seeds={}..{} runs={} violations={} virtual={:.0f}s hash={:016x}", first, last,
                  outcomes[0].size() + outcomes[1].size(), result.violations, result.virtual_seconds, hash));
  return result;
}

int RunCampaign(const SeedsOptions& options, const Ledger& ledger, const MarksWanted& marks, uint64_t first,
                uint64_t last) {
  constexpr uint64_t kStretch = 50;
  const LedgerKey key{ledger.commit, options.selection.Name(), options.selection.seconds};
  for (const SeedRange& range : SeedsLeft(ReadLedger(ledger.path, key), {first, last}, kStretch)) {
    const auto begun = std::chrono::steady_clock::now();
    const SeedsResult result = RunSeeds(options, range.first, range.second);
    LedgerEntry entry{key, range.first, range.second, result.violations, result.virtual_seconds, 0, result.marks};
    entry.wall_seconds = std::chrono::duration<double>(std::chrono::steady_clock::now() - begun).count();
    if (!AppendToLedger(ledger.path, entry)) {
      std::fprintf(stderr, "%s cannot be written\n", ledger.path.c_str());
      return 2;
    }
  }
  const LedgerSum sum = Sum(ReadLedger(ledger.path, key));
  Say(fmt::format("ledger commit={} seeds={} violations={} virtual={:.0f}s wall={:.0f}s", ledger.commit, sum.seeds,
                  sum.violations, sum.virtual_seconds, sum.wall_seconds));
  return ReportMarks(sum.marks, marks) && sum.violations == 0 ? 0 : 1;
}

}  // namespace picket::sim
