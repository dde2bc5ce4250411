// The RPCs and metrics of a Member.
#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/rpc/error_proto.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/txn/history.h"
#include "master/operations/group/group_service.h"
#include "master/operations/group/member.h"

namespace picket {
namespace {

constexpr Nanos kLongestAwaitActive = 10s;

}  // namespace

void Member::Register(RpcServer* server) {
  options_.authority->Register(server);
  server->HandleAtOnce<proto::HELLO>([this](const auto&) { return Hello(); });
  server->HandleOrdered<proto::AWAIT_ACTIVE>([this](const RpcRequest& raw, Responder responder) {
    const auto& request = raw.As<proto::AwaitActiveRequest>();
    const Nanos wait = std::min<Nanos>(std::chrono::milliseconds(request.wait_ms()), kLongestAwaitActive);
    reachability_.NoteAwaitActive(raw);
    env_.Spawn(AwaitActive(wait, std::move(responder)));
  });
  server->HandleAtOnce<proto::GROUP_STATUS>([this](const auto& request) {
    if (request.look_now() && !std::exchange(look_now_, true)) wake_.NotifyAll();
    return Result<proto::GroupStatusResponse>(GroupStatus());
  });
}

void Member::RegisterTerm(const Active& active) {
  active.server.HandleOrdered<proto::FAILOVER>([this, active](const RpcRequest& raw, Responder responder) {
    env_.Spawn(Failover(active, std::move(raw.As<proto::FailoverRequest>()), std::move(responder)));
  });
  active.server.Handle<proto::MEMBER_COPY>(
      [this, backups = &active.backups](auto request, Mono) { return Copy(backups, std::move(request)); });
}

Status Member::CheckActive() const {
  if (active_) return term_->CheckTenure();
  const std::string holder = elected_ ? options_.address : follower_.view().value_or(JournalView()).seat.address();
  Error error(Code::kNotActive, "the master at " + options_.address);
  if (elected_) {
    error.message += " is taking over";
  } else if (const auto problem = Problem()) {
    error.message += " is a standby with a problem: " + problem->message;
    error.next_step = problem->next_step;
  } else {
    error.message += " is a standby";
  }
  // After a restart, etcd still names this master until its earlier lease has run out.
  if (!elected_ && holder == options_.address) {
    error.message += "; no master has taken over since it was last active";
    return Fail(std::move(error));
  }
  return Fail(std::move(error).WithHolder(holder));
}

proto::HelloResponse Member::Hello() const {
  const proto::EpochId seen = follower_.view().value_or(JournalView()).head.epoch();
  proto::HelloResponse hello = MasterHello(secret_, elected_ ? term_->epoch() : Epoch{seen.number(), seen.nonce()});
  if (const Status active = CheckActive(); !active) ToProto(active.error(), hello.mutable_not_active());
  if (active_) hello.set_timeline(store_.activations().back().timeline());
  hello.add_members(options_.address);
  for (const auto& [address, member] : roster_.others()) hello.add_members(address);
  return hello;
}

// A standby that takes over closes the connection instead. The response passes no tenure check, so it is composed and
// sent in one step.
Task<> Member::AwaitActive(Nanos wait, Responder responder) {
  if (wait > 0ns && !CheckActive()) {
    if (active_) {
      (void)co_await term_->changed().WaitFor(wait);
    } else {
      co_await env_.Sleep(wait);
    }
  }
  responder.Reply(Result<proto::HelloResponse>(Hello()));
}

uint64_t Member::JournalRevision() const {
  return elected_ ? term_->revision() : follower_.view().value_or(JournalView()).head.revision();
}

proto::GroupStatusResponse Member::GroupStatus() const {
  proto::GroupStatusResponse status;
  status.set_group(options_.id);
  status.set_cluster(secret_.cluster);
  status.set_crc(store_.applied().crc);
  status.set_wall_ns(env_.WallNanos());
  status.set_process(roster_.process());
  if (!takeover_.from().empty()) *status.mutable_takeover() = takeover_;
  if (trimmer_ != nullptr) status.set_etcd_used_bytes(trimmer_->used_bytes());
  etcd_.Describe(&status);
  status.set_scrub_failure(Printable(options_.scrubber->Describe()));
  status.set_scrub_delay(options_.scrubber->DescribeDelay());
  if (options_.encryption != nullptr) *status.mutable_encryption() = options_.encryption->Report();
  for (const auto& trouble : options_.authority->health().Troubles()) status.add_task_troubles(Printable(trouble.text));
  for (const std::string& warning : journal_.endpoints().warnings()) status.add_warnings(warning);
  if (elected_ && term_->slowness())
    status.add_warnings(term_->slowness()->message + "; " + term_->slowness()->next_step);
  const auto describe = [this](proto::GroupStatusResponse::Member* out, const std::string& address, uint64_t applied) {
    out->set_address(address);
    out->set_applied(applied);
    out->set_lag(JournalRevision() - std::min(JournalRevision(), applied));
  };
  proto::GroupStatusResponse::Member& self = *status.mutable_self();
  describe(&self, options_.address, store_.applied().revision);
  const Status active = CheckActive();
  self.set_role(active ? "active" : "standby");
  self.set_epoch(Hello().epoch().number());
  self.set_software(PICKET_VERSION);
  if (const auto problem = active_ && !active ? active.error() : Problem()) self.set_problem(problem->ToString());
  if (active_ && !active_->serving.Check()) self.set_problem(active_->serving.Describe());
  *status.add_members() = self;

  const std::string holder = elected_ ? "" : follower_.view().value_or(JournalView()).seat.address();
  for (const auto& [address, member] : roster_.others()) {
    proto::GroupStatusResponse::Member* const out = status.add_members();
    describe(out, address, member.row.applied());
    out->set_role(!roster_.IsLive(member) ? "unreachable" : address == holder ? "active" : "standby");
    out->set_software(member.row.software());
    if (member.row.has_problem()) out->set_problem(FromProto(member.row.problem()).ToString());
  }
  std::sort(status.mutable_members()->pointer_begin(), status.mutable_members()->pointer_end(),
            [](const auto* a, const auto* b) { return a->address() < b->address(); });
  return status;
}

Result<std::string> Member::ChooseSuccessor(const Namespace& names, const proto::FailoverRequest& request) const {
  PICKET_TRY(CheckAccess(names, request));
  if (request.to() == options_.address || (request.epoch() != 0 && request.epoch() < term_->epoch().number))
    return options_.address;
  std::string to = request.to().empty() ? roster_.BestStandby().value_or("") : request.to();
  const auto member = roster_.others().find(to);
  const char* const step = "see 'picket admin masters'";
  if (to.empty()) return Fail(Error(Code::kConflict, "no standby is ready to take over").WithNextStep(step));
  if (member == roster_.others().end()) {
    return Fail(
        Error(Code::kNotFound, Printable(Abbreviated(to)) + " is not a member of the group").WithNextStep(step));
  }
  if (!roster_.IsFit(member->second)) {
    const std::string why =
        roster_.IsLive(member->second) ? member->second.row.problem().message() : "it is unreachable";
    return Fail(
        Error(Code::kConflict, fmt::format("the master at {} cannot take over: {}", to, why)).WithNextStep(step));
  }
  return to;
}

Task<> Member::Failover(Active active, proto::FailoverRequest request, Responder responder) {
  auto to = ChooseSuccessor(active.names, request);
  // Mounts can return their leases only while this master serves.
  if (to && *to != options_.address && !PICKET_MUTANT(name_leases_asked_back)) {
    co_await active.end_name_leases();
    const Status tenure = term_->CheckTenure();
    to = tenure ? ChooseSuccessor(active.names, request) : Fail(tenure.error());
  }
  Result<proto::FailoverResponse> response;
  if (to) {
    response->set_successor(*to);
  } else {
    response = Fail(to.error());
  }
  if (to && *to != options_.address) {
    successor_ = *to;
    const std::string reason = fmt::format("it has resigned in favour of {} at the request of user '{}'", *to,
                                           Printable(Abbreviated(request.caller().user())));
    term_->End(Error(Code::kNotActive, reason).WithHolder(*to));
  }
  responder.Reply(response);
}

Task<Result<proto::MetadataBackupResponse>> Member::Copy(BackupService* backups, proto::MemberCopyRequest request) {
  if (request.group() != options_.id) {
    co_return Fail(Code::kWrongCluster, fmt::format("this master is in group {}, not in {}", options_.id,
                                                    Printable(Abbreviated(request.group()))));
  }
  const proto::EpochMark& at = request.position();
  if (request.log()) {  // the member applies only what continues its own log
    PICKET_CO_ASSIGN(entries, co_await catch_up_.After(at.revision()));
    proto::MetadataBackupResponse page;
    page.set_piece(entries.SerializeAsString());
    page.set_log_mac(LogEntriesMac(secret_, options_.id, page.piece()));
    co_return page;
  }
  const SeenMark seen{Epoch{at.epoch().number(), at.epoch().nonce()}, at.revision()};
  // The copy would overwrite the only trace of what the journal has lost (I156).
  if (!JudgeHistory(store_.activations(), store_.durable_revision(), seen) && !PICKET_MUTANT(copy_checks_history)) {
    co_return Fail(
        Error(Code::kHistoryLost, fmt::format("the group's history lacks revision {} of epoch {}, which this "
                                              "master has applied",
                                              seen.revision, seen.epoch.number))
            .WithNextStep("etcd was restored: stop all masters, and decide on which one to run "
                          "'picket-master group create --anew true'"));
  }
  catch_up_.NoteCopying(request.offset());
  proto::MetadataBackupRequest piece;
  piece.set_backup(request.backup());
  piece.set_offset(request.offset());
  co_return co_await backups->NextPiece(std::move(piece));
}

void Member::Measure(MetricsPage* page) const {
  const proto::GroupStatusResponse status = GroupStatus();
  page->Gauge("picket_group_active", "1 on the master that serves, 0 on a standby.", CheckActive() ? 1 : 0);
  page->Gauge("picket_group_lag_revisions", "Revisions of the journal that this master has not applied.",
              static_cast<double>(status.self().lag()));
  for (const char* role : {"active", "standby", "unreachable"}) {
    const auto count = std::ranges::count(status.members(), role, &proto::GroupStatusResponse::Member::role);
    page->Gauge("picket_group_members", "Members of the group, as this master sees them.", static_cast<double>(count),
                {{"role", role}});
  }
  page->Gauge("picket_group_hot_replicas", "Replicas that chunkservers have reported to this master as a standby.",
              static_cast<double>(hot_.replica_count()));
  page->Gauge("picket_group_etcd_ignored_members", "Addresses in `etcd` that belong to a separate etcd cluster.",
              static_cast<double>(journal_.endpoints().warnings().size()));
  if (trimmer_ == nullptr) return;
  page->Gauge("picket_group_unapplied_bytes", "Bytes that are in the journal and not yet in the local database.",
              static_cast<double>(store_.unapplied_bytes()));
  page->Gauge("picket_group_catch_up_bytes", "Bytes of changes that are kept for members that copy the metadata.",
              static_cast<double>(catch_up_.bytes()));
  page->Gauge("picket_group_etcd_used_bytes", "Bytes in use in etcd's database.",
              static_cast<double>(trimmer_->used_bytes()));
  page->Histogram("picket_group_append_seconds", "Latency of appends to the journal.", term_->appends());
  page->Counter("picket_group_tenure_lapses_total",
                "Times that this term could not serve because etcd did not confirm it.",
                static_cast<double>(term_->lapses()));
}

Result<std::string> Member::Health() const {
  if (elected_) PICKET_TRY(CheckActive());
  if (const auto problem = Problem()) return Fail(*problem);
  if (!follower_.view()) return Fail(Code::kUnavailable, "starting");
  return "standby";
}

}  // namespace picket
