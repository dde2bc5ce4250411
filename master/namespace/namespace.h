// The tree of names: inodes and directory entries over MetaStore.
//
// 1. A linked inode has exactly one directory entry, and inode.parent / inode.name say which.
// 2. An inode with parent 0 has no name: a pending overwrite (replaces != 0), or in the purge queue.
// 3. Every change is put into the caller's batch, in one go without a co_await between the first read
//    and MetaStore::Stage; so what was read is what is changed.
// Inode ids are epoch << 32 | n; the root is 1. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "master/namespace/path.h"
#include "master/namespace/quota/retained_usage.h"
#include "master/namespace/quotas.h"
#include "master/namespace/snapshots.h"
#include "master/store/meta_store.h"
#include "proto/client_master.pb.h"
#include "proto/records.pb.h"

namespace picket {

inline constexpr InodeId kRootInode{1};
inline constexpr uint32_t kFileInode = 1;       // record::Inode::type
inline constexpr uint32_t kDirectoryInode = 2;

struct Entry {
  InodeId id;
  record::Inode inode;
  uint64_t as_of = kNow;    // of what is in a snapshot: the revision that it shows
  bool snapshots = false;   // the directory of the snapshots of directory `id`, which has no inode of its own
  bool is_directory() const { return inode.type() == kDirectoryInode; }
  bool is_file() const { return inode.type() == kFileInode; }
};

// What clients see. `open`: somebody holds a write session, `holder`, if it is known.
proto::FileStatus ToFileStatus(const Entry& entry, bool open, ClientId holder = ClientId());

class Namespace {
 public:
  // Who may do everything (access.h).
  struct Superusers {
    std::string user;   // "": who asks without a name, as tests do
    std::string group;  // "": no group
  };
  Namespace(Env& env, MetaStore& store, Superusers superusers = {});

  // After MetaStore::Open: makes the root when there is none; durable on return.
  Task<Status> Open();

  // ---- reading; staged changes are seen, so an answer waits for MetaStore::ReadBarrier --------------
  // kNotFound, kNotDirectory (a component on the way is a file); kPermissionDenied: it is in a snapshot.
  Result<Entry> Resolve(const Path& path) const;
  // Nothing when nothing has that name.
  Result<std::optional<Entry>> Find(const Path& path) const;
  Result<std::optional<Entry>> Lookup(InodeId parent, std::string_view name) const;
  // By id; kNotFound, also when the snapshot has gone.
  Result<Entry> Get(InodeId id, uint64_t as_of = kNow) const;
  // Up to `limit` entries of a directory with names > start_after, in byte order.
  Result<std::vector<Entry>> List(InodeId directory, std::string_view start_after, size_t limit) const;
  // The same for who changes nothing: in snapshots too.
  Result<Entry> Look(const Path& path) const;
  Result<std::optional<Entry>> LookFor(const Path& path) const;  // as Find
  Result<std::optional<Entry>> Lookup(const Entry& directory, std::string_view name) const;
  Result<std::vector<Entry>> List(const Entry& directory, std::string_view start_after, size_t limit) const;
  Result<bool> IsEmpty(InodeId directory) const;
  // The present path, or nothing when an ancestor is not linked (deleted, or pending).
  Result<std::optional<Path>> PathOf(InodeId id) const;
  // kConflict: it is a directory, and there are snapshots of it or of something in it, which would go with it.
  Status CheckNoSnapshots(const Path& path, const Entry& entry) const;
  // Inodes there are: linked, pending and not yet purged.
  uint64_t inode_count() const { return inode_count_; }
  const Superusers& superusers() const { return superusers_; }
  const Quotas& quotas() const { return quotas_; }
  Quotas& quotas() { return quotas_; }
  const Snapshots& snapshots() const { return snapshots_; }
  Snapshots& snapshots() { return snapshots_; }
  const RetainedUsage& retained() const { return retained_; }
  RetainedUsage& retained() { return retained_; }

  // ---- changes, into `batch` ------------------------------------------------------------------------
  struct Ownership {
    std::string owner;
    std::string group;
    uint32_t mode = 0;
  };
  // Makes a directory. With `parents` the missing ones too, and an existing directory is returned as it is.
  // `names_to_come`: the caller adds so many in the same batch, for which a quota must have room too.
  Result<Entry> MakeDirectory(Batch* batch, const Path& path, bool parents, const Ownership& as,
                              size_t names_to_come = 0);
  // New directories of these names in one that exists: for each, what was made. Nothing where the name is taken, also by
  // an earlier one of them, is empty, or a quota has no room. REQUIRES: the others pass what a new path has to.
  Result<std::vector<std::optional<Entry>>> MakeDirectories(Batch* batch, Entry directory,
                                                            std::span<const std::string_view> names, const Ownership& as);
  struct Renamed {
    Entry entry;
    std::optional<Entry> replaced;  // nameless now: the caller puts it in the purge queue, in the same batch
  };
  // `to` is the exact new path; its parent must exist. kInvalidArgument: into itself, onto itself, the root.
  // kQuotaExceeded (quota_limits.h), as for a directory that is made.
  // With `new_parents`, that many innermost parents of `to` are missing, and are created with these attributes.
  Result<Renamed> Rename(Batch* batch, const Path& from, const Path& to, bool overwrite,
                         bool replace_empty_directory = false, std::span<const record::Inode> new_parents = {});

  // Writes a changed inode: its mod_revision becomes the batch's revision.
  void PutInode(Batch* batch, Entry* entry) const;
  // Writes an inode in which nothing changed that users see as its content or attributes (who holds it, say):
  // its mod_revision stays.
  void PutUnchanged(Batch* batch, const Entry& entry) const;
  // A new inode that is not linked yet: the caller links or puts it, and stages the batch.
  // `id`: one from NewId that no inode has.
  Entry NewInode(Batch* batch, uint32_t type, const Ownership& as, InodeId id = {});
  // Never handed out before.
  InodeId NewId();
  void RemoveInode(Batch* batch, InodeId id);
  // Links an unlinked inode and writes both rows; does not touch the directory.
  void Link(Batch* batch, InodeId parent, std::string_view name, Entry* entry) const;
  // Removes the directory entry; entry->inode becomes nameless and is not written.
  void Unlink(Batch* batch, Entry* entry) const;
  // The directory's mtime becomes now. `directory` is as this batch leaves it so far.
  void Touch(Batch* batch, Entry* directory) const;

 private:
  Status LoadCount();
  Status CheckKept(uint64_t as_of) const;
  Env& env_;
  MetaStore& store_;
  const Superusers superusers_;
  Quotas quotas_;
  Snapshots snapshots_;
  RetainedUsage retained_;
  uint32_t last_inode_ = 0;  // of this epoch
  uint64_t inode_count_ = 0;
};

}  // namespace picket
