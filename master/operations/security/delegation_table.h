// The rows of delegation tokens or of access keys, and of their owners' salts. Each kind has rows and salts of its own.
// Nothing is kept in memory, and reads see what is staged.
//
// A token is in force while it has a row, has not expired, and names its owner's current salt (I281). So removing a
// salt ends all of a user's tokens at once, and their rows are purged later. A fenced token also ends with each of its
// locks (I701). Their sequencers have a row of their own, so that no response can show them.
// Runs on the master's executor.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "common/identity/cluster_secret.h"
#include "master/metadata/store/meta_store.h"
#include "master/metadata/txn/duty_handle.h"
#include "master/metadata/txn/lock_fence.h"
#include "master/operations/security/principals.h"
#include "proto/delegation.pb.h"

namespace picket {

std::string DeriveUserKey(const ClusterSecret& secret, const proto::UserSalt& salt);

class DelegationTable {
 public:
  static constexpr size_t kPageRows = 500;
  enum class Kind { kTokens, kAccessKeys };
  static constexpr Kind kAllKinds[] = {Kind::kAccessKeys, Kind::kTokens};

  // Without `locks`, only the functions for salts may be used.
  DelegationTable(Env& env, MetaStore& store, DutyHandle duty, const Principals& principals,
                  const LockFence* locks = nullptr, Kind kind = Kind::kTokens)
      : env_(env), store_(store), duty_(duty), principals_(principals), locks_(locks), kind_(kind) {}

  int64_t NowMs() const { return env_.WallNanos() / 1'000'000; }

  // The user's salt. Stages a new one if there is none; kWaitingFor while a host is changing (principals.h).
  Result<proto::UserSalt> EnsureSalt(const std::string& user);
  static void RemoveSalt(Batch* batch, Kind kind, const std::string& user);
  // Removes the selected users' salts of all kinds, in steps. The last page is only staged, and nothing waits after
  // that.
  Task<Status> RemoveSalts(std::function<bool(const std::string& user)> selected);

  // A token in force, or else InvalidToken.
  Result<proto::DelegationToken> FindByIdentifier(std::string_view identifier);
  Result<proto::DelegationToken> FindByNumber(uint32_t number);

  // The locks of a fenced token, held or not, until it is cancelled or purged.
  static Result<std::optional<proto::CredentialLocks>> ReadLocks(MetaStore& store, Kind kind, uint32_t number);

  // These two also return a key that has ended, until it is purged.
  static Result<std::optional<proto::DelegationToken>> ReadAccessKey(MetaStore& store, const std::string& owner,
                                                                     uint32_t number);
  Result<std::optional<proto::ImportedKey>> ReadImported(std::string_view id);
  static void PutImported(Batch* batch, std::string_view id, const proto::ImportedKey& key);

  // Sets the token's number, key ID and lock paths; Put must follow. kQuotaExceeded if its owner has `limit` tokens.
  // With `sequencers` it is fenced. REQUIRES: they are of held locks.
  Status Allocate(Batch* batch, proto::DelegationToken* token, int64_t limit, std::span<const std::string> sequencers);
  void Put(Batch* batch, const proto::DelegationToken& token) const;
  Status Remove(Batch* batch, std::span<const proto::DelegationToken> tokens);

  struct Page {
    std::vector<proto::DelegationToken> in_force;
    std::vector<proto::DelegationToken> ended;  // without those that only the wall clock takes for expired (I1082)
    std::string cursor;                         // empty after the last page
  };
  // By owner and number. An empty `owner` selects all.
  Result<Page> ReadPage(const std::string& owner, const std::string& cursor);

 private:
  // Its key ID is 0 if the user has none.
  Result<proto::UserSalt> CurrentSalt(const std::string& user);
  Result<proto::DelegationToken> Find(const std::string& owner, uint32_t number);
  Status CheckInForce(const proto::DelegationToken& token, int64_t now_ms);
  Status CheckLocksHeld(const proto::DelegationToken& token);
  // Removes ended fenced tokens if the owner is at the limit, and counts them off `salt`.
  Status MakeRoom(Batch* batch, const std::string& owner, int64_t limit, proto::UserSalt* salt);
  Result<uint32_t> UnusedNumber(bool fenced, bool scoped);

  Env& env_;
  MetaStore& store_;
  const DutyHandle duty_;
  const Principals& principals_;
  const LockFence* const locks_;
  const Kind kind_;
};

}  // namespace picket
