// watch: prints the changes at a path as they happen.
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"

namespace picket::cli {
namespace {

// How soon a watcher without events notices that its reader has gone.
constexpr uint32_t kWatchWaitMs = 2000;
constexpr std::string_view kNoCursorGiven{"\0", 1};  // no argument can be this

void PrintWatchEvent(Context& context, const client::WatchEvent& event) {
  const bool rename = event.kind == client::WatchKind::kRename;
  const std::string_view kind = client::WatchKindName(event.kind);
  if (context.options.json) {
    Json line = {{"kind", kind}, {"path", event.path}};
    if (rename) line["to"] = event.to;
    line["type"] = event.is_directory ? "directory" : "file";
    line["inode"] = HexId(event.inode);
    line["length"] = event.length;
    line["overwrite"] = event.overwrite;
    line["time"] = UtcTime(event.time_ns);
    line["revision"] = event.revision;
    line["cursor"] = event.cursor;
    context.out.PrintJsonLine(line);
  } else {
    // Escaped also in a pipe, so that a name cannot add a line or a column.
    context.out.Print("{}\t{}\t{}{}\n", event.cursor, kind, Escaped(event.path),
                      rename ? "\t" + Escaped(event.to) : "");
  }
  context.out.Flush();
}

client::Result<> FollowEvents(Context& context, client::Client& client, const std::string& path,
                              client::WatchOptions options, bool follow) {
  context.Note(fmt::format("watching {} from {}", Escaped(path), Escaped(options.cursor)));
  options.wait_ms = follow ? kWatchWaitMs : 0;
  for (;;) {
    auto page = client.Watch(path, options);
    if (!page) {
      client::Error& error = page.error();
      if (error.kind == client::ErrorKind::kUnavailable || error.kind == client::ErrorKind::kTimeout) {
        error.next_step += fmt::format("{}resume with --from {}", error.next_step.empty() ? "" : "; then ",
                                       ShellQuoted(options.cursor));
      }
      return std::unexpected(std::move(error));
    }
    for (const client::WatchEvent& event : page->events) PrintWatchEvent(context, event);
    if (!follow && !page->more) return {};
    options.cursor = std::move(page->cursor);
    EndIfReaderHasGone();
  }
}

}  // namespace

int RunWatch(Context& context, const std::vector<std::string>& args) {
  std::vector<std::string> paths;
  client::WatchOptions options{.cursor = std::string(kNoCursorGiven)};
  bool no_follow = false;
  bool print_cursor = false;
  Arguments arguments(context);
  arguments.Flag("-r,-R,--recursive", options.recursive, "Report everything below the path, not only its entries")
      .Text("--from", options.cursor, "CURSOR", "Begin after this cursor or revision instead of now")
      .Flag("--no-follow", no_follow, "With --from: exit after the events that have already happened")
      .Flag("--print-cursor", print_cursor, "Print the present cursor and exit")
      .Positionals("path", paths, 1, 1, "A directory or file");
  if (auto code = arguments.Parse(args)) return *code;
  const bool resumes = options.cursor != kNoCursorGiven;
  if (options.cursor.empty()) return context.UsageError("--from needs a cursor; leave it out to watch from now on");
  if (print_cursor && (resumes || no_follow))
    return context.UsageError("--print-cursor excludes --from and --no-follow");
  if (no_follow && !resumes) return context.UsageError("--no-follow needs --from");
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  const std::string path = ResolvePath(paths.front(), client->user());

  if (!resumes) {
    auto now = client->Watch(path, {});
    if (!now) return context.FinishWith(path, now.error());
    options.cursor = std::move(now->cursor);
    if (print_cursor) {
      context.options.json ? context.out.PrintJson({{"cursor", options.cursor}})
                           : context.out.Print("{}\n", options.cursor);
      return context.Finish();
    }
    if (const auto status = client->Stat(path); !status && status.error().kind == client::ErrorKind::kNotFound) {
      context.Warn(path, "it does not exist yet; watching for it");
    }
  }
  if (auto ended = FollowEvents(context, *client, path, std::move(options), !no_follow); !ended) {
    context.Fail(path, ended.error());
  }
  return context.Finish();
}

}  // namespace picket::cli
