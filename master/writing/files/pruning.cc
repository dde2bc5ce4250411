#include "master/writing/files/pruning.h"

#include <span>
#include <utility>

#include "common/base/mutation.h"
#include "master/metadata/namespace/directory_settings.h"
#include "master/metadata/namespace/events.h"

namespace picket {

Result<bool> Pruning::IsInUse(InodeId directory, const Entry* leaving) const {
  const InodeId leaving_id = leaving != nullptr ? leaving->id : InodeId();
  if (sessions_.HasPendingIn(directory, leaving_id) && !PICKET_MUTANT(s3_prune_pending)) return true;
  // Later names first: keys are usually deleted in order, and a scan passes over all that were deleted lately.
  const std::string_view name = leaving != nullptr ? leaving->inode.name() : std::string_view();
  auto entries = names_.List(directory, name, 1);
  if (entries && entries->empty() && !name.empty()) entries = names_.List(directory, "", 1);
  if (!entries) return Fail(entries.error());
  return !entries->empty() && entries->front().inode.name() != name;
}

Result<bool> Pruning::MustStay(const Entry& directory, const Entry* leaving) const {
  if (directory.inode.relied_on()) return true;
  auto used = IsInUse(directory.id, leaving);
  if (!used || *used || PICKET_MUTANT(s3_prune_settings)) return used;
  PICKET_ASSIGN(parent, names_.ParentOf(directory));
  return HasOwnSettings(names_, directory, parent);
}

Status Pruning::Plan(Entry directory, Path path, const Entry& leaving, size_t bucket_depth) {
  path_ = std::move(path);
  remaining_ = std::move(directory);
  while (remaining_.inode.implicit() && path_.names().size() - unused_.size() > bucket_depth) {
    PICKET_ASSIGN(stays, MustStay(remaining_, unused_.empty() ? &leaving : &unused_.back()));
    if (stays) break;
    PICKET_ASSIGN(parent, names_.ParentOf(remaining_));
    unused_.push_back(std::exchange(remaining_, std::move(parent)));
  }
  return {};
}

Status Pruning::PlanForPending(const Entry& file) {
  PICKET_ASSIGN(path, names_.PathOf(InodeId(file.inode.replaces())));
  if (!path) return {};
  PICKET_ASSIGN(directory, names_.Get(InodeId(file.inode.replaces())));
  return Plan(std::move(directory), std::move(*path), file, file.inode.bucket_depth());
}

void Pruning::Apply(Batch* batch) {
  if (unused_.empty()) return;
  size_t depth = path_.names().size();
  for (Entry& directory : unused_) {
    NoteEventIn(batch, EventKind::kDelete, directory, std::span(path_.names()).first(--depth), kEventPruned);
    purge_.AddUnreadable(batch, std::move(directory));
  }
  remaining_.stays_implicit = true;
  names_.Touch(batch, &remaining_, -1);
}

}  // namespace picket
