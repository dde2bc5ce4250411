// The calls that take, list, compare, rename and delete snapshots.
#include "client/gateway/hadoop/snapshot_listing.h"
#include "client/gateway/hdfs/calls.h"
#include "client/gateway/hdfs/mapping.h"

namespace picket::gateway {
namespace {

Task<Status> SnapshotDiffCall(Actor& actor, const hadoop::TwoSnapshots& request,
                              hadoop::SnapshotDiffResponse* response) {
  PICKET_CO_ASSIGN(changes, co_await WholeSnapshotDiff(actor, request.from(), request.to()));
  auto* report = response->mutable_report();
  report->set_root(request.path());
  report->set_from(request.from());
  report->set_to(request.to());
  for (const proto::SnapshotChange& change : changes) {
    auto* entry = report->add_entries();
    entry->set_path(change.path());
    entry->set_label(std::string(LabelOf(change)));
    if (!change.target().empty()) entry->set_target(change.target());
  }
  co_return Status();
}

Task<Status> SnapshotDiffPageCall(Actor& actor, const hadoop::TwoSnapshots& request,
                                  hadoop::SnapshotDiffPageResponse* response) {
  return AsStatus(ListSnapshotDiff(actor, request.from(), request.to(), request.cursor().path()),
                  response->mutable_page());
}

Task<Status> SnapshotsCall(Actor& actor, const PathRequest&, hadoop::SnapshotsResponse* response) {
  PICKET_CO_ASSIGN(found, co_await ListSnapshots(actor));
  auto* list = response->mutable_list();
  for (const proto::SnapshotInfo& snapshot : found.snapshots()) {
    auto* entry = list->add_entries();
    Describe(snapshot.status(), entry->mutable_status());
    entry->mutable_status()->set_name(snapshot.name());
    entry->set_id(SnapshotIdOf(snapshot));
    entry->set_parent(snapshot.path());
    entry->set_deleted(false);
  }
  co_return Status();
}

Task<Status> SnapshottableCall(Actor& actor, const hadoop::Empty&, hadoop::SnapshottableResponse* response) {
  PICKET_CO_ASSIGN(found, co_await ListSnapshottable(actor));
  for (const proto::SnapshottableDirectory& directory : found.directories()) {
    auto* entry = response->mutable_list()->add_entries();
    Describe(directory.status(), entry->mutable_status());
    entry->mutable_status()->set_name(directory.status().name());
    entry->set_quota(kSnapshotQuota);
    entry->set_snapshots(directory.snapshots());
    entry->set_parent(ParentPathOf(directory));
  }
  co_return Status();
}

}  // namespace

void AddSnapshotCalls(Calls* calls) {
  calls->insert({
      {"createSnapshot", CallTo(CreateSnapshot, kMutates, &hadoop::PathAndText::text)},
      {"deleteSnapshot", CallTo(DeleteSnapshot, kMutates, &hadoop::PathAndText::text)},
      {"renameSnapshot", CallTo(RenameSnapshot, kMutates, &hadoop::TwoSnapshots::from, &hadoop::TwoSnapshots::to)},
      {"allowSnapshot", CallTo(AllowSnapshots<true>, kMutates)},
      {"disallowSnapshot", CallTo(AllowSnapshots<false>, kMutates)},
      {"getSnapshotDiffReport", CallOf(SnapshotDiffCall)},
      {"getSnapshotDiffReportListing", CallOf(SnapshotDiffPageCall)},
      {"getSnapshotListing", CallOf(SnapshotsCall)},
      {"getSnapshottableDirListing", CallOf(SnapshottableCall)},
  });
}

}  // namespace picket::gateway
