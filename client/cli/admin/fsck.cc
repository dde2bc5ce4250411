#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "client/cli/admin/fsck_report.h"
#include "client/cli/admin/server_id.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"

namespace picket::cli {
namespace {

using client::Client;
using client::Health;

struct FsckArguments {
  client::FsckOptions look;
  bool locations = false;
  bool delete_corrupt = false;
  bool dry_run = false;
};

constexpr size_t kSoughtAtOnce = 10'000;  // chunks that are looked for in quarantine

// Looks in every quarantine for chunks that nobody can read. False: some could not be searched, which is said.
bool FindSetAside(Context& context, Client& client, FsckReport& report) {
  std::vector<uint64_t> wanted;
  for (const DamagedFile& file : report.damaged()) {
    wanted.insert(wanted.end(), file.sought.begin(), file.sought.end());
  }
  std::vector<client::SetAside> all;
  uint32_t not_searched = 0;
  for (size_t at = 0; at < wanted.size(); at += kSoughtAtOnce) {
    const std::span<const uint64_t> some = std::span(wanted).subspan(at, std::min(kSoughtAtOnce, wanted.size() - at));
    const auto found = client.FindSetAside({some.begin(), some.end()});
    if (!found) {
      context.Warn("", fmt::format("the quarantines were not searched: {}", found.error().ToString()));
      return false;
    }
    all.insert(all.end(), found->replicas.begin(), found->replicas.end());
    not_searched = std::max(not_searched, found->not_searched);
  }
  report.AddSetAside(std::move(all));
  if (not_searched == 0) return true;
  context.Warn("",
               fmt::format("the quarantines of {} chunkservers were not searched: they do not answer, or their release "
                           "cannot list that many entries",
                           not_searched));
  return false;
}

// Files with chunks that are lost for good go to the trash; those that something may still be found of do not.
class Deletion {
 public:
  // `searched`: every quarantine was.
  Deletion(Context& context, Client& client, const FsckReport& report, const FsckArguments& arguments, bool searched)
      : context_(context), client_(client), report_(report), arguments_(arguments), searched_(searched) {}

  // How many have gone.
  size_t Run() {
    for (const DamagedFile& file : report_.damaged()) {
      if (const std::string hope = Hope(file); !hope.empty()) {
        context_.Skip(file.path, hope);
      } else {
        GiveUp(file);
      }
    }
    return done_;
  }
  Json facts() && { return {{"dry_run", arguments_.dry_run}, {"given_up", std::move(files_)}}; }

 private:
  // Why the file is left alone; empty: it has lost bytes for good.
  std::string Hope(const DamagedFile& file) const {
    if (file.path.find("/.snapshot/") != std::string::npos) {
      return "it is in a read-only snapshot; 'picket snapshot rm' deletes the whole snapshot";
    }
    for (const uint64_t chunk : file.sought) {
      const auto entry = std::ranges::find(report_.set_aside(), chunk, &client::SetAside::chunk);
      if (entry == report_.set_aside().end()) continue;
      return fmt::format("a replica is in quarantine; first: picket quarantine restore {} {}", entry->server,
                         entry->name);
    }
    if (!searched_) return "its missing chunks may be in a quarantine that was not searched; try again";
    if (file.Lost() != nullptr) return "";
    return "its missing chunks may be on chunkservers that are down; if one will never return, name it with --gone. "
           "After a restore, run 'picket admin adopt' and 'picket admin discard' first";
  }

  void GiveUp(const DamagedFile& file) {
    const uint64_t lost = file.bytes(Health::kLost);
    const uint64_t missing = file.bytes(Health::kMissing);
    const uint64_t left = file.length - std::min(file.length, lost + missing);
    std::string trash;
    if (!arguments_.dry_run) {
      const auto gone = client_.GiveUp(file.path, file.inode, file.Lost()->chunk, arguments_.look.gone);
      if (!gone) return context_.Fail(file.path, gone.error());
      trash = *gone;
      ++done_;
    }
    files_.push_back({{"path", file.path},
                      {"trash_path", trash.empty() ? Json() : Json(trash)},
                      {"length", file.length},
                      {"lost_bytes", lost},
                      {"lost_ranges", file.Ranges(Health::kLost)},
                      {"missing_bytes", missing},
                      {"readable_bytes", left}});
    if (context_.options.json) return;
    Output& out = context_.out;
    out.Print("{}{}: bytes {} are permanently lost, {} of {}; the file still has {} readable bytes\n", out.Name(file.path),
              arguments_.dry_run ? " would go to the trash" : fmt::format(" is now {}", out.Name(trash)),
              file.Ranges(Health::kLost), lost, file.length, left);
  }

  Context& context_;
  Client& client_;
  const FsckReport& report_;
  const FsckArguments& arguments_;
  const bool searched_;
  size_t done_ = 0;
  Json files_ = Json::array();
};

}  // namespace

int RunFsck(Context& context, const std::vector<std::string>& args) {
  FsckArguments options;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Flag("--files", options.look.all_files, "Also list healthy files")
      .Flag("--chunks", options.look.all_chunks, "List the chunks of all files")
      .Flag("--locations", options.locations, "List every replica of each chunk, with its state")
      .Flag("--open", options.look.open_files, "Also list files that are open for writing")
      .Flag("--delete-corrupt", options.delete_corrupt,
            "Move files with a permanently lost chunk to the trash, including their readable parts")
      .Flag("--dry-run", options.dry_run, "With --delete-corrupt: show what would be deleted, and change nothing")
      .Texts("--gone", options.look.gone, "SERVER",
             "Treat the replicas on this dead chunkserver as lost; may be repeated")
      .Positionals("path", paths, 1, 1, "A file or a directory");
  const std::string give_up = "--delete-corrupt moves files with a lost chunk to the trash; try it with --dry-run";
  arguments.Spelling("-files", "--files")
      .Spelling("-blocks", "--chunks")
      .Spelling("-locations", "--locations")
      .Spelling("-racks", "--locations")
      .Spelling("-replicaDetails", "--locations")
      .Spelling("-openforwrite", "--open")
      .Refuse("-delete", give_up)
      .Refuse("-move", give_up)
      .Refuse("-list-corruptfileblocks", "without options, fsck lists the damaged files and their chunks")
      .Refuse("-includeSnapshots", "check a snapshot by its path: picket fsck DIRECTORY/.snapshot/NAME")
      .Refuse("-blockId", "use picket chunk show ID or picket explain ID");
  if (auto code = arguments.Parse(args)) return *code;
  if (options.dry_run && !options.delete_corrupt) {
    return context.UsageError("--dry-run goes with --delete-corrupt; without it nothing is changed");
  }
  options.look.all_chunks = options.look.all_chunks || options.locations;
  Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  const std::string path = ResolvePath(paths.front(), client->user());
  for (std::string& server : options.look.gone) {
    if (ParseHexId(server)) continue;  // which is in no list if it has not registered with this master
    const auto id = FindServerId(*client, server);
    if (!id) return context.FinishWith(server, id.error());
    server = *id;
  }

  FsckReport report(context.out, context.options.json, {.locations = options.locations});
  std::string cursor;
  do {
    auto page = client->Fsck(path, options.look, cursor);
    if (!page) return context.FinishWith(path, page.error());
    cursor = std::move(page->cursor);
    report.Add(std::move(*page));
  } while (!cursor.empty());
  const bool searched = FindSetAside(context, *client, report);
  if (!report.warning().empty()) context.Warn(path, report.warning());

  Json more = Json::object();
  size_t given_up = 0;
  if (options.delete_corrupt) {
    Deletion deletion(context, *client, report, options, searched);
    given_up = deletion.Run();
    more = std::move(deletion).facts();
  }
  report.Finish(path, std::move(more));
  const int failed = context.Finish();
  const int health = report.CodeWithout(given_up);
  return failed == kExitOk || (failed == kExitPartial && health != kExitOk) ? health : failed;
}

}  // namespace picket::cli
