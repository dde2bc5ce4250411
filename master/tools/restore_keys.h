// Gets from the key that an operator once saved to the CAs that the chunkservers trust now (sealed_keys.h).
#pragma once

#include <string>
#include <vector>

#include "common/security/sealed_keys.h"

namespace picket {

struct RestoreKeys {
  AuthorityKeys all;                        // the saved ones, and those that they open
  std::vector<pki::Authority> authorities;  // the present CAs with such a key, or else the saved CAs; the oldest first
  proto::SecurityState present;             // as in DecryptAuthorities; empty if no chunkserver has sent it

  bool lacks_signing_key() const { return !present.signing().empty() && !all.contains(present.signing()); }
};

// Asks `servers` and the archive servers that they name, and then gives `env` the credentials of a master.
// kPermissionDenied if the saved keys lead to none of the present CAs. REQUIRES: `env` has no credentials yet.
Task<Result<RestoreKeys>> RecoverKeys(Env* env, ClusterSecret secret, std::vector<pki::Authority> saved,
                                      std::vector<Endpoint> servers);

// kPermissionDenied. `what` needs the key.
Error NeedsAnotherKey(const std::string& what);

}  // namespace picket
