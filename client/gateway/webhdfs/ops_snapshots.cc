// The WebHDFS operations that take, list, compare, rename and delete snapshots.
#include <array>

#include "client/gateway/hadoop/snapshot_listing.h"
#include "client/gateway/webhdfs/json.h"
#include "client/gateway/webhdfs/web_call.h"

namespace picket::gateway {
namespace {

Json SnapshotJson(const proto::SnapshotChange& change) {
  static constexpr std::array kTypes = {"MODIFY", "CREATE", "DELETE", "RENAME"};
  Json json = {{"sourcePath", change.path()}};
  if (!change.target().empty()) json["targetPath"] = change.target();
  json["type"] = kTypes.at(change.kind());
  return json;
}

Json SnapshotJson(const hadoop::SnapshotDiffPageResponse::Entry& entry) {
  Json json = {{"dirId", entry.directory_id()},
               {"fileId", entry.file_id()},
               {"isReference", entry.reference()},
               {"sourcePath", entry.path()}};
  if (entry.has_target()) json["targetPath"] = entry.target();
  return json;
}

Json SnapshotJson(const proto::SnapshotInfo& snapshot) {
  return {{"deletionStatus", "ACTIVE"},
          {"dirStatus", StatusJson(snapshot.status(), snapshot.name())},
          {"fullPath", snapshot.content()},
          {"snapshotID", SnapshotIdOf(snapshot)}};
}

Json SnapshotJson(const proto::SnapshottableDirectory& directory) {
  return {{"dirStatus", StatusJson(directory.status(), directory.status().name())},
          {"parentFullPath", ParentPathOf(directory)},
          {"snapshotNumber", directory.snapshots()},
          {"snapshotQuota", kSnapshotQuota}};
}

Json SnapshotArray(const auto& items) {
  return JsonArray(items, [](const auto& item) { return SnapshotJson(item); });
}

Task<Status> CreateSnapshotOp(WebCall& call) {
  return call.Run(CreateSnapshot(call.actor, call.url.Text("snapshotname")));
}

Task<Status> SnapshotDiffOp(WebCall& call) {
  const std::string from = call.url.Text("oldsnapshotname");
  const std::string to = call.url.Text("snapshotname");
  PICKET_CO_ASSIGN(changes, co_await WholeSnapshotDiff(call.actor, from, to));
  co_return call.Answer({{"SnapshotDiffReport",
                          {{"diffList", SnapshotArray(changes)},
                           {"fromSnapshot", from},
                           {"snapshotRoot", call.actor.request.path},
                           {"toSnapshot", to}}}});
}

Task<Status> SnapshotDiffPageOp(WebCall& call) {
  PICKET_CO_ASSIGN(
      page, co_await ListSnapshotDiff(call.actor, call.url.Text("oldsnapshotname"), call.url.Text("snapshotname"),
                                      call.url.Text("snapshotdiffstartpath")));
  co_return call.Answer({{"SnapshotDiffReportListing",
                          {{"createList", SnapshotArray(page.created())},
                           {"deleteList", SnapshotArray(page.deleted())},
                           {"isFromEarlier", page.from_is_earlier()},
                           {"lastIndex", page.cursor().index()},
                           {"lastPath", page.cursor().path()},
                           {"modifyList", SnapshotArray(page.modified())}}}});
}

Task<Status> SnapshotsOp(WebCall& call) {
  PICKET_CO_ASSIGN(found, co_await ListSnapshots(call.actor));
  co_return call.Answer({{"SnapshotList", SnapshotArray(found.snapshots())}});
}

Task<Status> SnapshottableOp(WebCall& call) {
  PICKET_CO_ASSIGN(found, co_await ListSnapshottable(call.actor));
  co_return call.Answer({{"SnapshottableDirectoryList", SnapshotArray(found.directories())}});
}

}  // namespace

void AddSnapshotOperations(WebOperations* operations) {
  operations->insert({
      {"createsnapshot", {"PUT", CreateSnapshotOp, kRefused}},
      {"deletesnapshot", {"DELETE", OpTo(DeleteSnapshot, "snapshotname"), kRefused}},
      {"renamesnapshot", {"PUT", OpTo(RenameSnapshot, "oldsnapshotname", "snapshotname"), kRefused}},
      {"allowsnapshot", {"PUT", OpTo(AllowSnapshots<true>)}},
      {"disallowsnapshot", {"PUT", OpTo(AllowSnapshots<false>), kRefused}},
      {"getsnapshotdiff", {"GET", SnapshotDiffOp, kRefused}},
      {"getsnapshotdifflisting", {"GET", SnapshotDiffPageOp, kRefused}},
      {"getsnapshotlist", {"GET", SnapshotsOp, kRefused}},
      {"getsnapshottabledirectorylist", {"GET", SnapshottableOp, kRefused}},
  });
}

}  // namespace picket::gateway
