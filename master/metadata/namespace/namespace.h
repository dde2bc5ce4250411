// The tree of names: inodes and directory entries over MetaStore.
//
// 1. An inode's row lists exactly its directory entries: the first in parent / name, a file's further ones in
//    other_names (I323).
// 2. An inode with parent 0 has no name: a pending overwrite (replaces != 0), kept for an attachment (kept_for != 0),
//    or in the purge queue.
// 3. Every change is put into the caller's batch, in one go without a co_await between the first read
//    and MetaStore::Stage; so what was read is what is changed.
// 4. Only this class and the ledgers that it owns (quotas, snapshots) read inode.parent.
// Inode ids are epoch << 32 | n; the root is 1. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/rpc/deadline.h"
#include "master/metadata/namespace/guards/guard_table.h"
#include "master/metadata/namespace/link_paths.h"
#include "master/metadata/namespace/name_searches.h"
#include "master/metadata/namespace/path.h"
#include "master/metadata/namespace/quota/quotas.h"
#include "master/metadata/namespace/quota/retained_usage.h"
#include "master/metadata/namespace/request_rules.h"
#include "master/metadata/namespace/snapshots/snapshots.h"
#include "master/metadata/store/meta_store.h"
#include "master/metadata/txn/duty_handle.h"
#include "proto/client_master.pb.h"
#include "proto/records.pb.h"

namespace picket {

inline constexpr InodeId kRootInode{1};
inline constexpr uint32_t kFileInode = 1;       // record::Inode::type
inline constexpr uint32_t kDirectoryInode = 2;
inline constexpr int kMaxNamesOfFile = 1024;

// An inode under one of its names, which is in inode.parent / inode.name. For a further name of a file, those two have
// changed places with other_names[name_index - 1]; Namespace changes them back when it writes the row.
struct Entry {
  InodeId id;
  record::Inode inode;
  uint64_t as_of = kNow;    // of what is in a snapshot: the revision that it shows
  bool snapshots = false;   // the directory of the snapshots of directory `id`, which has no inode of its own
  int name_index = 0;       // 0: the first name, which quotas charge
  bool anonymous = false;   // it was given by its ID alone, so its status has no name
  bool stays_implicit = false;  // the change leaves this directory implicit, and new ones in it are implicit too
  bool keeps_ctime = false;     // the change has set the ctime itself
  bool is_directory() const { return inode.type() == kDirectoryInode; }
  bool is_file() const { return inode.type() == kFileInode; }
};

// What a path is resolved for, which decides the inodes that are read.
enum class Purpose {
  // `directory` and `target`, for any change. kPermissionDenied for a path in a snapshot and, if there is a caller, for
  // one that a guard pins, or covers with a lock that the caller does not name (guards/guard_check.h).
  kLive,
  kInPlace,  // as kLive, for a change that leaves the target at its path, so it may be pinned
  kExempt,   // as kLive, but no guard is judged
  kRead,  // `target`, which may be in a snapshot
  kId,    // only `id`; in a snapshot, `target` too
};

// What an answer to a request with an "at:" path (inode_path.h) can give away, which decides what the caller needs.
enum class Reveals {
  kPaths,     // absolute paths: the caller must be able to list the directories above the inode
  kLastName,  // the same if the path is an inode alone; otherwise as kNothing
  kNothing,   // the caller must be able to enter them. The resolved path is anchored, and a kept file is found.
};

// Where a path leads, or how far. True until the next change or co_await.
struct Resolved {
  Path path;                       // from the root
  size_t depth = 0;                // how many of its names exist
  bool blocked = false;            // the last of those is a file, and more names follow
  InodeId id;                      // of the target; 0 if there is none
  std::optional<Entry> directory;  // the parent, or else the deepest directory above that exists; of the root, itself
  std::optional<Entry> target;
  InodeId guard;                   // the guarded directory on the path, if any; not set for kRead and kId
  size_t guard_depth = 0;          // how many names lead to it
  std::vector<InodeId> trail = {};  // only in ResolveAll: what the first 0, 1, 2, ... names lead to

  const Entry* target_or_null() const { return target ? &*target : nullptr; }
  // Whether ResolveAfter can be faster from here than Resolve is from the root.
  bool is_shortcut() const { return directory && depth > 2; }
  bool has_parent() const { return !blocked && depth + 1 >= path.names().size(); }
  // Both fail with kNotFound or kNotDirectory.
  Status CheckExists() const;
  Status CheckParent() const;
};
// The target, which must exist.
Result<Entry> TargetOf(Result<Resolved> at);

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
  Task<Status> Open(DutyHandle duty);

  // ---- reading; staged changes are seen, so an answer waits for MetaStore::ReadBarrier --------------
  // Follows `path` from the directory `start`. A path that does not exist is no error. kPermissionDenied: the caller
  // may not enter a directory on the way; a null caller is the master itself. REQUIRES: only the root's path is empty.
  Result<Resolved> Resolve(const proto::Caller* caller, InodeId start, Path path, Purpose purpose) const;
  // The same for a path as a request gives it: absolute, or beginning at an inode (inode_path.h).
  Result<Resolved> Resolve(const proto::Caller* caller, std::string_view path, Purpose purpose,
                           Reveals reveals = Reveals::kPaths) const;
  // The same, but the directories that an absolute path shares with `known_path` need not be entered again.
  // REQUIRES: `known` was resolved from that in this step, with the same other arguments; or `known_path` is empty.
  Result<Resolved> ResolveAfter(const Resolved& known, std::string_view known_path, const proto::Caller* caller,
                                std::string_view path, Purpose purpose, Reveals reveals) const;
  // The same for each path in turn, with Purpose::kLive. The first error ends it, also one from `check`.
  Result<std::vector<Resolved>> ResolveAll(const proto::Caller* caller, std::span<const std::string_view> paths,
                                           Reveals reveals, const std::function<Status(const Resolved&)>& check) const;
  // As much of a former path as exists now, and the first name that does not. The rest may have any length.
  Result<Path> SurvivingPart(std::string_view path) const;
  // The target alone, for the master itself.
  Result<Entry> Resolve(const Path& path) const { return TargetOf(Resolve(nullptr, kRootInode, path, Purpose::kRead)); }
  Result<std::optional<Entry>> Lookup(InodeId parent, std::string_view name) const;
  // By id; kNotFound, also when the snapshot has gone.
  Result<Entry> Get(InodeId id, uint64_t as_of = kNow) const;
  // The same, with nothing instead of kNotFound.
  Result<std::optional<Entry>> Find(InodeId id, uint64_t as_of = kNow) const;
  // Up to `limit` entries of a directory with names > start_after, in byte order.
  Result<std::vector<Entry>> List(InodeId directory, std::string_view start_after, size_t limit) const;
  // The same for who changes nothing: in snapshots too.
  Result<std::optional<Entry>> Lookup(const Entry& directory, std::string_view name) const;
  // In a snapshot this passes over any number of newer names in one step. The next two do not.
  Result<std::vector<Entry>> List(const Entry& directory, std::string_view start_after, size_t limit) const;
  // The same result, but it yields after each few hundred names. kDeadlineExceeded: `caller`, if any, has left.
  Task<Result<std::vector<Entry>>> ListInSteps(Entry directory, std::string start_after, size_t limit,
                                               Deadline* caller) const;
  struct Page {
    std::vector<Entry> entries;  // in a snapshot, there may be few or none although more follow
    std::string last;            // to go on after; empty at the end. It may be a name that the snapshot does not show.
    size_t looked = 0;           // names
  };
  // Looks at up to `limit` names. REQUIRES: `limit` > 0.
  Result<Page> ListPage(const Entry& directory, std::string_view start_after, size_t limit) const;
  // Multipart uploads do not count.
  Result<bool> IsEmpty(InodeId directory) const;
  MetaStore& store() const { return store_; }
  // The directory that has the inode's name; 0 if there is none.
  static InodeId ParentId(const record::Inode& inode) { return InodeId(inode.parent()); }
  Result<Entry> ParentOf(const Entry& entry) const { return Get(ParentId(entry.inode), entry.as_of); }
  // Whether ParentOf finds the same entry as the path does. It does not at and next to the top of a snapshot.
  bool FollowsParent(const Entry& directory) const;
  // When it last got a name or other content. Clients cannot set this time. Before release 0.5.0, any change counted.
  static int64_t ArrivalOf(const record::Inode& inode) {
    return inode.arrived_ns() > 0 ? inode.arrived_ns() : inode.ctime_ns();
  }
  static bool IsLinked(const record::Inode& inode) { return inode.parent() != 0; }
  static bool IsLinkedAs(const record::Inode& inode, InodeId directory, std::string_view name) {
    return inode.parent() == directory.value && inode.name() == name;
  }
  // It has no name and is about to get none: it is in the purge queue, or is the root.
  static bool IsDetached(const record::Inode& inode) {
    return !IsLinked(inode) && inode.replaces() == 0 && inode.kept_for() == 0;
  }
  // The present path, or nothing when an ancestor is not linked (deleted, or pending). Of several names it is the first
  // that has a path outside the trash, if any has.
  Result<std::optional<Path>> PathOf(InodeId id) const;

  // ---- files with several names (namespace_links.cc) ------------------------------------------------
  static bool HasOtherNames(const record::Inode& inode) { return !inode.other_names().empty(); }
  static bool HasSameOtherNames(const record::Inode& a, const record::Inode& b);
  // Puts the entry under its name of that index, from 0 to other_names_size().
  static void SelectName(Entry* entry, int index);
  // The same by name. False, and no change, if the inode does not have it.
  static bool SelectName(Entry* entry, InodeId directory, std::string_view name);
  // The present path of each name that has one, in the order of their indexes, but those in the trash last.
  Result<std::vector<Path>> PathsOf(InodeId id) const;
  // The same, until `visit` returns true. Later paths are not read. With a `user`, it is one of the NameSearches.
  Status VisitPathsOf(InodeId id, const std::function<bool(const Path&, bool in_trash)>& visit,
                      std::optional<std::string_view> user = std::nullopt) const;
  NameSearches& name_searches() const { return name_searches_; }
  LinkPaths& link_paths() const { return link_paths_; }
  // Gives a linked file a further name, selects it, and writes both rows. Does not touch the directory.
  // REQUIRES: it has fewer than kMaxNamesOfFile.
  void AddName(Batch* batch, InodeId parent, std::string_view name, Entry* file) const;
  // For a file whose selected name has just been unlinked: writes it with its remaining names. If that was the first
  // name, the second takes over. REQUIRES: HasOtherNames.
  void PutRemainingNames(Batch* batch, Entry* file) const;
  // If all other names of the file are in trees that are being purged, removes them, so that this one is the last. The
  // inode is not written.
  Status DropPurgedNames(Batch* batch, Entry* file) const;
  // For a batch that removes several names: gives the entry the row that the batch has written for it, if any.
  static void Reread(const Batch& batch, Entry* file);

  // kConflict: it is a directory, and there are snapshots of it or of something in it, which would go with it.
  Status CheckNoSnapshots(const Path& path, const Entry& entry) const;
  // Inodes there are: linked, pending and not yet purged.
  uint64_t inode_count() const { return inode_count_; }
  // False: no directory has any, so nothing needs to be looked up above an entry (public_access.h).
  bool may_have_bucket_settings() const { return may_have_bucket_settings_; }
  void NoteBucketSettings() { may_have_bucket_settings_ = true; }
  const Superusers& superusers() const { return superusers_; }
  const Quotas& quotas() const { return quotas_; }
  Quotas& quotas() { return quotas_; }
  const Snapshots& snapshots() const { return snapshots_; }
  Snapshots& snapshots() { return snapshots_; }
  const GuardTable& guards() const { return guards_; }
  GuardTable& guards() { return guards_; }
  const RetainedUsage& retained() const { return retained_; }
  RetainedUsage& retained() { return retained_; }

  // ---- changes, into `batch` ------------------------------------------------------------------------
  struct Ownership {
    std::string owner;
    std::string group;
    uint32_t mode = 0;
    uint32_t umasked_bits = 0;  // see CreateRequest
    bool may_inherit_group = false;           // see RequestRules
    std::optional<proto::Acl> kept_acl = {};  // of a replaced file, perhaps empty; then nothing is inherited
    std::string bucket_owner = {};            // gets an ACL entry (I863), ...
    bool shares_file = true;                  // ... or else only on the directories that are made
    bool closed_to_others = false;            // of a replaced file; see record::Inode
    std::optional<proto::Caller> creator = {};  // only if the mode has the set-group-ID bit

    static Ownership Of(const auto& request, uint32_t mode) {
      Ownership as{request.owner(), request.group(), mode, request.umasked_bits(),
                   RulesOfRequest(request).may_inherit_group};
      if ((mode & 02000) != 0) as.creator = request.caller();
      return as;
    }
  };
  // The setting new_file_group: whether what Hadoop clients create takes the group of its directory.
  bool group_from_directory() const { return group_from_directory_; }
  void SetGroupFromDirectory(Batch* batch, bool from_directory);
  // For the missing parents of a new file, of which `directory` is the nearest ancestor.
  Ownership OwnershipOfParents(const Ownership& file, uint32_t mode, const Entry& directory) const;
  // Makes a directory. With `parents` the missing ones too, and an existing directory is returned as it is.
  // `names_to_come`: so many of the path's last names are left to the caller, and a quota must have room for them too.
  // Takes the entries out of `at`.
  Result<Entry> MakeDirectory(Batch* batch, Resolved* at, bool parents, const Ownership& as, size_t names_to_come = 0);
  // New directories of these names in one that exists: for each, what was made. Nothing where the name is taken, also by
  // an earlier one of them, is empty, or a quota has no room. REQUIRES: the others pass what a new path has to.
  Result<std::vector<std::optional<Entry>>> MakeDirectories(Batch* batch, Entry directory,
                                                            std::span<const std::string_view> names, const Ownership& as);
  struct Renamed {
    Entry entry;
    std::optional<Entry> replaced;  // nameless now: the caller puts it in the purge queue, in the same batch
  };
  // The parent of `new_place` must exist. kInvalidArgument: into itself, onto itself, the root.
  // kQuotaExceeded (quota_limits.h), as for a directory that is made.
  // With `new_parents`, that many innermost parents are missing, and are created with these attributes.
  Result<Renamed> Rename(Batch* batch, Resolved old_place, Resolved new_place, bool overwrite,
                         bool replace_empty_directory = false, std::span<const record::Inode> new_parents = {});

  // Writes a changed inode: its mod_revision becomes the batch's revision, and its ctime now.
  void PutInode(Batch* batch, Entry* entry, bool keep_ctime = false) const;
  // Writes an inode in which nothing changed that users see as its content or attributes (who holds it, say):
  // its mod_revision stays.
  void PutUnchanged(Batch* batch, const Entry& entry) const;
  // A new inode that is not linked yet: the caller links or puts it, and stages the batch.
  // `id`: one from NewId that no inode has.
  Entry NewInode(Batch* batch, uint32_t type, const Ownership& as, InodeId id = {});
  // The same, with the group and the ACL that it inherits from `directory` (I251).
  Entry NewInodeIn(Batch* batch, const Entry& directory, uint32_t type, const Ownership& as, InodeId id = {});
  // That inheritance alone, for an entry that has the owner, group and mode of `as`, and no ACL.
  void Inherit(const Entry& directory, const Ownership& as, Entry* entry) const;
  // Never handed out before.
  InodeId NewId();
  void RemoveInode(Batch* batch, InodeId id);
  // Links an unlinked inode and writes both rows; does not touch the directory.
  void Link(Batch* batch, InodeId parent, std::string_view name, Entry* entry) const;
  // Removes the directory entry; entry->inode becomes nameless and is not written.
  void Unlink(Batch* batch, Entry* entry) const;
  // The directory's mtime becomes now. `directory` is as this batch leaves it so far.
  // `subdirectories`: how many it gains, or if negative loses.
  void Touch(Batch* batch, Entry* directory, int subdirectories = 0) const;

 private:
  Status LoadCount();
  Status Walk(const proto::Caller* caller, Purpose purpose, Resolved* at) const;
  Status FollowNames(const proto::Caller* caller, Purpose purpose, Resolved* at) const;
  Result<Resolved> ResolveAt(const proto::Caller* caller, InodeId start, std::string_view below, Purpose purpose,
                             Reveals reveals) const;
  Status CheckKept(uint64_t as_of) const;
  // For ListPage, of what is in or above a snapshot. Sets the page's `last` and `looked`.
  Result<std::vector<std::string>> NamesIn(const Entry& directory, std::string_view start_after, size_t limit,
                                           Page* page) const;
  Env& env_;
  MetaStore& store_;
  const Superusers superusers_;
  Quotas quotas_;
  Snapshots snapshots_;
  RetainedUsage retained_;
  GuardTable guards_;
  mutable LinkPaths link_paths_{env_, store_, *this};
  mutable NameSearches name_searches_{env_, store_};
  uint32_t last_inode_ = 0;  // of this epoch
  uint64_t inode_count_ = 0;
  bool group_from_directory_ = false;
  bool may_have_bucket_settings_ = false;
};

}  // namespace picket
