// Inodes that have lost their name and wait to be taken apart by the Reclaimer. The queue is a table:
// a crash loses nothing, and adding a tree of any size is one row. A file waits for its readers first (read_grace.h).
#pragma once

#include <algorithm>
#include <utility>

#include "common/env/sync.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/meta_store.h"
#include "master/writing/files/read_grace.h"
#include "master/writing/files/session_table.h"

namespace picket {

class PurgeQueue {
 public:
  PurgeQueue(Env& env, Namespace& names, SessionTable& sessions, Nanos read_grace = {})
      : env_(env), names_(names), sessions_(sessions), grace_(names), read_grace_(read_grace), added_(env) {}

  // While the cluster has mounts, every removed file stays for this long, so that they can report it as open.
  static constexpr Nanos kMountGrace = 10s;
  void NoteMount() { mounts_until_ = env_.Now() + kMountSilence; }
  Nanos mount_grace() const { return env_.Now() < mounts_until_ ? kMountGrace : 0s; }
  Nanos read_grace() const { return std::max(read_grace_, mount_grace()); }
  Nanos configured_grace() const { return read_grace_; }
  // Long enough for every reader to report the files that it is reading.
  Nanos report_wait() const { return read_grace() > 0s ? kMountGrace : 0s; }
  // The cluster is full: what is kept for readers is reclaimed now.
  void EndGrace() {
    grace_ended_ = true;
    added_.NotifyAll();
  }
  bool TakeGraceEnded() { return std::exchange(grace_ended_, false); }

  // Unlinks the entry if it is linked, ends its write session, drops its trash index row, and queues
  // it; all in `batch`. Does not touch the directory it was in. A file with other names only loses the selected one.
  // `reason`, such as "it was deleted", is what the file's readers and its writer are told.
  void Add(Batch* batch, Entry entry, std::string_view reason = {});
  // The same for an entry that the batch has unlinked from `directory` already.
  void AddFrom(Batch* batch, Entry entry, InodeId directory, std::string_view reason);
  // The same with a grace for mounts only.
  void AddForGood(Batch* batch, Entry entry, std::string_view reason);
  // The same with a grace for those who are reading it now.
  void AddAfterReaders(Batch* batch, Entry entry, std::string_view reason) {
    const InodeId directory = Namespace::ParentId(entry.inode);
    Queue(batch, std::move(entry), directory, std::min(read_grace(), report_wait()), reason);
  }
  // The same for an entry of a directory that is taken apart, with what is left of that directory's grace.
  void AddChild(Batch* batch, Entry child, const Entry& directory);
  // The same without a grace.
  void AddUnreadable(Batch* batch, Entry entry, std::string_view reason = {}) {
    Queue(batch, std::move(entry), InodeId(), 0s, reason);
  }
  // For the last name of a file, which the batch may have unlinked already: the file and its session stay for the
  // attachment (kept_files.h).
  void Keep(Batch* batch, Entry file, InodeId directory, uint64_t attachment);
  // Signalled by Add, possibly before the batch is staged.
  Signal& added() { return added_; }

 private:
  static constexpr Nanos kMountSilence = 1min;  // an idle mount reports three times within it

  void Queue(Batch* batch, Entry entry, InodeId directory, Nanos period, std::string_view reason);

  Env& env_;
  Namespace& names_;
  SessionTable& sessions_;
  const ReadGrace grace_;
  const Nanos read_grace_;
  Mono mounts_until_;
  bool grace_ended_ = false;
  Signal added_;
};

}  // namespace picket
