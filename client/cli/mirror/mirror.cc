// The command line of mirror, and its repetition.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>

#include "client/cli/dev/state.h"
#include "client/cli/engine/sync/rate_option.h"
#include "client/cli/mirror/roles.h"
#include "client/cli/mirror/round.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/interrupt.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/subcommands.h"
#include "client/cli/shell/uri.h"
#include "common/base/printable.h"
#include "common/env/posix/process/config_file.h"

namespace picket::cli {
namespace {

struct MirrorCommand {
  MirrorOptions round;
  PairCredentials credentials;
  uint32_t every_ms = 0;  // 0: once
  std::string metrics_file;
  bool force = false;
};

std::string LabelValue(const std::string& text) {
  std::string quoted = "\"";
  for (const char c : Printable(text)) {
    if (c == '"' || c == '\\') quoted += '\\';
    quoted += c;
  }
  return quoted + '"';
}

std::string MirrorLabels(const Context& context) {
  return fmt::format("source={},target={}", LabelValue(context.remote_paths.front()),
                     LabelValue(context.remote_paths.back()));
}

// An alert on the age of the timestamp needs it most when the mirror starts and fails. 0: there is none.
int64_t TimestampOfEarlierRun(const Context& context, const std::string& metrics_file) {
  constexpr double kLatestSeconds = 9e9;
  const std::string page = metrics_file.empty() ? "" : ReadConfigFile(metrics_file).value_or("");
  const std::string series = fmt::format("\npicket_mirror_timestamp_seconds{{{}}} ", MirrorLabels(context));
  const size_t at = page.find(series);
  const double seconds = at == std::string::npos ? 0 : std::strtod(page.c_str() + at + series.size(), nullptr);
  return seconds > 0 && seconds < kLatestSeconds ? static_cast<int64_t>(seconds * 1e9) : 0;
}

// The text format of Prometheus, for the textfile collector of its node exporter.
void WriteMirrorMetrics(Context& context, const MirrorCommand& command, int64_t as_of_ns, bool failed) {
  if (command.metrics_file.empty()) return;
  const std::string labels = MirrorLabels(context);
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

// Tells whichever master answers. New connections give up sooner on one that is gone.
void ReportFailedRound(Context& context, const MirrorCommand& command, const std::string& cause) {
  constexpr size_t kMaxCauseBytes = 500;
  constexpr uint32_t kTimeoutMs = 5000;
  if (cause.empty() || Interrupted()) return;
  // Returns the directory's URI, if its cluster answers.
  const auto tell = [&](const std::string& path, const std::string& credentials, bool is_source,
                        const std::string& peer) -> std::string {
    client::Options options = OptionsOfSide(context, path, credentials);
    options.operation_timeout_ms = kTimeoutMs;
    options.on_wait = nullptr;
    const auto client = client::Client::Connect(options);
    if (!client) return "";
    const client::MirrorEnd end{.path = ResolvePath(path, (*client)->user()),
                                .is_source = is_source,
                                .peer = peer,
                                .max_lag_ms = command.round.max_lag_ms,
                                .failure = Escaped(cause.substr(0, kMaxCauseBytes))};
    std::ignore = (*client)->ReportMirror(client::MirrorEvent::kFailed, end);
    return UriIn(**client, end.path);
  };
  const std::string source =
      tell(context.remote_paths.front(), command.credentials.source, true, command.round.typed_target);
  tell(context.remote_paths.back(), command.credentials.target, false, source);
}

// For what other programs take for a remote or a local directory. Empty: no mistake.
std::string MirrorPathMistake(const std::string& path, bool is_target) {
  if (!IsRelative(path)) return "";
  const std::string first = path.substr(0, path.find('/'));
  if (first.contains(':')) {
    return fmt::format("{} would be a directory of this cluster; write picket://HOST[:PORT]/PATH for another cluster",
                       ShellQuoted(path));
  }
  if (!is_target || (first != "." && first != "..")) return "";
  return fmt::format(
      "{} would be a directory of this cluster; give its absolute path, or use 'picket sync -a' for a local copy",
      ShellQuoted(path));
}

void AddLockOption(Arguments& arguments, MirrorCommand* command) {
  arguments.Text("--lock", command->round.lock, "LOCK",
                 "The path of the lock at the destination (default: .NAME.mirror beside it)");
}

void AddForceOption(Arguments& arguments, MirrorCommand* command) {
  arguments.Flag("--force", command->force, "For demote: fence the writers that have files open");
}

// One parser reads rounds and subcommands alike, so its help would show the options of rounds.
int PrintHelpOfVerb(Context& context, const std::string& verb) {
  MirrorCommand command;
  std::vector<std::string> words;
  Arguments arguments(context);
  if (verb == "promote" || verb == "demote") AddLockOption(arguments, &command);
  if (verb == "demote") AddForceOption(arguments, &command);
  arguments.Text("--target-credentials", command.credentials.target, "DIR",
                 "For the directory's cluster (default: those of picket login)");
  return arguments.Words(words, 1).Parse({verb, "--help"}).value_or(kExitOk);
}

int RunMirrorVerb(Context& context, const MirrorCommand& command, const std::vector<std::string>& words) {
  const std::string& verb = words.front();
  if (words.size() == 1 && verb != "status") return context.UsageError(verb + ": the directory is missing");
  const std::string typed = words.size() == 1 ? "/" : words.back();
  context.remote_paths = {typed};
  const auto side = ConnectSide(context, typed, command.credentials.target, /*for_writing=*/false);
  if (!side) return context.Finish();
  client::Client& client = *side->client;
  const std::string& lock = command.round.lock;
  const MirroredDirectory directory{ResolvePath(typed, client.user()),
                                    lock.empty() ? "" : ResolvePath(lock, client.user())};
  client::Result<> done;
  if (verb == "promote") {
    done = PromoteMirror(context, *side, directory);
  } else {
    if (verb == "demote") done = DemoteMirror(context, *side, directory, command.force);
    if (verb == "forget") done = ForgetMirrors(context, *side, directory.path);
    if (done && verb == "demote" && !context.options.json) {
      context.out.Print(
          "{} is read-only, and a mirror may copy to it. 'picket mirror promote' makes it writable again.\n",
          context.out.Name(directory.path));
    } else if (done) {
      done = ShowMirrors(context, client, directory.path);
    }
  }
  if (!done) context.Fail(directory.path, done.error());
  return context.Finish();
}

// Returns the exit code. `round` gets the failures. See MirrorOnce for `busy`.
int RunMirrorRound(Context& context, Context& round, MirrorCommand* command, int64_t* as_of_ns, bool* busy) {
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
  if (!clusters->apart() && options.typed_target != options.target && options.typed_target != options.target + "/") {
    round.Warn(options.target,
               "the copy is in the source's own cluster; give this path as the destination if that is intended");
  }
  const auto state = MirrorOnce(round, *clusters, options, busy);
  if (!state) return Interrupted() ? round.Finish() : std::max<int>(round.Finish(), kExitFailure);
  *as_of_ns = state->as_of_ns;
  command->round.overwrite = false;  // it is a decision about the changes that were there
  command->round.full = false;
  if (state->changed || command->every_ms == 0) PrintMirrored(context, *command, *state);
  std::ignore = round.Finish();
  return kExitOk;
}

}  // namespace

int RunMirror(Context& context, const std::vector<std::string>& args) {
  if (FindSubcommand("mirror", args) != nullptr && std::ranges::count(args, "--help") > 0) {
    return PrintHelpOfVerb(context, args.front());
  }
  MirrorCommand command;
  std::vector<std::string> paths;
  RateOption rate;
  bool guard = false;
  bool no_guard = false;
  Arguments arguments(context);
  arguments.Duration("--every", command.every_ms, "Go on, and begin a round at this interval");
  rate.AddTo(arguments);
  arguments
      .Flag("--overwrite", command.round.overwrite,
            "Move what others have changed at the destination into a snapshot, once")
      .Flag("--full", command.round.full, "Compare every file, once")
      .Flag("--guard", guard,
            "Keep the destination read-only between rounds (default: a new mirror to another cluster)")
      .Flag("--no-guard", no_guard, "Guard a new destination only during rounds")
      .Duration("--max-lag", command.round.max_lag_ms,
                "The status warns of an older copy (default: 3 intervals and 30s)")
      .Number("--keep", command.round.keep, 1, 400, "Keep N snapshots at the destination (default: 2)")
      .Text("--metrics-file", command.metrics_file, "FILE", "Write the lag to this local file, for Prometheus")
      .Number("-t,--threads", command.round.threads, 1, 64,
              "Copy up to N large files, or batches of small ones, at once (default: 4)");
  AddLockOption(arguments, &command);
  AddForceOption(arguments, &command);
  command.credentials.AddTo(arguments);
  arguments.Positionals("paths", paths, 1, 2,
                        "Source and destination, or status, promote, demote or forget and a directory; "
                        "picket://MASTER/DIR is in another cluster");
  arguments.Kinds([](size_t, const std::vector<std::string>&) { return WordKind::kRemotePath; });
  if (auto code = arguments.Parse(args)) return *code;
  if (auto code = rate.Take(context, &command.round.bytes_per_second)) return *code;
  const std::string& verb = paths.front();
  const bool has_verb = FindSubcommand("mirror", {verb}) != nullptr;
  if (!has_verb && paths.size() == 1)
    return context.UsageError("too few arguments; expected: a source and a destination");
  for (const std::string& path : paths) {
    const std::string mistake = MirrorPathMistake(path, !has_verb && &path == &paths.back());
    if (!mistake.empty()) return context.UsageError(mistake);
  }
  if (command.force && verb != "demote") return context.UsageError("--force applies only to demote");
  if (guard && no_guard) return context.UsageError("give either --guard or --no-guard");
  if (guard || no_guard) command.round.guard = guard;
  if (has_verb) {
    const bool for_rounds = command.round != MirrorOptions{.lock = command.round.lock} || command.every_ms != 0 ||
                            !command.metrics_file.empty() || !command.credentials.source.empty();
    if (for_rounds) return context.UsageError(verb + " runs no round, and takes none of their options");
    return RunMirrorVerb(context, command, paths);
  }
  command.round.typed_target = paths.back();
  if (command.round.max_lag_ms == 0 && command.every_ms != 0) {
    command.round.max_lag_ms =
        static_cast<uint32_t>(std::min<uint64_t>(uint64_t{3} * command.every_ms + 30'000, UINT32_MAX));
  }
  GlobalOptions quiet = context.options;
  quiet.json = false;
  for (int64_t as_of_ns = TimestampOfEarlierRun(context, command.metrics_file);;) {
    const auto next = std::chrono::steady_clock::now() + std::chrono::milliseconds(command.every_ms);
    Context round(context.command, quiet);
    bool busy = false;
    const int code = RunMirrorRound(context, round, &command, &as_of_ns, &busy);
    WriteMirrorMetrics(context, command, as_of_ns, code != kExitOk);
    if (code != kExitOk && !busy) ReportFailedRound(context, command, round.FirstFailure());
    if (command.every_ms == 0 || code == kExitUsage || Interrupted()) return code;
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(next - std::chrono::steady_clock::now());
    const Deferral deferral;
    if (!WaitFor(std::max(left, std::chrono::milliseconds(0)))) return InterruptedExitCode();
  }
}

}  // namespace picket::cli
