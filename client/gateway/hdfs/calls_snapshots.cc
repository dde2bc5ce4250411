// The calls that take, list, compare, rename and delete snapshots.
#include <array>

#include "client/core/snapshot_calls.h"
#include "client/gateway/hadoop/snapshots.h"
#include "client/gateway/hdfs/calls.h"
#include "client/gateway/hdfs/mapping.h"

namespace picket::gateway {
namespace {

Task<Status> CreateSnapshotCall(Actor& actor, const hadoop::PathAndText& request, hadoop::Text* response) {
  PICKET_CO_TRY(actor.About(request.path()));
  co_return co_await AsStatus(CreateSnapshot(actor, request.text()), response->mutable_value());
}

Task<Status> DeleteSnapshotCall(Actor& actor, const hadoop::PathAndText& request, hadoop::Empty*) {
  PICKET_CO_TRY(actor.About(request.path()));
  co_return co_await DeleteSnapshot(actor, request.text());
}

Task<Status> RenameSnapshotCall(Actor& actor, const hadoop::TwoSnapshots& request, hadoop::Empty*) {
  PICKET_CO_TRY(actor.About(request.path()));
  co_return co_await RenameSnapshot(actor, request.from(), request.to());
}

template <bool kAllow>
Task<Status> AllowSnapshotCall(Actor& actor, const hadoop::Text& request, hadoop::Empty*) {
  PICKET_CO_TRY(actor.About(request.value()));
  co_return co_await AsStatus(snapshots::Mark(actor.fs, actor.path, kAllow));
}

Task<Status> SnapshotDiffCall(Actor& actor, const hadoop::TwoSnapshots& request,
                              hadoop::SnapshotDiffResponse* response) {
  static constexpr std::array kLabels = {"M", "+", "-", "R"};
  PICKET_CO_TRY(actor.About(request.path()));
  const auto changes = co_await WholeSnapshotDiff(actor, request.from(), request.to());
  if (!changes) co_return Fail(changes.error());
  auto* report = response->mutable_report();
  report->set_root(request.path());
  report->set_from(request.from());
  report->set_to(request.to());
  for (const proto::SnapshotChange& change : *changes) {
    auto* entry = report->add_entries();
    entry->set_path(change.path());
    entry->set_label(kLabels.at(change.kind()));
    if (!change.target().empty()) entry->set_target(change.target());
  }
  co_return Status();
}

void DescribeDiffEntry(const SnapshotDiffListing::Entry& entry, hadoop::SnapshotDiffPageResponse::Entry* out) {
  out->set_path(entry.path);
  out->set_directory_id(entry.directory_id);
  out->set_file_id(entry.file_id);
  out->set_reference(entry.reference);
  if (!entry.target.empty()) out->set_target(entry.target);
}

Task<Status> SnapshotDiffPageCall(Actor& actor, const hadoop::TwoSnapshots& request,
                                  hadoop::SnapshotDiffPageResponse* response) {
  PICKET_CO_TRY(actor.About(request.path()));
  const auto listing = co_await ListSnapshotDiff(actor, request.from(), request.to(), request.cursor().path());
  if (!listing) co_return Fail(listing.error());
  auto* page = response->mutable_page();
  for (const auto& entry : listing->modified) DescribeDiffEntry(entry, page->add_modified());
  for (const auto& entry : listing->created) DescribeDiffEntry(entry, page->add_created());
  for (const auto& entry : listing->deleted) DescribeDiffEntry(entry, page->add_deleted());
  page->set_from_is_earlier(listing->from_is_earlier);
  page->mutable_cursor()->set_path(listing->cursor);
  page->mutable_cursor()->set_index(-1);
  co_return Status();
}

Task<Status> SnapshotsCall(Actor& actor, const hadoop::Text& request, hadoop::SnapshotsResponse* response) {
  PICKET_CO_TRY(actor.About(request.value()));
  const auto found = co_await snapshots::ListOwn(actor.fs, actor.path);
  if (!found) co_return Fail(found.error());
  auto* list = response->mutable_list();
  for (const proto::SnapshotInfo& snapshot : found->snapshots()) {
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
  const auto found = co_await snapshots::ListDirectories(actor.fs);
  if (!found) co_return Fail(found.error());
  for (const proto::SnapshottableDirectory& directory : found->directories()) {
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
      {"createSnapshot", CallOf<CreateSnapshotCall>(kMutates)},
      {"deleteSnapshot", CallOf<DeleteSnapshotCall>(kMutates)},
      {"renameSnapshot", CallOf<RenameSnapshotCall>(kMutates)},
      {"allowSnapshot", CallOf<AllowSnapshotCall<true>>(kMutates)},
      {"disallowSnapshot", CallOf<AllowSnapshotCall<false>>(kMutates)},
      {"getSnapshotDiffReport", CallOf<SnapshotDiffCall>()},
      {"getSnapshotDiffReportListing", CallOf<SnapshotDiffPageCall>()},
      {"getSnapshotListing", CallOf<SnapshotsCall>()},
      {"getSnapshottableDirListing", CallOf<SnapshottableCall>()},
  });
}

}  // namespace picket::gateway
