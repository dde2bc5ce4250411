// `picket-master init --secure`, `credentials` and `new-ca`. Each returns what to tell the operator.
#pragma once

#include <string>
#include <vector>

#include "common/env/env.h"

namespace picket {

struct SecurityToolOptions {
  std::string dir;
  std::string ca;    // the operator's own CA; empty: a new one
  std::string user;  // the superuser, or the user who gets credentials
  std::vector<std::string> groups;
  std::string out;              // where the credentials go; empty: DIR/superuser
  std::string masters;          // addresses, for the credentials
  bool make_superuser = false;  // IssueCredentials: the master also admits the user as a superuser
};

// A master's directory in mode REQUIRED, with its CA and the superuser's credentials.
Task<Result<std::string>> InitSecureMaster(Env* env, SecurityToolOptions options);
// Credentials for a user, signed with the CA's key alone. The master may be running.
Task<Result<std::string>> IssueCredentials(Env* env, SecurityToolOptions options);
// Replaces the CA of a stopped single master, and gives a superuser credentials. The mode becomes REQUIRED, and
// certificates of other CAs are void.
Task<Result<std::string>> ReplaceAuthority(Env* env, SecurityToolOptions options);

}  // namespace picket
