#include "master/operations/group/etcd_monitor.h"

#include <algorithm>

#include "common/base/printable.h"
#include "common/obs/log.h"

namespace picket {

EtcdMonitor::EtcdMonitor(Env& env, GroupOptions options, JournalClient& journal, const MemberRoster& roster,
                         EtcdFiles files)
    : env_(env),
      options_(std::move(options)),
      journal_(journal),
      roster_(roster),
      files_(std::move(files)),
      admin_(options_.etcd_admin ? options_.etcd_admin(env) : nullptr),
      listing_(env),
      saved_(options_.etcd) {
  for (const Endpoint& at : options_.etcd) listed_.push_back({.address = at});
}

Task<> EtcdMonitor::Run() {
  for (;; co_await env_.Sleep(kPeriod)) {
    (void)co_await Refresh();
    if (saved_ == options_.etcd) continue;
    const std::vector<Endpoint> endpoints = options_.etcd;
    if (co_await SaveEtcdEndpoints(&env_, files_, endpoints)) saved_ = endpoints;
  }
}

Task<Result<std::vector<EtcdMember>>> EtcdMonitor::ListAndFollow() {
  // The read chooses a member of the group's etcd cluster, and waits until that member is up to date.
  KvTxn read;
  read.reads = {{journal_.HeadKey()}};
  PICKET_CO_ASSIGN(head, co_await journal_.Txn(std::move(read), kPeriod));
  PICKET_CO_TRY(journal_.endpoints().CheckConfirmed());
  if (head.rows[0].empty()) co_return Fail(Code::kUnavailable, journal_.name() + " lacks the group's journal");
  auto members = co_await admin_->List(journal_.endpoints().current_address(), journal_.endpoints().call_timeout());
  if (!members) co_return members;
  std::ranges::sort(*members, {}, &EtcdMember::peer_url);

  // Its own learner is included so that a master which is down during the promotion still finds etcd.
  GroupOptions next = options_;
  next.etcd.clear();
  for (const EtcdMember& member : *members) {
    const bool serves = member.started() && !member.learner && !roster_.IsRemoved(member.name);
    if (serves || member.name == roster_.self()) next.etcd.push_back(member.address);
  }
  if (next.etcd.empty() || std::ranges::is_permutation(next.etcd, options_.etcd)) co_return members;
  PICKET_CO_TRY(co_await journal_.Reconnect(next));
  options_.etcd = std::move(next.etcd);
  PICKET_LOG(env_, kInfo, "this master now uses {}", journal_.name());
  co_return members;
}

Task<EtcdMember> EtcdMonitor::Probe(EtcdMember member) {
  if (member.started()) co_return co_await admin_->Probe(std::move(member), journal_.endpoints().call_timeout());
  member.problem = "has never started";
  co_return member;
}

Task<Status> EtcdMonitor::Refresh() {
  Status status;
  if (options_.etcd_managed) {
    const FifoLock::Ticket turn = co_await listing_.Lock();
    auto listed = co_await ListAndFollow();
    if (listed) {
      listed_ = std::move(*listed);
    } else {
      status = Fail(listed.error());
    }
  }
  const uint64_t round = ++rounds_;
  std::vector<Task<EtcdMember>> probes;
  probes.reserve(listed_.size());
  for (const EtcdMember& member : listed_) probes.push_back(Probe(member));
  auto probed = co_await WhenAll(&env_, std::move(probes));
  if (round > round_of_members_) {
    members_ = std::move(probed);
    round_of_members_ = round;
  }
  co_return status;
}

void EtcdMonitor::Describe(proto::GroupStatusResponse* status) const {
  for (const Endpoint& at : options_.etcd) status->add_etcd(at.ToString());
  status->set_etcd_managed(options_.etcd_managed);
  for (const EtcdMember& member : members_) {
    proto::GroupStatusResponse::EtcdMember* const out = status->add_etcd_members();
    out->set_name(member.name);
    out->set_address(member.Location());
    out->set_learner(member.learner);
    out->set_leader(member.leader);
    out->set_problem(WithValidUtf8(member.problem));
    out->set_version(member.version);
    out->set_database_bytes(member.database_bytes);
  }
  if (options_.etcd_credentials == nullptr) return;
  if (const auto facts = pki::Inspect(options_.etcd_credentials->identity)) {
    status->set_etcd_certificate_issued_ns(facts->issued_ns);
    status->set_etcd_certificate_expires_ns(facts->identity.expires_ns);
  }
}

}  // namespace picket
