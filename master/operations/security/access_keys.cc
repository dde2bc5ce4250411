#include "master/operations/security/access_keys.h"

#include <fmt/format.h>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/identity/aead.h"
#include "common/identity/fenced_credential.h"
#include "common/security/access_key.h"
#include "master/metadata/namespace/access/scope.h"

namespace picket {
namespace {

std::string SealingKeyOf(const std::string& user_key) { return HmacSha256(user_key, "picket imported access keys"); }

}  // namespace

Status AccessKeys::CheckImport(const proto::DelegationRequest& request) {
  constexpr size_t kMinSecretBytes = 8;
  const std::string& id = request.access_key_id();
  if (const Status valid = CheckAccessKeyId(id); !valid) return Fail(Code::kInvalidArgument, valid.error().message);
  const std::string& secret = request.secret();
  if (secret.size() < kMinSecretBytes || secret.size() > kMaxImportedKeyBytes || !IsPrintable(secret)) {
    return Fail(Code::kInvalidArgument, fmt::format("the secret must be one line of printable text, of {} to {} bytes",
                                                    kMinSecretBytes, kMaxImportedKeyBytes));
  }
  const auto present = Find(id);
  if (!present) return present.error().detail == ErrorDetail::kInvalidToken ? Status() : Fail(present.error());
  return Fail(Error(Code::kAlreadyExists, fmt::format("access key {} exists", id))
                  .WithNextStep("its owner or a superuser can remove it with 'picket s3 key rm'"));
}

Result<proto::DelegationToken> AccessKeys::Issue(const std::string& owner, const proto::DelegationRequest& request,
                                                 std::span<const std::string> sequencers, Batch* batch) {
  if (request.comment().size() > kMaxCommentBytes || !IsPrintable(request.comment())) {
    return Fail(Code::kInvalidArgument,
                fmt::format("an access key's comment must be printable text of at most {} bytes", kMaxCommentBytes));
  }
  if (request.lifetime_ms() > kMaxLifetimeDays * uint64_t{24h / 1ms}) {
    return Fail(Error(Code::kInvalidArgument, fmt::format("a lifetime can be at most {} days", kMaxLifetimeDays))
                    .WithNextStep("omit it for a key that does not expire"));
  }
  if (principals_.Find(Role::kUser, owner)->revoked()) {
    return Fail(Error(Code::kPermissionDenied, fmt::format("user '{}' has been revoked", Printable(owner)))
                    .WithNextStep("see 'picket user ls'"));
  }
  proto::DelegationToken key;
  key.set_owner(owner);
  key.set_comment(request.comment());
  key.set_issued_ms(table_.NowMs());
  if (request.lifetime_ms() != 0) key.set_expires_ms(key.issued_ms() + static_cast<int64_t>(request.lifetime_ms()));
  if (request.has_key_scope()) {
    PICKET_TRY(CheckNewScope(request.key_scope()));
    *key.mutable_scope() = request.key_scope();
  }
  key.set_imported(!request.access_key_id().empty() || !request.secret().empty());
  if (key.imported()) PICKET_TRY(CheckImport(request));
  PICKET_ASSIGN(user_key, UserKeyOf(owner));
  PICKET_TRY(table_.Allocate(batch, &key, max_per_user_, sequencers));
  key.set_access_key_id(key.imported() ? request.access_key_id() : EncodeAccessKeyId(key.number(), env_.Random()));
  if (key.imported()) {
    proto::ImportedKey imported;
    imported.set_number(key.number());
    imported.set_sealed_secret(AeadSeal(env_, SealingKeyOf(user_key), key.access_key_id(), request.secret()));
    DelegationTable::PutImported(batch, key.access_key_id(), imported);
  }
  table_.Put(batch, key);
  return key;
}

Result<proto::DelegationToken> AccessKeys::Cancel(const proto::DelegationRequest& request, Batch* batch) {
  auto key = Find(request.access_key_id());
  if (!key && key.error().detail == ErrorDetail::kInvalidToken) {
    return Fail(Error(Code::kNotFound, key.error().message).WithNextStep("see 'picket s3 key ls'"));
  }
  if (!key) return key;
  const proto::Caller& caller = request.caller();
  if (!caller.superuser() && caller.user() != key->owner() && !PICKET_MUTANT(access_key_remover)) {
    return Fail(Error(Code::kPermissionDenied, fmt::format("user '{}' may not remove access key {}",
                                                           Printable(caller.user()), key->access_key_id()))
                    .WithNextStep("ask its owner or a superuser"));
  }
  PICKET_TRY(table_.Remove(batch, std::span(&*key, 1)));
  return key;
}

Result<proto::DelegationToken> AccessKeys::FindByNumber(uint32_t number, std::string_view id) {
  auto key = table_.FindByNumber(number);
  if (!key || key->access_key_id() == id || PICKET_MUTANT(access_key_id)) return key;
  return Fail(InvalidAccessKey("another access key has that number"));
}

Result<proto::DelegationToken> AccessKeys::Find(std::string_view id) {
  PICKET_TRY(CheckAccessKeyId(id));
  PICKET_ASSIGN(imported, table_.ReadImported(id));
  const auto number = ParseAccessKeyId(id);
  if (imported || number) {
    auto key = FindByNumber(imported ? imported->number() : *number, id);
    if (key || key.error().detail != ErrorDetail::kInvalidToken) return key;
  }
  // Not quoted, because it may be a secret in the wrong place.
  if (!number) return Fail(InvalidAccessKey("the access key ID is unknown: it was not imported, or its key has ended"));
  if (*number >= kFirstFencedNumber) {
    return Fail(
        InvalidAccessKey(fmt::format("access key {} has ended with its lock, was removed or has expired", id))
            .WithNextStep("take the lock again, and start over with a key from 'picket s3 key create --fenced'"));
  }
  return Fail(InvalidAccessKey(
      fmt::format("access key {} is unknown: it was removed or revoked, has expired or is of another cluster", id)));
}

Result<std::string> AccessKeys::SecretOf(std::string_view id) {
  PICKET_ASSIGN(key, Find(id));
  PICKET_ASSIGN(user_key, UserKeyOf(key.owner()));
  if (!key.imported()) return SecretAccessKey(user_key, id);
  PICKET_ASSIGN(imported, table_.ReadImported(id));
  auto secret = AeadOpen(SealingKeyOf(user_key), id, imported.value_or(proto::ImportedKey()).sealed_secret());
  if (secret) return std::move(*secret);
  return Fail(
      InvalidAccessKey(fmt::format("the secret of access key {} cannot be decrypted with this cluster's secret", id))
          .WithNextStep("remove the key, and import it again"));
}

Result<std::string> AccessKeys::UserKeyOf(const std::string& user) {
  PICKET_ASSIGN(salt, table_.EnsureSalt(user));
  return DeriveUserKey(secret_, salt);
}

}  // namespace picket
