#include "master/operations/security/delegation_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/identity/fenced_credential.h"
#include "common/identity/sequencer_text.h"
#include "common/security/access_key.h"
#include "common/security/hadoop_token.h"
#include "common/security/kept_revocations.h"
#include "master/metadata/store/age_clock.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr size_t kUserSaltBytes = 32;

struct TokenKindTraits {
  char salt_rows;
  char token_rows;
  char owner_rows;
  char lock_rows;
  std::string_view counter;  // of the last number
  std::string_view plural;
  std::string_view remove_command;
};

TokenKindTraits TraitsOfKind(DelegationTable::Kind kind) {
  if (kind == DelegationTable::Kind::kAccessKeys) return {'K', 'T', 'N', 'L', "access_key", "access keys", "s3 key rm"};
  return {'k', 't', 'n', 'l', "delegation_token", "delegation tokens", "token cancel"};
}

std::string SaltRowKey(DelegationTable::Kind kind, const std::string& user) {
  return std::string(keys::kSecurity) + TraitsOfKind(kind).salt_rows + user;
}

std::string TokenRowPrefix(DelegationTable::Kind kind, const std::string& owner) {
  return std::string(keys::kSecurity) + TraitsOfKind(kind).token_rows + (owner.empty() ? "" : owner + '\0');
}

std::string NumberedTokenKey(std::string prefix, uint32_t number) {
  PutBigEndian64(&prefix, number);
  return prefix;
}

std::string TokenRowKey(DelegationTable::Kind kind, const std::string& owner, uint32_t number) {
  return NumberedTokenKey(TokenRowPrefix(kind, owner), number);
}

std::string TokenOwnerKey(DelegationTable::Kind kind, uint32_t number) {
  return NumberedTokenKey(std::string(keys::kSecurity) + TraitsOfKind(kind).owner_rows, number);
}

std::string TokenLocksKey(DelegationTable::Kind kind, uint32_t number) {
  return NumberedTokenKey(std::string(keys::kSecurity) + TraitsOfKind(kind).lock_rows, number);
}

std::string ImportedRowKey(std::string_view id) { return std::string(keys::kSecurity).append("I").append(id); }

Error UnknownToken(uint32_t number) {
  if (number >= kFirstFencedNumber) {
    return InvalidToken(
               fmt::format("delegation token {} has ended with its lock, was cancelled or has expired", number))
        .WithNextStep("take the lock again, and start over with a token from 'picket token create --fenced'");
  }
  return InvalidToken(
      fmt::format("delegation token {} is unknown: it was cancelled, has expired or is of another cluster", number));
}

}  // namespace

std::string DeriveUserKey(const ClusterSecret& secret, const proto::UserSalt& salt) {
  return HmacSha256(HmacSha256(secret.key, "picket user keys"), salt.salt());
}

Result<proto::UserSalt> DelegationTable::CurrentSalt(const std::string& user) {
  PICKET_ASSIGN(row, store_.GetAs<proto::UserSalt>(SaltRowKey(kind_, user)));
  if (kind_ == Kind::kAccessKeys) return row.value_or(proto::UserSalt());  // like certificates, they survive a restore
  PICKET_ASSIGN(timeline, store_.Get(keys::Counter(keys::kRestoredTimeline)));
  // Restored metadata cannot tell which tokens were cancelled after the backup.
  if (row && (row->timeline() == timeline.value_or("") || PICKET_MUTANT(delegation_restore))) return *row;
  proto::UserSalt none;
  none.set_timeline(timeline.value_or(""));
  return none;
}

Result<proto::UserSalt> DelegationTable::EnsureSalt(const std::string& user) {
  auto salt = CurrentSalt(user);
  if (!salt || salt->key_id() != 0) return salt;
  PICKET_TRY(principals_.CheckNoHostChanging());
  salt->set_salt(env_.RandomBytes(kUserSaltBytes));
  salt->set_key_id(static_cast<uint32_t>(env_.Random() % INT32_MAX + 1));
  Batch batch;
  batch.Put(SaltRowKey(kind_, user), *salt);
  PICKET_TRY(duty_.Stage(std::move(batch)));
  return salt;
}

void DelegationTable::RemoveSalt(Batch* batch, Kind kind, const std::string& user) {
  batch->Remove(SaltRowKey(kind, user));
}

Task<Status> DelegationTable::RemoveSalts(std::function<bool(const std::string& user)> selected) {
  for (const Kind kind : kAllKinds) {
    const std::string prefix = SaltRowKey(kind, "");
    for (std::string after;;) {
      PICKET_CO_ASSIGN(rows, store_.Scan(prefix, after, kPageRows));
      Batch batch;
      for (const MetaRow& row : rows) {
        if (selected(row.key.substr(prefix.size()))) batch.Remove(row.key);
      }
      if (!batch.empty()) PICKET_CO_TRY(duty_.Stage(std::move(batch)));
      if (rows.size() < kPageRows) break;
      after = rows.back().key;
      PICKET_CO_TRY(co_await store_.ReadBarrier());  // a failed commit would bring the salts back
      co_await env_.Sleep(0ns);
    }
  }
  co_return Status();
}

Status DelegationTable::CheckInForce(const proto::DelegationToken& token, int64_t now_ms) {
  PICKET_ASSIGN(salt, CurrentSalt(token.owner()));
  if (salt.key_id() != token.key_id() && !PICKET_MUTANT(delegation_salt)) {
    return Fail(InvalidToken(fmt::format("delegation token {} was cancelled with all of its owner's", token.number())));
  }
  // Its row is back after a restore (I1461).
  if (kind_ == Kind::kAccessKeys && WasRemoved(principals_.state(), token.number(), token.issued_ms()) &&
      !PICKET_MUTANT(restore_removed_keys)) {
    return Fail(InvalidToken(fmt::format("access key {} was removed", token.number())));
  }
  const bool expires = kind_ == Kind::kTokens || token.expires_ms() != 0;
  if (expires && now_ms >= token.expires_ms() && !PICKET_MUTANT(delegation_expiry)) {
    return Fail(InvalidToken(fmt::format("delegation token {} has expired", token.number())));
  }
  return token.lock_paths().empty() || PICKET_MUTANT(credential_ends_with_lock) ? Status() : CheckLocksHeld(token);
}

Result<std::optional<proto::CredentialLocks>> DelegationTable::ReadLocks(MetaStore& store, Kind kind, uint32_t number) {
  return store.GetAs<proto::CredentialLocks>(TokenLocksKey(kind, number));
}

Result<std::optional<proto::DelegationToken>> DelegationTable::ReadAccessKey(MetaStore& store, const std::string& owner,
                                                                             uint32_t number) {
  return store.GetAs<proto::DelegationToken>(TokenRowKey(Kind::kAccessKeys, owner, number));
}

Result<std::optional<proto::ImportedKey>> DelegationTable::ReadImported(std::string_view id) {
  return store_.GetAs<proto::ImportedKey>(ImportedRowKey(id));
}

void DelegationTable::PutImported(Batch* batch, std::string_view id, const proto::ImportedKey& key) {
  batch->Put(ImportedRowKey(id), key);
}

Status DelegationTable::CheckLocksHeld(const proto::DelegationToken& token) {
  PICKET_ASSIGN(row, ReadLocks(store_, kind_, token.number()));
  if (!row) return Fail(UnknownToken(token.number()));
  for (const std::string& text : row->sequencers()) {
    const auto lock = ParseSequencer(text);
    if (!lock) return Fail(Code::kCorrupt, "the locks of a token in the metadata do not parse");
    const Status held = locks_->CheckHeld(*lock);
    if (!held) return Fail(held.error().code == Code::kStaleLock ? UnknownToken(token.number()) : held.error());
  }
  return {};
}

Result<proto::DelegationToken> DelegationTable::Find(const std::string& owner, uint32_t number) {
  PICKET_ASSIGN(row, store_.GetAs<proto::DelegationToken>(TokenRowKey(kind_, owner, number)));
  if (!row) return Fail(UnknownToken(number));
  PICKET_TRY(CheckInForce(*row, NowMs()));
  return std::move(*row);
}

Result<proto::DelegationToken> DelegationTable::FindByIdentifier(std::string_view identifier) {
  PICKET_ASSIGN(named, ParseTokenIdentifier(identifier));
  auto token = Find(named.owner(), named.number());
  if (token && EncodeTokenIdentifier(*token) != identifier && !PICKET_MUTANT(delegation_identifier)) {
    return Fail(UnknownToken(named.number()));
  }
  return token;
}

Result<proto::DelegationToken> DelegationTable::FindByNumber(uint32_t number) {
  PICKET_ASSIGN(owner, store_.Get(TokenOwnerKey(kind_, number)));
  if (!owner) return Fail(UnknownToken(number));
  return Find(*owner, number);
}

Status DelegationTable::MakeRoom(Batch* batch, const std::string& owner, int64_t limit, proto::UserSalt* salt) {
  if (salt->tokens() < limit) return {};
  const std::string before_fenced = NumberedTokenKey("", kFirstFencedNumber - 1);
  PICKET_ASSIGN(page, ReadPage(owner, before_fenced));
  const auto ended = std::ranges::count(page.ended, salt->key_id(), &proto::DelegationToken::key_id);
  if (!PICKET_MUTANT(credential_makes_room)) salt->set_tokens(salt->tokens() - static_cast<uint32_t>(ended));
  if (salt->tokens() < limit) return Remove(batch, page.ended);
  return Fail(
      Error(Code::kQuotaExceeded, fmt::format("user '{}' has {} {}, and the master's max_tokens_per_user is {}",
                                              Printable(owner), salt->tokens(), TraitsOfKind(kind_).plural, limit))
          .WithNextStep(fmt::format("cancel some with 'picket {}', or wait until they have expired",
                                    TraitsOfKind(kind_).remove_command)));
}

Result<uint32_t> DelegationTable::UnusedNumber(bool fenced, bool scoped) {
  PICKET_ASSIGN(last, store_.Get(keys::Counter(TraitsOfKind(kind_).counter)));
  for (auto number = static_cast<uint32_t>(keys::DecodeU64(last.value_or("")));;) {
    // A restore sets the counter back, which would give a stale job's number to its successor.
    const uint32_t kind = (fenced ? kFirstFencedNumber : 0) | (scoped ? kScopedKeyBit : 0);
    number = kind != 0 ? kind + static_cast<uint32_t>(env_.Random() % kScopedKeyBit) : number % (kScopedKeyBit - 1) + 1;
    PICKET_ASSIGN(owner, store_.Get(TokenOwnerKey(kind_, number)));
    if (!owner) return number;
  }
}

Status DelegationTable::Allocate(Batch* batch, proto::DelegationToken* token, int64_t limit,
                                 std::span<const std::string> sequencers) {
  PICKET_ASSIGN(salt, EnsureSalt(token->owner()));
  PICKET_TRY(MakeRoom(batch, token->owner(), limit, &salt));
  PICKET_ASSIGN(number, UnusedNumber(!sequencers.empty(), token->has_scope()));
  token->set_number(number);
  token->set_key_id(salt.key_id());
  salt.set_tokens(salt.tokens() + 1);
  if (sequencers.empty()) {
    if (!token->has_scope()) batch->Put(keys::Counter(TraitsOfKind(kind_).counter), keys::EncodeU64(number));
  } else {
    proto::CredentialLocks locks;
    locks.set_owner(token->owner());
    locks.mutable_sequencers()->Assign(sequencers.begin(), sequencers.end());
    batch->Put(TokenLocksKey(kind_, number), locks);
    for (const std::string& text : sequencers) token->add_lock_paths(ParseSequencer(text).value().path());
  }
  batch->Put(SaltRowKey(kind_, token->owner()), salt);
  batch->Put(TokenOwnerKey(kind_, number), token->owner());
  return {};
}

void DelegationTable::Put(Batch* batch, const proto::DelegationToken& token) const {
  batch->Put(TokenRowKey(kind_, token.owner(), token.number()), token);
}

Status DelegationTable::Remove(Batch* batch, std::span<const proto::DelegationToken> tokens) {
  std::map<std::string, proto::UserSalt> changed;
  for (const proto::DelegationToken& token : tokens) {
    batch->Remove(TokenRowKey(kind_, token.owner(), token.number()));
    batch->Remove(TokenOwnerKey(kind_, token.number()));
    if (!token.lock_paths().empty()) batch->Remove(TokenLocksKey(kind_, token.number()));
    if (token.imported()) {
      PICKET_ASSIGN(imported, ReadImported(token.access_key_id()));
      // The ID may have been imported again since this key ended.
      if (imported && imported->number() == token.number()) batch->Remove(ImportedRowKey(token.access_key_id()));
    }
    PICKET_ASSIGN(salt, CurrentSalt(token.owner()));
    if (salt.key_id() != token.key_id()) continue;
    proto::UserSalt& counted = changed.try_emplace(token.owner(), salt).first->second;
    counted.set_tokens(counted.tokens() - 1);
  }
  for (const auto& [user, salt] : changed) batch->Put(SaltRowKey(kind_, user), salt);
  return {};
}

Result<DelegationTable::Page> DelegationTable::ReadPage(const std::string& owner, const std::string& cursor) {
  const std::string prefix = TokenRowPrefix(kind_, owner);
  PICKET_ASSIGN(rows, store_.Scan(prefix, prefix + cursor, kPageRows));
  constexpr size_t kMaxPageBytes = 512 << 10;  // the paths of locks can be long
  size_t bytes = 0;
  const int64_t passed_ms = store_.age_clock().Read().passed_ns() / 1'000'000;
  Page page;
  for (const MetaRow& row : rows) {
    proto::DelegationToken token;
    if (!token.ParseFromString(row.value)) return Fail(Code::kCorrupt, "a token's row in the metadata does not parse");
    const Status in_force = CheckInForce(token, NowMs());
    if (!in_force && in_force.error().detail != ErrorDetail::kInvalidToken) return Fail(in_force.error());
    if (in_force) {
      page.in_force.push_back(std::move(token));
    } else if (!CheckInForce(token, passed_ms) || PICKET_MUTANT(credential_removal_waits)) {
      page.ended.push_back(std::move(token));
    }
    bytes += row.value.size();
    if (bytes < kMaxPageBytes) continue;
    page.cursor = row.key.substr(prefix.size());
    return page;
  }
  if (rows.size() == kPageRows) page.cursor = rows.back().key.substr(prefix.size());
  return page;
}

}  // namespace picket
