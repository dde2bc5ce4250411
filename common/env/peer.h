// Who is at the other end of a connection, and the credentials with which this process proves who it is.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace picket {

// The numbers are those of proto::Principal::Role.
enum class Role : uint8_t {
  kPlaintext = 0,  // no TLS
  kUser = 1,
  kHost = 2,  // a gateway, which acts for users
  kMonitor = 3,
  kChunkserver = 4,
  kMaster = 5,
  kUnverified = 6,  // TLS without a certificate, or with one that is not accepted
};
std::string_view RoleName(Role role);

// A certificate's subject is the URI picket://CLUSTER/ROLE/NAME among its alternative names; NAME is percent-encoded.
struct PeerIdentity {
  Role role = Role::kPlaintext;
  std::string cluster = {};
  std::string name = {};     // of a chunkserver: its id in hex
  uint64_t serial = 0;       // rises with the time of issue
  std::string issuer = {};   // SHA-256 of the issuing CA's public key, in hex
  int64_t expires_ns = 0;    // wall clock
  bool expired = false;      // at the handshake; the certificate is otherwise valid, and `role` is set
  std::string problem = {};  // kUnverified: "no certificate was presented", "its certificate is of another CA", …
  // Of a host: "key/" and the SHA-256 in hex of the public key with which the machine enrolled. A renewal makes a new
  // key, so the renewed certificate states it in a second URI.
  std::string fingerprint = {};

  std::string Uri() const;
  std::string FingerprintUri() const;
  // Sets `fingerprint` from a certificate's URIs and the SHA-256 in hex of its own key. REQUIRES: role and cluster are
  // set.
  void SetFingerprint(const std::vector<std::string>& uris, std::string_view key_id);
};
inline constexpr std::string_view kFingerprintPrefix = "key/";  // no principal's name has a slash
bool IsFingerprint(std::string_view text);
// Role, cluster and name; nothing if it is not such a URI.
std::optional<PeerIdentity> ParseIdentityUri(std::string_view uri);

// PEM texts.
struct TlsCredentials {
  std::string identity;  // the private key, its certificate, then intermediates; empty: only the peer is verified
  std::string trusted;   // CA certificates; each is a trust anchor, also if it is not self-signed
  std::string cluster;   // a peer's URI must name it; empty: not Picket's PKI, so the peer's host name is verified
  // For a restore: chunkservers cannot renew their certificates before they have been called to the new master.
  bool accepts_expired_chunkservers = false;
};

struct TlsPolicy {
  bool connect = true;  // false only while a cluster's servers enrol: TLS is accepted, but connections are made without
  // Whether this side agrees to send and receive large payloads outside TLS (data_protection = authenticate). Both
  // sides must.
  bool clear_payloads = false;
  // They do not travel outside TLS on a local socket either, where they otherwise do.
  bool encrypt_locally = false;
  bool operator==(const TlsPolicy&) const = default;
};

}  // namespace picket
