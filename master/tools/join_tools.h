// `picket-master group init-etcd` and `group join --join`. Each returns what to tell the operator, and can be repeated
// after a crash. Neither starts etcd, or changes any of its data.
#pragma once

#include <cstdint>
#include <string>

#include "common/env/env.h"

namespace picket {

// A master, and the etcd member beside it.
struct MasterMachine {
  std::string dir;
  Endpoint address;
  std::string etcd_data = {};    // each member that this machine ever runs gets a subdirectory
  std::string etcd_listen = {};  // empty: the host of `address`
  int64_t etcd_client_port = 7402;
  int64_t etcd_peer_port = 7403;
};

// Writes the certificates and settings of a new etcd with one member. With `anew`, they replace those of an earlier
// etcd.
Task<Result<std::string>> InitEtcd(Env* env, MasterMachine machine, bool anew);

// Makes a further member's directory with the keys that the invitation gives, and adds its etcd member as a learner.
// `token_file` is created if it is missing. `masters`, unless empty, replaces the invitation's addresses.
Task<Result<std::string>> JoinByInvitation(Env* env, MasterMachine machine, std::string invitation_text,
                                           std::string token_file, std::string masters);

}  // namespace picket
