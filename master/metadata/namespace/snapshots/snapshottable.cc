#include "master/metadata/namespace/snapshots/snapshottable.h"

#include <fmt/format.h>

#include <utility>

#include "common/base/rows_touched.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/snapshots/snapshot_diff.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr size_t kMaxMarked = 2000;
constexpr size_t kMaxMarkedOfUser = 100;

uint32_t CountSnapshots(const Namespace& names, InodeId directory) {
  return static_cast<uint32_t>(names.snapshots().index().OfWhole(directory).size());
}

Status CheckIsDirectory(const Result<Resolved>& at) {
  PICKET_TRY(at ? at->CheckExists() : Fail(at.error()));
  if (at->target->is_directory()) return {};
  return Fail(Code::kNotDirectory, fmt::format("{} is not a directory", at->path.Quoted()));
}

bool IsPageFull(const proto::SnapshotRequest& request, int entries, size_t bytes) {
  return bytes >= kSnapshotPageBytes || std::cmp_equal(entries, request.limit());
}

}  // namespace

proto::SnapshotInfo DescribeSnapshot(const Path& directory, const record::Snapshot& snapshot) {
  Path content = directory.Child(kSnapshotsName).Child(snapshot.name());
  if (!snapshot.only().empty()) content = content.Child(snapshot.only());
  proto::SnapshotInfo info;
  info.set_path((snapshot.only().empty() ? directory : directory.Child(snapshot.only())).ToString());
  info.set_name(snapshot.name());
  info.set_content(content.ToString());
  info.set_made_at_ns(snapshot.made_at_ns());
  return info;
}

Result<proto::SnapshotResponse> MarkSnapshottable(Namespace& names, const proto::SnapshotRequest& request,
                                                  Batch* batch) {
  const auto at = CheckAccess(names, request);
  PICKET_TRY(CheckIsDirectory(at));
  std::set<InodeId> marked;  // without this directory and the deleted ones
  size_t own = 0;
  for (const InodeId id : names.snapshots().marked()) {
    PICKET_ASSIGN(directory, names.Find(id));
    if (!directory || id == at->id) continue;
    marked.insert(id);
    if (directory->inode.owner() == request.caller().user()) ++own;
  }
  if (request.action() == proto::SnapshotRequest::ALLOW) {
    if (marked.size() >= kMaxMarked ||
        (own >= kMaxMarkedOfUser && !IsSuperuser(names.superusers(), request.caller()))) {
      return Fail(
          Error(Code::kQuotaExceeded,
                fmt::format("{} cannot be marked as snapshottable: the limit is {} directories, and {} per user",
                            at->path.Quoted(), kMaxMarked, kMaxMarkedOfUser))
              .WithNextStep("take the snapshot without the mark, or use picket dfsadmin -disallowSnapshot"));
    }
    marked.insert(at->id);
  } else if (CountSnapshots(names, at->id) > 0) {
    return Fail(Error(Code::kConflict, fmt::format("{} has snapshots", at->path.Quoted()))
                    .WithNextStep("remove them first (picket snapshot ls, picket snapshot rm)"));
  }
  names.snapshots().SetMarked(batch, std::move(marked));
  return proto::SnapshotResponse();
}

Result<proto::SnapshotResponse> ListSnapshottable(const Namespace& names, const proto::SnapshotRequest& request) {
  const proto::Caller& caller = request.caller();
  const std::set<InodeId>& all = names.snapshots().snapshottable();
  proto::SnapshotResponse page;
  size_t bytes = 0;
  const RowBudget budget;
  for (auto it = all.upper_bound(InodeId(keys::DecodeU64(request.cursor()))); it != all.end(); ++it) {
    if (budget.spent()) {
      page.set_cursor(keys::EncodeU64(it->value - 1));
      break;
    }
    PICKET_ASSIGN(directory, names.Find(*it));
    if (!directory || (directory->inode.owner() != caller.user() && !IsSuperuser(names.superusers(), caller))) continue;
    PICKET_ASSIGN(path, names.PathOf(*it));
    if (!path || path->IsInTrash() || !IsVisible(names, caller, *path)) continue;
    proto::SnapshottableDirectory* entry = page.add_directories();
    entry->set_path(path->ToString());
    *entry->mutable_status() = ToFileStatus(*directory, false);
    entry->mutable_status()->set_snapshottable(true);
    entry->set_snapshots(CountSnapshots(names, *it));
    bytes += entry->ByteSizeLong();
    if (!IsPageFull(request, page.directories_size(), bytes)) continue;
    page.set_cursor(keys::EncodeU64(it->value));
    break;
  }
  return page;
}

Result<proto::SnapshotResponse> ListOwnSnapshots(const Namespace& names, const proto::SnapshotRequest& request) {
  const auto at = names.Resolve(&request.caller(), request.path(), Purpose::kExempt);
  PICKET_TRY(CheckIsDirectory(at));
  PICKET_TRY(CheckListing(names, request.caller(), *at->target));
  const auto& all = names.snapshots().index().OfWhole(at->id);
  proto::SnapshotResponse page;
  size_t bytes = 0;
  for (auto it = all.upper_bound(keys::DecodeU64(request.cursor())); it != all.end(); ++it) {
    PICKET_ASSIGN(shown, names.Get(at->id, *it));
    proto::SnapshotInfo* entry = page.add_snapshots();
    *entry = DescribeSnapshot(at->path, names.snapshots().all().at(*it));
    *entry->mutable_status() = ToFileStatus(shown, false);
    entry->mutable_status()->set_name(entry->name());
    entry->mutable_status()->set_mtime_ns(entry->made_at_ns());
    bytes += entry->ByteSizeLong();
    if (!IsPageFull(request, page.snapshots_size(), bytes)) continue;
    page.set_cursor(keys::EncodeU64(*it));
    break;
  }
  return page;
}

}  // namespace picket
