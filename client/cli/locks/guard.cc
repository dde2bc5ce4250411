// picket guard: directories that only the holder of a lock can change, and the marks of outside tokens.
#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/remote_walk.h"
#include "common/base/error.h"

namespace picket::cli {
namespace {

void ShowGuards(Context& context, std::vector<client::Guard> guards) {
  std::ranges::sort(guards, {}, &client::Guard::path);
  guards.erase(std::ranges::unique(guards, {}, &client::Guard::path).begin(), guards.end());
  Json entries = Json::array();
  Table table({{"DIRECTORY"}, {"LOCK"}, {"STATE"}, {"HOLDER"}});
  for (const client::Guard& guard : guards) {
    std::string state = guard.arming ? "arming" : "armed";
    if (guard.suspended) state = "suspended";
    table.Add(
        {context.out.Name(guard.path), context.out.Name(guard.lock), state, guard.held ? Escaped(guard.holder) : "-"});
    entries.push_back({{"path", guard.path},
                       {"lock", guard.lock},
                       {"state", state},
                       {"held", guard.held},
                       {"holder", guard.holder},
                       {"set_by", guard.set_by},
                       {"set_at", UtcTime(guard.set_at_ns)}});
  }
  if (context.options.json) {
    context.out.PrintJson({{"guards", std::move(entries)}});
  } else if (!guards.empty() || !context.HasFailed()) {
    context.out.Write(guards.empty() ? "No guard.\n" : table.Render());
  }
}

// Tokens are text in JSON, whose readers round large numbers.
void ShowMarks(Context& context, const std::vector<client::LockMark>& marks, bool former) {
  Json entries = Json::array();
  Table table({{"LOCK"}, {former ? "FORMER TOKEN" : "TOKEN"}, {"SUSPENDED"}});
  for (const client::LockMark& mark : marks) {
    table.Add({context.out.Name(mark.lock), std::to_string(mark.token), mark.suspended ? "yes" : "no"});
    entries.push_back({{"lock", mark.lock}, {"token", std::to_string(mark.token)}, {"suspended", mark.suspended}});
  }
  if (context.options.json) {
    context.out.PrintJson({{former ? "former_marks" : "marks", std::move(entries)}});
  } else if (!marks.empty()) {
    context.out.Write(table.Render());
  } else if (!context.HasFailed()) {
    context.out.Write(former ? "The lock is reset. It had no mark before.\n" : "No mark.\n");
  }
}

struct GuardCommand {
  std::string verb;
  std::string lock;
  bool force = false;
  std::optional<uint64_t> token;
  std::vector<client::Guard> guards;
  std::vector<client::LockMark> marks;

  client::Result<> ListGuards(client::Client& client, const std::string& path) {
    uint64_t cursor = 0;
    do {
      PICKET_ASSIGN(page, client.ListGuards(path, cursor));
      std::ranges::move(page.guards, std::back_inserter(guards));
      cursor = page.next;
    } while (cursor != 0);
    return {};
  }

  client::Result<> ListMarks(client::Client& client, const std::string& path) {
    std::string cursor;
    do {
      PICKET_ASSIGN(page, client.ListLockMarks(path, cursor));
      std::ranges::move(page.marks, std::back_inserter(marks));
      cursor = page.next;
    } while (!cursor.empty());
    return {};
  }

  client::Result<> RunFor(client::Client& client, const std::string& path) {
    if (verb == "ls") return ListGuards(client, path);
    if (verb == "marks") return ListMarks(client, path);
    if (verb == "resume") return client.ResumeLocks();
    if (verb == "reset") {
      PICKET_ASSIGN(former, client.ResetLockMark(path, token));
      if (const auto& mark = former) marks.push_back(*mark);
      return {};
    }
    const bool sets = verb == "set";
    PICKET_ASSIGN(guard,
                  sets ? client.SetGuard(path, ResolvePath(lock, client.user()), force) : client.ClearGuard(path));
    if (sets) guards.push_back(std::move(guard));
    return {};
  }
};

}  // namespace

int RunGuard(Context& context, const std::vector<std::string>& args) {
  GuardCommand command;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Text("--lock", command.lock, "LOCK", "The lock file, outside the directory (created if it is missing)")
      .Flag("--force", command.force, "Fence the writers that have files open there without the lock")
      .Number("--token", command.token, "The new mark (default: none, so the lock needs no token)")
      .Words(paths, Arguments::kAnyNumber);
  if (auto code = arguments.Parse(args)) return *code;
  command.verb = paths.front();
  paths.erase(paths.begin());
  const std::string& verb = command.verb;
  if (verb == "resume" && !paths.empty()) return context.UsageError("resume: it takes no path; for one lock use reset");
  if (paths.empty() && (verb == "ls" || verb == "marks" || verb == "resume")) paths.emplace_back("/");
  if (paths.empty()) return context.UsageError(verb + ": a path is missing");
  if (verb == "set" && command.lock.empty()) return context.UsageError("set: --lock LOCK is required");
  if (!command.lock.empty()) context.remote_paths.push_back(command.lock);
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  for (const std::string& path : PathsOf(context, *client, paths)) {
    if (const auto done = command.RunFor(*client, path)) {
      context.Succeed();
    } else {
      context.Fail(path, done.error());
    }
  }
  if (verb == "marks" || verb == "reset") {
    ShowMarks(context, command.marks, verb == "reset");
  } else if ((verb != "clear" && verb != "resume") || context.options.json) {
    ShowGuards(context, std::move(command.guards));
  }
  return context.Finish();
}

}  // namespace picket::cli
