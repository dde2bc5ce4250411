#include "master/writing/attachments/flock_exclusion.h"

#include <fmt/format.h>

#include "common/base/inode_path.h"
#include "common/base/mutation.h"
#include "common/rpc/release_rule.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/guards/guard_table.h"
#include "master/writing/files/lock_marks.h"

namespace picket {
namespace {

constexpr uint32_t kFlockRetryMs = 100;

LockedRange FlockOfMode(proto::SessionMode mode) {
  proto::RangeLock lock;
  lock.set_flock(true);
  lock.set_type(mode == proto::SHARED_LOCK ? proto::RangeLock::SHARED : proto::RangeLock::EXCLUSIVE);
  return FromProto(lock, /*attachment=*/0);
}

}  // namespace

// A mount's lock session stands for a flock, also after the guard has been cleared.
bool FlockExclusion::AppliesTo(InodeId file, uint64_t session_attachment) const {
  return (session_attachment != 0 || names_.guards().IsLock(file)) && !PICKET_MUTANT(flock_excludes_lock);
}

Result<std::string> FlockExclusion::GuardLockFor(const proto::LockRangeRequest& request) const {
  const InodeId file(request.inode());
  if (!request.lock().flock() || !names_.guards().IsLock(file)) return "";
  PICKET_ASSIGN(path, names_.PathOf(file));
  if (!path) return "";  // a guard's lock file is pinned, so it has one
  const bool visible = IsVisible(names_, request.caller(), *path);
  if (request.lock().type() == proto::RangeLock::EXCLUSIVE) {
    if (!request.knows_guards()) return Fail(OutdatedRequest("would take a guard's lock for an ordinary flock"));
    return visible ? path->ToString() : PathAt(file.value);
  }
  // A range lock cannot be taken away, so it would hold back the next leader.
  const Status allowed = LockMarks(names_).CheckNoTokenIsNeeded(*path, file);
  if (allowed) return "";
  if (visible || allowed.error().detail == ErrorDetail()) return Fail(allowed.error());
  if (allowed.error().detail == ErrorDetail::kMarkSuspended) {
    return Fail(Error(allowed.error().code, fmt::format("a restore has suspended the lock of file {}", ToString(file)))
                    .WithDetail(ErrorDetail::kMarkSuspended)
                    .WithNextStep("ask its owner to run 'picket guard reset'"));
  }
  return Fail(Error(Code::kPermissionDenied, fmt::format("the lock of file {} needs a leader's token", ToString(file)))
                  .WithDetail(ErrorDetail::kTokenRequired));
}

std::optional<proto::RangeLock> FlockExclusion::SessionAgainst(InodeId file, const LockedRange& wanted) const {
  if (!wanted.owner.flock) return std::nullopt;
  const auto session = sessions_.Find(file);
  const bool locked = session && session->lock;
  if (!AppliesTo(file, locked ? session->attachment : 0)) return std::nullopt;
  // The next holder must find the last one's files in their final state (I391).
  if (!locked && sessions_.OpenedUnder(file, "").empty()) return std::nullopt;
  const LockedRange held = FlockOfMode(locked ? session->mode : proto::EXCLUSIVE);
  if (!Conflicts(held, wanted)) return std::nullopt;
  return ToProto(held);
}

std::optional<Error> FlockExclusion::FlockAgainst(Batch* batch, const Path& path, InodeId file,
                                                  const SessionTable::Spec& spec) const {
  if (!spec.lock || !AppliesTo(file, spec.attachment)) return std::nullopt;
  const std::vector<LockedRange> held = locks_.Conflicting(file, FlockOfMode(spec.mode));
  if (held.empty()) return std::nullopt;
  for (const LockedRange& lock : held) attachments_.EndIfSilent(batch, lock.owner.attachment, file);
  const std::string attachment = Generation(held.front().owner.attachment).ToString();
  Error error(Code::kLeaseConflict,
              fmt::format("{} is locked with flock on the mount with attachment {}", path.Quoted(), attachment));
  error.retry_after_ms = kFlockRetryMs;
  return std::move(error).WithNextStep("wait, or end all locks of that mount: picket lease detach " + attachment);
}

}  // namespace picket
