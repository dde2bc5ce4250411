// The part of NameCalls that is about snapshots.
#include <utility>

#include "client/blocking/convert.h"
#include "client/blocking/name_calls.h"
#include "client/blocking/snapshot_change.h"
#include "client/blocking/text_checks.h"
#include "client/core/snapshot_calls.h"
#include "client/core/snapshot_restore.h"

namespace picket::client {
namespace {

// Runs call(files, path, names...) on the loop.
template <class Call, class... Names>
Result<proto::SnapshotResponse> RunSnapshotCall(ClientLoop& loop, Call call, std::string_view path, Names... names) {
  for (const picket::Status& good : {CheckText("path", path), CheckText("snapshot name", names)...}) {
    if (!good) return PublicFailure(good.error());
  }
  return Published(loop.Run<picket::Result<proto::SnapshotResponse>>(
      [call = std::move(call), path = std::string(path), ... names = std::string(names)](FileSystem& files) {
        return call(files, path, names...);
      }));
}

Snapshot PublicSnapshot(const proto::SnapshotInfo& info) {
  return {info.path(), info.name(), info.content(), info.made_at_ns()};
}

}  // namespace

Result<std::vector<Snapshot>> NameCalls::Snapshots(std::string_view path) {
  PICKET_ASSIGN(answer, RunSnapshotCall(*loop_, snapshots::List, path));
  std::vector<Snapshot> found;
  for (const proto::SnapshotInfo& info : answer.snapshots()) found.push_back(PublicSnapshot(info));
  return found;
}

Result<Snapshot> NameCalls::TakeSnapshot(std::string_view path, std::string_view name) {
  PICKET_ASSIGN(answer, RunSnapshotCall(*loop_, snapshots::Take, path, name));
  return PublicSnapshot(answer.snapshots(0));
}

Result<> NameCalls::RemoveSnapshot(std::string_view path, std::string_view name) {
  return OutcomeOf(RunSnapshotCall(*loop_, snapshots::Remove, path, name));
}

Result<> NameCalls::RenameSnapshot(std::string_view path, std::string_view name, std::string_view new_name) {
  return OutcomeOf(RunSnapshotCall(*loop_, snapshots::Rename, path, name, new_name));
}

Result<SnapshotRestore> NameCalls::RestoreSnapshot(std::string_view source, std::string_view target, bool overwrite) {
  PICKET_TRY(Published(CheckText("path", source)));
  PICKET_TRY(Published(CheckText("path", target)));
  const auto call = [from = std::string(source), to = std::string(target), overwrite](FileSystem& files) {
    return snapshots::Restore(&files, from, to, overwrite);
  };
  PICKET_ASSIGN(done, Call<snapshots::RestoreSummary>(call));
  SnapshotRestore summary{done.restored, done.trashed, done.reassigned, done.failed, {}};
  for (const auto& [path, error] : done.failures) summary.failures.push_back({path, Public(error)});
  summary.omitted = done.omitted;
  for (const auto& [path, setting] : done.omissions) summary.omissions.push_back({path, setting});
  return summary;
}

Result<> NameCalls::MarkSnapshottable(std::string_view path, bool marked) {
  const auto mark = [marked](FileSystem& files, const std::string& at) { return snapshots::Mark(files, at, marked); };
  return OutcomeOf(RunSnapshotCall(*loop_, mark, path));
}

Result<SnapshotDiffPage> NameCalls::SnapshotDiff(std::string_view path, std::string_view from, std::string_view to,
                                                 std::string_view cursor) {
  const auto diff = [cursor = std::string(cursor)](FileSystem& files, const auto&... texts) {
    return snapshots::Diff(files, texts..., cursor);
  };
  PICKET_ASSIGN(answer, RunSnapshotCall(*loop_, diff, path, from, to));
  SnapshotDiffPage page;
  page.cursor = answer.cursor();
  for (const proto::SnapshotChange& change : answer.changes()) page.changes.push_back(PublicChange(change));
  return page;
}

}  // namespace picket::client
