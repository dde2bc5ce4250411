// Limits of directories, in names and bytes, and the use that is made of them.
//
// 1. The use of a quota is the sum over every inode that counts to it: one name each, and of a file its stored bytes
//    times its goal. An inode counts to the quotas of all directories above its first name (I325), a directory to its
//    own too.
// 2. A tree in the trash is *released*: it counts as trash of the quotas that it was under (`charged`), and not as
// their
//    use (I260). A deleted file counts nowhere. A deleted directory counts until it has been taken apart.
// 3. Use changes in the very batch that changes the inodes: the store shows each batch to Account before it is staged.
//    So whatever writes an inode row, now or later, is counted.
// 4. The usage that is enforced and reported (UsageOf) is that sum, plus what snapshots retain or show elsewhere,
//    less pending overwrites and what restored copies share with snapshots. quota_limits.h checks changes against it.
// A quota without limits is an account: what is left when the limits go, and what lets a large tree move in one step
// (account_keeper.h). Runs on the master's executor.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "master/metadata/namespace/ancestors.h"
#include "master/metadata/namespace/quota/displaced_usage.h"
#include "master/metadata/namespace/quota/quota_adjustments.h"
#include "master/metadata/namespace/quota/restored_usage.h"
#include "master/metadata/store/meta_store.h"
#include "proto/records.pb.h"

namespace picket {

class Namespace;
class TreeCount;
struct Entry;

class Quotas {
 public:
  Quotas(Env& env, MetaStore& store, const Namespace& names);
  // After MetaStore::Open.
  Task<Status> Load();

  using Use = QuotaUse;
  static Use ChargeOf(const record::Inode& inode);
  // Where an inode counts on, as use or as trash: its directory, or what it is charged to.
  static uint64_t NextOf(const record::Inode& inode) {
    return inode.charged() != 0 || inode.released() ? inode.charged() : inode.parent();
  }
  // Where it counts on as use.
  static uint64_t UpOf(const record::Inode& inode) { return inode.released() ? 0 : NextOf(inode); }
  struct Tally {
    Use use = {};
    Use trash = {};
    Tally& operator+=(const Tally& more) {
      use += more.use;
      trash += more.trash;
      return *this;
    }
    bool operator==(const Tally&) const = default;
  };
  static Tally TallyOf(const record::Quota& quota) {
    return {{quota.names(), quota.bytes(), quota.size()}, {quota.trash_names(), quota.trash_bytes()}};
  }
  // By directory; accounts too.
  const std::map<InodeId, record::Quota>& all() const { return quotas_; }

  struct Usage {
    Use use;
    QuotaAdjustments::Sum adjustments;  // already applied to `use`
    Use snapshots = {};                 // likewise: what they retain here, or show here and is elsewhere now
    bool shrinking = false;             // background work is under way that may lower `use`
  };
  // kWaitingFor while many open files, or much that snapshots show, are being counted anew for it. That happens after
  // a start, for a new quota, and when a tree with a quota or a snapshot moves. REQUIRES: it is in all().
  Result<Usage> UsageOf(InodeId quota) const;
  // The quotas that an inode counts towards, innermost first.
  Result<std::vector<InodeId>> Covering(InodeId id) const { return Above(id.value); }
  // Those, and the ones beyond them whose trash it is.
  struct Chain {
    std::vector<InodeId> use;
    std::vector<InodeId> trash;
    bool operator==(const Chain&) const = default;
  };
  Result<Chain> ChainOf(InodeId id) const { return ChainFrom(id.value, false, nullptr); }
  // `top`, and what counts where `top` does because it is below it.
  Subtree SubtreeOf(InodeId top) const;
  // The inodes at and above it that have a quota or a snapshot, innermost first.
  Result<std::vector<InodeId>> PlacesAbove(InodeId id) const { return Above(id.value, nullptr, true); }
  // Changes whenever Covering may change for a directory that a ChargeTable mentions.
  uint64_t layout_version() const { return layout_version_; }
  // The capacity of the open chunks of a file.
  Result<uint64_t> OpenBytesOf(InodeId id, const record::Inode& inode) const {
    return adjustments_.OpenBytesOfFile(id, inode);
  }
  DisplacedUsage& displaced() const { return displaced_; }
  RestoredUsage& restored() const { return restored_; }

  // Trashed trees that still count as use, because they are too large to be counted at once.
  const std::set<InodeId>& unreleased() const { return unreleased_; }
  void NoteUnreleased(InodeId tree) { unreleased_.insert(tree); }
  // The quotas with trash that have grown since the last call.
  std::set<InodeId> TakeGrown() { return std::exchange(grown_, {}); }
  // Signalled when one of these two gets an entry, and for a new quota.
  Signal& trash_due() { return trash_due_; }
  // The prefix of the keys that list the released trees charged to a quota, oldest first.
  static std::string TrashOf(InodeId quota);

  // `evict` has a pending overwrite abandoned if its writer is gone, and says whether that will happen.
  void SetEvictor(std::function<bool(InodeId)> evict) { evict_ = std::move(evict); }
  // After UsageOf: applies it to the quota's pending overwrites. True if any will be abandoned.
  bool EvictOverwrites(InodeId quota) const;

  // The file's session may write one more chunk's worth of bytes, whatever the usage becomes meanwhile. Until then the
  // chunks that this takes count as open. Not stored. REQUIRES: the session is open.
  // `free_bytes`: the room in its quotas now.
  void Admit(InodeId id, const record::Inode& inode, uint64_t free_bytes);
  // Whether the file has grown by more than that since.
  bool Outgrew(InodeId id, const record::Inode& inode) const;
  // Its client has been refused the next block, and needs no second error from the close.
  void NoteRefused(InodeId id);
  // The indexes of those chunks, from `begin` to below `end`.
  struct Admitted {
    uint64_t begin = 0;
    uint64_t end = 0;
    bool Contains(uint64_t index) const { return begin <= index && index < end; }
  };
  Admitted AdmittedOf(InodeId id, const record::Inode& inode) const;

  // For a quota that is far exceeded: the least of the `used_bytes` that these calls have given for it, since its
  // limits were set or ForgetLeastUse was called. Not stored.
  uint64_t NoteLeastUse(InodeId quota, uint64_t used_bytes) const {
    uint64_t& least = least_use_.try_emplace(quota, used_bytes).first->second;
    return least = std::min(least, used_bytes);
  }
  void ForgetLeastUse(InodeId quota) const { least_use_.erase(quota); }

  // What moves with an inode.
  struct Tree {
    Use use;  // without what only snapshots retain
    uint64_t open_bytes = 0;
    ChargeTable::Rows displaced;  // its share of DisplacedUsage, except below directories with a quota
    bool has_places = false;      // a row of a ChargeTable may name a directory in it
    std::vector<InodeId> inodes;  // except those at and below directories with a quota
  };
  // kWaitingFor while a large tree is being given an account.
  Result<Tree> TreeOf(const Entry& top) const;

  // Everything below a directory, itself not counted; nothing: more than `limit` rows had to be looked at. What has a
  // quota of its own is one row.
  Result<std::optional<Tally>> Below(InodeId directory, size_t limit,
                                     const std::function<Status(const Entry&)>& visit = {}) const;
  // Gives a directory a quota, or other limits. `below` is what Below has just said of one that had none.
  void Set(Batch* batch, InodeId directory, const record::Inode& inode, Tally below, std::optional<uint64_t> max_names,
           std::optional<uint64_t> max_bytes);

  // The size of a volume. REQUIRES: the directory has a quota, or this batch creates it.
  void SetSize(Batch* batch, const Entry& directory, uint64_t max_size);
  // REQUIRES: the directory has a quota.
  void ClearSize(Batch* batch, InodeId directory);
  // REQUIRES: it has no limits, and nothing but its entries counts to it.
  void RemoveAccount(Batch* batch, InodeId directory);
  static bool HasLimits(const record::Quota& quota) { return quota.has_max_names() || quota.has_max_bytes(); }
  static bool IsAccount(const record::Quota& quota) { return !HasLimits(quota) && !quota.has_max_size(); }

  // Below with kCountedAtOnce. For a larger tree it returns nothing, and asks for an account.
  Result<std::optional<Tally>> BelowOrAsk(InodeId directory,
                                          const std::function<Status(const Entry&)>& visit = {}) const;
  // Whether a tree can leave the trash in a short step. If not, it is given an account. Release 0.3.0 released trees of
  // up to 100,000 names without one.
  Result<bool> CanLeaveTrash(const Entry& tree) const;
  // The refusal for a tree that waits for its account. Clients wait for as long as they get it.
  static Error BeingCounted(const record::Inode& directory);
  // The directories that wait for one. The keeper erases them.
  std::set<InodeId>& wanted_accounts() { return wanted_accounts_; }
  Signal& account_wanted() { return account_wanted_; }

  static constexpr size_t kMaxQuotas = 100'000;    // with limits
  static constexpr size_t kCountedAtOnce = 1'000;  // rows, while everything else waits; a move reads them twice
  static constexpr size_t kLoadedAtOnce = 2'000;   // rows

 private:
  friend class TreeCount;
  struct Change {
    std::optional<record::Inode> before;
    std::optional<record::Inode> after;
    std::optional<bool> open;  // whether it has a write session, if the batch changes that row
    bool counted = false;      // from now on, chains go by `after`
    bool ChangesNext() const;
  };
  using Changed = std::map<InodeId, Change>;

  using Table = std::map<InodeId, record::Quota>;
  // Adds to `loaded`. At the end, that becomes the table of quotas and `*after` is empty.
  Status LoadPage(std::string* after, Table* loaded);
  // Drops what was computed from rows that may have changed without a batch.
  void ForgetDerived();
  void NoteNewLayout();
  // See UsageOf. Starts CatchUp if it is needed.
  Status CheckKnown(InodeId quota) const;
  Task<> CatchUp() const;
  // Whether a tree in the quota is among unreleased(). True if there are too many to look at.
  Result<bool> MayRelease(InodeId quota) const;
  // Whether a ChargeTable names the directory, or may do so next.
  bool IsPlace(InodeId directory) const;
  void Account(Batch* batch);
  Status Count(Batch* batch, Changed* changed);
  // Inodes as the batch leaves them, with what they count to once they have no directory.
  Status ReadChanged(Batch* batch, Changed* changed) const;
  Status SetCharged(InodeId id, Change* change) const;
  void IndexTrash(Batch* batch, InodeId id, const Change& change);
  // `touched` gets the former tally of each quota that may change.
  Status CountChange(InodeId id, Changed* changed, std::map<InodeId, Tally>* touched);
  // What moves along with a directory.
  Result<Tally> ContentOf(InodeId id, const record::Inode& directory, const Chain& left, const Chain& entered);
  // Tells the caches that the inode moves, by itself or in a tree.
  void NoteMoved(InodeId id, const Chain& left, const Chain& entered);
  Status NoteGrowth(InodeId id, const Change& change, const Chain& left, const Chain& entered);
  // `changed`: as far as the batch has been counted.
  Result<std::optional<record::Inode>> RowOf(InodeId id, const Changed* changed) const;
  // Where what is charged to a removed directory counts on.
  uint64_t AboveGone(InodeId id) const;
  // NextOf the inode, and whether it is released.
  Result<std::pair<uint64_t, bool>> Next(InodeId id, const Changed* changed) const;
  // While a batch is counted, moves `*id` up past the directories that make no difference to a chain. Each of those is
  // read once, however many changed inodes are below it.
  Status SkipOrdinary(uint64_t* id, const Changed* changed) const;
  Result<Chain> ChainFrom(uint64_t id, bool released, const Changed* changed) const;
  // The next inode up that `id` counts to as use; 0: none.
  Result<uint64_t> Up(InodeId id, const Changed* changed) const;
  // The first quota at or above an inode; 0: none.
  Result<uint64_t> Nearest(uint64_t id) const;
  // Every quota at or above it, innermost first. With `snapshots`, the directories that have one too.
  Result<std::vector<InodeId>> Above(uint64_t id, const Changed* changed = nullptr, bool snapshots = false) const;
  Status NoteDisplaced(InodeId id, const Change& change, const Changed* changed);

  Env& env_;
  MetaStore& store_;
  const Namespace& names_;
  Table quotas_;
  mutable QuotaAdjustments adjustments_;
  mutable DisplacedUsage displaced_;
  mutable RestoredUsage restored_;
  struct Shortcuts {
    std::map<uint64_t, uint64_t> in_store;
    std::map<uint64_t, uint64_t> in_batch;
  };
  mutable std::optional<Shortcuts> shortcuts_;  // see SkipOrdinary
  mutable bool catching_up_ = false;
  std::function<bool(InodeId)> evict_;
  uint64_t layout_version_ = 0;
  struct Admission {
    uint64_t end = 0;    // Admitted::end
    uint64_t bytes = 0;  // the file's charge then
    uint64_t free_bytes = 0;
  };
  std::map<InodeId, Admission> admitted_;  // by file
  mutable std::map<InodeId, uint64_t> least_use_;
  std::set<InodeId> unreleased_;
  std::set<InodeId> grown_;
  Signal trash_due_;
  mutable std::set<InodeId> wanted_accounts_;
  mutable Signal account_wanted_;
  std::vector<TreeCount*> counts_;  // that are under way
};

}  // namespace picket
