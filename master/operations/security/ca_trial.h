// Finds out what a CA's certificates would be worth before the cluster depends on them (I235).
#pragma once

#include <string>

#include "common/security/pki.h"
#include "proto/security.pb.h"

namespace picket {

// The principal in the certificate of the master at `address`, HOST:PORT.
proto::Principal MasterPrincipal(const std::string& address);
// The names in a certificate of `principal`.
pki::Subject SubjectFor(const std::string& cluster, const proto::Principal& principal);

// Issues certificates for a key that it discards.
class CaTrial {
 public:
  CaTrial(std::string cluster, int64_t now_ns);

  // kInvalidArgument unless a certificate of `principal` verifies through the CA's whole chain.
  Status Check(const pki::Authority& issuer, const proto::Principal& principal) const;
  // The same for a peer that trusts only `trusted`, and is sent `intermediates`.
  Status Check(const pki::Authority& issuer, const proto::Principal& principal, const std::string& trusted,
               const std::string& intermediates = "") const;

 private:
  const std::string cluster_;
  const int64_t now_ns_;
  const std::string public_key_;
};

// The refusal of the CA in the file `path`.
Error UnusableAuthority(const std::string& path, const std::string& cause);

}  // namespace picket
