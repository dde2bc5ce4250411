#include "common/security/sealed_keys.h"

#include "common/base/mutation.h"
#include "common/identity/aead.h"

namespace picket {
namespace {

std::string KeyForSuccessor(const ClusterSecret& secret, const std::string& previous_key) {
  return HmacSha256(secret.key, "picket next authority\n" + previous_key);
}

std::string KeyForAuthorityList(const ClusterSecret& secret) { return HmacSha256(secret.key, "picket authorities"); }

}  // namespace

proto::SecurityState::SealedKey SealNextKey(Env& env, const ClusterSecret& secret, const pki::Authority& previous,
                                            const pki::Authority& next) {
  proto::SecurityState::SealedKey sealed;
  sealed.set_id(next.id);
  sealed.set_previous(previous.id);
  sealed.set_key(AeadSeal(env, KeyForSuccessor(secret, previous.key), next.id, next.key));
  return sealed;
}

void OpenSealedKeys(const ClusterSecret& secret, const proto::SecurityState& state, AuthorityKeys* keys) {
  for (const proto::SecurityState::SealedKey& sealed : state.sealed_keys()) {
    const auto previous = keys->find(sealed.previous());
    if (previous == keys->end()) continue;
    if (auto key = AeadOpen(KeyForSuccessor(secret, previous->second), sealed.id(), sealed.key())) {
      keys->emplace(sealed.id(), std::move(*key));
    }
  }
}

std::string UnsavedAuthority(const proto::SecurityState& state) {
  if (state.tracks_saved_key() || state.authorities().empty()) return state.unsaved_authority();
  // Releases up to 0.4.0 sealed no keys. Their renewal of a CA's certificate looks like a rotation, too.
  const bool rotated = state.rotation_request() != 0 || state.authorities_size() > 1;
  return rotated && !PICKET_MUTANT(old_rotation_needs_saving) ? state.authorities().rbegin()->id() : "";
}

void SetUnsavedAuthority(const std::string& id, proto::SecurityState* state) {
  state->set_unsaved_authority(id);
  state->set_tracks_saved_key(true);
}

void CopyAuthorities(const proto::SecurityState& from, proto::SecurityState* to) {
  *to->mutable_authorities() = from.authorities();
  *to->mutable_sealed_keys() = from.sealed_keys();
  to->set_signing(from.signing());
  to->set_signing_for_clients(from.signing_for_clients());
}

std::string EncryptAuthorities(Env& env, const ClusterSecret& secret, const proto::SecurityState& state) {
  return AeadSeal(env, KeyForAuthorityList(secret), secret.cluster, state.SerializeAsString());
}

std::optional<proto::SecurityState> DecryptAuthorities(const ClusterSecret& secret, std::string_view bytes) {
  const auto plain = AeadOpen(KeyForAuthorityList(secret), secret.cluster, bytes);
  proto::SecurityState state;
  if (!plain || !state.ParseFromString(*plain)) return std::nullopt;
  return state;
}

}  // namespace picket
