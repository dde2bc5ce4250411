#include "client/hadoop/snapshots.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

namespace picket::hadoop_rules {
namespace {

using proto::SnapshotChange;

constexpr size_t kMaxWholeDiffBytes = 16 << 20;

snapshots::Answer WithShownNames(NameMapping names, snapshots::Answer call) {
  auto answer = co_await std::move(call);
  if (!answer) co_return answer;
  for (SnapshotChange& change : *answer->mutable_changes()) {
    change.set_path(names.Shown(change.path()));
    change.set_target(names.Shown(change.target()));
  }
  for (proto::SnapshotInfo& snapshot : *answer->mutable_snapshots()) {
    snapshot.set_name(names.Shown(snapshot.name()));
    snapshot.set_path(names.Shown(snapshot.path()));
    snapshot.set_content(names.Shown(snapshot.content()));
  }
  for (proto::SnapshottableDirectory& directory : *answer->mutable_directories()) {
    directory.set_path(names.Shown(directory.path()));
    names.Show(directory.mutable_status());
  }
  co_return answer;
}

// Runs a call that names snapshots. `missing`: HDFS's words for one that does not exist.
snapshots::Answer WithSnapshots(Actor& actor, std::vector<std::string> names, std::string missing,
                                snapshots::Answer call) {
  for (const std::string& name : names) PICKET_CO_TRY(CheckText("the snapshot name", name));
  auto answer = co_await WithShownNames(actor.names, std::move(call));
  if (answer || answer.error().code != Code::kNotFound) co_return answer;
  PICKET_CO_TRY(co_await actor.fs.Stat(actor.path));
  co_return Fail(Code::kConflict, fmt::format("{} ({})", missing, answer.error().message));
}

}  // namespace

snapshots::Answer ListSnapshots(Actor& actor) {
  return WithShownNames(actor.names, snapshots::ListOwn(actor.fs, actor.path));
}

snapshots::Answer ListSnapshottable(Actor& actor) {
  return WithShownNames(actor.names, snapshots::ListDirectories(actor.fs));
}

snapshots::Answer DiffPage(Actor& actor, const std::string& from, const std::string& to, std::string cursor) {
  return WithSnapshots(
      actor, {from, to}, "Cannot find the snapshot of directory " + actor.path,
      snapshots::Diff(actor.fs, actor.path, actor.names.Stored(from), actor.names.Stored(to), std::move(cursor)));
}

uint64_t GroupOf(const SnapshotChange& change) {
  return change.kind() == SnapshotChange::MODIFIED ? change.inode() : change.parent();
}

Task<Result<std::string>> CreateSnapshot(Actor& actor, std::string name) {
  PICKET_CO_TRY(CheckText("the snapshot name", name));
  PICKET_CO_ASSIGN(taken, co_await snapshots::Take(actor.fs, actor.path, actor.names.Stored(std::move(name))));
  co_return actor.names.Shown(taken.snapshots(0).content());
}

Task<Status> DeleteSnapshot(Actor& actor, std::string name) {
  const std::string missing = fmt::format("Cannot delete snapshot {} from path {}", name, actor.path);
  co_return co_await AsStatus(
      WithSnapshots(actor, {name}, missing, snapshots::Remove(actor.fs, actor.path, actor.names.Stored(name))));
}

Task<Status> RenameSnapshot(Actor& actor, std::string name, std::string new_name) {
  const std::string missing = fmt::format("The snapshot {} does not exist", name);
  co_return co_await AsStatus(
      WithSnapshots(actor, {name, new_name}, missing,
                    snapshots::Rename(actor.fs, actor.path, actor.names.Stored(name), actor.names.Stored(new_name))));
}

Task<Result<std::vector<SnapshotChange>>> WholeSnapshotDiff(Actor& actor, std::string from, std::string to) {
  std::vector<SnapshotChange> changes;
  std::map<uint64_t, std::string> modified;  // paths by inode
  std::string cursor;
  size_t bytes = 0;
  do {
    PICKET_CO_ASSIGN(page, co_await DiffPage(actor, from, to, cursor));
    for (SnapshotChange& change : *page.mutable_changes()) {
      bytes += change.ByteSizeLong();
      if (change.kind() == SnapshotChange::MODIFIED) modified[change.inode()] = change.path();
      changes.push_back(std::move(change));
    }
    if (bytes > kMaxWholeDiffBytes) {
      co_return Fail(Error(Code::kInvalidArgument, fmt::format("'{}' has at least {} changes, too many for one report",
                                                               actor.path, changes.size()))
                         .WithNextStep("compare two snapshots page by page, or use picket snapshot diff"));
    }
    cursor = page.cursor();
  } while (!cursor.empty());
  std::ranges::sort(changes, {}, [&](const SnapshotChange& change) {
    return std::tuple(std::string_view(modified[GroupOf(change)]),
                      std::min<int>(change.kind(), SnapshotChange::DELETED), std::string_view(change.path()));
  });
  co_return changes;
}

std::string ParentPathOf(const proto::SnapshottableDirectory& directory) {
  const std::string& path = directory.path();
  return path == "/" ? "" : path.substr(0, std::max<size_t>(path.rfind('/'), 1));
}

}  // namespace picket::hadoop_rules
