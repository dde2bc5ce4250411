// Sends a transaction to etcd's endpoints in turn, and takes the first response from the group's etcd cluster (I239).
// While transactions are sent, every endpoint is probed in the background to learn which cluster it belongs to.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/env/sync.h"
#include "master/operations/group/etcd_choice.h"
#include "master/options/group_options.h"

namespace picket {

// REQUIRES: it is owned by a shared_ptr, which its calls in flight share.
class EtcdEndpoints : public std::enable_shared_from_this<EtcdEndpoints> {
 public:
  // A request that has not been answered after this long is also sent to the next endpoint; later, if etcd is slow.
  static constexpr Nanos kResendAfter = 500ms;

  // An etcd cluster has the journal if it has `head_key`.
  EtcdEndpoints(Env& env, const GroupOptions& options, std::string head_key);
  // Fails the calls in flight. Nothing may be called afterwards.
  void Close();

  // Failed calls are repeated for `timeout`. A call in flight is awaited for at least renew_deadline.
  Task<Result<KvTxnResult>> Txn(KvTxn txn, Nanos timeout);
  // The endpoint whose response was taken last.
  Kv& current() { return *links_[current_].kv; }
  const Endpoint& current_address() const { return links_[current_].address; }
  // How long one call may take.
  Nanos call_timeout() const { return call_timeout_; }
  const std::string& name() const { return name_; }
  // One line for each endpoint that is ignored.
  const std::vector<std::string>& warnings() const { return warnings_; }
  // kUnavailable if the last response does not prove that what it lacks is lost (I240).
  Status CheckConfirmed() const;

 private:
  struct Link {
    Endpoint address;
    std::unique_ptr<Kv> kv;
    uint64_t raft_term = 0;  // in which its members were counted
    bool probing = false;
    Mono probe_at{};
    std::optional<uint64_t> probed_after = {};  // `changes_` when its last finished probe began
  };
  struct Response;
  struct Race;

  Task<Result<Response>> Call(size_t index, KvTxn txn, Nanos timeout, bool count_members);
  static Task<> Attempt(std::shared_ptr<EtcdEndpoints> self, std::shared_ptr<Race> race, size_t index, Nanos timeout);
  static Task<> Probe(std::shared_ptr<EtcdEndpoints> self, size_t index);
  void StartProbes();
  void Advance(Race& race) const;
  EtcdVerdict Verdict(size_t index) const { return JudgeEtcdEndpoint(states_, index); }
  std::vector<std::string> DescribeIgnored() const;
  Error Failure(const Race& race, Nanos waited) const;

  Env& env_;
  const std::string head_key_;
  const Nanos call_timeout_;
  const Nanos longest_resend_;
  std::string name_;
  std::vector<Link> links_;
  std::vector<EtcdEndpointState> states_;  // parallel to `links_`
  uint64_t changes_ = 0;                   // times that an endpoint has changed its cluster
  std::vector<std::string> warnings_;
  size_t current_ = 0;
  size_t first_ = 0;  // where the next transaction goes first
  Nanos resend_after_ = kResendAfter;
  Signal call_ended_;
};

}  // namespace picket
