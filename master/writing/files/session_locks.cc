// The part of SessionTable that concerns locks, and the sessions that were opened under them.
#include <algorithm>
#include <set>

#include "common/base/mutation.h"
#include "master/writing/files/session_table.h"

namespace picket {
namespace {

template <class Key>
void CollectFiles(const std::set<std::pair<Key, InodeId>>& index, const Key& key, std::set<InodeId>* files) {
  for (auto it = index.lower_bound({key, InodeId()}); it != index.end() && it->first == key; ++it) {
    files->insert(it->second);
  }
}

}  // namespace

void SessionTable::SetFences(const proto::Caller& caller, Spec* spec) const {
  spec->attachment = caller.attachment();
  // A lock does not end with the locks under which it was taken.
  if (locks_ != nullptr && !spec->lock && !PICKET_MUTANT(lock_binds_sessions)) spec->locks = locks_->LocksOf(caller);
}

void SessionTable::Bind(const Spec& spec, Session* session) {
  for (const proto::Sequencer& lock : spec.locks) {
    record::SessionLock& bound = session->locks.emplace_back();
    *bound.mutable_lock() = lock;
    bound.set_client(spec.holder.value);
  }
  // The replicas still accept a holder that was dropped or replaced, so its locks stay, but each only once.
  std::set<std::string> seen;
  std::vector<record::SessionLock> distinct;
  for (record::SessionLock& bound : session->locks) {
    if (!session->Holds(ClientId(bound.client()))) bound.clear_client();
    if (seen.insert(bound.SerializeAsString()).second) distinct.push_back(std::move(bound));
  }
  session->locks = std::move(distinct);
}

void SessionTable::Unbind(Batch* batch, InodeId inode, ClientId holder) {
  Session session = sessions_.at(inode);
  const auto is_own = [holder](const record::SessionLock& bound) { return bound.client() == holder.value; };
  if (std::erase_if(session.locks, is_own) > 0) Put(batch, session);
}

Status SessionTable::CheckLocks(const Session& session, std::optional<ClientId> holder) const {
  for (const record::SessionLock& bound : session.locks) {
    if (locks_ != nullptr && (!holder || bound.client() == holder->value)) PICKET_TRY(locks_->CheckHeld(bound.lock()));
  }
  return {};
}

std::vector<std::pair<InodeId, Generation>> SessionTable::OpenedUnder(InodeId lock, const std::string& path) const {
  std::set<InodeId> files;
  CollectFiles(under_lock_, lock, &files);
  if (!PICKET_MUTANT(lock_streams_by_path)) CollectFiles(under_path_, path, &files);
  std::vector<std::pair<InodeId, Generation>> found;
  found.reserve(files.size());
  for (const InodeId file : files) found.emplace_back(file, sessions_.at(file).first_generation);
  return found;
}

void SessionTable::NoteSequencer(Batch* batch, const proto::Sequencer& sequencer) {
  Session session = sessions_.at(InodeId(sequencer.inode()));
  std::ranges::find(session.holders, ClientId(sequencer.holder()), &Holder::client)->sequencer = sequencer;
  Put(batch, session);
}

// Otherwise moving such a file back would revive its lock, although another client has held the path in between.
void SessionTable::EndMovedLocks(Batch* batch, const Spec& spec) {
  std::set<InodeId> files;
  if (spec.lock && !PICKET_MUTANT(lock_moved_ends)) CollectFiles(of_locked_path_, spec.locked_path, &files);
  files.erase(spec.inode);
  for (const InodeId file : files) {
    const Session session = sessions_.at(file);
    if (!session.open_chunks.empty()) continue;  // its renewals are refused, and it is recovered
    ends_.NoteSession(file, session.generation, "its file, or a directory above it, was renamed");
    for (const Holder& holder : session.holders) {
      if (holder.locked_path == spec.locked_path) Leave(batch, file, holder.client, /*delayed=*/true);
    }
  }
}

void SessionTable::IndexLocks(const Session& session, bool add) {
  const auto index = [&session, add](auto& files, const auto& key) {
    if (add) {
      files.emplace(key, session.inode);
    } else {
      files.erase({key, session.inode});
    }
  };
  for (const record::SessionLock& bound : session.locks) {
    index(under_lock_, InodeId(bound.lock().inode()));
    index(under_path_, bound.lock().path());
  }
  for (const Holder& holder : session.holders) {
    if (!holder.locked_path.empty()) index(of_locked_path_, holder.locked_path);
  }
}

}  // namespace picket
