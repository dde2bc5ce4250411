#include "master/writing/files/trashed_parents.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "common/base/mutation.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/acl.h"

namespace picket {
namespace {

constexpr int kMaxRecordedParents = 64;            // bounds the row; deeper ones are restored as private directories
constexpr size_t kMaxRecordedAclBytes = 16 << 10;  // of all of them; further ACLs are flattened

// `parent` holds the directory's own inode number.
record::Inode AttributesOf(const Entry& entry) {
  const record::Inode& directory = entry.inode;
  record::Inode kept;
  kept.set_parent(entry.id.value);
  kept.set_mode(directory.mode());
  kept.set_owner(directory.owner());
  kept.set_group(directory.group());
  if (directory.has_acl()) *kept.mutable_acl() = directory.acl();
  kept.set_create_revision(directory.create_revision());
  kept.set_replication(directory.replication());
  kept.set_chunk_size(directory.chunk_size());
  if (directory.has_trash_retention_ms()) kept.set_trash_retention_ms(directory.trash_retention_ms());
  if (directory.has_coding()) *kept.mutable_coding() = directory.coding();
  return kept;
}

// The directory may have been made more private since it was recorded. False: it is gone, and its last mode unknown.
Result<bool> NarrowToLastMode(const Namespace& names, record::Inode* recorded) {
  if (PICKET_MUTANT(restore_last_mode)) return true;
  auto last = names.Get(InodeId(recorded->parent()));
  if (!last) return last.error().code == Code::kNotFound ? Result<bool>(false) : Fail(last.error());
  if (!HasSameAcl(last->inode, *recorded) || last->inode.group() != recorded->group()) {
    FlattenAcl(&last->inode);
    FlattenAcl(recorded);
  }
  uint32_t allowed = last->inode.mode() | 07700;
  if (last->inode.group() != recorded->group()) {
    const uint32_t common = allowed & (allowed >> 3) & 07;
    allowed = 07700 | common << 3 | common;
  }
  recorded->set_mode((recorded->mode() & allowed) | (last->inode.mode() & 01000));
  return true;
}

// The mode bits of `directory` that users of their class can exercise through its ancestor `above`.
uint32_t UsableThrough(record::Inode above, const record::Inode& directory) {
  FlattenAcl(&above);
  const uint32_t enter = above.mode() & 011;
  return 07700 | (enter == 011 || (above.group() == directory.group() && !HasAclMask(directory)) ? enter * 7 : 0);
}

// The directory may have been moved below a private one, whose protection its new copy would lack. `kept` are the
// directories that protect the copy too.
Status NarrowToLastPlace(const Namespace& names, const std::set<InodeId>& kept, record::Inode* recorded) {
  if (PICKET_MUTANT(restore_last_place)) return {};
  uint32_t mode = recorded->mode();
  auto at = names.Get(InodeId(recorded->parent()));
  while (at && !at->inode.trashed()) {
    at = names.ParentOf(*at);
    if (!at || kept.contains(at->id)) break;
    mode &= UsableThrough(at->inode, *recorded);
  }
  if (!at && at.error().code != Code::kNotFound) return Fail(at.error());
  if (!at) {
    mode &= 07700;
  } else if (!kept.contains(at->id)) {
    for (const record::Inode& above : at->inode.trashed_parents()) {
      if (!kept.contains(InodeId(above.parent()))) mode &= UsableThrough(above, *recorded);
    }
  }
  recorded->set_mode(mode);
  return {};
}

// An ordinary user creates nothing in the name of another user or of a foreign group.
void AssignTo(const proto::Caller& caller, record::Inode* directory) {
  if (directory->owner() != caller.user()) directory->set_mode(directory->mode() | 0700);
  directory->set_owner(caller.user());
  if (directory->group().empty() || IsGroupMember(caller, directory->group())) return;
  FlattenAcl(directory);
  const uint32_t common = directory->mode() & (directory->mode() >> 3) & 07;
  directory->set_mode((directory->mode() & 01700) | common << 3 | common);
  directory->set_group(caller.groups().empty() ? "" : caller.groups(0));
}

// One for each parent of `to` below the root, outermost first.
Result<std::vector<record::Inode>> FormerParents(const Namespace& names, const Resolved& from, const Path& to) {
  std::vector<record::Inode> parents;
  std::string inside;
  auto root = TargetOf(from);
  while (root && !root->inode.trashed() && root->id != kRootInode) {
    inside.insert(0, "/" + root->inode.name());
    root = names.ParentOf(*root);
    if (root) parents.push_back(AttributesOf(*root));
  }
  if (!root) return Fail(root.error());
  const record::Inode& trashed = root->inode;
  if (trashed.trashed_from().empty() || trashed.trashed_from() + inside != to.ToString()) {
    return Fail(
        Error(Code::kInvalidArgument, fmt::format("{} was not deleted from {}", from.path.Quoted(), to.Quoted()))
            .WithNextStep("see where it was: picket trash ls"));
  }
  record::Inode unknown;
  unknown.set_mode(0700);
  unknown.set_owner(trashed.owner());
  unknown.set_group(trashed.group());
  for (int depth = static_cast<int>(to.names().size() - parents.size()) - 2; depth >= 0; --depth) {
    parents.push_back(depth < trashed.trashed_parents_size() ? trashed.trashed_parents(depth) : unknown);
  }
  std::ranges::reverse(parents);
  return parents;
}

bool WasTakenOver(record::Inode former, const record::Inode& present, const proto::Caller& caller) {
  FlattenAcl(&former);
  const bool replaced = former.create_revision() != 0 && former.create_revision() != present.create_revision();
  return replaced && (former.mode() & kMayEnter) == 0 && present.owner() != former.owner() &&
         present.owner() != caller.user();
}

}  // namespace

Status RecordParents(const Namespace& names, const Entry& parent, record::Inode* inode) {
  auto* parents = inode->mutable_trashed_parents();
  parents->Clear();
  Result<Entry> at = parent;
  for (; at && at->id != kRootInode; at = names.ParentOf(*at)) *parents->Add() = AttributesOf(*at);
  if (!at) return Fail(at.error());
  std::reverse(parents->pointer_begin(), parents->pointer_end());
  while (parents->size() > kMaxRecordedParents) parents->RemoveLast();
  for (size_t acl_bytes = 0; record::Inode& recorded : *parents) {
    if (recorded.has_acl()) acl_bytes += recorded.acl().ByteSizeLong();
    if (acl_bytes > kMaxRecordedAclBytes) FlattenAcl(&recorded);
  }
  return {};
}

Result<std::vector<record::Inode>> ParentsToRestore(const Namespace& names, const proto::Caller& caller,
                                                    const Resolved& from, const Resolved& to) {
  auto parents = FormerParents(names, from, to.path);
  if (!parents) return parents;
  if (to.blocked) PICKET_TRY(to.CheckParent());
  const size_t existing = std::min(to.depth, parents->size());
  std::set<InodeId> kept{kRootInode};
  bool is_private = false;  // the new parents are below a directory that only its owner can enter
  Result<Entry> present = *to.directory;
  for (size_t depth = existing; depth > 0; --depth, present = names.ParentOf(*present)) {
    if (!present) return Fail(present.error());
    kept.insert(present->id);
    is_private =
        is_private || ((present->inode.mode() & 011) == 0 && present->inode.owner() == parents->back().owner());
    record::Inode& former = (*parents)[depth - 1];
    PICKET_TRY(NarrowToLastMode(names, &former));
    if (WasTakenOver(former, present->inode, caller) && !PICKET_MUTANT(restore_foreign_parent)) {
      return Fail(Error(Code::kConflict, fmt::format("the private directory {} has been replaced by one of user {}",
                                                     to.path.Prefix(depth).Quoted(), Quoted(present->inode.owner())))
                      .WithNextStep("choose the destination: picket trash restore --to PATH"));
    }
  }
  parents->erase(parents->begin(), parents->begin() + static_cast<ptrdiff_t>(existing));
  for (record::Inode& parent : *parents) {
    PICKET_ASSIGN(known, NarrowToLastMode(names, &parent));
    if (!known) {
      parent.clear_acl();
      parent.set_mode(parent.mode() & 07700);
    }
    if (!is_private) PICKET_TRY(NarrowToLastPlace(names, kept, &parent));
    kept.emplace(parent.parent());
    parent.clear_parent();
    parent.clear_create_revision();
    if (!IsSuperuser(names.superusers(), caller)) AssignTo(caller, &parent);
  }
  return parents;
}

}  // namespace picket
