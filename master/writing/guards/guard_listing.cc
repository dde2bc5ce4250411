#include "master/writing/guards/guard_listing.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "common/base/rows_touched.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/guards/guard_check.h"
#include "master/writing/files/describe_holder.h"
#include "master/writing/files/lock_marks.h"

namespace picket {

Result<proto::GuardInfo> GuardListing::Describe(InodeId directory, const Path& given) const {
  PICKET_ASSIGN(row, names_.guards().RowOf(directory));
  const GuardPaths paths = PathsOfGuard(names_, caller_, directory, given);
  const InodeId lock = names_.guards().all().at(directory).lock;
  proto::GuardInfo info;
  info.set_path(paths.directory);
  info.set_inode(directory.value);
  info.set_lock(paths.lock);
  info.set_lock_inode(lock.value);
  info.set_arming(row.arming());
  info.set_set_by(row.set_by());
  info.set_set_at_ns(row.set_at_ns());
  const auto session = sessions_.Find(lock);
  info.set_held(session && session->lock && !session->shared() && !session->recovering);

  const GuardedWriters* const writers = names_.guards().writers();
  const std::string mount = row.has_volume() && writers != nullptr ? writers->HolderOfVolume(directory) : "";
  if (row.has_volume()) info.set_held(!mount.empty());
  // The rest is for those who could look at the lock file.
  const auto reached = names_.Resolve(&caller_, paths.lock, Purpose::kId);
  if (!reached) return info;
  PICKET_ASSIGN(lock_file, names_.Get(lock));
  info.set_times_locked(lock_file.inode.times_locked());
  if (info.held()) info.set_holder(session ? DescribeHolder(*session) : mount);
  PICKET_ASSIGN(found, LockMarks(names_).Find(reached->path));
  if (const auto& mark = found) {
    info.set_mark(mark->token);
    info.set_mark_suspended(mark->suspended);
  } else if (const Status usable = LockMarks(names_).CheckNoTokenIsNeeded(reached->path, lock); !usable) {
    info.set_mark_suspended(usable.error().detail == ErrorDetail::kMarkSuspended);
  }
  return info;
}

Result<proto::GuardResponse> GuardListing::ResponseWith(InodeId directory, const Path& given) const {
  PICKET_ASSIGN(info, Describe(directory, given));
  proto::GuardResponse response;
  *response.add_guards() = std::move(info);
  return response;
}

Result<proto::GuardResponse> GuardListing::Read(const proto::GuardRequest& request) const {
  const bool lists = request.action() == proto::GuardRequest::LIST;
  const std::string path = lists && request.path().empty() ? "/" : request.path();
  const auto at = names_.Resolve(&caller_, path, Purpose::kExempt, Reveals::kNothing);
  if (!at && at.error().detail == ErrorDetail::kInSnapshot) return proto::GuardResponse();
  if (!at) return Fail(at.error());
  if (lists) PICKET_TRY(at->CheckExists());
  if (at->guard) return ResponseWith(at->guard, at->path);
  if (lists && (at->path.is_root() || names_.guards().IsPinned(at->id))) return ListBelow(request, *at);
  proto::GuardResponse response;
  response.set_is_lock(names_.guards().IsLock(at->id));
  return response;
}

Result<proto::GuardResponse> GuardListing::ListBelow(const proto::GuardRequest& request, const Resolved& top) const {
  const GuardTable& guards = names_.guards();
  const uint32_t limit = request.limit() == 0 ? kMaxListed : std::min(request.limit(), kMaxListed);
  const RowBudget rows;
  size_t examined = 0;
  size_t bytes = 0;
  proto::GuardResponse response;
  for (auto it = guards.all().upper_bound(InodeId(request.start_after())); it != guards.all().end(); ++it) {
    const bool full = std::cmp_equal(response.guards_size(), limit) || bytes > kMaxPathsBytes;
    if (full || examined++ == kMaxExamined || rows.spent()) return response;
    const auto& [directory, guard] = *it;
    response.set_next(directory.value);
    if (!top.path.is_root() && !guards.IsAtOrBelow(directory, top.id) && !guards.IsAtOrBelow(guard.lock, top.id)) {
      continue;
    }
    PICKET_ASSIGN(info, Describe(directory, top.path));
    bytes += info.path().size() + info.lock().size();
    if (info.path() != kHiddenPath) *response.add_guards() = std::move(info);
  }
  response.clear_next();
  return response;
}

Status ReportGuards(const Namespace& names, proto::RestoreReport* report) {
  constexpr size_t kMaxReported = 20;
  report->set_guards(names.guards().all().size());
  report->clear_guarded_directories();
  for (const auto& [directory, guard] : names.guards().all() | std::views::take(kMaxReported)) {
    PICKET_ASSIGN(found, names.PathOf(directory));
    if (const auto& path = found) report->add_guarded_directories(path->Absolute());
  }
  return {};
}

}  // namespace picket
