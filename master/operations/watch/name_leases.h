// The mounts that cache names: their leases, promises and recalls (docs/protocol/namespace.md, "Name leases").
//
// A *holder* is such a mount. A *promise* says that one name, or all entries of a directory, will not change without
// the holder being told. A *recall* takes a promise back. The holder may rely on its promises only while its *lease*
// runs, which it renews twice a second. So when a client renames a file, the master recalls the promises on both names,
// and delays the response until each holder has confirmed, or its lease has run out (held_changes.h).
//
// I1021  A recalled promise stands until its holder has confirmed that, has returned its lease, or is forgotten.
// I1023  A change waits at most kLease for a holder, whose lease is not extended beyond that. A holder that has not
//        confirmed by then is forgotten. Nothing else forgets a holder whose lease is running.
// I1100  The move of a directory also waits, for at most kLease, for a holder that has no lease. The kernel uses the
//        paths of working directories without asking the mount.
// All of it is only in memory. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/env/peer.h"
#include "common/env/sync.h"
#include "master/operations/watch/attribute_notices.h"
#include "master/operations/watch/busy_directories.h"
#include "master/operations/watch/held_changes.h"
#include "master/operations/watch/name_promises.h"
#include "master/operations/watch/wait_charges.h"

namespace picket {

class MetricsPage;

class NameLeases {
 public:
  // With the round trip and the sync, a change that waits for a dead mount still takes less than a second.
  static constexpr Nanos kLease = 950ms;
  static constexpr Nanos kForgetSilentAfter = 1min;
  static constexpr size_t kMaxPromises = 1'000'000;
  static constexpr size_t kMaxPromisesOfHolder = 16'384;
  static constexpr size_t kMaxHolders = 16'384;
  static constexpr size_t kMaxHoldersOfAccount = 1024;
  // Limits on a holder's unconfirmed recalls. At the first, its poll is answered at once, and a promise that is
  // recalled already gets no further recall. At the second, it gets no new promises. At the third, it must confirm
  // before its lease ends, or is forgotten.
  static constexpr size_t kManyRecalls = 256;
  static constexpr size_t kRecallsThatStopGrants = 4096;
  static constexpr size_t kMaxRecalls = 32'768;

  // Who may use a holder's ID.
  struct Owner {
    Role role = Role::kPlaintext;
    std::string principal;
    uint64_t volume = 0;
    bool operator==(const Owner&) const = default;
  };
  struct Account {
    WaitCharges charges;
    size_t holders = 0;
  };
  struct Recall {
    InodeId directory;
    std::string name = {};  // empty: the entries
    InodeId inode = {};     // what has lost its name
    bool pruned = false;
    bool moved = false;  // a directory that has another name now
    uint64_t number = 0;
  };
  struct Wait {
    uint64_t recall = 0;
    Mono since;
    HeldChanges::Id change = 0;  // 0: none
    bool charged = false;
    bool for_move = false;  // returning the lease does not end it
  };
  struct Holder {
    explicit Holder(Env& env) : woken(env) {}

    uint64_t id = 0;
    Owner owner;
    Account* account = nullptr;  // null once it is forgotten
    Mono heard;
    uint64_t sequence = 0;  // of its latest poll
    Signal woken;

    std::optional<Mono> lease_end;  // unset: returned
    Mono renew_at;
    uint64_t first_period = 0;

    uint64_t cursor = 0;  // the number of the latest recall or notice
    uint64_t confirmed = 0;
    uint64_t urgent = 0;         // the latest number for which a waiting poll is answered at once
    uint64_t moves_lost = 0;     // not 0: the number of a move that could not be listed, for too many recalls
    bool hears_of_move = false;  // in the batch that is about to be staged
    std::deque<Recall> recalls;
    std::deque<Wait> waits;
    std::optional<ScopedTimer> lapse;  // forgets the holder if it leaves a change waiting for too long
    AttributeNotices notices;
    std::vector<InodeId> root_and_above;

    bool HasNews() const { return urgent > confirmed || recalls.size() >= kManyRecalls; }
  };

  NameLeases(Env& env, MetaStore& store) : env_(env), held_(env, store) {}
  NameLeases(const NameLeases&) = delete;

  // ---- holders
  // `account` is the principal with its address. kQuotaExceeded if there are too many.
  Result<std::shared_ptr<Holder>> Add(Owner owner, const std::string& account);
  std::shared_ptr<Holder> Find(uint64_t id) const;
  void Forget(Holder& holder);
  void SetRoot(Holder& holder, std::vector<InodeId> root_and_above);
  const std::map<uint64_t, std::shared_ptr<Holder>>& holders() const { return holders_; }
  // The holders whose kernel may know a directory's name although a promise on it was refused or dropped for lack of
  // room. The master cannot tell which directories they know, so it tells them of every move and every lost right.
  const std::set<uint64_t>& unsure() const { return unsure_; }
  // Appends those whose root is at or below the directory.
  void AddHoldersBelow(InodeId directory, std::vector<uint64_t>* holders) const;
  // Forgets silent holders, and recalls the oldest promises of those that have more than their share.
  void Sweep();

  // ---- leases
  bool IsBanned(const Holder& holder) const;
  // To kLease from now, or as far as `limit` and the waiting changes allow.
  void Prolong(Holder& holder, Mono limit);
  void Return(Holder& holder);
  void Confirm(Holder& holder, uint64_t cursor, uint64_t first_period);
  Mono LastLeaseEnd() const;

  // ---- promises; each returns whether it has granted one
  bool PromiseEntries(Holder& holder, InodeId directory);
  // `needed`: the holder's kernel has the name already, so no limit refuses it.
  bool PromiseName(Holder& holder, InodeId directory, std::string_view name, bool is_directory, uint64_t period,
                   bool needed = false);
  NamePromises& promises() { return promises_; }
  BusyDirectories& busy() { return busy_; }
  HeldChanges& held() { return held_; }

  // ---- for a batch that is about to be staged
  // Recalls the holder's promise on what `recall` names. Afterwards the batch must be passed to AwaitRecalls.
  void Break(Holder& holder, Recall recall);
  // Tells an unsure holder of a directory that has lost its name. If that has moved, AwaitRecalls must follow.
  void TellOfMove(Holder& holder, Recall recall);
  // Holds the batch for each of these that has a running lease or hears of a move, and forgets those whose lease has
  // run out.
  void AwaitRecalls(const Batch& batch, const std::set<uint64_t>& holders);
  // Enforces kMaxRecalls. If the holder has no running lease, it is forgotten at once, which may destroy `holder`.
  void LimitBacklog(Holder& holder);

  void Measure(MetricsPage* page) const;

 private:
  bool MayGrant(const Holder& holder) const;
  size_t Share() const;
  void KeepToShare(Holder& holder, size_t most_recalls);
  void AddRecall(Holder& holder, Recall recall, NamePromises::Row* promise);
  void EndWaits(Holder& holder, uint64_t cursor);
  void WatchLapse(Holder& holder);
  void Lapse(Holder& holder);

  Env& env_;
  HeldChanges held_;
  NamePromises promises_;
  BusyDirectories busy_;
  std::map<std::string, Account> accounts_;
  std::map<uint64_t, std::shared_ptr<Holder>> holders_;
  std::set<uint64_t> unsure_;
  std::set<std::pair<InodeId, uint64_t>> below_;  // each holder's root_and_above
  uint64_t recalls_ = 0;
  uint64_t lapses_ = 0;
  uint64_t bans_ = 0;
};

}  // namespace picket
