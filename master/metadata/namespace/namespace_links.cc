// The part of a Namespace that is about files with several names (I323).
#include <algorithm>
#include <ranges>
#include <utility>

#include "common/base/check.h"
#include "common/base/mutation.h"
#include "master/metadata/namespace/ancestors.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

void SwapWithOtherName(record::Inode* inode, int name_index) {
  if (name_index == 0) return;
  record::Inode::Name* other = inode->mutable_other_names(name_index - 1);
  const uint64_t parent = inode->parent();
  inode->set_parent(other->parent());
  other->set_parent(parent);
  inode->mutable_name()->swap(*other->mutable_name());
}

}  // namespace

bool Namespace::HasSameOtherNames(const record::Inode& a, const record::Inode& b) {
  return std::ranges::equal(a.other_names(), b.other_names(), [](const auto& one, const auto& other) {
    return one.parent() == other.parent() && one.name() == other.name();
  });
}

void Namespace::SelectName(Entry* entry, int index) {
  SwapWithOtherName(&entry->inode, std::exchange(entry->name_index, index));
  SwapWithOtherName(&entry->inode, index);
}

bool Namespace::SelectName(Entry* entry, InodeId directory, std::string_view name) {
  if (IsLinkedAs(entry->inode, directory, name)) return true;
  for (int index = 1; const record::Inode::Name& other : entry->inode.other_names()) {
    if (other.parent() == directory.value && other.name() == name) {
      SelectName(entry, index == entry->name_index ? 0 : index);
      return true;
    }
    ++index;
  }
  return false;
}

Result<std::vector<Path>> Namespace::PathsOf(InodeId id) const {
  std::vector<Path> paths;
  PICKET_TRY(VisitPathsOf(id, [&paths](const Path& path, bool) {
    paths.push_back(path);
    return false;
  }));
  return paths;
}

Status Namespace::VisitPathsOf(InodeId id, const std::function<bool(const Path&, bool in_trash)>& visit,
                               std::optional<std::string_view> user) const {
  if (id == kRootInode) {
    visit(Path(), false);
    return {};
  }
  PICKET_ASSIGN(entry, Find(id));
  if (!entry || !IsLinked(entry->inode)) return {};
  DirectoryPaths directories(*this);
  const int count = 1 + entry->inode.other_names_size();
  // Each name has two turns, of which the second is for the trash.
  const auto take_turn = [&](int turn) -> Result<bool> {
    const bool in_trash = turn >= count;
    SelectName(&*entry, turn % count);
    const LinkPaths::Chain* const prepared = link_paths_.Find(ParentId(entry->inode));
    if (prepared != nullptr && (prepared->deleted() || prepared->in_trash() != in_trash)) return false;
    PICKET_ASSIGN(above, directories.Of(ParentId(entry->inode)));
    if (!above) return false;
    const Path path = above->Child(entry->inode.name());
    return (path.names().front() == kTrashName) == in_trash && visit(path, in_trash);
  };
  Result<bool> found = false;
  if (user && count > LinkPaths::kFewNames) {
    found = name_searches_.Find(id, kNow, *user, 2 * count, take_turn);
  } else {
    for (int turn = 0; turn < 2 * count && found && !*found; ++turn) found = take_turn(turn);
  }
  return found ? Status() : Fail(found.error());
}

void Namespace::AddName(Batch* batch, InodeId parent, std::string_view name, Entry* file) const {
  PICKET_CHECK(file->is_file() && IsLinked(file->inode));
  file->inode.add_other_names();
  SelectName(file, file->inode.other_names_size());
  file->anonymous = false;
  Link(batch, parent, name, file);
}

void Namespace::PutRemainingNames(Batch* batch, Entry* file) const {
  PICKET_CHECK(!IsLinked(file->inode) && HasOtherNames(file->inode));
  // That place holds the first name if a further one was selected, and else the second.
  const int next = std::max(std::exchange(file->name_index, 0), 1);
  SwapWithOtherName(&file->inode, next);
  file->inode.mutable_other_names()->DeleteSubrange(next - 1, 1);
  PutInode(batch, file);
}

Status Namespace::DropPurgedNames(Batch* batch, Entry* file) const {
  if (!HasOtherNames(file->inode) || PICKET_MUTANT(link_purged_names)) return {};
  DirectoryPaths directories(*this);
  for (int purged = 0; const record::Inode::Name& other : file->inode.other_names()) {
    if (purged++ == LinkPaths::kFewNames) PICKET_TRY(link_paths_.Prepare(file->inode));
    PICKET_ASSIGN(directory, directories.Of(InodeId(other.parent())));
    if (directory) return {};
  }
  for (const record::Inode::Name& other : file->inode.other_names()) {
    batch->Remove(keys::Dentry(InodeId(other.parent()), other.name()));
  }
  file->inode.clear_other_names();
  file->name_index = 0;
  return {};
}

void Namespace::Reread(const Batch& batch, Entry* file) {
  const std::string key = keys::Inode(file->id);
  const auto rows = std::views::reverse(batch.rows());
  const auto row = std::ranges::find(rows, key, &Batch::Row::key);
  if (row == rows.end() || PICKET_MUTANT(link_reread)) return;
  Entry written{file->id};
  PICKET_CHECK(written.inode.ParseFromString(row->value.value_or("")));
  PICKET_CHECK(SelectName(&written, ParentId(file->inode), file->inode.name()));
  *file = std::move(written);
}

}  // namespace picket
