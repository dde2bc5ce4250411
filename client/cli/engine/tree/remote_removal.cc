#include "client/cli/engine/tree/remote_removal.h"

#include <ranges>

#include "client/cli/engine/copy/remote_tree.h"

namespace picket::cli {
namespace {

// Gives the user all rights on their own directories in a tree. Appends those that it has changed, as they were.
void MakeTreeWritable(client::Client& client, const client::FileStatus& top, std::vector<client::FileStatus>* changed) {
  if (top.type != client::FileType::kDirectory || Interrupted()) return;
  if (top.owner == client.user() && (top.mode & 0700) != 0700 &&
      client.SetMode(top.path, top.mode | 0700, {.if_revision = top.create_revision})) {
    changed->push_back(top);
  }
  const auto entries = ListRemote(client, top.path);
  if (!entries) return;
  for (const client::FileStatus& entry : *entries) MakeTreeWritable(client, entry, changed);
}

client::Result<> RemoveRemoteTree(Context& context, client::Client& client, const std::string& path,
                                  const client::RemoveOptions& options) {
  auto removed = client.Remove(path, options);
  if (removed) return {};
  if (ExitCodeOf(removed.error().kind) == kExitUnavailable) return std::unexpected(removed.error());
  const auto top = client.Stat(path);
  if (!top && top.error().kind == client::ErrorKind::kNotFound) return {};
  if (!top || removed.error().kind != client::ErrorKind::kPermissionDenied) return std::unexpected(removed.error());
  const Deferral deferral;
  std::vector<client::FileStatus> changed;
  MakeTreeWritable(client, *top, &changed);
  if (!changed.empty()) removed = client.Remove(path, options);
  if (removed) return {};
  for (const client::FileStatus& directory : changed | std::views::reverse) {
    if (client.SetMode(directory.path, directory.mode, {.if_revision = directory.create_revision})) continue;
    context.Warn(path, "read-only directories in it may still be writable for their owner");
    break;
  }
  return std::unexpected(removed.error());
}

}  // namespace

RemovalSteps RemoteRemovalSteps(Context& context, client::Client& client) {
  RemovalSteps steps;
  steps.remove = [&context, &client](const std::string& path, uint64_t identity) {
    return RemoveRemoteTree(context, client, path, {.recursive = true, .conditions = {.if_revision = identity}});
  };
  steps.discard = [&context, &client](const std::string& path) {
    return RemoveRemoteTree(context, client, path, {.recursive = true, .skip_trash = true});
  };
  steps.rename = [&client](const std::string& from, const std::string& to) { return client.Rename(from, to); };
  return steps;
}

}  // namespace picket::cli
