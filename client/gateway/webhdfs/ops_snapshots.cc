// The WebHDFS operations that take, list, compare, rename and delete snapshots.
#include <fmt/format.h>

#include <array>

#include "client/core/snapshot_calls.h"
#include "client/gateway/hadoop/snapshots.h"
#include "client/gateway/webhdfs/json.h"
#include "client/gateway/webhdfs/web_call.h"

namespace picket::gateway {
namespace {

std::string TargetMember(const std::string& target) {
  return target.empty() ? "" : R"(,"targetPath":)" + JsonString(target);
}

std::string SnapshotJson(const proto::SnapshotChange& change) {
  static constexpr std::array kTypes = {"MODIFY", "CREATE", "DELETE", "RENAME"};
  return fmt::format(R"({{"sourcePath":{}{},"type":"{}"}})", JsonString(change.path()), TargetMember(change.target()),
                     kTypes.at(change.kind()));
}

std::string SnapshotJson(const SnapshotDiffListing::Entry& entry) {
  return fmt::format(R"({{"dirId":{},"fileId":{},"isReference":{},"sourcePath":{}{}}})", entry.directory_id,
                     entry.file_id, entry.reference, JsonString(entry.path), TargetMember(entry.target));
}

std::string SnapshotJson(const proto::SnapshotInfo& snapshot) {
  return fmt::format(R"({{"deletionStatus":"ACTIVE","dirStatus":{},"fullPath":{},"snapshotID":{}}})",
                     StatusJson(snapshot.status(), snapshot.name()), JsonString(snapshot.content()),
                     SnapshotIdOf(snapshot));
}

std::string SnapshotJson(const proto::SnapshottableDirectory& directory) {
  return fmt::format(R"({{"dirStatus":{},"parentFullPath":{},"snapshotNumber":{},"snapshotQuota":{}}})",
                     StatusJson(directory.status(), directory.status().name()), JsonString(ParentPathOf(directory)),
                     directory.snapshots(), kSnapshotQuota);
}

std::string SnapshotArray(const auto& items) {
  std::string text;
  for (const auto& item : items) text += (text.empty() ? "" : ",") + SnapshotJson(item);
  return "[" + text + "]";
}

Task<Status> CreateSnapshotOp(WebCall& call) {
  const auto path = co_await CreateSnapshot(call.actor, call.url.Text("snapshotname"));
  co_return path ? call.Json(fmt::format(R"({{"Path":{}}})", JsonString(*path))) : Fail(path.error());
}

Task<Status> DeleteSnapshotOp(WebCall& call) {
  const std::string name = call.url.Required("snapshotname");
  PICKET_CO_TRY(call.url.problem());
  co_return call.Done(co_await DeleteSnapshot(call.actor, name));
}

Task<Status> RenameSnapshotOp(WebCall& call) {
  const std::string name = call.url.Required("oldsnapshotname");
  const std::string new_name = call.url.Required("snapshotname");
  PICKET_CO_TRY(call.url.problem());
  co_return call.Done(co_await RenameSnapshot(call.actor, name, new_name));
}

template <bool kAllow>
Task<Status> AllowSnapshotOp(WebCall& call) {
  co_return call.Done(co_await AsStatus(snapshots::Mark(call.actor.fs, call.actor.path, kAllow)));
}

Task<Status> SnapshotDiffOp(WebCall& call) {
  const std::string from = call.url.Text("oldsnapshotname");
  const std::string to = call.url.Text("snapshotname");
  const auto changes = co_await WholeSnapshotDiff(call.actor, from, to);
  if (!changes) co_return Fail(changes.error());
  co_return call.Json(
      fmt::format(R"({{"SnapshotDiffReport":{{"diffList":{},"fromSnapshot":{},"snapshotRoot":{},"toSnapshot":{}}}}})",
                  SnapshotArray(*changes), JsonString(from), JsonString(call.actor.request.path), JsonString(to)));
}

Task<Status> SnapshotDiffPageOp(WebCall& call) {
  const auto page = co_await ListSnapshotDiff(call.actor, call.url.Text("oldsnapshotname"),
                                              call.url.Text("snapshotname"), call.url.Text("snapshotdiffstartpath"));
  if (!page) co_return Fail(page.error());
  co_return call.Json(fmt::format(R"({{"SnapshotDiffReportListing":{{"createList":{},"deleteList":{},)"
                                  R"("isFromEarlier":{},"lastIndex":-1,"lastPath":{},"modifyList":{}}}}})",
                                  SnapshotArray(page->created), SnapshotArray(page->deleted), page->from_is_earlier,
                                  JsonString(page->cursor), SnapshotArray(page->modified)));
}

Task<Status> SnapshotsOp(WebCall& call) {
  const auto found = co_await snapshots::ListOwn(call.actor.fs, call.actor.path);
  if (!found) co_return Fail(found.error());
  co_return call.Json(fmt::format(R"({{"SnapshotList":{}}})", SnapshotArray(found->snapshots())));
}

Task<Status> SnapshottableOp(WebCall& call) {
  const auto found = co_await snapshots::ListDirectories(call.actor.fs);
  if (!found) co_return Fail(found.error());
  co_return call.Json(fmt::format(R"({{"SnapshottableDirectoryList":{}}})", SnapshotArray(found->directories())));
}

}  // namespace

void AddSnapshotOperations(WebOperations* operations) {
  using enum WebOperation::Conditions;
  operations->insert({
      {"createsnapshot", {"PUT", CreateSnapshotOp, kRefused}},
      {"deletesnapshot", {"DELETE", DeleteSnapshotOp, kRefused}},
      {"renamesnapshot", {"PUT", RenameSnapshotOp, kRefused}},
      {"allowsnapshot", {"PUT", AllowSnapshotOp<true>}},
      {"disallowsnapshot", {"PUT", AllowSnapshotOp<false>, kRefused}},
      {"getsnapshotdiff", {"GET", SnapshotDiffOp, kRefused}},
      {"getsnapshotdifflisting", {"GET", SnapshotDiffPageOp, kRefused}},
      {"getsnapshotlist", {"GET", SnapshotsOp, kRefused}},
      {"getsnapshottabledirectorylist", {"GET", SnapshottableOp, kRefused}},
  });
}

}  // namespace picket::gateway
