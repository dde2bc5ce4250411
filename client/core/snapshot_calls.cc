#include "client/core/snapshot_calls.h"

#include <map>
#include <utility>

namespace picket::snapshots {
namespace {

using proto::SnapshotRequest;

SnapshotRequest RequestOf(SnapshotRequest::Action action, std::string path, std::string name = {},
                          std::string to = {}) {
  SnapshotRequest request;
  request.set_action(action);
  request.set_path(std::move(path));
  request.set_name(std::move(name));
  request.set_to(std::move(to));
  return request;
}

}  // namespace

Answer AllPages(FileSystem& files, SnapshotRequest request) {
  proto::SnapshotResponse all;
  do {
    PICKET_CO_ASSIGN(page, co_await files.Snapshot(request));
    request.set_cursor(std::exchange(*page.mutable_cursor(), ""));
    all.MergeFrom(page);
  } while (!request.cursor().empty());
  co_return all;
}

Answer Take(FileSystem& files, std::string path, std::string name) {
  auto taken = co_await files.Snapshot(RequestOf(SnapshotRequest::CREATE, std::move(path), std::move(name)));
  if (taken && taken->snapshots_size() != 1) co_return Fail(Code::kInternal, "the master's response has no snapshot");
  co_return taken;
}

Answer Remove(FileSystem& files, std::string path, std::string name) {
  return files.Snapshot(RequestOf(SnapshotRequest::REMOVE, std::move(path), std::move(name)));
}

Answer Rename(FileSystem& files, std::string path, std::string name, std::string new_name) {
  return files.Snapshot(RequestOf(SnapshotRequest::RENAME, std::move(path), std::move(name), std::move(new_name)));
}

Answer Mark(FileSystem& files, std::string path, bool snapshottable) {
  const auto action = snapshottable ? SnapshotRequest::ALLOW : SnapshotRequest::DISALLOW;
  return files.Snapshot(RequestOf(action, std::move(path)));
}

Answer Diff(FileSystem& files, std::string path, std::string from, std::string to, std::string cursor) {
  SnapshotRequest request = RequestOf(SnapshotRequest::DIFF, std::move(path), std::move(from), std::move(to));
  request.set_cursor(std::move(cursor));
  return files.Snapshot(std::move(request));
}

Answer ExactDiff(FileSystem& files, std::string path, std::string from, std::string to, std::string cursor) {
  SnapshotRequest request = RequestOf(SnapshotRequest::DIFF, std::move(path), std::move(from), std::move(to));
  request.set_cursor(std::move(cursor));
  request.set_exact(true);
  return files.Snapshot(std::move(request));
}

Answer List(FileSystem& files, std::string path) {
  SnapshotRequest request = RequestOf(SnapshotRequest::LIST, std::move(path));
  request.set_limit(kListPage);
  auto all = co_await AllPages(files, std::move(request));
  if (!all) co_return all;
  std::multimap<std::string, proto::SnapshotInfo> by_path;
  for (const proto::SnapshotInfo& one : all->snapshots()) by_path.emplace(one.path(), one);
  all->clear_snapshots();
  for (auto& [subject, one] : by_path) *all->add_snapshots() = std::move(one);
  co_return all;
}

Answer ListOwn(FileSystem& files, std::string directory) {
  return AllPages(files, RequestOf(SnapshotRequest::LIST_OWN, std::move(directory)));
}

Answer ListDirectories(FileSystem& files) { return AllPages(files, RequestOf(SnapshotRequest::LIST_DIRECTORIES, "/")); }

}  // namespace picket::snapshots
