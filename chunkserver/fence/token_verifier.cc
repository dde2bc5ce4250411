#include "chunkserver/fence/token_verifier.h"

#include "common/base/mutation.h"

namespace picket::cs {
namespace {

Forwarding Names(const proto::WriteToken& token, ServerId receiver, Incarnation boot) {
  return Forwarding{ChunkId(token.chunk()), Version(token.version()), Generation(token.generation()), receiver, boot};
}

}  // namespace

Status TokenVerifier::Learn(const proto::KeyRing& ring) {
  auto opened = OpenKeyRing(secret_, ring);
  if (!opened) return Fail(std::move(opened).error());
  ring_ = std::move(*opened);
  const auto retired = [this](const Claims& claims) { return !ring_.keys.contains(claims.back()); };
  tokens_.EraseIf(retired);
  read_tokens_.EraseIf(retired);
  return {};
}

Status TokenVerifier::KnowsKeys() {
  if (!ring_.keys.empty()) return {};
  if (unknown_key_) unknown_key_();
  return Fail(Error(Code::kUnavailable, "this server has not heard from the master since its start and knows no "
                                        "keys to verify tokens with")
                  .WithNextStep("wait until it has registered, or ask the master for a write pipeline without this server"));
}

Status TokenVerifier::Judged(Status verdict) {
  if (!verdict && verdict.error().code == Code::kTokenExpired && unknown_key_) unknown_key_();
  return verdict;
}

template <class Token>
Status TokenVerifier::VerifySignature(RecentCache<Claims, Signed>* cache, const Claims& claims, const Token& token) {
  PICKET_TRY(KnowsKeys());
  if (const Signed* good = cache->Find(claims)) {
    const bool same_user = good->user == token.user() || PICKET_MUTANT(token_cache_user);
    if (same_user && ConstantTimeEqual(good->signature, token.signature())) return {};
  }
  ++hmacs_;
  PICKET_TRY(Judged(picket::Verify(secret_.cluster, ring_, token)));
  cache->Put(claims, {token.user(), token.signature()});
  return {};
}

Status TokenVerifier::Verify(const proto::WriteToken& t) {
  const Claims claims{t.inode(),      t.chunk(),  t.version(), t.generation(),
                      t.holder(), static_cast<uint64_t>(t.mode()), t.key()};
  return VerifySignature(&tokens_, claims, t);
}

Status TokenVerifier::Verify(const proto::ReadToken& t, Mono now) {
  PICKET_TRY(VerifySignature(&read_tokens_, {t.chunk(), static_cast<uint64_t>(t.expires_ns()), 0, 0, 0, 0, t.key()}, t));
  const Nanos left = TimeLeft(t, now);
  // A token that was issued before the master's clock was set back would otherwise last that much longer.
  const bool too_long = left > 2 * kReadTokenLifetime && !PICKET_MUTANT(read_token_ahead);
  if ((left > 0ns || PICKET_MUTANT(read_token_expiry)) && !too_long) return {};
  return Judged(Fail(Error(Code::kTokenExpired, "the read token for chunk " + ToHex(t.chunk()) + " has expired")
                         .WithNextStep("ask the master for a new one")));
}

Status TokenVerifier::Verify(const proto::Sequencer& sequencer) {
  PICKET_TRY(KnowsKeys());
  ++hmacs_;
  return Judged(picket::Verify(secret_.cluster, ring_, sequencer));
}

std::string TokenVerifier::Proof(const proto::WriteToken& token, ServerId receiver, Incarnation boot) {
  const Forwarding forwarding = Names(token, receiver, boot);
  if (const std::string* proof = proofs_.Find(forwarding)) return *proof;
  ++hmacs_;
  return proofs_.Put(forwarding, ForwardProof(secret_, forwarding));
}

Status TokenVerifier::VerifyForwarded(const proto::WriteToken& token, Incarnation boot, std::string_view proof) {
  const Forwarding forwarding = Names(token, self_.server, boot);
  if (const std::string* good = proofs_.Find(forwarding)) {
    if (ConstantTimeEqual(*good, proof)) return {};
  }
  ++hmacs_;
  std::string expected = ForwardProof(secret_, forwarding);
  if (!ConstantTimeEqual(expected, proof) && !PICKET_MUTANT(token_forward_proof)) {
    return Fail(Error(Code::kTokenForged,
                      "chunk " + ToHex(token.chunk()) + ": the request was not forwarded here by a chunkserver of this cluster")
                    .WithNextStep("send it to the primary, not to another member"));
  }
  proofs_.Put(forwarding, std::move(expected));
  return {};
}

}  // namespace picket::cs
