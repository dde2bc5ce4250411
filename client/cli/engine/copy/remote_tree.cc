#include "client/cli/engine/copy/remote_tree.h"

#include <algorithm>
#include <vector>

#include "client/cli/shell/remote_path.h"

namespace picket::cli {
namespace {

bool WalkRemote(client::Client& client, const client::FileStatus& source, const std::string& target, const Sink& sink) {
  if (IsSpecial(source.special) && !IsSymlink(source.special)) return sink.Skip(source.path, NamesOf(source).phrase);
  auto item = SourceItemOf(client, source, target);
  if (!item) return sink.Fail(source.path, item.error());
  if (source.type == client::FileType::kFile) return sink.add(std::move(*item));
  const auto entries = ListRemote(client, source.path);
  if (!entries) return sink.Fail(source.path, entries.error());
  if (!sink.add(std::move(*item))) return false;
  return std::ranges::all_of(*entries, [&](const client::FileStatus& entry) {
    return WalkRemote(client, entry, JoinPath(target, BaseName(entry.path)), sink);
  });
}

}  // namespace

PlannedItem ItemOf(const client::FileStatus& source, std::string target) {
  PlannedItem item{source.path,  std::move(target),  source.length,
                   source.mode,  source.mtime_ns,    source.owner,
                   source.group, source.replication, source.type == client::FileType::kDirectory};
  item.special = source.special;
  return item;
}

client::Result<PlannedItem> SourceItemOf(client::Client& client, const client::FileStatus& source, std::string target) {
  PlannedItem item = ItemOf(source, std::move(target));
  if (!source.has_acl) return item;
  auto acl = client.GetAcl(source.path);
  if (!acl) return std::unexpected(acl.error());
  item.mode_with_acl = source.mode;
  item.mode = ModeWithoutAcl(source.mode, *acl);
  item.acl = std::move(*acl);
  return item;
}

client::Result<std::vector<client::FileStatus>> ListRemote(client::Client& client, const std::string& directory) {
  std::vector<client::FileStatus> entries;
  const auto listed =
      client.ForEachEntry(directory, [&](client::FileStatus&& entry) { entries.push_back(std::move(entry)); });
  if (!listed) return std::unexpected(listed.error());
  const size_t prefix = JoinPath(directory, "").size();
  for (const client::FileStatus& entry : entries) {
    if (entry.path == directory && entry.type == client::FileType::kFile) {
      return std::unexpected(client::Error{.kind = client::ErrorKind::kNotDirectory,
                                           .code = "NOT_DIRECTORY",
                                           .message = "the directory was replaced by a file meanwhile",
                                           .next_step = "run the command again"});
    }
    if (!IsPlainName(std::string_view(entry.path).substr(std::min(prefix, entry.path.size())))) {
      return std::unexpected(client::Error{.kind = client::ErrorKind::kCorrupt,
                                           .code = "CORRUPT",
                                           .message = "the master lists an entry that has no valid name: " + entry.path,
                                           .next_step = "check the master's metadata"});
    }
  }
  return entries;
}

Walk RemoteWalk(client::Client& client, std::vector<RemoteRoot> roots) {
  std::vector<std::string> targets;
  for (const RemoteRoot& root : roots) targets.push_back(root.target);
  return WithoutCollisions(targets, [&client, roots = std::move(roots)](const Sink& sink) {
    return std::ranges::all_of(
        roots, [&](const RemoteRoot& root) { return WalkRemote(client, root.source, root.target, sink); });
  });
}

}  // namespace picket::cli
