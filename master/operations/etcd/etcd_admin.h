// etcd's API for its own members. Each call is one attempt at one member; after an error its outcome is unknown.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "common/env/env.h"

namespace picket {

struct EtcdMember {
  bool started() const { return !address.host.empty(); }
  bool healthy() const { return problem.empty(); }
  std::string Location() const { return started() ? address.ToString() : peer_url; }

  uint64_t id = 0;
  std::string peer_url = {};
  bool learner = false;
  // A member publishes these two at its first start.
  std::string name = {};
  Endpoint address = {};  // for clients
  // From Probe.
  bool leader = false;
  std::string problem = {};  // completes "the etcd member at ADDRESS ..."
  std::string version = {};
  uint64_t database_bytes = 0;
};

class EtcdAdmin {
 public:
  virtual ~EtcdAdmin() = default;
  // As far as the member at `at` has applied its log.
  virtual Task<Result<std::vector<EtcdMember>>> List(Endpoint at, Nanos timeout) = 0;
  // `member` with what it says about itself.
  virtual Task<EtcdMember> Probe(EtcdMember member, Nanos timeout) = 0;

  // etcd 3.4 accepts one learner at a time, and none while a voting member is down.
  virtual Task<Status> AddLearner(Endpoint at, std::string peer_url) = 0;
  // etcd refuses until the learner has caught up.
  virtual Task<Status> Promote(Endpoint at, uint64_t id) = 0;
  virtual Task<Status> SetPeerUrl(Endpoint at, uint64_t id, std::string peer_url) = 0;
  virtual Task<Status> Remove(Endpoint at, uint64_t id) = 0;
  virtual Task<Status> MoveLeader(Endpoint leader, uint64_t to) = 0;
};

// Without TLS if `tls` is null.
std::unique_ptr<EtcdAdmin> NewEtcdAdmin(Env& env, std::shared_ptr<const TlsCredentials> tls);

}  // namespace picket
