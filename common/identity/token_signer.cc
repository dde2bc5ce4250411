#include "common/identity/token_signer.h"

#include <initializer_list>

#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/base/mutation.h"
#include "common/identity/aead.h"

namespace picket {
namespace {

std::string Numbers(std::initializer_list<uint64_t> numbers) {
  std::string out;
  for (const uint64_t number : numbers) PutFixed(&out, number);
  return out;
}

std::string SignedBytes(const std::string& cluster, const proto::WriteToken& t) {
  const std::string numbers = Numbers({t.inode(), t.chunk(), t.version(), t.generation(), t.holder(),
                                       static_cast<uint64_t>(t.mode()), t.key()});
  // Without a user, the bytes are those that the first release signs.
  if (t.user().empty()) return WithLengths({"picket write token", cluster, numbers});
  return WithLengths({"picket write token", cluster, numbers, t.user()});
}

std::string SignedBytes(const std::string& cluster, const proto::ReadToken& t) {
  return WithLengths({"picket read token",
                      cluster, Numbers({t.chunk(), static_cast<uint64_t>(t.expires_ns()), t.key()}), t.user()});
}

std::string SignedBytes(const proto::Sequencer& s) {
  return WithLengths({"picket sequencer", s.cluster(), s.path(),
                      Numbers({s.inode(), static_cast<uint64_t>(s.mode()), s.generation(), s.holder(), s.key()})});
}

std::string Subkey(const ClusterSecret& secret, std::string_view label) {
  return HmacSha256(secret.key, WithLengths({label, secret.cluster}));
}

std::string SealAad(uint64_t id) { return WithLengths({"picket token key", Numbers({id})}); }
std::string SealKey(const ClusterSecret& secret) { return Subkey(secret, "picket sealing of token keys"); }

Error Expired(std::string what, uint64_t key, const TokenKeyRing& ring) {
  return Error(Code::kTokenExpired, what + " is signed with key " + ToHex(key) + ", which is not honoured here")
      .WithTokens(key, ring.keys.empty() ? 0 : ring.keys.begin()->first)
      .WithNextStep("ask the master for a new one; a key is retired two rotations after its last use");
}

Error Forged(std::string what) {
  return Error(Code::kTokenForged, what + ": the signature does not fit what it says")
      .WithNextStep("use the token as the master gave it");
}

std::string Name(const proto::WriteToken& token) { return "the token for chunk " + ToHex(token.chunk()); }
std::string Name(const proto::ReadToken& token) { return "the read token for chunk " + ToHex(token.chunk()); }
std::string Name(const proto::Sequencer& sequencer) { return "the sequencer of " + sequencer.path(); }

template <class Token>
Status VerifyToken(const std::string& cluster, const TokenKeyRing& ring, const Token& token) {
  const auto key = ring.keys.find(token.key());
  if (key == ring.keys.end()) {
    if (PICKET_MUTANT(token_key_known)) return {};
    return Fail(Expired(Name(token), token.key(), ring));
  }
  const std::string expected = HmacSha256(key->second, SignedBytes(cluster, token));
  if (!ConstantTimeEqual(expected, token.signature()) && !PICKET_MUTANT(token_signature)) {
    return Fail(Forged(Name(token)));
  }
  return {};
}

}  // namespace

std::string SealTokenKey(const ClusterSecret& secret, uint64_t id, std::string_view key, Env& env) {
  PICKET_CHECK(key.size() == kTokenKeyBytes);
  return AeadSeal(env, SealKey(secret), SealAad(id), key);
}

Result<std::string> OpenTokenKey(const ClusterSecret& secret, uint64_t id, std::string_view sealed) {
  const std::optional<std::string> key = AeadOpen(SealKey(secret), SealAad(id), sealed);
  if (!key || key->size() != kTokenKeyBytes) {
    return Fail(Error(Code::kCorrupt, "token key " + ToHex(id) + " does not open with the secret of cluster " +
                                          secret.cluster)
                    .WithNextStep("put back the secret this cluster was made with"));
  }
  return *key;
}

Result<TokenKeyRing> OpenKeyRing(const ClusterSecret& secret, const proto::KeyRing& ring) {
  TokenKeyRing out;
  out.number = ring.number();
  for (const auto& key : ring.keys()) {
    auto opened = OpenTokenKey(secret, key.id(), key.sealed());
    if (!opened) return Fail(std::move(opened).error());
    out.keys[key.id()] = std::move(*opened);
  }
  return out;
}

void Sign(const std::string& cluster, uint64_t key_id, std::string_view key, proto::WriteToken* token) {
  token->set_key(key_id);
  token->set_signature(HmacSha256(key, SignedBytes(cluster, *token)));
}

void Sign(const std::string& cluster, uint64_t key_id, std::string_view key, proto::ReadToken* token) {
  token->set_key(key_id);
  token->set_signature(HmacSha256(key, SignedBytes(cluster, *token)));
}

void Sign(const std::string& cluster, uint64_t key_id, std::string_view key, proto::Sequencer* sequencer) {
  sequencer->set_cluster(cluster);
  sequencer->set_key(key_id);
  sequencer->set_signature(HmacSha256(key, SignedBytes(*sequencer)));
}

Status Verify(const std::string& cluster, const TokenKeyRing& ring, const proto::WriteToken& token) {
  return VerifyToken(cluster, ring, token);
}

Status Verify(const std::string& cluster, const TokenKeyRing& ring, const proto::ReadToken& token) {
  return VerifyToken(cluster, ring, token);
}

Status Verify(const std::string& cluster, const TokenKeyRing& ring, const proto::Sequencer& sequencer) {
  if (sequencer.cluster() != cluster && !PICKET_MUTANT(sequencer_cluster)) {
    return Fail(Error(Code::kWrongCluster, Name(sequencer) + " is of cluster " + sequencer.cluster() +
                                               ", asked was one of cluster " + cluster)
                    .WithNextStep("ask a server of the sequencer's own cluster"));
  }
  const auto key = ring.keys.find(sequencer.key());
  if (key == ring.keys.end()) return Fail(Expired(Name(sequencer), sequencer.key(), ring));
  const std::string expected = HmacSha256(key->second, SignedBytes(sequencer));
  if (!ConstantTimeEqual(expected, sequencer.signature()) && !PICKET_MUTANT(sequencer_signature)) {
    return Fail(Forged(Name(sequencer)));
  }
  return {};
}

std::string ForwardProof(const ClusterSecret& secret, const Forwarding& f) {
  return HmacSha256(Subkey(secret, "picket forwarding"),
                    WithLengths({"picket forward", Numbers({f.chunk.value, f.version.value, f.generation.value,
                                                            f.receiver.value, f.boot.value})}));
}

}  // namespace picket
