#include "master/operations/group/member.h"

#include <fmt/format.h>

#include "common/base/mutation.h"
#include "common/base/release.h"
#include "common/base/shell_word.h"
#include "common/identity/data_dir.h"
#include "common/identity/server_proof.h"
#include "common/obs/log.h"
#include "common/obs/units.h"
#include "common/rpc/error_proto.h"
#include "common/rpc/methods.h"
#include "common/rpc/release_rule.h"
#include "master/metadata/database/meta_database.h"
#include "master/metadata/store/keys.h"
#include "master/metadata/txn/metadata_room.h"
#include "master/operations/gate/caller_gate.h"
#include "master/operations/group/recent_failures.h"

namespace picket {
namespace {

constexpr Nanos kLongestLook = 250ms;  // between two reads of the journal
constexpr Nanos kMendPause = 2s;
constexpr Nanos kFlushPatience = 10s;
constexpr Nanos kLeavePatience = 5s;
constexpr Nanos kActivationPatience = 5s;

proto::GroupStatusResponse::Takeover DescribeTakeover(const JournalView& view, Mono now) {
  proto::GroupStatusResponse::Takeover takeover;
  takeover.set_from(view.seat.address());
  takeover.set_epoch(view.seat.epoch().number());
  if (view.head.state() == proto::GroupHead::RESIGNED) {
    takeover.set_cause(view.head.reason().empty() ? "it resigned" : view.head.reason());
  } else {
    takeover.set_cause(fmt::format("it did not renew its lease in etcd for {:.1f} s",
                                   std::chrono::duration<double>(now - view.unchanged_since).count()));
  }
  return takeover;
}

// Of two members whose releases are too far apart, the one that is not active exits.
Status CheckReleaseOfActive(const MemberRoster& roster, const JournalView& view) {
  const auto active = roster.others().find(view.seat.address());
  if (active == roster.others().end() || !roster.IsLive(active->second)) return {};
  const uint32_t release = ReleaseOf(active->second.row.software()).value_or(kRelease);
  return CheckRelease(proto::MEMBER_COPY, kRelease, ServerKind::kMaster, release);
}

}  // namespace

Member::Member(Env& env, MetaStore& store, const ClusterSecret& secret, SecurityView& security, Options options)
    : env_(env),
      store_(store),
      secret_(secret),
      options_(std::move(options)),
      journal_(env, options_.group, secret, options_.id),
      follower_(env, journal_, store),
      roster_(env, journal_, options_.address, /*forgets=*/!options_.group.etcd_managed),
      etcd_(env, options_.group, journal_, roster_, EtcdFiles(options_.dir)),
      election_(env, options_.group, roster_, options_.id),
      hot_(env, options_.report_age),
      catch_up_(env, store, options_.dir),
      wake_(env),
      standby_server_(env),
      standby_gate_(env, security, standby_server_, ServerKind::kMaster) {}

Status Member::Start(Status opened) {
  if (!opened && opened.error().code != Code::kCorrupt && !IsDiskFailure(opened.error().code)) return opened;
  opened_ = std::move(opened);
  if (const auto& credentials = options_.group.etcd_credentials; credentials && options_.group.etcd_managed) {
    const std::string host = ParseEndpoint(options_.address).value_or(Endpoint()).host;
    if (!pki::Names(credentials->identity, host)) {
      return Fail(Error(Code::kInvalidArgument, etcd_.files().identity + " is not for a master at " + host)
                      .WithNextStep("advertise the address with which this master joined; to change it, run "
                                    "'picket cluster change-address'"));
    }
    env_.Spawn(KeepEtcdIdentity(&env_, etcd_.files(), host, options_.authority->lifetime(), credentials));
  }
  Register(&standby_server_);
  standby_server_.HandleAtOnce<proto::STANDBY_REPORT>(
      [this](const auto& report) -> Result<proto::StandbyReportResponse> {
        PICKET_TRY(hot_.Take(report));
        return {};
      });
  const auto admit_peer = [this](const RpcRequest& r) -> Status {
    PICKET_TRY(standby_gate_.Admit(r));
    if (r.method == proto::STANDBY_REPORT)
      return VerifyServerProof(secret_, r.method, r.body, r.payload.buffer().view());
    return MethodRule::Of(r.method).Has(MethodRule::kOnStandby) ? Status() : CheckActive();
  };
  standby_server_.SetGate(admit_peer, CheckReporter);
  PICKET_TRY(standby_server_.Start(options_.listen));
  PICKET_LOG(env_, kInfo, "the master of cluster {} stands by at {} in group {}, at revision {}", secret_.cluster,
             options_.address, options_.id, store_.applied().revision);
  probe_.emplace(env_, MasterProbeOptions(options_.dir, secret_.cluster),
                 [this](const DirectoryProbe::Finding& finding) { NoteDirectory(finding); });
  env_.Spawn(Publish());
  env_.Spawn(Run());
  if (options_.group.etcd_admin) env_.Spawn(etcd_.Run());
  return {};
}

Task<> Member::Run() {
  if (co_await FollowUntilElected()) co_await Lead();
  ended_ = true;
  wake_.NotifyAll();
  if (leaving_) co_return;
  if (displaced_) {
    options_.quit(*displaced_);
  } else if (problem_ && (removed_ || problem_->code == Code::kUnsupported)) {
    options_.quit(*problem_);
  } else {
    options_.restart();
  }
}

std::optional<Error> Member::Problem() const {
  if (problem_) return problem_;
  if (roster_.HasTwin() && !PICKET_MUTANT(twin_noticed)) {
    return Error(Code::kConflict, "another running master advertises " + options_.address + " too")
        .WithNextStep("give each master its own address in `advertise` or `listen`");
  }
  if (activating_since_ && term_->ended()) return term_->ended();
  return term_ != nullptr && !elected_ && term_->trouble() ? term_->trouble() : DiskProblem();
}

void Member::SetProblem(std::optional<Error> problem) {
  if (problem && (!problem_ || problem_->code != problem->code)) PICKET_LOG(env_, kError, "{}", problem->ToString());
  if (!problem && problem_) env_.Log(LogLevel::kInfo, "this master follows the journal again");
  problem_ = std::move(problem);
}

// Returns false if this life must end.
Task<bool> Member::FollowUntilElected() {
  while (!leaving_ && !displaced_) {
    look_now_ = false;
    Status followed = opened_ ? store_.CheckReadable() : opened_;
    if (followed) followed = co_await follower_.CatchUp();
    const JournalView view = follower_.view().value_or(JournalView());
    if (view.head.state() == proto::GroupHead::CLOSED) {
      problem_ = Error(Code::kUnsupported, fmt::format("group {} has been dissolved or replaced", options_.id))
                     .WithNextStep(
                         "move this directory away, and join the new group if there is one; if 'picket-master group "
                         "dissolve' or 'create --anew' was interrupted here, run it again; to go back to this "
                         "directory and give up all later changes, run either with --accept-loss");
      co_return false;
    }
    if (followed) followed = ApplyRemovals();
    if (followed) followed = CheckReleaseOfActive(roster_, view);
    // Only a member that has caught up can take over, so it cannot miss its removal (I301).
    removed_ = followed && roster_.IsRemoved(options_.address) && !PICKET_MUTANT(removed_master_exits);
    if (removed_) {
      problem_ = Error(Code::kInvalidArgument, "the master at " + options_.address + " has been removed from its group")
                     .WithNextStep("erase " + options_.dir +
                                   ", which holds the cluster's keys; joining again needs a new invitation");
      co_return false;
    }
    if (followed) {
      caught_up_with_ = view.head.epoch();
      if (roster_.known() && election_.ShouldAskPeers(view)) {
        co_await election_.AskPeers(view);
        continue;
      }
      followed = election_.CheckPeers(view);
      if (followed) followed = options_.authority->CheckKeys();
    }
    Nanos pause = std::min(options_.group.retry_period, kLongestLook);
    if (followed) {
      SetProblem(std::nullopt);
      const Nanos left = election_.StandAt(view, follower_.troubled_at(), !DiskProblem()) - env_.Now();
      if (left <= 0ns && roster_.known() && !leaving_ && co_await Stand(view)) co_return true;
      if (left > 0ns) pause = std::min(pause, left);
    } else if (!co_await Mend(std::move(followed).error())) {
      co_return false;
    }
    if (!look_now_) (void)co_await wake_.WaitFor(pause);
  }
  co_return false;
}

// For a member whose metadata are corrupt, or too old for the journal.
std::string Member::WayOn(Code code) const {
  const std::string wait = fmt::format(
      "it {}is replaced by a copy from the active master, as soon as there is one; if all other masters are lost for "
      "good, stop this one and ",
      code == Code::kCompacted ? "gets the missing changes or " : "");
  if (code == Code::kCorrupt) return wait + "restore the newest backup with 'picket-master restore'";
  return fmt::format("{}give up the later changes with 'picket-master group create --anew --accept-loss --dir {}{}'",
                     wait, ShellWord(options_.dir), options_.group.etcd_flags);
}

// Returns false if this life must end.
Task<bool> Member::Mend(Error error) {
  const Code code = error.code;
  if (code == Code::kCorrupt || code == Code::kCompacted) error.next_step = WayOn(code);
  const bool refused_before = code == Code::kCompacted && problem_ && problem_->code == Code::kHistoryLost;
  if (!refused_before) SetProblem(std::move(error));
  if (code == Code::kUnsupported) co_return false;
  if (IsDiskFailure(code)) {
    (void)co_await wake_.WaitFor(kMendPause);
    co_return false;
  }
  if (code != Code::kCompacted && code != Code::kCorrupt) co_return true;

  proto::MemberCopyRequest request;
  request.set_group(options_.id);
  if (code == Code::kCompacted && store_.Stand()) {  // which reads the activations
    request.mutable_position()->mutable_epoch()->set_number(store_.activations().back().epoch());
    request.mutable_position()->mutable_epoch()->set_nonce(store_.activations().back().nonce());
    request.mutable_position()->set_revision(store_.applied().revision);
  }
  (void)co_await follower_.Look();
  const auto active = ParseEndpoint(follower_.view().value_or(JournalView()).seat.address());
  if (active && active->ToString() != options_.address) {
    if (request.has_position()) {
      const Result<bool> followed = co_await FollowKeptEntries(*active, request);
      if (!followed || *followed) co_return followed.has_value();
    }
    const Status copied = co_await options_.fetch_copy(*active, request);
    if (copied) {
      env_.Reached("member_copied");
      PICKET_LOG(env_, kInfo, "the metadata have been copied from the master at {}", active->ToString());
      co_return false;
    }
    if (copied.error().code == Code::kHistoryLost) SetProblem(copied.error());
    PICKET_LOG(env_, kDebug, "the metadata were not copied: {}", copied.error().ToString());
  }
  (void)co_await wake_.WaitFor(kMendPause);
  co_return true;
}

// Returns whether it has applied any. After an error the store must be opened anew.
Task<Result<bool>> Member::FollowKeptEntries(Endpoint active, proto::MemberCopyRequest request) {
  const uint64_t start = store_.applied().revision;
  // It goes on to the head that it has last seen. By then the journal may have the next entry again.
  while (!leaving_ && store_.applied().revision < JournalRevision()) {
    request.mutable_position()->set_revision(store_.applied().revision);
    auto entries = co_await options_.fetch_log(active, request);
    if (!entries || entries->empty()) break;
    const Status followed = co_await store_.Follow(std::move(*entries));
    if (!followed && followed.error().code == Code::kHistoryLost) break;  // the request for a copy will judge that
    PICKET_CO_TRY(followed);
  }
  if (store_.applied().revision == start) co_return false;
  env_.Reached("member_followed_kept_entries");
  PICKET_LOG(env_, kInfo, "revisions {} to {} have come from the master at {}", start + 1, store_.applied().revision,
             active.ToString());
  co_return true;
}

Task<bool> Member::Stand(JournalView view) {
  auto candidacy = store_.Stand();
  if (!candidacy) {
    opened_ = Fail(candidacy.error());
    co_return false;
  }
  term_ = std::make_unique<Term>(env_, options_.group, journal_);
  elected_ = co_await term_->TakeOver(view, options_.address, *candidacy);
  if (!elected_) co_return false;
  takeover_ = DescribeTakeover(view, env_.Now());
  *takeover_.mutable_failures_ns() = RecentFailures(view.seat, view.head, env_.WallNanos());
  reachability_.BeginTerm(takeover_.cause());
  const bool resigned = view.head.state() == proto::GroupHead::RESIGNED;
  PICKET_LOG(env_, kInfo, "this master takes over in epoch {}{}", candidacy->epoch.number,
             view.seat.address().empty()
                 ? ""
                 : fmt::format(": {} {}", view.seat.address(), resigned ? "has resigned" : "is silent"));
  env_.Spawn(term_->Run());
  activating_since_ = env_.Now();
  Status begun = co_await store_.Follow(std::vector{std::move(candidacy->entry.bytes)});
  activating_since_.reset();
  if (begun) begun = store_.BeginTerm(term_.get());
  if (begun) begun = co_await options_.begin_term();
  if (!begun) {
    term_->End(std::move(begun).error());
  }
  co_return true;
}

Task<> Member::Lead() {
  trimmer_ = std::make_unique<JournalTrimmer>(env_, options_.group, journal_, *term_, roster_, store_);
  env_.Spawn(trimmer_->Run());
  if (leaving_) term_->End(Error(Code::kUnavailable, "it is stopping"));
  while (!term_->ended()) co_await term_->changed().Wait();
  const Error reason = term_->ended().value_or(Error());
  const bool planned = leaving_ || successor_;
  env_.Log(planned ? LogLevel::kInfo : LogLevel::kError, "this master's term is over: " + reason.message);
  if (active_) active_->serving.SetLapsed(true);
  if (reason.code != Code::kStaleEpoch && reason.code != Code::kHistoryLost) {
    if (active_ && !PICKET_MUTANT(name_resign_waits)) co_await active_->end_name_leases();
    const std::string successor = successor_ ? *successor_ : roster_.BestStandby().value_or("");
    co_await term_->Resign(successor);
    if (!successor.empty()) (void)co_await election_.Ask(successor, /*look_now=*/true);
  }
  if (active_) active_->server.Stop();
  // If etcd has lost acknowledged entries, this log is the evidence.
  if (!PICKET_MUTANT(apply_before_exit)) (void)co_await store_.AwaitApplied(kFlushPatience);
  if (!active_ && !leaving_) co_await env_.Sleep(options_.group.lease_duration);  // it could not begin: others go first
}

Task<> Member::Leave() {
  leaving_ = true;
  wake_.NotifyAll();
  if (!elected_) co_return;
  term_->End(Error(Code::kUnavailable, "it is stopping"));
  for (const Mono end = env_.Now() + kLeavePatience; !ended_ && env_.Now() < end;) {
    (void)co_await wake_.WaitFor(end - env_.Now());
  }
}

Task<> Member::Publish() {
  // A hung disk must not silence the row, so its space is measured by a task of its own.
  struct Disk {
    static Task<> Watch(Member* self) {
      for (;; co_await self->env_.Sleep(MemberRoster::kPeriod)) {
        const auto space = co_await self->env_.fs().Space(self->options_.dir);
        self->disk_problem_.reset();
        if (!space || space->free_bytes >= self->options_.disk_reserve) continue;
        self->disk_problem_ =
            Error(Code::kNoSpace, fmt::format("its disk is full: {} are free in {}",
                                              FormatSizeRounded(space->free_bytes), self->options_.dir));
      }
    }
  };
  env_.Spawn(Disk::Watch(this));
  for (;;) {
    proto::GroupMember row;
    row.set_software(PICKET_VERSION);
    row.set_format(kMasterFormat);
    row.set_security(options_.authority->complete_state());
    row.set_applied(store_.applied().revision);
    *row.mutable_epoch() = caught_up_with_;
    *row.mutable_callers() = reachability_.Callers(hot_.CountReportersSince(env_.Now() - Reachability::kMemory));
    if (const auto problem = opened_ ? Problem() : opened_.error()) ToProto(*problem, row.mutable_problem());
    const bool first = !roster_.known();
    (void)co_await roster_.Exchange(std::move(row), CheckActive().has_value());
    if (first && roster_.known()) wake_.NotifyAll();
    Supervise();
    hot_.DropSilent();
    if (roster_.HasTwin()) co_await LeaveAddressToTwin();
    co_await env_.Sleep(MemberRoster::kPeriod);
  }
}

// Of two masters that advertise one address, the one that cannot be reached there exits.
Task<> Member::LeaveAddressToTwin() {
  const auto there = co_await election_.Ask(options_.address, /*look_now=*/false);
  if (!there || there->group() != options_.id || there->process() == roster_.process()) co_return;
  if (PICKET_MUTANT(twin_exits)) co_return;
  displaced_ = Error(Code::kInvalidArgument, fmt::format("this master listens on {} and advertises {}, where another "
                                                         "master of its group answers",
                                                         options_.listen.ToString(), options_.address))
                   .WithNextStep("set `advertise` to this master's own address");
  if (elected_) term_->End(*displaced_);
  wake_.NotifyAll();
}

void Member::NoteDirectory(const DirectoryProbe::Finding& finding) {
  if (directory_gone_) return;
  directory_gone_ = finding.fault == DirectoryProbe::Fault::kGone;
  const bool known = directory_problem_.has_value();
  directory_problem_ = MasterDirectoryProblem(options_.dir, finding);
  if (directory_problem_ && !known) env_.Log(LogLevel::kError, directory_problem_->ToString());
}

Task<> Member::RefreshStandbys() {
  auto addresses = co_await roster_.ReadOtherAddresses();
  if (addresses && active_) active_->serving.SetStandbys(std::move(*addresses));
}

std::string Member::MembershipKey() { return std::string(keys::kSecurity) + 'm'; }

Result<proto::GroupMembership> Member::ReadMembership() const {
  const auto database = store_.database();
  if (!database) return Fail(Code::kUnavailable, "the metadata are not open");
  PICKET_ASSIGN(row, active_ ? store_.Get(MembershipKey()) : database->Get(MembershipKey()));
  proto::GroupMembership membership;
  if (row && !membership.ParseFromString(*row)) {
    return Fail(Code::kCorrupt, "the list of masters in the metadata does not parse");
  }
  if (membership.group() != options_.id) membership.Clear();
  membership.set_group(options_.id);
  return membership;
}

Status Member::ApplyRemovals() {
  PICKET_ASSIGN(membership, ReadMembership());
  std::set<std::string> removed;
  for (const auto& master : membership.masters()) {
    if (master.removed()) removed.insert(master.address());
  }
  roster_.SetRemoved(std::move(removed));
  if (active_) active_->serving.SetStandbys(roster_.OtherAddresses());
  return {};
}

Error Member::ResignForRemoval() {
  successor_ = roster_.BestStandby().value();
  Error reason = Error(Code::kNotActive, "it has resigned in favour of " + *successor_ + " in order to be removed")
                     .WithHolder(*successor_);
  term_->End(reason);
  return reason;
}

void Member::ResignIfUnreachable() {
  const ServerTable& servers = active_->tables.servers;
  const size_t live = std::ranges::count_if(
      servers.all(), [&](const auto& entry) { return servers.LivenessOf(entry.second) == Liveness::kLive; });
  const auto resignation = reachability_.Judge(roster_, live, term_->CheckTenure().has_value());
  if (!resignation) return;
  PICKET_LOG(env_, kError, "this master resigns: {}; check the routes and firewalls to {}", resignation->reason,
             options_.address);
  successor_ = resignation->successor;
  term_->End(Error(Code::kNotActive, resignation->reason).WithHolder(resignation->successor));
}

// The active master's look at itself and at the other members.
void Member::Supervise() {
  // Renewals need no disk, so without this a master whose disk hangs would keep the seat and never serve.
  if (activating_since_ && env_.Now() - *activating_since_ >= kActivationPatience && roster_.BestStandby() &&
      !term_->ended()) {
    const Error hung(Code::kIoError, fmt::format("a write to {} has not ended within {}", options_.dir,
                                                 FormatDuration(kActivationPatience)));
    PICKET_LOG(env_, kError, "{}: this master leaves the seat to a standby", hung.message);
    term_->End(hung);
  }
  if (!active_) return;
  active_->serving.SetStandbys(roster_.OtherAddresses());
  hot_.DropIfObsolete(active_->tables);
  ResignIfUnreachable();
  const Status readable = store_.CheckReadable();
  if (const auto problem = readable ? DiskProblem() : readable.error(); problem && roster_.BestStandby())
    term_->End(*problem);
  if (directory_gone_) {  // its open files would still take changes, but no later start would find them
    active_->serving.SetFull(true);
    store_.SetFull(directory_problem_);
  }
  const auto adopted = store_.Get(keys::Counter(keys::kAdoptedEpoch));
  if (adopted && *adopted && store_.durable_revision() == store_.revision()) {
    term_->End(Error(Code::kUnavailable, "an operator's adoption takes effect in the next term"));
  }
  for (const auto& [address, member] : roster_.others()) {
    const bool ahead =
        roster_.IsLive(member) && member.row.problem().code() == static_cast<uint32_t>(Code::kHistoryLost);
    if (!ahead || !active_->serving.Check() || PICKET_MUTANT(peer_history_lost)) continue;
    Error finding = FromProto(member.row.problem());
    finding.message = fmt::format("the master at {} reports: {}", address, finding.message);
    PICKET_LOG(env_, kError, "{}; granting, creating and deleting stop", finding.ToString());
    active_->serving.HistoryLost(std::move(finding));
  }
}

void Member::Attach(const Active& active) {
  active_.emplace(active);
  hot_.BeginTerm(active.tables);
  active.serving.SetStandbys(roster_.OtherAddresses());
  const auto complete = [this, tables = active.tables](const ChunkRow& chunk, proto::ChunkLocation* location) {
    return hot_.Complete(tables, chunk, location);
  };
  active.chunks.SetLocationHook(complete);
  if (active.fragments != nullptr) active.fragments->SetLocationHook(complete);
  term_->OnTenure([active](bool has) {
    active.serving.SetLapsed(!has);
    if (has && !PICKET_MUTANT(sessions_outlast_outage)) active.sessions.RenewAll();
    // Clients whose mutations wait for etcd ask again, and learn why.
    if (!has) active.server.CloseConnections();
  });
  term_->OnAppended([this](const JournalEntry& entry) { catch_up_.Add(entry); });
  term_->SetHasSuccessor([this] { return roster_.BestStandby().has_value(); });
  active.server.SetReplyGuard(term_.get());
  Register(&active.server);
  RegisterTerm(active);
  StopListening();
}

}  // namespace picket
