// What the mount knows about one file or directory that the kernel refers to.
#pragma once

#include <algorithm>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "client/mount/state/attachment.h"
#include "client/mount/state/kernel_size.h"
#include "client/mount/state/listing_offsets.h"
#include "client/mount/state/promises.h"
#include "client/mount/state/range_set.h"
#include "client/mount/state/session.h"

namespace picket::mount {

inline constexpr std::string_view kSnapshotDirectory = ".snapshot";

struct LockOwner {
  uint64_t owner = 0;
  bool flock = false;
  auto operator<=>(const LockOwner&) const = default;
};

// The lock of a guard, which an exclusive flock(2) of its lock file has taken.
struct GuardFlock : CarriedLock {
  Client client;
  uint64_t generation = 0;
};

struct HeldLocks {
  RangeSet ranges;
  RangeSet unwanted;                // given up by the owner, but the master could not take the change yet
  HandleId handle = 0;              // through which the last one was taken
  std::vector<uint32_t> processes;  // the one that took it, and the one that opened the handle
  UserRef user;
  bool releasing = false;                    // its handle has been released
  std::shared_ptr<GuardFlock> guard;         // if set, the master has this instead of a range
  std::shared_ptr<const CarriedLock> under;  // the master frees the ranges when this lock of their guard has ended
};

// The state of a node that is open, or that holds something at the master.
struct Activity {
  explicit Activity(Env& env) : write_turn(env), session_turn(env), lock_turn(env) {}
  size_t users = 0;  // handles, and calls in progress
  int handles = 0;
  int opening = 0;  // calls that may add a handle
  int readers = 0;
  int writers = 0;
  bool created = false;     // by one of its handles
  bool maps_pages = false;  // the kernel has written pages of a mapping back, through whichever handle it chose
  std::map<HandleId, CarriedLocks> mappable;  // the handles that can have a shared, writable mapping
  FifoLock write_turn;                        // keeps writes in the order of their arrival
  FifoLock session_turn;                      // held to open or close the session, and to call its writer
  std::shared_ptr<Session> session;
  FifoLock lock_turn;
  std::map<LockOwner, HeldLocks> locks;
  bool retrying_unlocks = false;
  bool refreshing = false;  // because another client has written the file
  Client kept_by;           // the file has no name, and the master keeps it for this client's attachment
};

// Identifies a file's content while nobody writes it, because each write session has a new generation.
struct ContentVersion {
  uint64_t generation = 0;
  uint64_t length = 0;
  bool operator==(const ContentVersion&) const = default;
};

struct Node {
  struct Name {
    NodeId parent = 0;
    std::string name;
    bool operator==(const Name&) const = default;
  };
  struct Pruned {
    std::shared_ptr<Node> parent;
    std::string name;
    bool in_use = false;  // the kernel has kept it although it was asked not to
  };
  // The inode, and the revision of its snapshot: 0 for the present, kSnapshotList for a directory's ".snapshot".
  using Key = std::pair<uint64_t, uint64_t>;
  static constexpr uint64_t kSnapshotList = UINT64_MAX;

  NodeId id = 0;
  Key key;
  std::string snapshot_path;  // only in a snapshot, where inodes cannot be addressed
  uint64_t lookups = 0;
  std::vector<Name> names;                                            // as last seen, the latest last
  std::unique_ptr<std::unordered_map<std::string, NodeId>> children;  // the inverse of `names`
  uint64_t entry_changes = 0;  // of a directory: counts the known changes of its entries
  Mono listed;                 // when the master was last asked for a page of it
  uint32_t asked_lookups = 0;  // since then
  // Set for an implicit directory that S3 has removed with its last object. It may still be a working directory, so it
  // is addressed by its path, and is created again when a program changes it.
  std::unique_ptr<Pruned> pruned;
  std::list<NodeId>::iterator use;

  // About the latest name (name_lease.h).
  uint64_t naming = 0;              // counts the changes of `names`
  std::unique_ptr<Name> lost_name;  // the last one that another client took; a late call may have used it
  UserRef named_by;
  PromiseRef named_under;
  Mono name_valid_until;             // until then, all users may use one user's lookup of it
  Mono found;                        // when the kernel was last given it for a name
  Mono kernel_until;                 // until then, the kernel may use the name without a lookup
  Mono used_until;                   // until then, calls may arrive whose path used the cached name
  Mono misdirected_until;            // calls that have begun earlier fail; the maximum: the node is retired
  Mono lost_name_used_until;         // `used_until` when an answer last showed that a name was no longer its own
  Mono name_changed_here;            // when this mount last renamed or removed it
  uint32_t invalidations_below = 0;  // pending invalidations of the directories below it
  uint32_t own_invalidations = 0;    // pending invalidations by LostNames::Delivered
  bool moving = false;               // the kernel is about to learn the directory's new place
  bool is_detached = false;          // the kernel may have dropped its name, so that getcwd(3) fails in it

  proto::FileStatus status;
  Mono valid_until;                      // of `status`
  Mono void_until;                       // a status that expires by then may lack a change of this mount
  uint64_t own_generation = 0;           // of this mount's last session
  uint64_t readable_length = 0;          // while another client writes: what was seen of its open chunk
  uint64_t kernel_length = 0;            // what the kernel takes for the size
  KernelSize kernel_size;                // the bounds of that, since the kernel ignores some sizes
  bool may_have_pages = false;           // in the kernel's cache
  std::optional<ContentVersion> cached;  // what the kernel's pages hold; unset: unknown
  uint64_t refused_writes = 0;           // that may have left their bytes in those pages
  uint64_t dropped_writes = 0;           // those of them before the last invalidation
  uint64_t content_changes = 0;          // read-ahead from before a change is void
  uint64_t locations_from = 0;           // chunk locations from an earlier revision are void
  bool removed = false;                  // this mount has removed its last name, or anybody the directory
  int removals = 0;                      // calls in progress that may do so

  // This mount is the sole writer of the node's volume, so what it knows stays true (I1008).
  bool owned = false;
  bool changed_here = false;
  bool complete = false;  // of a directory: `children` has all of its entries
  std::string known_to;   // otherwise it has those up to this name
  std::unique_ptr<SharedOffsets> offsets;

  std::optional<Error> failure;  // the node is dead, for good (I353)
  bool failure_reported = false;
  uint64_t lost_bytes = 0;
  std::vector<Name> names_at_failure;
  std::unique_ptr<Activity> active;

  bool in_snapshot() const { return !snapshot_path.empty(); }
  bool is_directory() const { return status.type() == proto::DIRECTORY; }
  bool is_symlink() const { return status.special().kind() == proto::SpecialFile::SYMLINK; }
  uint32_t name_count() const { return is_directory() ? 1 : std::max(status.link_count(), 1U); }
  Session* session() const { return active ? active->session.get() : nullptr; }
  bool kept() const { return active && active->kept_by; }
  bool in_use() const { return active && (active->handles > 0 || active->opening > 0 || active->session); }
  bool holds_something() const { return active && (active->session || active->kept_by || !active->locks.empty()); }
  bool written_elsewhere() const { return !owned && status.open() && status.generation() != own_generation; }
  uint64_t length() const;
  ContentVersion content() const;
  // Whether the kernel's pages are those of the content that `status` describes, with this mount's writes.
  bool PagesAreCurrent() const { return PagesMissNothing() && dropped_writes == refused_writes; }
  // The same, except that they may still hold the bytes of a refused write.
  bool PagesMissNothing() const { return owned || (!written_elsewhere() && cached == content()); }

  // The name by which the kernel has found it. Null if it has none or several.
  const Name* OnlyName() const {
    if (names.empty()) return lost_name.get();
    return names.size() == 1 && name_count() == 1 ? &names.back() : nullptr;
  }

  std::string Describe() const;  // for messages
  std::string Path() const;
  std::string PathOf(std::string_view name) const;
  // Takes a status from the master, unless it is older than the known one.
  void Update(proto::FileStatus fresh, Mono until);
};

using NodeRef = std::shared_ptr<Node>;

uint64_t InodeNumber(const Node::Key& key);
proto::SpecialFile::Kind SpecialKindOf(Kind kind);
Attributes AttributesOf(const proto::FileStatus& status, const Node::Key& key);
// The node's attributes with this mount's writes, for the kernel.
Attributes ReportAttributes(Node& node, Mono now);

}  // namespace picket::mount
