#include "master/metadata/namespace/quota/restored_copies.h"

#include <algorithm>
#include <utility>

#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/keys.h"

namespace picket {

bool RestoredCopies::any() const {
  if (!any_) any_ = Next(InodeId()).value_or(kRootInode) != InodeId();
  return *any_;
}

Result<InodeId> RestoredCopies::Next(InodeId after) const {
  PICKET_ASSIGN(rows, store_.Scan(keys::kRestoredCopies, keys::RestoredCopies(after), 1));
  return rows.empty() ? InodeId() : InodeId(keys::LastNumber(rows.front().key));
}

Result<InodeId> RestoredCopies::OriginalOf(InodeId id) const {
  if (!any()) return InodeId();
  PICKET_ASSIGN(row, store_.GetAs<record::RestoredCopies>(keys::RestoredCopies(id)));
  if (!row) return InodeId();
  return row->original() != 0 ? InodeId(row->original()) : id;
}

Result<RestoredCopies::Family> RestoredCopies::FamilyOf(InodeId id) const {
  PICKET_ASSIGN(original, OriginalOf(id));
  if (!original) return Family{id, {id}};
  PICKET_ASSIGN(stored, store_.GetAs<record::RestoredCopies>(keys::RestoredCopies(original)));
  const record::RestoredCopies row = stored.value_or(record::RestoredCopies());
  Family family{original, {}};
  for (const uint64_t member : row.members()) family.members.emplace_back(member);
  return family;
}

Result<RestoredCopies::Family> RestoredCopies::Pruned(Family family) const {
  for (const InodeId member : std::exchange(family.members, {})) {
    PICKET_ASSIGN(shown, names_.snapshots().Shows(keys::Inode(member), 0, kNoEnd));
    PICKET_ASSIGN(row, store_.View(keys::Inode(member)));
    if (shown || row.has_value()) family.members.push_back(member);
  }
  return family;
}

void RestoredCopies::Store(Batch* batch, const Family& before, Family after) {
  if (after.members.size() < 2) after.members.clear();
  for (const InodeId member : before.members) {
    const bool leaves = member != before.original && std::ranges::count(after.members, member) == 0;
    if (leaves) batch->Remove(keys::RestoredCopies(member));
  }
  if (after.members.empty()) {
    batch->Remove(keys::RestoredCopies(before.original));
    return;
  }
  record::RestoredCopies of_copy;
  of_copy.set_original(after.original.value);
  record::RestoredCopies of_original;
  for (const InodeId member : after.members) {
    of_original.add_members(member.value);
    if (std::ranges::count(before.members, member) == 0) batch->Put(keys::RestoredCopies(member), of_copy);
  }
  batch->Put(keys::RestoredCopies(after.original), of_original);
  any_ = true;
}

}  // namespace picket
