// `picket-master group create|join|dissolve`. Each returns what to tell the operator, and can be repeated after a
// crash.
#pragma once

#include <string>

#include "common/identity/cluster_secret.h"
#include "common/security/pki.h"
#include "master/options/group_options.h"
#include "master/tools/restore.h"

namespace picket {

// Makes the stopped single master in `dir` the first member of a new group, and closes the cluster's other groups in
// that etcd; kConflict while one has an active master. With `anew`, `dir` may belong to another group.
// Without `accept_loss` it refuses if etcd shows that other directories have changes that `dir` cannot get (I233).
Task<Result<std::string>> CreateGroup(Env* env, std::string dir, GroupOptions options, bool anew = false,
                                      bool accept_loss = false);

// Makes `dir` a further member's directory, with a copy of the active master's metadata. A cluster that uses TLS
// needs `ca_file`, a copy of a member's authority.pem.
Task<Result<std::string>> JoinGroup(Env* env, std::string dir, std::string secret_file, MasterList masters,
                                    std::string ca_file = {});
// The same with the contents of those files.
Task<Result<std::string>> JoinGroupWithKeys(Env* env, std::string dir, ClusterSecret secret, MasterList masters,
                                            std::vector<pki::Authority> authorities,
                                            std::string secret_source = "the invitation");

// Applies the rest of the journal to the stopped member in `dir`, closes the group, and makes `dir` a single master's.
// kConflict while the group has an active master. `accept_loss` as for CreateGroup.
Task<Result<std::string>> DissolveGroup(Env* env, std::string dir, GroupOptions options, bool accept_loss = false);

// RestoreMaster, which also closes the cluster's groups if `options` names an etcd. kConflict, and nothing is changed,
// while one has an active master.
Task<Result<std::string>> RestoreAndCloseGroups(Env* env, RestoreOptions restore, GroupOptions options);

}  // namespace picket
