// The command line of mirror, and its repetition.
#include <fmt/format.h>

#include <chrono>

#include "client/cli/dev/state.h"
#include "client/cli/engine/sync/rate_option.h"
#include "client/cli/mirror/round.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/interrupt.h"
#include "client/cli/shell/remote_path.h"
#include "common/base/printable.h"

namespace picket::cli {
namespace {

struct MirrorCommand {
  MirrorOptions round;
  PairCredentials credentials;
  uint32_t every_ms = 0;  // 0: once
  std::string metrics_file;
};

std::string LabelValue(const std::string& text) {
  std::string quoted = "\"";
  for (const char c : Printable(text)) {
    if (c == '"' || c == '\\') quoted += '\\';
    quoted += c;
  }
  return quoted + '"';
}

// The text format of Prometheus, for the textfile collector of its node exporter.
void WriteMirrorMetrics(Context& context, const MirrorCommand& command, int64_t as_of_ns, bool failed) {
  if (command.metrics_file.empty()) return;
  const std::string labels = fmt::format("source={},target={}", LabelValue(context.remote_paths.front()),
                                         LabelValue(context.remote_paths.back()));
  std::string page;
  const auto gauge = [&](std::string_view name, std::string_view help, double value) {
    page += fmt::format("# HELP {0} {1}\n# TYPE {0} gauge\n{0}{{{2}}} {3}\n", name, help, labels, value);
  };
  const double as_of = std::chrono::duration<double>(std::chrono::nanoseconds(as_of_ns)).count();
  const double now = std::chrono::duration<double>(std::chrono::system_clock::now().time_since_epoch()).count();
  gauge("picket_mirror_failing", "1 if the last round of the mirror has failed.", failed ? 1 : 0);
  if (as_of_ns != 0) {
    gauge("picket_mirror_timestamp_seconds", "The mirror has all that its source had at this time.", as_of);
    gauge("picket_mirror_lag_seconds", "The age of that state at the end of the last round.", now - as_of);
  }
  const auto written = dev::WriteFile(command.metrics_file, page);
  if (!written) context.Warn(command.metrics_file, written.error().text);
}

void PrintMirrored(Context& context, const MirrorCommand& command, const MirroredState& state) {
  const std::string content = JoinPath(JoinPath(command.round.target, ".snapshot"), state.snapshot);
  if (context.options.json) {
    context.out.PrintJson({{"snapshot", state.snapshot}, {"content", content}, {"changed", state.changed}});
  } else {
    context.out.Print("{}{}\n", context.out.Name(content), state.changed ? "" : " (no change)");
  }
  context.out.Flush();
}

// Returns the exit code.
int RunMirrorRound(Context& context, MirrorCommand* command, int64_t* as_of_ns) {
  GlobalOptions quiet = context.options;
  quiet.json = false;
  Context round(context.command, quiet);
  round.remote_paths = context.remote_paths;
  const auto clusters = ConnectPair(round, command->credentials, /*for_writing=*/true);
  if (!clusters) return round.Finish();
  MirrorOptions options = command->round;
  options.source = ResolvePath(context.remote_paths.front(), clusters->source.client->user());
  options.target = command->round.target = ResolvePath(context.remote_paths.back(), clusters->target.client->user());
  if (options.lock.empty()) options.lock = DefaultMirrorLock(options.target);
  options.lock = ResolvePath(options.lock, clusters->target.client->user());
  if (IsWithin(options.lock, options.target)) {
    return context.UsageError("the lock must be outside the destination; mirror into a directory below /");
  }
  if (!clusters->apart() && (IsWithin(options.source, options.target) || IsWithin(options.target, options.source))) {
    return context.UsageError("the source and the destination are in one cluster, and one is within the other");
  }
  const auto state = MirrorOnce(round, *clusters, options);
  if (!state) return Interrupted() ? round.Finish() : std::max<int>(round.Finish(), kExitFailure);
  *as_of_ns = state->as_of_ns;
  command->round.overwrite = false;  // it is a decision about the changes that were there
  if (state->changed || command->every_ms == 0) PrintMirrored(context, *command, *state);
  std::ignore = round.Finish();
  return kExitOk;
}

}  // namespace

int RunMirror(Context& context, const std::vector<std::string>& args) {
  MirrorCommand command;
  std::vector<std::string> paths;
  RateOption rate;
  Arguments arguments(context);
  arguments.Duration("--every", command.every_ms, "Go on, and begin a round at this interval");
  rate.AddTo(arguments);
  arguments.Flag("--overwrite", command.round.overwrite, "Undo what others have changed at the destination, once")
      .Number("--keep", command.round.keep, 1, 400, "Keep N snapshots at the destination (default: 2)")
      .Text("--lock", command.round.lock, "LOCK",
            "The path of the lock at the destination (default: .NAME.mirror beside it)")
      .Text("--metrics-file", command.metrics_file, "FILE", "Write the lag to this local file, for Prometheus")
      .Number("-t,--threads", command.round.threads, 1, 64,
              "Copy up to N large files, or batches of small ones, at once (default: 4)");
  command.credentials.AddTo(arguments);
  arguments.Positionals("paths", paths, 2, 2, "Source and destination; picket://MASTER/DIR is in another cluster");
  arguments.Kinds([](size_t, const std::vector<std::string>&) { return WordKind::kRemotePath; });
  if (auto code = arguments.Parse(args)) return *code;
  if (auto code = rate.Take(context, &command.round.bytes_per_second)) return *code;
  for (int64_t as_of_ns = 0;;) {
    const auto next = std::chrono::steady_clock::now() + std::chrono::milliseconds(command.every_ms);
    const int code = RunMirrorRound(context, &command, &as_of_ns);
    WriteMirrorMetrics(context, command, as_of_ns, code != kExitOk);
    if (command.every_ms == 0 || code == kExitUsage || Interrupted()) return code;
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(next - std::chrono::steady_clock::now());
    const Deferral deferral;
    if (!WaitFor(std::max(left, std::chrono::milliseconds(0)))) return InterruptedExitCode();
  }
}

}  // namespace picket::cli
