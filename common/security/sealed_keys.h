// Lets the key of an earlier CA recover those of its successors, so that a copy which was saved once keeps restoring
// the cluster. Each rotation adds the new key to the SecurityState, encrypted with the previous one and the cluster
// secret. Chunkservers store that state, but have no CA's key and so can open nothing. No I/O.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "common/env/env.h"
#include "common/identity/cluster_secret.h"
#include "common/security/pki.h"
#include "proto/security.pb.h"

namespace picket {

inline constexpr int kMaxSealedKeys = 256;

// Private keys as PEM, by the id of their CA.
using AuthorityKeys = std::map<std::string, std::string>;

proto::SecurityState::SealedKey SealNextKey(Env& env, const ClusterSecret& secret, const pki::Authority& previous,
                                            const pki::Authority& next);
// Adds every key of `state` that those in `keys` open, directly or through others.
void OpenSealedKeys(const ClusterSecret& secret, const proto::SecurityState& state, AuthorityKeys* keys);

// The id of a CA whose key the operator has yet to save, because no earlier key opens it. Empty if there is none.
std::string UnsavedAuthority(const proto::SecurityState& state);
void SetUnsavedAuthority(const std::string& id, proto::SecurityState* state);

// Replaces the CAs of `to`, and their sealed keys, by those of `from`.
void CopyAuthorities(const proto::SecurityState& from, proto::SecurityState* to);

// The whole state, for a connection without TLS.
// Nothing if the secret is another.
std::string EncryptAuthorities(Env& env, const ClusterSecret& secret, const proto::SecurityState& state);
std::optional<proto::SecurityState> DecryptAuthorities(const ClusterSecret& secret, std::string_view bytes);

}  // namespace picket
