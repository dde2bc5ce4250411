// What was deleted: to look at, to bring back, or to go at once. And hdfs's expunge.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <set>

#include "client/cli/output/facts.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/uri.h"
#include "common/obs/units.h"

namespace picket::cli {
namespace {

using client::Client;
using client::FileStatus;

constexpr std::string_view kTrash = "/.Trash";
constexpr const char* kTimeFormat = "%Y-%m-%d %H:%M";

// The rest of `path` below a trashed entry, which it names as it was or as it is in the trash. "": the entry itself.
std::optional<std::string> PathInside(const FileStatus& entry, const std::string& path) {
  for (const std::string& top : {entry.trashed_from, entry.path}) {
    if (!top.empty() && IsWithin(path, top)) return path.substr(top.size());
  }
  return std::nullopt;
}

bool IsAtOrBelow(const FileStatus& entry, const std::string& path) {
  return IsWithin(entry.trashed_from, path) || entry.path == path;
}

class TrashCan {
 public:
  TrashCan(Context& context, Client& client, const std::string& user)
      : context_(context), client_(client), directory_(JoinPath(kTrash, user.empty() ? client.user() : user)) {}

  // Everything in it, or what was at or below one of the paths; the newest first. False: failed, and reported.
  // Also the entries that may have one of the paths inside.
  bool Load(const std::vector<std::string>& paths) {
    auto listed = client_.ForEachEntry(directory_, [&](FileStatus&& entry) {
      const bool wanted =
          paths.empty() || std::ranges::any_of(paths, [&](const std::string& path) {
            return IsAtOrBelow(entry, path) || PathInside(entry, path);
          });
      if (wanted) entries_.push_back(std::move(entry));
    });
    // Nobody has deleted anything yet.
    if (!listed && listed.error().kind == client::ErrorKind::kNotFound) return true;
    if (!listed) context_.Fail(directory_, listed.error());
    std::ranges::sort(entries_, std::ranges::greater(), &FileStatus::trashed_at_ns);
    return listed.has_value();
  }
  const std::vector<FileStatus>& entries() const { return entries_; }

  // Replaces each directory that was above the paths by what it has at those paths. False: failed, and reported.
  bool NarrowTo(const std::vector<std::string>& paths) {
    if (paths.empty()) return true;
    std::vector<FileStatus> narrowed;
    for (const FileStatus& entry : entries_) {
      if (std::ranges::any_of(paths, [&](const std::string& path) { return IsAtOrBelow(entry, path); })) {
        narrowed.push_back(entry);
        continue;
      }
      std::set<std::string> seen;
      for (const std::string& path : paths) {
        const auto found = FindIn(entry, path);
        if (!found) {
          context_.Fail(path, found.error());
          return false;
        }
        const std::optional<FileStatus>& inner = *found;
        if (inner && seen.insert(inner->path).second) narrowed.push_back(*inner);
      }
    }
    entries_ = std::move(narrowed);
    return true;
  }

  struct Found {
    std::string path;         // in the trash
    std::string former_path;  // "" if that is not known
  };
  // What was deleted last of that name, by itself or with a directory above it. `path` is as for PathInside.
  client::Result<std::optional<Found>> Newest(const std::string& path) const {
    for (const FileStatus& entry : entries_) {
      const auto found = FindIn(entry, path);
      if (!found) return std::unexpected(found.error());
      if (const auto& inner = *found) return Found{inner->path, inner->trashed_from};
    }
    return std::nullopt;
  }

 private:
  // What `entry` has at `path`, described as if it had been deleted by itself.
  client::Result<std::optional<FileStatus>> FindIn(const FileStatus& entry, const std::string& path) const {
    const auto inside = PathInside(entry, path);
    if (!inside) return std::nullopt;
    auto there = client_.Stat(entry.path + *inside);
    if (!there) {
      const client::ErrorKind kind = there.error().kind;
      if (kind == client::ErrorKind::kNotFound || kind == client::ErrorKind::kNotDirectory) return std::nullopt;
      return std::unexpected(there.error());
    }
    there->trashed_from = entry.trashed_from.empty() ? "" : entry.trashed_from + *inside;
    there->trashed_at_ns = entry.trashed_at_ns;
    there->trash_expires_ns = entry.trash_expires_ns;
    return std::move(*there);
  }

  Context& context_;
  Client& client_;
  const std::string directory_;
  std::vector<FileStatus> entries_;
};

std::vector<std::string> Resolved(const Client& client, const std::vector<std::string>& arguments) {
  std::vector<std::string> paths;
  for (const std::string& argument : arguments) paths.push_back(ResolvePath(argument, client.user()));
  return paths;
}

void List(Context& context, const TrashCan& can, bool whole) {
  if (context.options.json) {
    return context.out.PrintJson({{"entries", FactsOfEach(can.entries())}});
  }
  if (can.entries().empty()) {
    return context.out.Write(whole ? "The trash is empty.\n" : "Nothing from there is in the trash.\n");
  }
  Table table({{"DELETED"}, {"KEPT UNTIL"}, {"BYTES", Table::Align::kRight}, {"PATH"}, {"IN THE TRASH"}});
  for (const FileStatus& entry : can.entries()) {
    table.Add({LocalTime(entry.trashed_at_ns, kTimeFormat), LocalTime(entry.trash_expires_ns, kTimeFormat),
               entry.type == client::FileType::kDirectory ? "-" : fmt::format("{}", entry.length),
               context.out.Name(entry.trashed_from), context.out.Name(entry.path)});
  }
  context.out.Write(table.Render());
}

// For --to, and for parents that the master does not restore. Former ones may have been private, and so become private.
client::Result<FileStatus> MakeParents(Client& client, const std::string& target, const std::string& former_path) {
  std::string former = ParentPath(target);
  while (former != "/" && !IsWithin(former_path, former)) former = ParentPath(former);
  const auto made = client.Mkdir(former, true, 0700);
  return made ? client.Mkdir(ParentPath(target), true) : made;
}

void Restore(Context& context, Client& client, const client::Result<std::optional<TrashCan::Found>>& found,
             const std::string& path, const std::string& to, Json* restored) {
  if (!found) return context.Fail(path, found.error());
  const std::optional<TrashCan::Found>& entry = *found;
  if (!entry) {
    return context.Fail(path, kExitNotFound, "NOT_FOUND: this path is not in the trash, by itself or in a deleted directory; "
                                             "for files that were deleted below it, add --within TIME; see: picket trash ls");
  }
  std::string target = to.empty() ? entry->former_path : to;
  if (target.empty()) return context.Fail(path, kExitFailure, "its former path is unknown; choose one with --to PATH");
  const auto fail = [&](client::Error error) {
    if (error.code == "QUOTA_EXCEEDED") {
      error.next_step = "it is still in the trash; restore it outside the quota (--to PATH), or have the quota raised "
                        "(picket quota set)";
    }
    context.Fail(path, error);
  };
  auto moved = to.empty() ? client.RestoreFromTrash(entry->path, target) : client.Rename(entry->path, target);
  if (!moved && moved.error().kind == client::ErrorKind::kNotFound) {
    const auto made = MakeParents(client, target, entry->former_path);
    if (!made) return fail(made.error());
    moved = client.Rename(entry->path, target);
  }
  if (!moved && moved.error().kind == client::ErrorKind::kAlreadyExists) {
    moved.error().next_step = "restore it under another name (--to PATH), or restore single paths inside it";
  }
  if (!moved) return fail(moved.error());
  context.Succeed();
  restored->push_back({{"path", target}, {"trash", entry->path}});
  if (!context.options.json) context.out.Print("Restored {}\n", context.out.Name(target));
}

// For files that were deleted one by one, as by an expiry rule: the newest entry of each path, directories first.
void RestoreRecent(Context& context, Client& client, const TrashCan& can, Nanos age, Json* restored) {
  const Nanos since = std::chrono::system_clock::now().time_since_epoch() - age;
  std::map<std::string, std::string> newest;
  for (const FileStatus& entry : can.entries()) {
    if (Nanos(entry.trashed_at_ns) >= since) newest.try_emplace(entry.trashed_from, entry.path);
  }
  if (newest.empty()) {
    context.Fail("", kExitNotFound, "NOT_FOUND: nothing from there went to the trash in that time; see: picket trash ls");
  }
  for (const auto& [former_path, path] : newest) {
    Restore(context, client, TrashCan::Found{path, former_path}, former_path, "", restored);
  }
}

void Empty(Context& context, Client& client, const TrashCan& can) {
  Json removed = Json::array();
  for (const FileStatus& entry : can.entries()) {
    const auto gone = client.Remove(entry.path, {.recursive = true, .skip_trash = true});
    if (!gone && gone.error().kind != client::ErrorKind::kNotFound) {
      context.Fail(entry.path, gone.error());
      continue;
    }
    context.Succeed();
    removed.push_back({{"path", entry.trashed_from}, {"trash", entry.path}});
  }
  if (context.options.json) return context.out.PrintJson({{"removed", std::move(removed)}});
  context.out.Print("Removed for good: {}\n", removed.size());
}

}  // namespace

int RunTrash(Context& context, const std::vector<std::string>& args) {
  std::string user;
  std::string to;
  std::string within;
  std::vector<std::string> words;
  Arguments arguments(context);
  arguments.Text("--user", user, "NAME", "Use this user's trash (superusers only)")
      .Text("--to", to, "PATH", "Restore to this path instead")
      .Text("--within", within, "TIME", "Restore all that was deleted at or below the paths in the last TIME")
      .Words(words, Arguments::kAnyNumber);
  if (auto code = arguments.Parse(args)) return *code;
  const std::string verb = words.front();
  words.erase(words.begin());
  if (user.contains('/')) return context.UsageError("--user: a user name has no slash");
  if (verb == "restore" && words.empty()) return context.UsageError("restore: a path is missing");
  std::optional<Nanos> age;
  if (!within.empty()) {
    const auto parsed = ParseDuration(within);
    if (!parsed) return context.UsageError("--within: " + parsed.error().message);
    if (!to.empty()) return context.UsageError("give --to or --within, not both");
    age = *parsed;
  }
  if (!to.empty() && words.size() != 1) {
    return context.UsageError("--to is the new name of one path that is restored");
  }
  Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  const std::vector<std::string> paths = Resolved(*client, words);
  TrashCan can(context, *client, user);
  if (!can.Load(paths) || ((verb != "restore" || age) && !can.NarrowTo(paths))) return context.Finish();
  if (verb == "ls") {
    List(context, can, paths.empty());
  } else if (verb == "empty") {
    for (const std::string& path : paths) {
      const auto is_named = [&](const FileStatus& entry) {
        return IsAtOrBelow(entry, path) || PathInside(entry, path);
      };
      if (std::ranges::none_of(can.entries(), is_named)) {
        context.Warn(path, "nothing at or below this path is in the trash");
      }
    }
    Empty(context, *client, can);
  } else {
    Json restored = Json::array();
    const std::string target = to.empty() ? "" : ResolvePath(to, client->user());
    if (age) {
      RestoreRecent(context, *client, can, *age, &restored);
    } else {
      for (const std::string& path : paths) Restore(context, *client, can.Newest(path), path, target, &restored);
    }
    if (context.options.json) context.out.PrintJson({{"restored", std::move(restored)}});
  }
  return context.Finish();
}

int RunExpunge(Context& context, const std::vector<std::string>& args) {
  bool immediate = false;
  Arguments arguments(context);
  std::string file_system;
  arguments.Flag("--immediate", immediate, "Everything in your trash, now (also spelled -immediate)")
      .Text("--fs", file_system, "PATH", "A URI that must name this cluster (also spelled -fs)")
      .Spelling("-fs", "--fs");
  if (auto code = arguments.Parse(args)) return *code;
  if (!file_system.empty() && !ParseUri(file_system) && !file_system.starts_with('/')) {
    return context.UsageError("-fs takes a URI such as hdfs://HOST:PORT");
  }
  Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  TrashCan can(context, *client, "");
  if (!can.Load({})) return context.Finish();
  if (immediate) {
    Empty(context, *client, can);
    return context.Finish();
  }
  context.Succeed();
  if (context.options.json) {
    context.out.PrintJson({{"removed", Json::array()}});
  } else {
    context.out.Print("The master removes by itself what is over its time; {} are kept. To remove them now: -immediate\n",
                      can.entries().size());
  }
  return context.Finish();
}

}  // namespace picket::cli
