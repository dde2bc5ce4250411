// The judge of signatures at a chunkserver: tokens that clients show, and proofs that a packet or seal was
// forwarded by a server of this cluster (token_signer.h).
//
// 1. Keys come with registrations and heartbeats and are kept in memory only: a server that has heard of
//    none since its start answers UNAVAILABLE.
// 2. The first receiver verifies a token, later ones a proof bound to them and their boot. Both are asked
//    inside the chunk's critical section, before any mark is compared: who forges learns nothing.
// 3. What was found good is remembered, so that a packet costs one look-up and one comparison; it is
//    forgotten with its key.
// 4. A token of a key that is not known may be of one that is too new: the next heartbeat is asked for early.
// 5. Read tokens expire by the master's clock, which heartbeats bring and the monotonic clock carries on.
// Runs on the chunkserver's executor.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <string>

#include "chunkserver/fence/fence.h"
#include "chunkserver/fence/recent_cache.h"
#include "common/env/env.h"
#include "common/identity/token_signer.h"

namespace picket::cs {

class TokenVerifier {
 public:
  TokenVerifier(const Self& self, const ClusterSecret& secret)
      : self_(self), secret_(secret), tokens_(kMaxTokens), read_tokens_(kMaxTokens), proofs_(kMaxProofs) {}

  // Takes over a ring that opens as a whole; kCorrupt, and nothing changes, for one that does not.
  Status Learn(const proto::KeyRing& ring);
  uint64_t ring_number() const { return ring_.number; }
  // The lowest key id that is honoured here; 0 = no key yet. What was signed with a lower one is dead.
  uint64_t newest_key() const { return ring_.keys.empty() ? 0 : ring_.keys.rbegin()->first; }
  uint64_t oldest_key() const { return ring_.keys.empty() ? 0 : ring_.keys.begin()->first; }
  // The master's clock showed `wall_ns` no earlier than `at`.
  void LearnClock(int64_t wall_ns, Mono at) { clock_ = {wall_ns, at}; }
  // Runs whenever a token of an unknown key, or an expired one, was seen.
  void OnUnknownKey(std::function<void()> fn) { unknown_key_ = std::move(fn); }

  // ---- clients. kUnavailable (no keys yet), kTokenExpired, kTokenForged, kWrongCluster (sequencers).
  Status Verify(const proto::WriteToken& token);
  Status Verify(const proto::ReadToken& token, Mono now);
  Status Verify(const proto::Sequencer& sequencer);
  // Until it expires; negative afterwards.
  Nanos TimeLeft(const proto::ReadToken& token, Mono now) const {
    return Nanos(token.expires_ns() - clock_.first) - (now - clock_.second);
  }

  // ---- servers
  // The proof for `receiver` that this server forwards.
  std::string Proof(const proto::WriteToken& token, ServerId receiver, Incarnation boot);
  // kTokenForged: no server forwarded this to this server. `boot` is the one that the sender means, which
  // the fence compares afterwards.
  Status VerifyForwarded(const proto::WriteToken& token, Incarnation boot, std::string_view proof);

  // HMACs computed so far over tokens and proofs.
  uint64_t hmacs() const { return hmacs_; }

  static constexpr size_t kMaxTokens = 8192;
  static constexpr size_t kMaxProofs = 8192;

 private:
  // Every number that is signed, the key's id last.
  using Claims = std::array<uint64_t, 7>;
  struct Signed {
    std::string user;
    std::string signature;  // the one that fits the claims and the user
  };
  template <class Token>
  Status VerifySignature(RecentCache<Claims, Signed>* cache, const Claims& claims, const Token& token);
  Status KnowsKeys();
  Status Judged(Status verdict);

  const Self& self_;
  const ClusterSecret& secret_;
  TokenKeyRing ring_;
  std::pair<int64_t, Mono> clock_;
  RecentCache<Claims, Signed> tokens_;
  RecentCache<Claims, Signed> read_tokens_;
  RecentCache<Forwarding, std::string> proofs_;  // sent, and awaited here
  std::function<void()> unknown_key_;
  uint64_t hmacs_ = 0;
};

}  // namespace picket::cs
