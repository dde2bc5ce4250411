#include "client/cli/engine/sync/tree_entry.h"

#include "client/cli/engine/copy/local_acl.h"
#include "client/cli/engine/copy/local_file.h"
#include "client/cli/engine/copy/remote_tree.h"
#include "client/cli/engine/tree/local_tree.h"
#include "client/cli/shell/remote_path.h"
#include "common/base/error.h"

namespace picket::cli {
namespace {

// A file has the same inode in all snapshots, as another version in each. 0 outside of snapshots.
uint64_t SnapshotKeyOf(std::string_view path) {
  constexpr std::string_view kSnapshots = "/.snapshot/";
  const size_t at = path.find(kSnapshots);
  if (at == std::string_view::npos) return 0;
  return std::hash<std::string_view>()(path.substr(0, path.find('/', at + kSnapshots.size())));
}

}  // namespace

TreeEntry LocalEntry(const std::string& path, bool follow_symlink, bool owners, bool is_source) {
  const auto status = StatLocal(path, follow_symlink);
  if (!status) return {.item = {path, ""}, .error = status.error()};
  TreeEntry entry{.item = ItemOf(*status, path, "", owners),
                  .file = status->identity,
                  .link_count = status->link_count,
                  .stored_bytes = status->allocated_bytes};
  entry.item.no_follow = !follow_symlink;
  if (is_source && !IsSpecial(status->special)) entry.item.mode = ModeWithoutLocalAcl(path, status->mode);
  return entry;
}

client::Result<std::vector<TreeEntry>> ListLocalEntries(const std::string& directory, bool owners, bool is_source) {
  PICKET_ASSIGN(names, ListLocal(directory));
  std::vector<TreeEntry> entries;
  entries.reserve(names.size());
  for (const std::string& name : names) {
    entries.push_back(LocalEntry(JoinPath(directory, name), /*follow_symlink=*/false, owners, is_source));
  }
  return entries;
}

TreeEntry RemoteEntry(client::Client& client, const client::FileStatus& status, bool is_source) {
  auto item = is_source ? SourceItemOf(client, status, "") : ItemOf(status, "");
  if (!item) return {.item = {status.path, ""}, .error = item.error()};
  return {.item = std::move(*item),
          .open = status.open,
          .identity = status.create_revision,
          .file = {SnapshotKeyOf(status.path), status.inode},
          .link_count = status.link_count,
          .stored_bytes = status.stored_bytes};
}

client::Result<std::vector<TreeEntry>> ListRemoteEntries(client::Client& client, const std::string& directory,
                                                         bool is_source) {
  PICKET_ASSIGN(statuses, ListRemote(client, directory));
  std::vector<TreeEntry> entries;
  entries.reserve(statuses.size());
  for (const client::FileStatus& status : statuses) {
    if (status.path != "/.Trash") entries.push_back(RemoteEntry(client, status, is_source));
  }
  return entries;
}

client::Result<std::vector<TreeEntry>> StatRemoteEntries(client::Client& client, const std::string& directory,
                                                         const std::vector<std::string>& names, bool is_source) {
  std::vector<std::string> paths;
  paths.reserve(names.size());
  for (const std::string& name : names) paths.push_back(JoinPath(directory, name));
  std::vector<TreeEntry> entries;
  for (const auto& status : client.StatMany(paths)) {
    if (!status && status.error().kind != client::ErrorKind::kNotFound) return std::unexpected(status.error());
    if (status) entries.push_back(RemoteEntry(client, *status, is_source));
  }
  return entries;
}

}  // namespace picket::cli
