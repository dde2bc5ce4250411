// Where a user's credentials are on this machine, and which of them belong to a master.
#pragma once

#include <string>
#include <vector>

#include "common/env/net.h"
#include "picket/client.h"

namespace picket::client {

// ~/.config/picket/credentials, which has a directory for each cluster; "" without $HOME.
std::string CredentialStore();
// The directories of the store that hold credentials, the most recently written first.
std::vector<std::string> StoredCredentials();
// The directory's `masters` file.
std::vector<Endpoint> MastersAtLogin(const std::string& directory);
// Whether the directory's `masters` or `known_masters` file has one of these addresses. Case does not matter, and all
// spellings of the loopback address are equal.
bool IsForMasters(const std::string& directory, const MasterList& masters);

struct CredentialSearch {
  std::vector<std::string> matching;  // meant for these masters, so plaintext is out of the question
  std::vector<std::string> others;    // of the store, if none match; the master may have another address too
};
// Looks at Options::credentials, $PICKET_CREDENTIALS, `credentials` beside the configuration file, and the store.
CredentialSearch FindCredentials(const Options& options, const MasterList& masters);

}  // namespace picket::client
