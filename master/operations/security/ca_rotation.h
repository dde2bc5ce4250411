// Adds, renews and retires the cluster's CAs without locking anybody out (I235, I237; docs/protocol/security.md).
//
// A new CA is first trusted by all live servers, and then signs. If the old CA has cross-signed it, it signs for
// everybody at once. Otherwise it signs for clients first, and for servers only when all clients trust it.
// Every call that commits REQUIRES SecurityAdmin's turn.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "common/identity/cluster_secret.h"
#include "master/operations/security/authority.h"
#include "master/operations/security/principals.h"

namespace picket {

// A master of the group, as the active one sees it.
struct MasterStatus {
  std::string address;
  std::optional<Mono> heard;  // when it last reported; none if it is down
};

// The first few names, for a message.
std::string AbbreviatedList(std::vector<std::string> names);

class CaRotation {
 public:
  static constexpr Nanos kPollPeriod = 250ms;
  static constexpr Nanos kConfirmTimeout = 8s;  // for running servers to confirm a change

  struct Options {
    std::function<Task<Status>(proto::SecurityState)> commit;
    std::function<std::vector<std::string>()> waiting_for;  // live servers that do not have the current state
    std::function<std::vector<MasterStatus>()> members;     // null for a single master
    const ClusterSecret* secret;
  };
  CaRotation(Env& env, CertificateAuthority& authority, const Principals& principals, Options options)
      : env_(env), authority_(authority), principals_(principals), options_(std::move(options)) {}

  // The operator's next CA, or else a new one. kInvalidArgument unless it can certify the masters, all principals and
  // `others`. Changes nothing.
  Task<Result<pki::Authority>> NextAuthority(std::vector<proto::Principal> others = {});
  // `request_id`, unless 0, identifies a repeated request. Earlier keys open the new one (sealed_keys.h), unless one
  // has `leaked` (I760).
  Task<Status> Rotate(uint64_t request_id, bool leaked);
  // The operator has a copy of the keys of these CAs. kConflict unless they lead to that of the newest one.
  Task<Status> ConfirmSaved(std::set<std::string> saved);
  // kConflict, naming them, if that would lock out somebody.
  Task<Status> Retire(bool force);
  // Records new masters, and takes the next automatic step of a rotation.
  Task<Status> Advance();

  // "ROLE NAME" of those for whom the retirement or the renewal of this CA is waiting; "and others" ends a long list.
  std::vector<std::string> Pending(const proto::SecurityState::Authority& authority) const;

 private:
  enum class Among { kClients, kServers, kAll };

  Task<Status> CheckStandbysHaveNoNextAuthority();
  Task<Status> RenewAuthority(proto::SecurityState state, int index, pki::Authority renewed);
  Task<Status> SignForServers();
  Task<Status> AbandonNewAuthority(bool force);
  std::vector<std::string> Holders(const std::string& authority, Among among, uint64_t below_serial = UINT64_MAX) const;
  std::vector<std::string> MastersSilentSince(Mono since) const;
  Task<Status> RecordMasters();

  Env& env_;
  CertificateAuthority& authority_;
  const Principals& principals_;
  const Options options_;
  Mono servers_renew_until_;
  Mono next_client_check_;
  bool clients_renewed_ = false;  // at the last check
};

}  // namespace picket
