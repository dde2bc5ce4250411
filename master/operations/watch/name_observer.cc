#include "master/operations/watch/name_observer.h"

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

bool WasPruned(std::string_view events, InodeId inode) {
  std::string path;
  for (NamespaceEvent event; !events.empty() && TakeEvent(&events, &event, &path);) {
    if (event.inode == inode && (event.flags & kEventPruned) != 0) return true;
  }
  return false;
}

// Whether a user may have lost a right in the directory, or to reach it.
bool TakesRights(const record::Inode& before, const record::Inode& after) {
  if ((before.mode() & ~after.mode()) != 0 || before.owner() != after.owner() || before.group() != after.group()) {
    return true;
  }
  if (Namespace::IsLinked(after) && Namespace::ParentId(before) != Namespace::ParentId(after)) return true;
  return (before.has_acl() || after.has_acl()) && before.acl().SerializeAsString() != after.acl().SerializeAsString();
}

bool ParseInode(std::string_view row, record::Inode* inode) {
  return inode->ParseFromArray(row.data(), static_cast<int>(row.size()));
}

bool StaysLinked(const Batch& batch, InodeId id) {
  const Batch::Row* const row = LastRowOf(batch, keys::Inode(id));
  record::Inode inode;
  return row == nullptr || (row->value && ParseInode(*row->value, &inode) && Namespace::IsLinked(inode));
}

void SortUnique(std::vector<uint64_t>* holders) {
  std::ranges::sort(*holders);
  holders->erase(std::ranges::unique(*holders).begin(), holders->end());
}

}  // namespace

const Batch::Row* LastRowOf(const Batch& batch, const std::string& key) {
  const auto found = std::ranges::find_last(batch.rows(), key, &Batch::Row::key);
  return found.empty() ? nullptr : &found.front();
}

NameObserver::NameObserver(Env& env, MetaStore& store, NameLeases& leases) : env_(env), store_(store), leases_(leases) {
  store_.AddHook(BatchHook::kObserver, [this](Batch* batch) {
    if (!leases_.holders().empty()) Observe(*batch);
  });
}

void NameObserver::NoteOwnChange(uint64_t holder, std::vector<std::string> keys) {
  own_ = {.holder = holder, .revision = store_.next_revision(), .keys = std::move(keys)};
}

void NameObserver::Observe(Batch& batch) {
  Pass pass{.batch = batch, .own = std::exchange(own_, {})};
  if (pass.own.revision != store_.next_revision()) pass.own = {};
  for (const Batch::Row& row : batch.rows()) {
    const std::string_view table = std::string_view(row.key).substr(0, 1);
    if (table == keys::kDentries) {
      ObserveEntry(row.key, &pass);
    } else if (table == keys::kInodes && row.value && ParseInode(*row.value, &inode_)) {
      const InodeId id(keys::LastNumber(row.key));
      ObserveInode(id, inode_, &pass);
      if (inode_.type() == kDirectoryInode) ObserveRights(id, inode_);
    } else if (table == keys::kSessions) {
      const InodeId id(LoadBigEndian64(row.key.data() + table.size()));
      const auto file = store_.View(keys::Inode(id)).value_or(std::nullopt);
      if (file && ParseInode(*file, &inode_)) ObserveInode(id, inode_, &pass);
    } else if (table == keys::kBuckets || (table == keys::kSecurity && !PICKET_MUTANT(name_notice_users))) {
      for (const auto& [id, holder] : leases_.holders()) {
        if (holder->owner.volume == 0) holder->notices.NoteRights(++holder->cursor);
      }
    }
  }
  leases_.AwaitRecalls(batch, pass.recalled);
  if (pass.own.holder != 0) pass.notified.insert(pass.own.holder);
  for (const uint64_t id : pass.notified) {
    if (const auto holder = leases_.Find(id)) leases_.LimitBacklog(*holder);
  }
}

void NameObserver::ObserveEntry(const std::string& key, Pass* pass) {
  const InodeId directory(LoadBigEndian64(key.data() + keys::kDentries.size()));
  const std::string_view name = keys::DentryName(key);
  const bool is_own = std::ranges::find(pass->own.keys, key) != pass->own.keys.end();
  const uint64_t own = is_own ? pass->own.holder : 0;
  holders_.clear();
  leases_.promises().AddHolders(directory, "", &holders_);
  std::erase(holders_, own);
  const size_t of_entries = holders_.size();
  leases_.promises().AddHolders(directory, name, &holders_);
  std::erase(holders_, own);
  leases_.busy().NoteChange(directory, pass->own.holder, /*recalled=*/of_entries > 0, env_.Now());
  if ((holders_.empty() && leases_.unsure().empty()) || !pass->changed_entries.insert(key).second) return;

  const record::Dentry before = store_.GetAs<record::Dentry>(key).value_or(std::nullopt).value_or(record::Dentry());
  const bool was_directory = before.type() == kDirectoryInode;
  NameLeases::Recall recall{.directory = directory, .inode = InodeId(before.inode())};
  recall.pruned = was_directory && WasPruned(pass->batch.events().bytes(), recall.inode);
  recall.moved = was_directory && StaysLinked(pass->batch, recall.inode);
  if (was_directory) TellUnsure(recall, holders_, own, pass);
  for (size_t i = 0; i < holders_.size(); ++i) {
    if (i == of_entries) recall.name = name;
    leases_.Break(*leases_.Find(holders_[i]), recall);
    pass->recalled.insert(holders_[i]);
  }
}

void NameObserver::TellUnsure(const NameLeases::Recall& move, const std::vector<uint64_t>& told, uint64_t own,
                              Pass* pass) {
  if (leases_.unsure().empty() || PICKET_MUTANT(name_unsure_told)) return;
  const auto moved = store_.GetAs<record::Inode>(keys::Inode(move.directory)).value_or(std::nullopt);
  for (const uint64_t id : leases_.unsure()) {
    NameLeases::Holder& holder = *leases_.Find(id);
    const bool may_know = holder.owner.volume == 0 || (moved && moved->volume() == holder.owner.volume);
    // A holder of a promise hears of the move through its recall, unless Break omits that because it has too many.
    const bool is_told = std::ranges::find(told, id) != told.end() && holder.recalls.size() < NameLeases::kManyRecalls;
    if (id == own || is_told || !may_know) continue;
    leases_.TellOfMove(holder, move);
    if (move.moved) pass->recalled.insert(id);
    pass->notified.insert(id);
  }
}

void NameObserver::AddHoldersOfName(uint64_t directory, const std::string& name) {
  if (directory == 0) return;
  leases_.promises().AddHolders(InodeId(directory), "", &holders_);
  leases_.promises().AddHolders(InodeId(directory), name, &holders_);
}

void NameObserver::ObserveInode(InodeId id, const record::Inode& inode, Pass* pass) {
  const bool is_directory = inode.type() == kDirectoryInode;
  holders_.clear();
  if (is_directory) {
    leases_.AddHoldersBelow(id, &holders_);
    std::erase_if(holders_, [&](uint64_t holder) { return leases_.Find(holder)->root_and_above.front() != id; });
    leases_.promises().AddHolders(id, "", &holders_);
  }
  AddHoldersOfName(Namespace::ParentId(inode).value, inode.name());
  for (const record::Inode::Name& other : inode.other_names()) AddHoldersOfName(other.parent(), other.name());
  if (holders_.empty() || PICKET_MUTANT(name_notice_inodes)) return;
  SortUnique(&holders_);

  std::vector<InodeId> directories;
  if (is_directory) directories.push_back(id);
  const bool is_top_of_volume = inode.volume() == id.value;
  if (Namespace::IsLinked(inode) && !is_top_of_volume) directories.push_back(Namespace::ParentId(inode));
  for (const record::Inode::Name& other : inode.other_names()) directories.emplace_back(other.parent());
  for (const uint64_t holder_id : holders_) {
    NameLeases::Holder& holder = *leases_.Find(holder_id);
    holder.notices.NoteInode(++holder.cursor, id, store_.next_revision(), directories);
    pass->notified.insert(holder_id);
  }
}

void NameObserver::ObserveRights(InodeId id, const record::Inode& after) {
  const auto row = store_.View(keys::Inode(id));
  if (row && !*row) return;
  before_.Clear();
  const bool is_known = row && ParseInode(row->value_or(""), &before_);
  if ((is_known && !TakesRights(before_, after)) || PICKET_MUTANT(name_notice_rights)) return;
  holders_.assign(leases_.unsure().begin(), leases_.unsure().end());
  leases_.AddHoldersBelow(id, &holders_);
  leases_.promises().AddHolders(id, "", &holders_);
  AddHoldersOfName(Namespace::ParentId(before_).value, before_.name());
  for (const uint64_t holder_id : holders_) {
    NameLeases::Holder& holder = *leases_.Find(holder_id);
    if (holder.owner.volume == 0 || holder.owner.volume == after.volume()) holder.notices.NoteRights(++holder.cursor);
  }
}

}  // namespace picket
