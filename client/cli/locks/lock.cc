// The command runs only while the lock is certain to be held: it is told to stop, and then killed, early
// enough to have ended before others may have the lock. Its exit code is the command's; kExitFenced when the
// lock was lost, also if that is learned only at the command's end; kExitConflict when others hold it.
#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <optional>

#include "client/blocking/settings.h"
#include "client/cli/locks/job_mount.h"
#include "client/cli/locks/supervisor.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"
#include "common/identity/sequencer_text.h"

namespace picket::cli {
namespace {

using client::Client;
using client::Lock;
using client::LockOptions;
using std::chrono::milliseconds;

constexpr uint32_t kRenewMs = 500;     // a lock that the master has ended is noticed that soon

// Null: not taken, which has been reported, or *signal has come first.
std::unique_ptr<Lock> Take(Context& context, Client& client, const std::string& path, const LockOptions& wanted,
                           HeldSignals& signals, int* signal) {
  LockOptions options = wanted;
  options.keep_waiting = [&signals, signal] {
    bool from_terminal = false;
    if (*signal == 0) *signal = signals.Take(&from_terminal);
    return *signal == 0;
  };
  auto lock = client.TakeLock(path, options);
  if (lock) return std::move(*lock);
  if (options.keep_waiting()) context.Fail(path, lock.error());
  return nullptr;
}

void WarnIfNested(Context& context, Client& client, const std::string& path) {
  for (const std::string& text : client::InheritedSequencers()) {
    if (const auto outer = ParseSequencer(text); !outer || outer->path() != path) continue;
    if (const auto state = client.CheckSequencer(text); state && state->verdict == client::Verdict::kValid) {
      context.Warn(path, "a surrounding picket lock holds this lock already; leave out the inner one");
    }
  }
}

// The sequencers that the command's changes carry, separated by spaces.
std::string FenceOf(Context& context, const Lock& lock) {
  if (context.options.no_fence) return "";
  std::string fence;
  for (const std::string& outer : client::InheritedSequencers()) fence += outer + ' ';
  return fence + lock.sequencer();
}

// Without an answer the lock's own time counts, as it does while the command runs.
bool IsOutage(const client::Error& error) {
  return error.kind == client::ErrorKind::kUnavailable || error.kind == client::ErrorKind::kTimeout;
}

// Releases the lock after the command. False: it may have been lost before the command ended, which has been reported.
bool ReleaseHeld(Context& context, Client& client, Lock& lock, bool stopped) {
  const std::string& path = lock.path();
  std::string doubt = stopped ? "the lock could not be renewed, and the command was stopped before it ended" : "";
  if (!stopped && !lock.lost()) {
    // The file may have been renamed or deleted since the last renewal, and its path locked by somebody else.
    const auto state = client.CheckSequencer(lock.sequencer());
    if (!state && IsOutage(state.error())) {
      context.Warn(path, "the lock was not released: " + state.error().ToString());
      return true;
    }
    if (!state) {
      doubt = "the lock may have been lost before the command ended: " + state.error().ToString();
    } else if (state->verdict == client::Verdict::kStale) {
      doubt = "the lock was lost before the command ended: " + state->detail;
    }
  }
  const auto released = lock.Release();
  if (!released && released.error().kind == client::ErrorKind::kFenced) {
    context.Fail(path, released.error());
    return false;
  }
  if (doubt.empty() && !released && !IsOutage(released.error())) {
    doubt = "the lock may have been lost before the command ended: " + released.error().ToString();
  }
  if (!doubt.empty()) {
    context.Fail(path, kExitFenced, doubt);
  } else if (!released) {
    context.Warn(path, "the lock was not released: " + released.error().ToString());
  }
  return doubt.empty();
}

}  // namespace

int RunLock(Context& context, const std::vector<std::string>& args) {
  const auto dashes = std::find(args.begin(), args.end(), "--");
  const std::vector<std::string> own(args.begin(), dashes);
  const std::vector<std::string> command(dashes == args.end() ? dashes : dashes + 1, args.end());
  LockOptions options{.renew_ms = kRenewMs};
  std::vector<std::string> paths;
  std::string mount_point;
  Arguments arguments(context);
  arguments.Flag("--shared", options.shared, "Take a shared lock instead of an exclusive one")
      .Duration("--wait", options.wait_ms, "Wait this long for the lock (default: fail at once if it is held)")
      .Number("--token", options.token,
              "The token of a leader elected elsewhere; a higher one takes the lock at once, and a lower one is refused")
      .Text("--mount", mount_point, "DIRECTORY",
            "Mount the store on this empty directory while the command runs; its changes there carry the lock")
      .Text("--writer-id", options.writer_id, "ID",
            "A stable name for this holder; after a restart it takes over its own lock at once")
      .Duration("--ttl", options.ttl_ms, "The lock expires if it is not renewed for this long (default: the cluster's soft limit)")
      .Duration("--lock-delay", options.lock_delay_ms,
                "If the lock expires, block others for this long (default: the cluster's setting)",
                /*accepts_zero=*/true)
      .Positionals("path", paths, 1, dashes == args.end() ? Arguments::kAnyNumber : 1,
                   "The file to lock (created if it is missing), then -- and the command");
  // Without "--", an option after the command is the command's. As a plain word, it leads to the advice below.
  arguments.Rewrite([](const std::string& arg, const std::string&, size_t positionals) {
    return positionals > 1 ? std::string("option") : arg;
  });
  if (auto code = arguments.Parse(own)) return *code;
  if (paths.size() > 1) return context.UsageError("put -- before the command: picket lock PATH -- COMMAND...");
  if (options.shared && options.token) return context.UsageError("--token needs an exclusive lock; leave out --shared");
  if (command.empty()) return context.UsageError("a command is required: picket lock PATH -- COMMAND...");
  if (!context.options.no_fence && std::ssize(client::InheritedSequencers()) >= kMaxSequencers) {
    return context.UsageError(fmt::format("at most {} locks can be nested", kMaxSequencers));
  }

  // Before any thread is started, so that all of them leave the signals alone.
  HeldSignals signals;
  JobMount mount(context, mount_point);
  const auto supervisor = Supervisor::Start(command, signals, mount);
  if (!supervisor) {
    context.Fail(command[0], kExitFailure, std::strerror(supervisor.error()));
    return kExitNotExecutable;
  }
  Client* client = context.ConnectForWriting();
  if (client == nullptr) return context.Finish();
  const std::string path = ResolvePath(paths[0], client->user());
  if (!options.shared && !options.token && options.writer_id.empty()) WarnIfNested(context, *client, path);
  int signal = 0;
  const std::unique_ptr<Lock> lock = Take(context, *client, path, options, signals, &signal);
  if (signal != 0) return 128 + signal;
  if (!lock) return context.Finish();
  context.Note(fmt::format("{} is locked under generation {}", path, TokenText(lock->generation())));

  const std::string fence = FenceOf(context, *lock);
  if (const int code = mount.Start(fence.empty() ? lock->sequencer() : fence); code != 0) {
    std::ignore = lock->Release();
    return code;
  }
  Supervisor::Ending ending = (*supervisor)->Run(*lock, milliseconds(options.lock_delay_ms), fence);
  if (ending.stopped_leftovers) {
    context.Fail(command[0], kExitFailure,
                 "it left background processes running, which were stopped, so their files may be incomplete; "
                 "make the command wait for them, and run the job again");
    if (ending.code == 0) ending.code = kExitFailure;
  }
  if (const int code = mount.Stop(ending.mount_ended); ending.code == 0 || ending.mount_ended) ending.code = code;
  if (ending.start_error != 0) {
    context.Fail(command[0], kExitFailure, std::strerror(ending.start_error));
    ending.code = ending.start_error == ENOENT ? kExitNoCommand : kExitNotExecutable;
  }
  if (ReleaseHeld(context, *client, *lock, ending.lost)) return ending.code;
  (*supervisor)->StopLeftovers();
  return kExitFenced;
}

}  // namespace picket::cli
