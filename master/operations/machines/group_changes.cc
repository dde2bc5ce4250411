#include "master/operations/machines/group_changes.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/obs/log.h"
#include "master/operations/machines/etcd_rules.h"

namespace picket {
namespace {

using RecordedMaster = proto::GroupMembership::Master;

// Adds the entry if there is none.
RecordedMaster& EntryOf(proto::GroupMembership& membership, const std::string& address) {
  auto& masters = *membership.mutable_masters();
  const auto found = std::ranges::find(masters, address, &RecordedMaster::address);
  RecordedMaster& entry = found != masters.end() ? *found : *masters.Add();
  entry.set_address(address);
  return entry;
}

template <class Field, class Predicate>
void EraseFromField(Field* field, Predicate predicate) {
  field->erase(std::remove_if(field->begin(), field->end(), predicate), field->end());
}

Error AddressInUse(std::string what, const std::string& master) {
  return Error(Code::kAlreadyExists, std::move(what))
      .WithNextStep(fmt::format("to replace that master, first run 'picket cluster remove {}'", master));
}

}  // namespace

GroupChanges::GroupChanges(Env& env, Member& member, CertificateAuthority& authority, const Principals& principals,
                           SecurityAdmin& security, MachineInvitations& invitations)
    : env_(env),
      member_(member),
      etcd_(member.etcd()),
      roster_(member.roster()),
      authority_(authority),
      principals_(principals),
      security_(security),
      invitations_(invitations),
      changing_(env),
      learner_requested_(env.Now()) {}

// A member has its master's address as its name, but has no name until it has started.
std::optional<EtcdMember> GroupChanges::EtcdMemberOf(const std::string& address) const {
  for (const EtcdMember& member : etcd_.members()) {
    if (member.started()) {
      if (member.name == address) return member;
    } else if (auto recorded = member_.ReadMembership()) {
      if (EntryOf(*recorded, address).etcd_peer_url() == member.peer_url) return member;
    }
  }
  return std::nullopt;
}

// Including those that are down, or have not finished joining.
std::set<std::string> GroupChanges::Masters(const proto::GroupMembership& membership) const {
  std::set<std::string> masters = {roster_.self()};
  for (const auto& [address, entry] : roster_.others()) masters.insert(address);
  for (const EtcdMember& member : etcd_.members()) {
    if (!member.name.empty()) masters.insert(member.name);
  }
  for (const RecordedMaster& entry : membership.masters()) {
    masters.insert(entry.address());
    if (entry.removed()) masters.erase(entry.address());
  }
  return masters;
}

std::string GroupChanges::ProblemOfMaster(const std::string& address) const {
  if (address == roster_.self()) return "";
  const auto found = roster_.others().find(address);
  const std::string master = "the master at " + address;
  if (found == roster_.others().end() || !roster_.IsLive(found->second)) return master + " is not running";
  if (found->second.row.has_problem()) return master + " has a problem: " + found->second.row.problem().message();
  return found->second.row.epoch().number() == 0 ? master + " is catching up" : "";
}

// I299.
std::string GroupChanges::ProblemOfLearner(const EtcdMember& learner) const {
  if (!learner.healthy()) return fmt::format("the etcd member at {} {}", learner.Location(), learner.problem);
  return PICKET_MUTANT(promote_after_join) ? "" : ProblemOfMaster(learner.name);
}

std::string GroupChanges::WaitingFor(const std::string& address) const {
  if (!etcd_.options().etcd_managed) return ProblemOfMaster(address);
  const auto member = EtcdMemberOf(address);
  if (!member) return "the master at " + address + " has no etcd member";
  std::string problem = ProblemOfLearner(*member);
  if (!problem.empty() || !member->learner || !WantsAnotherVoter(etcd_.members())) return problem;
  return "the etcd member at " + member->Location() + " is catching up";
}

Result<Endpoint> GroupChanges::Voter(uint64_t except) const {
  if (const EtcdMember* const voter = FindHealthyVoter(etcd_.members(), except)) return voter->address;
  return Fail(
      Error(Code::kUnavailable, "no voting member of etcd is healthy").WithNextStep("see 'picket cluster status'"));
}

Task<Status> GroupChanges::Commit(proto::GroupMembership membership, Batch batch,
                                  std::optional<proto::SecurityState> state) {
  batch.Put(Member::MembershipKey(), membership);
  PICKET_CO_TRY(co_await security_.Commit(std::move(batch), {}, std::move(state)));
  co_return member_.ApplyRemovals();
}

Task<Status> GroupChanges::Apply(std::string what, Task<Status> change) {
  PICKET_CO_TRY(member_.CheckActive());
  if (const Status done = co_await std::move(change); !done) {
    co_return Fail(Error(Code::kWaitingFor, fmt::format("etcd cannot {} yet: {}", what, done.error().message))
                       .WithNextStep("see 'picket cluster status', and repeat the command"));
  }
  PICKET_LOG(env_, kInfo, "etcd has accepted the request to {}", what);
  co_return co_await etcd_.Refresh();
}

Status GroupChanges::CheckJoin(const std::string& address, const std::string& token_hash) {
  PICKET_ASSIGN(membership, member_.ReadMembership());
  const std::set<std::string> masters = Masters(membership);
  if (masters.contains(address)) {
    if (EntryOf(membership, address).token_hash() == token_hash) return {};
    return Fail(AddressInUse("the group already has a master at " + address, address));
  }
  if (masters.size() >= MasterList::kMax) {
    return Fail(Error(Code::kQuotaExceeded, fmt::format("the group has {} masters, which is the limit: {}",
                                                        masters.size(), fmt::join(masters, ", ")))
                    .WithNextStep("remove one with 'picket cluster remove'"));
  }
  if (!etcd_.options().etcd_managed) return {};
  if (etcd_.members().empty() || etcd_.members().front().id == 0) {
    return Fail(Code::kWaitingFor, "the active master has not read the list of etcd's members yet");
  }
  if (EtcdMemberOf(address)) return Fail(AddressInUse("the removal of " + address + " has not finished", address));
  return CheckCanGrow(etcd_.members());
}

Task<Status> GroupChanges::Admit(std::string address, std::string token_hash, Batch batch) {
  PICKET_CO_ASSIGN(membership, member_.ReadMembership());
  RecordedMaster& entry = EntryOf(membership, address);
  std::optional<proto::SecurityState> state;
  if (entry.removed()) {
    // A serial is the time of issue, so the revocation would also cover a new master whose clock is behind.
    state = principals_.state();
    EraseFromField(state->mutable_revoked(), [&address](const auto& revocation) {
      return revocation.role() == proto::Principal::MASTER && revocation.name() == address;
    });
  }
  entry.set_removed(false);
  entry.set_token_hash(std::move(token_hash));
  co_return co_await Commit(std::move(membership), std::move(batch), std::move(state));
}

Task<Status> GroupChanges::PromoteLearner() {
  const EtcdMember* const learner = FindLearner(etcd_.members());
  if (learner == nullptr) co_return Status();
  if (const std::string problem = ProblemOfLearner(*learner); !problem.empty()) {
    co_return Fail(Error(Code::kWaitingFor, "another master has not finished joining: " + problem)
                       .WithNextStep("finish that join, or undo it with 'picket cluster remove'"));
  }
  PICKET_CO_ASSIGN(at, Voter());
  co_return co_await Apply("promote the learner at " + learner->Location(), etcd_.admin().Promote(at, learner->id));
}

Task<Status> GroupChanges::MakeRoomForLearner() {
  PICKET_CO_TRY(CheckCanGrow(etcd_.members()));
  const EtcdMember* const learner = FindLearner(etcd_.members());
  if (learner == nullptr || learner->started() || env_.Now() - learner_requested_ < kAbandonedAfter) {
    co_return co_await PromoteLearner();
  }
  PICKET_CO_ASSIGN(at, Voter());
  co_return co_await Apply("remove the abandoned learner at " + learner->Location(),
                           etcd_.admin().Remove(at, learner->id));
}

Task<Status> GroupChanges::RecordPeerUrl(std::string address, std::string peer_url) {
  const FifoLock::Ticket turn = co_await security_.turn().Lock();
  PICKET_CO_ASSIGN(membership, member_.ReadMembership());
  for (RecordedMaster& entry : *membership.mutable_masters()) {
    if (entry.etcd_peer_url() == peer_url) entry.clear_etcd_peer_url();
  }
  EntryOf(membership, address).set_etcd_peer_url(std::move(peer_url));
  co_return co_await Commit(std::move(membership), Batch(), std::nullopt);
}

Task<Status> GroupChanges::AddEtcdMember(std::string address, std::string peer_url,
                                         proto::JoinClusterResponse* response) {
  if (!etcd_.options().etcd_managed) co_return Fail(Code::kInvalidArgument, "Picket does not manage this group's etcd");
  const FifoLock::Ticket turn = co_await changing_.Lock();
  if (roster_.IsRemoved(address)) co_return Fail(Code::kConflict, "the master at " + address + " has been removed");
  PICKET_CO_TRY(co_await etcd_.Refresh());
  if (!EtcdMemberOf(address)) {
    for (const EtcdMember& other : etcd_.members()) {
      if (other.peer_url != peer_url || !other.started()) continue;
      co_return Fail(AddressInUse("another master's etcd member is at " + peer_url, other.name));
    }
    PICKET_CO_TRY(co_await MakeRoomForLearner());
    PICKET_CO_TRY(co_await RecordPeerUrl(address, peer_url));
    PICKET_CO_ASSIGN(at, Voter());
    learner_requested_ = env_.Now();
    PICKET_CO_TRY(co_await Apply("add a learner at " + peer_url, etcd_.admin().AddLearner(at, peer_url)));
  }
  const auto own = EtcdMemberOf(address);
  if (!own) co_return Fail(Code::kWaitingFor, "etcd does not list the learner at " + peer_url + " yet");
  if (own->peer_url != peer_url) {
    co_return Fail(AddressInUse(fmt::format("the etcd member of {} is at {}", address, own->peer_url), address));
  }
  if (!own->started()) learner_requested_ = env_.Now();
  std::vector<std::string> cluster = {address + "=" + peer_url};
  for (const EtcdMember& other : etcd_.members()) {
    if (other.id != own->id && other.started()) cluster.push_back(other.name + "=" + other.peer_url);
  }
  response->set_etcd_member(own->id);
  response->set_etcd_member_started(own->started());
  response->set_etcd_initial_cluster(fmt::format("{}", fmt::join(cluster, ",")));
  response->set_etcd_quota(etcd_.options().etcd_quota);
  co_return Status();
}

Task<Status> GroupChanges::RecordRemoval(std::string address) {
  const FifoLock::Ticket turn = co_await security_.turn().Lock();
  PICKET_CO_ASSIGN(membership, member_.ReadMembership());
  auto& masters = *membership.mutable_masters();
  if (std::cmp_greater_equal(std::ranges::count_if(masters, &RecordedMaster::removed), kMaxRemoved)) {
    masters.erase(std::ranges::find_if(masters, &RecordedMaster::removed));
  }
  RecordedMaster& entry = EntryOf(membership, address);
  entry.set_removed(true);
  if (const auto member = EtcdMemberOf(address)) entry.set_etcd_peer_url(member->peer_url);

  proto::SecurityState state = principals_.state();
  EraseFromField(state.mutable_masters(), [&address](const std::string& master) { return master == address; });
  proto::SecurityState::Revocation* const revocation = state.add_revoked();
  revocation->set_role(proto::Principal::MASTER);
  revocation->set_name(address);
  revocation->set_last_serial(authority_.NextSerial());
  revocation->set_forget_ns(principals_.ReadAges().stamp_ns() + (authority_.lifetime() + 24h).count());
  Batch batch;
  PICKET_CO_TRY(invitations_.ClosePlacesOf(address, &batch));
  co_return co_await Commit(std::move(membership), std::move(batch), std::move(state));
}

Task<Status> GroupChanges::RemoveEtcdMember(std::string address) {
  PICKET_CO_TRY(co_await etcd_.Refresh());  // after which this master no longer uses that member
  const auto leaving = EtcdMemberOf(address);
  if (!leaving || !roster_.IsRemoved(address)) co_return Status();
  PICKET_CO_TRY(CheckQuorumWithout(etcd_.members(), *leaving));
  PICKET_CO_ASSIGN(at, Voter(leaving->id));
  if (leaving->leader) {  // an election could take longer than the masters' lease
    const uint64_t successor = FindHealthyVoter(etcd_.members(), leaving->id)->id;
    PICKET_CO_TRY(
        co_await Apply("move its leader to " + at.ToString(), etcd_.admin().MoveLeader(leaving->address, successor)));
  }
  co_return co_await Apply("remove the member at " + leaving->Location(), etcd_.admin().Remove(at, leaving->id));
}

Task<Status> GroupChanges::Remove(std::string address, bool dry_run, proto::MachineAdminResponse* response) {
  const FifoLock::Ticket turn = co_await changing_.Lock();
  const bool managed = etcd_.options().etcd_managed;
  if (managed) PICKET_CO_TRY(co_await etcd_.Refresh());
  PICKET_CO_ASSIGN(membership, member_.ReadMembership());
  std::set<std::string> masters = Masters(membership);
  const bool known_to_ca = std::ranges::count(principals_.state().masters(), address) > 0;
  if (masters.erase(address) == 0 && !known_to_ca && !roster_.IsRemoved(address)) {
    co_return Fail(Error(Code::kNotFound, "the group has no master at " + Printable(Abbreviated(address)))
                       .WithNextStep(fmt::format("give one of {}; a chunkserver leaves with 'picket server "
                                                 "decommission', and a gateway with 'picket gateway forget'",
                                                 fmt::join(masters, ", "))));
  }
  if (address == roster_.self() && !roster_.BestStandby()) {
    co_return Fail(Error(Code::kConflict, "no standby is ready to take over from the master at " + address)
                       .WithNextStep("first start or add another master; see 'picket cluster status'"));
  }
  const auto leaving = EtcdMemberOf(address);
  if (leaving) {
    PICKET_CO_TRY(CheckQuorumWithout(etcd_.members(), *leaving));
    response->set_etcd_member(leaving->peer_url);
  } else if (roster_.IsRemoved(address)) {  // a retry gets the same answer
    response->set_etcd_member(EntryOf(membership, address).etcd_peer_url());
  }
  size_t working = 0;
  for (const std::string& master : masters) {
    if (master != roster_.self() && !roster_.others().contains(master)) {
      response->add_warnings("the master at " + master + " has not finished joining, and does not count");
      continue;
    }
    response->add_masters(master);
    if (const std::string problem = ProblemOfMaster(master); problem.empty()) {
      ++working;
    } else {
      response->add_warnings(problem);
    }
  }
  if (!managed) {
    response->add_warnings("Picket does not manage this etcd; if that machine has a member, remove it with etcdctl");
  } else if (working < 3) {
    response->add_warnings("with fewer than three working masters, the loss of one machine can stop the cluster");
  }
  if (dry_run) co_return Status();
  if (address == roster_.self()) co_return Fail(member_.ResignForRemoval());

  if (!roster_.IsRemoved(address)) {
    if (leaving && FindHealthyVoter(etcd_.members(), leaving->id) == nullptr) PICKET_CO_TRY(co_await PromoteLearner());
    const bool running = ProblemOfMaster(address).empty();
    PICKET_CO_TRY(co_await RecordRemoval(address));
    // It may be reading the journal, and so its removal, through its own etcd member.
    if (running && leaving) co_await env_.Sleep(MemberRoster::kPeriod);
  }
  if (leaving) co_return co_await RemoveEtcdMember(address);
  co_return Status();
}

Task<Status> GroupChanges::RecordMove(std::string from) {
  const FifoLock::Ticket turn = co_await security_.turn().Lock();
  std::string to = from;
  for (size_t i = 0; i < MasterList::kMax && roster_.moves().contains(to); ++i) to = roster_.moves().at(to).to;
  if (to == from) co_return Status();
  PICKET_CO_ASSIGN(membership, member_.ReadMembership());
  auto& masters = *membership.mutable_masters();
  const auto is_moved = [&from](const RecordedMaster& entry) { return entry.address() == from && !entry.removed(); };
  if (std::ranges::any_of(masters, is_moved) || std::ranges::count(principals_.state().masters(), from) > 0) {
    if (const auto old = std::ranges::find_if(masters, is_moved); old != masters.end()) {
      const std::string token_hash = old->token_hash();
      masters.erase(old);
      EntryOf(membership, to).set_token_hash(token_hash);
    }
    proto::SecurityState state = principals_.state();
    EraseFromField(state.mutable_masters(), [&from](const std::string& master) { return master == from; });
    PICKET_CO_TRY(co_await Commit(std::move(membership), Batch(), std::move(state)));
    PICKET_LOG(env_, kInfo, "the master at {} has moved to {}", from, to);
  }
  co_return co_await member_.DeleteMove(std::move(from));
}

Task<Status> GroupChanges::Reconcile() {
  const FifoLock::Ticket turn = co_await changing_.Lock();
  if (!roster_.moves().empty()) PICKET_CO_TRY(co_await RecordMove(roster_.moves().begin()->first));
  if (!etcd_.options().etcd_managed) co_return Status();
  PICKET_CO_ASSIGN(membership, member_.ReadMembership());
  for (const RecordedMaster& entry : membership.masters()) {
    if (entry.removed() && EtcdMemberOf(entry.address())) PICKET_CO_TRY(co_await RemoveEtcdMember(entry.address()));
  }
  const EtcdMember* const learner = FindLearner(etcd_.members());
  if (learner == nullptr || !WantsAnotherVoter(etcd_.members()) || !ProblemOfLearner(*learner).empty()) {
    co_return Status();
  }
  PICKET_CO_TRY(co_await etcd_.Refresh());
  if (WantsAnotherVoter(etcd_.members())) co_return co_await PromoteLearner();
  co_return Status();
}

void GroupChanges::AddTasks(TaskRunner* tasks) {
  // It gives etcd the recorded membership, and etcd's quorum may need that while the store is read-only.
  tasks->Add({.name = "the change of the group's members",
              .effect = TaskEffect::kPublishes,
              .duty = MasterDuty::kSecurity,
              .interval = EtcdMonitor::kPeriod / 2,
              .starts_at_once = true,
              .step = [this](const TaskContext&) { return IdleAfter(Reconcile()); }});
}

}  // namespace picket
