#include "client/cli/output/file_kind.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"

namespace picket::cli {
namespace {

// The length in the status of an open file leaves out the chunk that is being written.
bool HasContent(client::Client& client, const client::FileStatus& file) {
  if (file.length > 0 || !file.open) return file.length > 0;
  const auto reader = client.Open(file.path);
  return reader && (*reader)->Length().value_or(0) > 0;
}

}  // namespace

int RunTest(Context& context, const std::vector<std::string>& args) {
  bool exists = false;
  bool directory = false;
  bool file = false;
  bool symlink = false;
  bool empty = false;
  bool filled = false;
  bool readable = false;
  bool writable = false;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Flag("-e", exists, "It exists")
      .Flag("-d", directory, "It is a directory")
      .Flag("-f", file, "It is a file")
      .Flag("-L", symlink, "It is a symbolic link")
      .Flag("-s", filled, "It is a file with content")
      .Flag("-z", empty, "It is a file of zero bytes")
      .Flag("-r", readable, "You may read it")
      .Flag("-w", writable, "You may write to it")
      .Positionals("path", paths, 1, 1,
                   "A path, or a pattern: then something must match, and it must hold for every match");
  if (auto code = arguments.Parse(args)) return *code;
  if (exists + directory + file + symlink + filled + empty + readable + writable != 1) {
    return context.UsageError("give exactly one of -e, -d, -f, -L, -s, -z, -r, -w");
  }
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();

  const auto matches = NameOrMatches(*client, paths.front(), context.options.globbing());
  if (!matches && matches.error().kind == client::ErrorKind::kNotFound) return kExitFailure;
  if (!matches) return context.FinishWith(paths.front(), matches.error());
  for (const auto& status : client->StatMany(*matches)) {
    if (!status) {
      const client::ErrorKind kind = status.error().kind;
      if (kind == client::ErrorKind::kNotFound || kind == client::ErrorKind::kNotDirectory) return kExitFailure;
      if ((readable || writable) && kind == client::ErrorKind::kPermissionDenied) return kExitFailure;
      context.Fail(paths.front(), status.error());
      return context.Finish();
    }
    if (readable || writable) {
      const auto may = client->Access(status->path, readable ? client::Client::kMayRead : client::Client::kMayWrite);
      if (may) continue;
      if (may.error().kind == client::ErrorKind::kPermissionDenied) return kExitFailure;
      context.Fail(status->path, may.error());
      return context.Finish();
    }
    const bool is_directory = status->type == client::FileType::kDirectory;
    const bool is_file = !is_directory && !IsSpecial(status->special);
    const bool holds = exists || (directory && is_directory) || (file && is_file) ||
                       (symlink && IsSymlink(status->special)) ||
                       (empty && is_directory && context.options.hadoop_shell) ||
                       ((filled || empty) && is_file && HasContent(*client, *status) == filled);
    if (!holds) return kExitFailure;
  }
  return kExitOk;
}

}  // namespace picket::cli
