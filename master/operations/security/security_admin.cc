#include "master/operations/security/security_admin.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/obs/log.h"
#include "common/security/kept_revocations.h"
#include "common/security/sealed_keys.h"
#include "master/metadata/store/age_clock.h"
#include "master/metadata/txn/load_rows.h"

namespace picket {
namespace {

using SecurityMode = proto::SecurityState;

constexpr Nanos kPlaintextWindow = 24h;

Error NotYet(std::string why) {
  return Error(Code::kConflict, std::move(why)).WithNextStep("see 'picket admin security status'");
}

}  // namespace

SecurityAdmin::SecurityAdmin(Env& env, MetaStore& store, DutyHandle duty, const SecurityView& view,
                             CertificateAuthority& authority, Principals& principals, CertificateService& certificates,
                             ServerTable& servers, const KnownServers& known, Serving& serving, Options options)
    : env_(env),
      store_(store),
      duty_(duty),
      view_(view),
      authority_(authority),
      principals_(principals),
      certificates_(certificates),
      servers_(servers),
      known_(known),
      serving_(serving),
      options_(std::move(options)),
      turn_(env),
      rotation_(env, authority, principals,
                {.commit = [this](proto::SecurityState state) { return Commit(Batch(), {}, std::move(state)); },
                 .waiting_for = [this] { return WaitingFor(); },
                 .members = options_.members,
                 .secret = &certificates.secret()}) {
  principals_.RereadAfterFailures();
}

Task<Status> SecurityAdmin::Load() {
  PICKET_CO_TRY(co_await LoadInSteps(&env_, &principals_));
  const std::string path = authority_.Path(kBootstrapFile);
  const auto bytes = co_await ReadFile(&env_.fs(), path);
  if (!bytes && bytes.error().code != Code::kNotFound) co_return Fail(bytes.error());
  if (bytes) {
    proto::SecurityBootstrap bootstrap;
    if (!bootstrap.ParseFromString(*bytes) || bootstrap.state().mode() == SecurityMode::OFF) {
      co_return Fail(
          Error(Code::kCorrupt, path + " is corrupt").WithNextStep("repeat 'picket-master init' or 'new-ca'"));
    }
    // After `new-ca`, revocations and settings stay, but not the mode of an older backup.
    proto::SecurityState state =
        principals_.state().mode() == SecurityMode::OFF ? bootstrap.state() : principals_.state();
    if (std::ranges::count(state.authorities(), bootstrap.state().signing(), &proto::SecurityState::Authority::id) ==
        0) {
      SetUnsavedAuthority(bootstrap.state().signing(), &state);
    }
    *state.mutable_authorities() = bootstrap.state().authorities();
    state.set_signing(bootstrap.state().signing());
    state.clear_signing_for_clients();
    state.set_mode(bootstrap.state().mode());
    for (proto::Principal& user : *bootstrap.mutable_principals()) KeepKnownFacts(state, &user);
    PICKET_CO_ASSIGN(revision,
                     principals_.Stage(Batch(), {bootstrap.principals().begin(), bootstrap.principals().end()}, state));
    PICKET_CO_TRY(co_await store_.Durable(revision));
    imported_ = true;
  }
  if (principals_.state().mode() == SecurityMode::OFF && authority_.saved_state().mode() != SecurityMode::OFF) {
    co_return Fail(Error(Code::kConflict, authority_.Path(kSecurityStateFile) +
                                              " says that this cluster uses TLS, but its "
                                              "metadata are from before that")
                       .WithNextStep("restore a newer backup, or run 'picket-master new-ca'"));
  }
  co_return authority_.CheckKeys(principals_.state());
}

Task<Status> SecurityAdmin::Begin() {
  if (imported_) {
    PICKET_CO_TRY(co_await env_.fs().Unlink(authority_.Path(kBootstrapFile)));
    PICKET_CO_TRY(co_await env_.fs().SyncDir(authority_.dir()));
  }
  if (principals_.state().mode() == SecurityMode::OFFERED) {
    env_.Log(
        LogLevel::kWarning,
        "TLS is offered but not required, so anybody can connect as any user; see 'picket admin security require'");
  }
  for (const auto& entry : principals_.state().authorities()) {
    const auto issuer = authority_.WithKey(entry);
    if (const Status apart = issuer ? authority_.CheckApartFromEtcd(*issuer) : Status(); !apart) {
      PICKET_LOG(env_, kWarning, "security: CA {} is unsafe: {}; give etcd a CA of its own", entry.id().substr(0, 16),
                 apart.error().message);
    }
  }
  co_return Publish();
}

Status SecurityAdmin::Publish() {
  serving_.SetSecurity(principals_.state().number(), principals_.state().SerializeAsString());
  return authority_.Adopt(principals_.state());
}

// REQUIRES: the turn.
Task<Status> SecurityAdmin::Commit(Batch batch, std::vector<proto::Principal> principals,
                                   std::optional<proto::SecurityState> state) {
  const bool changes_state = state.has_value();
  PICKET_CO_ASSIGN(revision, principals_.Stage(std::move(batch), principals, std::move(state)));
  PICKET_CO_TRY(co_await store_.Durable(revision));
  co_return changes_state ? Publish() : Status();
}

Task<Status> SecurityAdmin::NoteRemovedKey(uint32_t number, int64_t issued_ms) {
  const FifoLock::Ticket turn = co_await turn_.Lock();
  if (WasRemoved(principals_.state(), number, issued_ms)) co_return Status();
  proto::SecurityState removal;
  proto::SecurityState::RemovedKey& key = *removal.add_removed_keys();
  key.set_number(number);
  key.set_issued_ms(issued_ms);
  key.set_removed_ns(store_.age_clock().Read().stamp_ns());
  proto::SecurityState state = principals_.state();
  KeepRemovedKeys(removal, &state);
  co_return co_await Commit(Batch(), {}, std::move(state));
}

void SecurityAdmin::Register(RpcServer* server) {
  server->HandleWhole<proto::SECURITY_ADMIN>([this](RpcRequest request) { return Serve(std::move(request)); });
  server->HandleWhole<proto::ENABLE_SECURITY>([this](RpcRequest request) { return Enable(std::move(request)); });
}

Task<Result<RpcReply>> SecurityAdmin::Enable(RpcRequest raw) {
  const auto& request = raw.As<proto::CertificateRequest>();
  const FifoLock::Ticket turn = co_await turn_.Lock();
  const proto::Principal* const known = principals_.Find(Role::kUser, request.name());
  proto::Principal user = known != nullptr ? *known : proto::Principal();
  if (view_.required() || user.revoked()) {
    co_return Fail(Error(Code::kPermissionDenied, "the cluster secret no longer gives this user a certificate")
                       .WithNextStep("ask for an invitation, or run 'picket-master credentials' on the master"));
  }
  user.set_role(proto::Principal::USER);
  user.set_name(request.name());
  user.set_superuser(true);
  if (user.groups().empty()) *user.mutable_groups() = request.groups();
  if (user.groups().empty()) user.add_groups(request.name());
  PICKET_CO_TRY(CheckPrincipal(user));
  if (view_.off()) {
    if (options_.members_without) {
      co_return Fail(
          Error(Code::kUnsupported, "security cannot be enabled on a group of masters")
              .WithNextStep("dissolve the group, enable security on the single master, and create the group again"));
    }
    std::vector<proto::Principal> enrolling = {user};
    for (const auto& [id, server] : servers_.all()) {
      proto::Principal& chunkserver = enrolling.emplace_back();
      chunkserver.set_role(proto::Principal::CHUNKSERVER);
      chunkserver.set_name(ToString(id));
      if (pki::IsAddress(server.endpoint.host)) chunkserver.add_addresses(server.endpoint.host);
    }
    PICKET_CO_ASSIGN(authority, co_await rotation_.NextAuthority(std::move(enrolling)));
    PICKET_CO_TRY(co_await authority_.SaveKey(authority));
    proto::SecurityState state;
    state.set_mode(SecurityMode::ENROLLING);
    SetOnlyAuthority(authority, &state);
    PICKET_CO_TRY(co_await Commit(Batch(), std::vector{user}, std::move(state)));
    env_.Log(LogLevel::kInfo, "security is being enabled: the chunkservers enrol");
  }
  co_return co_await certificates_.Certify(Batch(), std::move(user), request.public_key(), raw.method);
}

Task<Result<RpcReply>> SecurityAdmin::Serve(RpcRequest raw) {
  const auto& request = raw.As<Request>();
  const FifoLock::Ticket turn = co_await turn_.Lock();
  const PeerIdentity* const peer = raw.identity.get();
  const proto::Principal* const caller = peer != nullptr ? principals_.Find(peer->role, peer->name) : nullptr;
  const bool open = request.action() == Request::STATUS && !view_.required();
  if (!open && view_.off()) {
    co_return Fail(
        Error(Code::kUnsupported, "this cluster does not use TLS").WithNextStep("see 'picket admin security enable'"));
  }
  // The certificate may have been revoked while the request waited for its turn.
  if (peer != nullptr) PICKET_CO_TRY(view_.CheckNotRevoked(*peer));
  const bool privileged = open || (caller != nullptr && IsSuperuser(*caller)) || PICKET_MUTANT(security_superuser);
  if (!privileged && !InvitesSelf(request, peer)) {
    co_return Fail(Error(Code::kPermissionDenied, "only a superuser who has logged in may manage users and security")
                       .WithNextStep("see who you are with 'picket whoami'"));
  }
  Response response;
  PICKET_CO_TRY(co_await Act(request, peer, &response));
  const auto action = request.action();
  if (action != Request::STATUS && action != Request::LIST && action != Request::IMPORT && peer != nullptr) {
    PICKET_LOG(env_, kInfo, "security: {} {} by user '{}'", Request::Action_Name(request.action()),
               Abbreviated(request.principal().name()), peer->name);
  }
  if (privileged) Describe(&response);
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return RpcReply(response.SerializeAsString(), Payload());
}

Task<Status> SecurityAdmin::Act(Request request, const PeerIdentity* caller, Response* response) {
  if (caller != nullptr) PICKET_CO_TRY(CheckSuperuserRemains(request, *caller));
  proto::SecurityState state = principals_.state();
  switch (request.action()) {
    case Request::STATUS:
      co_return Status();
    case Request::LIST:
      List(request, response);
      co_return Status();
    case Request::ADD:
    case Request::INVITE:
    case Request::INVITE_MANY:
      // A standby that has only just started must be in the invitation too.
      if (options_.refresh_masters) co_await options_.refresh_masters();
      co_return co_await Invite(request, InvitesSelf(request, caller), response);
    case Request::MODIFY:
      co_return co_await Modify(std::move(request), response);
    case Request::IMPORT:
      co_return co_await Import(std::move(request), response);
    case Request::REVOKE:
      co_return co_await Revoke(std::move(request));
    case Request::REQUIRE:
      co_return co_await Require(request.force());
    case Request::ROTATE_CA:
    case Request::REPLACE_LEAKED_CA:
      co_return co_await rotation_.Rotate(request.request_id(), request.action() == Request::REPLACE_LEAKED_CA);
    case Request::CONFIRM_KEY:
      co_return co_await rotation_.ConfirmSaved(
          {request.saved_authorities().begin(), request.saved_authorities().end()});
    case Request::RETIRE_CA:
      co_return co_await rotation_.Retire(request.force());
    case Request::SET_PROTECTION:
      state.set_clear_payloads(request.clear_payloads());
      co_return co_await Commit(Batch(), {}, std::move(state));
    default:
      co_return Fail(Code::kUnsupported, "this master does not know that action; upgrade it");
  }
}

Task<Status> SecurityAdmin::Require(bool force) {
  proto::SecurityState state = principals_.state();
  if (state.mode() == SecurityMode::REQUIRED) co_return Status();
  if (state.mode() != SecurityMode::OFFERED) co_return Fail(NotYet("the chunkservers are still enrolling"));
  // Servers confirm the last change with their next heartbeat.
  for (const Mono end = env_.Now() + CaRotation::kConfirmTimeout;
       !force && !WaitingFor().empty() && env_.Now() < end;) {
    co_await env_.Sleep(CaRotation::kPollPeriod);
  }
  Response status;
  Describe(&status);
  std::vector<std::string> users;
  for (const auto& use : status.plaintext()) users.push_back(fmt::format("'{}' from {}", use.user(), use.host()));
  // Both are named at once, because --force overrides both.
  std::vector<std::string> obstacles;
  if (!users.empty() && !PICKET_MUTANT(require_waits)) {
    obstacles.push_back("these have connected without TLS in the last day: " + AbbreviatedList(users));
  }
  if (const auto absent = AbsentChunkservers(); !absent.empty() && !PICKET_MUTANT(require_waits_for_absent)) {
    obstacles.push_back("these chunkservers may not have switched to TLS: " + AbbreviatedList(absent));
  }
  if (!force && !obstacles.empty()) {
    co_return Fail(
        Error(Code::kConflict, fmt::format("{}", fmt::join(obstacles, "; ")))
            .WithNextStep(
                "have users log in and start the servers; --force shuts out the rest until they are invited"));
  }
  if (!force && !status.waiting_for().empty())
    co_return Fail(NotYet("not every server has enrolled: " + AbbreviatedList(WaitingFor())));
  state.set_mode(SecurityMode::REQUIRED);
  co_return co_await Commit(Batch(), {}, std::move(state));
}

// Those that have not confirmed the current state, including the ones that are down.
std::vector<std::string> SecurityAdmin::AbsentChunkservers() const {
  std::vector<std::string> absent;
  for (const auto& [id, known] : known_.all()) {
    const proto::Principal* const principal = principals_.Find(Role::kChunkserver, ToString(id));
    if (principal != nullptr && principal->revoked()) continue;
    const Server* const server = servers_.Find(id);
    if (server == nullptr) {
      absent.push_back(ToString(id));
    } else if (server->security != principals_.state().number()) {
      absent.push_back(fmt::format("{} at {}", ToString(id), server->endpoint.ToString()));
    }
  }
  return absent;
}

std::vector<std::string> SecurityAdmin::WaitingFor() const {
  if (view_.off()) return {};
  const uint64_t number = principals_.state().number();
  std::vector<std::string> waiting =
      options_.members_without ? options_.members_without(number) : std::vector<std::string>();
  for (const auto& [id, server] : servers_.all()) {
    const proto::Principal* const principal = principals_.Find(Role::kChunkserver, ToString(id));
    const bool gone = servers_.LivenessOf(server) == Liveness::kDead || (principal != nullptr && principal->revoked());
    if (!gone && server.security != number) waiting.push_back(server.endpoint.ToString());
  }
  for (const auto& [id, server] : known_.all()) {
    if (servers_.Find(id) == nullptr && env_.Now() < servers_.complete_by()) waiting.push_back(ToString(id));
  }
  return waiting;
}

void SecurityAdmin::Describe(Response* response) const {
  const proto::SecurityState& state = principals_.state();
  response->set_mode(state.mode());
  response->set_clear_payloads(state.clear_payloads());
  for (const auto& authority : state.authorities()) {
    Response::AuthorityStatus* const out = response->add_authorities();
    out->set_id(authority.id());
    out->set_expires_ns(pki::Inspect(authority.certificate()).value_or(pki::CertificateFacts()).identity.expires_ns);
    out->set_signing(authority.id() == SigningAuthority(state, Role::kUser));
    for (std::string& holder : rotation_.Pending(authority)) out->add_holders(std::move(holder));
  }
  for (std::string& server : WaitingFor()) response->add_waiting_for(std::move(server));
  for (const auto& [who, when] : principals_.plaintext()) {
    if (env_.Now() - when >= kPlaintextWindow) continue;
    Response::PlaintextUse* const use = response->add_plaintext();
    use->set_user(WithValidUtf8(who.first));
    use->set_host(who.second);
    use->set_seconds_ago(static_cast<uint64_t>((env_.Now() - when) / 1s));
  }
}

Task<Status> SecurityAdmin::FinishEnrolling() {
  if (principals_.state().mode() != SecurityMode::ENROLLING) co_return Status();
  if (!WaitingFor().empty() && !PICKET_MUTANT(security_waits_for_servers)) co_return Status();
  proto::SecurityState state = principals_.state();
  state.set_mode(SecurityMode::OFFERED);
  PICKET_CO_TRY(co_await Commit(Batch(), {}, std::move(state)));
  // Until now nobody could have used TLS. Servers switch at their next heartbeat.
  principals_.ForgetPlaintext();
  env_.Log(LogLevel::kInfo, "security: the mode is OFFERED");
  co_return Status();
}

void SecurityAdmin::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "CA rotation",
              .effect = TaskEffect::kKeepsRecords,
              .duty = MasterDuty::kSecurity,
              .interval = CaRotation::kPollPeriod,
              .starts_at_once = true,
              .step = [this](const TaskContext&) { return Step(); }});
}

StepResult SecurityAdmin::Step() {
  if (view_.state().authorities().empty()) co_return NextStep::Idle();
  const FifoLock::Ticket turn = co_await turn_.Lock();
  PICKET_CO_TRY(co_await FinishEnrolling());
  PICKET_CO_TRY(co_await rotation_.Advance());
  PICKET_CO_TRY(co_await ImportSuperuserGrant());
  co_return NextStep::Idle();
}

std::string SecurityAdmin::ReasonToEnd(const SessionTable::Session& session) const {
  if (view_.off() || PICKET_MUTANT(revocation_ends_sessions)) return "";
  const char* reason = "";
  for (const SessionTable::Holder& holder : session.holders) {
    const proto::Principal* const user = holder.user ? principals_.Find(Role::kUser, holder.user->name()) : nullptr;
    if (user != nullptr ? !user->revoked() : !view_.required()) return "";
    reason = user != nullptr ? "its user has been revoked" : "it was opened without TLS, which is now required";
  }
  return reason;
}

std::string SecurityAdmin::ReasonToDetach(const record::Attachment& attachment) const {
  if (view_.off() || PICKET_MUTANT(revocation_detaches)) return "";
  if (attachment.role() == record::Attachment::PLAINTEXT) {
    return view_.required() ? "it was made without TLS, which is now required" : "";
  }
  const Role role = attachment.role() == record::Attachment::HOST ? Role::kHost : Role::kUser;
  const proto::Principal* const row = principals_.Find(role, attachment.principal());
  return row == nullptr || row->revoked() ? fmt::format("its {} has been revoked", RoleName(role)) : "";
}

}  // namespace picket
