#include "client/cli/mirror/renames.h"

#include <fmt/format.h>

#include <map>
#include <ranges>

#include "client/cli/shell/interrupt.h"
#include "client/cli/shell/remote_path.h"

namespace picket::cli {
namespace {

using ChangeKind = client::SnapshotChange::Kind;
using RenameMap = std::map<std::string, std::string>;  // from the earlier path to the later one

// `path` with the later names of the directories above it.
std::string WithLaterParents(const RenameMap& renames, const std::string& path) {
  for (size_t slash = path.rfind('/'); slash != std::string::npos && slash > 0; slash = path.rfind('/', slash - 1)) {
    const auto renamed = renames.find(path.substr(0, slash));
    if (renamed != renames.end()) return renamed->second + path.substr(slash);
  }
  return path;
}

bool MoveIntoPlace(client::Client& client, const std::string& from, const std::string& to) {
  auto moved = client.Rename(from, to);
  if (!moved && moved.error().kind == client::ErrorKind::kNotFound && client.Mkdir(ParentPath(to), /*parents=*/true)) {
    moved = client.Rename(from, to);
  }
  // The source has deleted what is in the way.
  if (!moved && moved.error().kind == client::ErrorKind::kAlreadyExists && client.Remove(to, /*recursive=*/true)) {
    moved = client.Rename(from, to);
  }
  return moved.has_value();
}

}  // namespace

void AddChangedPaths(const std::vector<client::SnapshotChange>& changes, PathSet* paths) {
  for (const client::SnapshotChange& change : changes) {
    paths->Add(change.path, /*whole=*/change.kind != ChangeKind::kModified);
    if (change.kind == ChangeKind::kRenamed) paths->Add(change.target, /*whole=*/true);
  }
}

PathSet RepeatRenames(client::Client& client, const std::string& root,
                      const std::vector<client::SnapshotChange>& changes) {
  RenameMap renames;
  for (const client::SnapshotChange& change : changes) {
    if (change.kind == ChangeKind::kRenamed) renames[change.path] = change.target;
  }
  PathSet paths;
  // Names may have been swapped, so everything is first set aside: children before parents, and back the other way.
  std::map<std::string, std::string> aside;  // by the later path
  bool complete = true;
  for (const auto& [from, to] : std::views::reverse(renames)) {
    const std::string name = fmt::format(".picket-mirror-{}", aside.size());
    complete = complete && !Interrupted() && client.Rename(JoinPath(root, from), JoinPath(root, name));
    if (complete) aside[to] = name;
  }
  for (const auto& [to, name] : aside) {
    complete = complete && !Interrupted() && MoveIntoPlace(client, JoinPath(root, name), JoinPath(root, to));
    if (!complete) paths.Add(name, /*whole=*/true);
  }
  if (!complete) AddChangedPaths(changes, &paths);
  for (const client::SnapshotChange& change : changes) {
    const auto renamed = renames.find(change.path);
    const bool replaced = change.kind == ChangeKind::kCreated || change.kind == ChangeKind::kDeleted;
    paths.Add(WithLaterParents(renames, change.path), replaced);
    if (renamed != renames.end()) paths.Add(renamed->second, /*whole=*/false);
  }
  return paths;
}

}  // namespace picket::cli
