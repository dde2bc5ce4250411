// The guards, and the inodes that they pin: each guarded directory, its lock file and their ancestors (I673).
// What is in memory is what is staged. Pinned inodes never move, so the table need not follow renames.
// Runs on the master's executor.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "master/metadata/store/meta_store.h"
#include "proto/client_master.pb.h"
#include "proto/records.pb.h"

namespace picket {

struct Resolved;

// What the judgement of guards needs to know about locks and write sessions (master/writing/guards/guard_border.h).
class GuardedWriters {
 public:
  virtual ~GuardedWriters() = default;

  // Whether the caller names an exclusive sequencer of that file. Its Mutation checks that it is genuine and held.
  virtual bool NamesLock(const proto::Caller& caller, InodeId lock) const = 0;
  // For the fencing log.
  virtual void NoteRefusal(const proto::Caller& caller, InodeId guard) const = 0;
  // kStaleAttachment if the caller's attachment has ended.
  virtual Status CheckAttached(const proto::Caller& caller) const = 0;
  // For people. Empty if no mount holds the volume.
  virtual std::string HolderOfVolume(InodeId volume) const = 0;
  // Whether the rename keeps I671 and I672. kWaitingFor while a large tree is surveyed. REQUIRES: `from` exists.
  virtual Status CheckMove(const proto::Caller& caller, const Resolved& from, const Resolved& to) = 0;
};

class GuardTable {
 public:
  static constexpr size_t kMaxGuards = 100'000;
  static constexpr size_t kMaxGuardsOfUser = 1000;  // superusers are exempt

  struct Guard {
    InodeId lock;
    std::string set_by;
    std::optional<record::Guard::Volume> volume;
  };

  explicit GuardTable(MetaStore& store);
  GuardTable(const GuardTable&) = delete;

  // See load_rows.h.
  Result<bool> LoadPage(std::string* after);
  // Without them, every change that a guard concerns is refused.
  void SetWriters(GuardedWriters* writers) { writers_ = writers; }
  GuardedWriters* writers() const { return writers_; }

  bool empty() const { return guards_.empty(); }
  const std::map<InodeId, Guard>& all() const { return guards_; }  // by directory
  const std::set<InodeId>& arming() const { return arming_; }
  const std::set<InodeId>& volumes() const { return volumes_; }
  size_t CountOf(const std::string& user) const;
  // REQUIRES: HasGuard.
  Result<record::Guard> RowOf(InodeId directory) const;

  bool HasGuard(InodeId directory) const { return HasRole(directory, Role::kGuarded); }
  bool IsLock(InodeId file) const { return HasRole(file, Role::kLock); }
  // Null unless the directory is that of a volume. Valid until the table changes.
  const record::Guard::Volume* VolumeOf(InodeId directory) const;
  // The volume whose lock file it is; 0 if there is none.
  InodeId VolumeOfLock(InodeId file) const;
  // False for the root, which needs no pin.
  bool IsPinned(InodeId id) const { return pins_.contains(id.value); }
  // Each guard counts once for its directory and once for its lock. REQUIRES: IsPinned.
  uint32_t PinsOf(InodeId id) const { return pins_.at(id.value).count; }
  // The directory of one of the guards that pin the inode. REQUIRES, for both: IsPinned.
  InodeId GuardThatPins(InodeId id) const;
  bool IsAtOrBelow(InodeId id, InodeId top) const;
  // The guard that decides at a pinned inode; 0 if there is none. That is the outermost: while a mirror's copy changes
  // its role, the mirror's guard has others below it (I1051).
  InodeId GuardAtOrAbove(InodeId id) const;

  // Adds or replaces a guard. The caller stages the batch. REQUIRES: the row keeps I673.
  void Put(Batch* batch, const record::Guard& row);
  void Remove(Batch* batch, InodeId directory);

 private:
  enum class Role : uint8_t { kAncestor, kGuarded, kLock };
  struct Pin {
    InodeId parent;      // 0: the root
    uint32_t count = 0;  // of the chains that pass through it
    Role role = Role::kAncestor;
  };

  bool HasRole(InodeId id, Role role) const {
    const auto pin = pins_.find(id.value);
    return pin != pins_.end() && pin->second.role == role;
  }
  void Keep(const record::Guard& row);
  void Erase(InodeId directory);
  Status Reread(InodeId directory);
  // Returns the chain's last inode, which gets the role.
  InodeId PinChain(std::span<const uint64_t> chain, Role role);
  void UnpinChain(InodeId last);

  MetaStore& store_;
  GuardedWriters* writers_ = nullptr;
  std::map<InodeId, Guard> guards_;
  std::set<InodeId> arming_;
  std::set<InodeId> volumes_;
  std::map<std::string, size_t> of_user_;
  std::unordered_map<uint64_t, Pin> pins_;
  // From each ancestor to its pinned children, and from each lock file to its guards.
  std::set<std::pair<InodeId, InodeId>> towards_guards_;
};

}  // namespace picket
