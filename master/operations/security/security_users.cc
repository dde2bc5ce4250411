// SecurityAdmin's actions on principals.
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/obs/log.h"
#include "master/metadata/store/age_clock.h"
#include "master/operations/security/delegation_table.h"
#include "master/operations/security/impersonation.h"
#include "master/operations/security/security_admin.h"
#include "master/operations/security/user_changes.h"

namespace picket {
namespace {

constexpr size_t kInvitationSecretBytes = 32;
constexpr Nanos kSuperuserGrantLifetime = 1h;
constexpr int kMaxSelfInvitations = 16;  // of one user within their lifetime
constexpr int kMaxImportsPerRequest = 250;
constexpr int kPrincipalsListed = 500;
constexpr size_t kPrincipalsListedBytes = 1 << 20;

std::string RoleAndName(const proto::Principal& principal) {
  return fmt::format("{} '{}'", RoleName(RoleOf(principal.role())), Printable(Abbreviated(principal.name())));
}

Status CheckManagedRole(const proto::Principal& principal) {
  if (principal.role() >= proto::Principal::USER && principal.role() <= proto::Principal::CHUNKSERVER) return {};
  return Fail(Code::kInvalidArgument, "the role must be user, host, monitor or chunkserver");
}

Error NoSuchPrincipal(const proto::Principal& principal) {
  return Error(Code::kNotFound, "there is no " + RoleAndName(principal)).WithNextStep("see 'picket user ls'");
}

Status CheckActive(const proto::Principal* known, const proto::Principal& named) {
  if (known == nullptr) return Fail(NoSuchPrincipal(named));
  if (!known->revoked()) return {};
  return Fail(Error(Code::kConflict, RoleAndName(named) + " has been revoked")
                  .WithNextStep("'picket user add' admits it again"));
}

}  // namespace

bool SecurityAdmin::IsSuperuser(const proto::Principal& principal) {
  return principal.role() == proto::Principal::USER && !principal.revoked() && principal.superuser();
}

// I238. The caller is a superuser who can log in, so only a request about the caller can remove the last one.
Status SecurityAdmin::CheckSuperuserRemains(const Request& request, const PeerIdentity& caller) const {
  const proto::Principal& target = request.principal();
  const bool revokes = request.action() == Request::REVOKE;
  const bool demotes =
      (request.action() == Request::ADD && !target.superuser()) ||
      (request.action() == Request::MODIFY && request.change().has_superuser() && !request.change().superuser());
  if (!(revokes || demotes) || RoleOf(target.role()) != caller.role || target.name() != caller.name) return {};
  if (request.force() || PICKET_MUTANT(superuser_remains)) return {};
  const bool whole = demotes || request.serial() == 0;
  bool caller_renewed = false;
  for (const auto& [key, principal] : principals_.all()) {
    const bool own = principal.name() == caller.name;
    if (!IsSuperuser(principal) || (own && whole)) continue;
    for (const auto& certificate : principal.certificates()) {
      if (own && certificate.serial() == caller.serial) caller_renewed = certificate.renewed();
      const PeerIdentity holder{.role = Role::kUser,
                                .name = principal.name(),
                                .serial = certificate.serial(),
                                .issuer = certificate.issuer()};
      const bool usable = !StandsForUnlisted(certificate) && !certificate.renewed() &&
                          certificate.expires_ns() > env_.WallNanos() && view_.CheckNotRevoked(holder);
      if (usable && !(own && certificate.serial() == request.serial())) return {};
    }
  }
  // Certificates from `picket-master credentials` are not listed.
  if (!whole && request.serial() != caller.serial && !caller_renewed) return {};
  return Fail(Error(Code::kConflict, RoleAndName(target) + " is the only superuser who can log in" +
                                         (whole ? "" : ", and has no other certificate"))
                  .WithNextStep("first have a superuser log in with a new invitation"));
}

// A command that runs without the master cannot see its users. One that exists keeps its groups, and those of its
// certificates that are of a CA in `state`.
void SecurityAdmin::KeepKnownFacts(const proto::SecurityState& state, proto::Principal* user) const {
  const proto::Principal* const known = principals_.Find(RoleOf(user->role()), user->name());
  if (known == nullptr) return;
  *user->mutable_groups() = known->groups();
  const auto added = std::exchange(*user->mutable_certificates(), {});
  for (const auto& certificate : known->certificates()) {
    const bool trusted =
        std::ranges::count(state.authorities(), certificate.issuer(), &proto::SecurityState::Authority::id) > 0;
    const bool repeated = std::ranges::count(added, certificate.serial(), &proto::Principal::Certificate::serial) > 0;
    if (trusted && !repeated) *user->add_certificates() = certificate;
  }
  user->mutable_certificates()->MergeFrom(added);
}

// Applies what `picket-master credentials --make-superuser` has left. A grant expires, because one in a standby's
// directory must not take effect at some later failover.
Task<Status> SecurityAdmin::ImportSuperuserGrant() {
  const std::string path = authority_.Path(kSuperuserGrantFile);
  const auto bytes = co_await ReadFile(&env_.fs(), path);
  if (!bytes) co_return bytes.error().code == Code::kNotFound ? Status() : Fail(bytes.error());
  PICKET_CO_TRY(co_await env_.fs().Unlink(path));
  PICKET_CO_TRY(co_await env_.fs().SyncDir(authority_.dir()));
  proto::Principal grant;
  const auto oldest_serial = static_cast<uint64_t>(env_.WallNanos() - kSuperuserGrantLifetime.count());
  if (!grant.ParseFromString(*bytes) || grant.certificates().empty() ||
      grant.certificates(0).serial() < oldest_serial) {
    co_return Fail(Code::kInvalidArgument, path + " was ignored, because it is damaged or more than an hour old");
  }
  KeepKnownFacts(principals_.state(), &grant);
  grant.set_superuser(true);
  PICKET_CO_TRY(co_await Commit(Batch(), std::vector{grant}, std::nullopt));
  PICKET_LOG(env_, kWarning, "security: {} was made a superuser by 'picket-master credentials'", RoleAndName(grant));
  co_return Status();
}

// I284. No salt is made meanwhile, and the caller stages the host's row without a further suspension, so the host
// cannot get the new keys. `after` is null if the host loses all its users.
Task<Status> SecurityAdmin::EndKeysLostByHost(proto::Principal before, const proto::Principal* after) {
  if (before.role() != proto::Principal::HOST || before.revoked() || PICKET_MUTANT(delegation_host_reset)) {
    co_return Status();
  }
  const auto is_lost = [&](const std::string& name) {
    const proto::Principal* const user = principals_.Find(Role::kUser, name);
    return user != nullptr && CheckHostActsFor(before, *user) && (after == nullptr || !CheckHostActsFor(*after, *user));
  };
  DelegationTable table(env_, store_, duty_, principals_);
  principals_.SetHostChanging(true);
  Status removed = co_await table.RemoveSalts(is_lost);
  principals_.SetHostChanging(false);
  co_return removed;
}

// The last step before `wanted` is committed.
Task<Status> SecurityAdmin::PrepareAttributes(proto::Principal wanted, bool keep_tokens) {
  PICKET_CO_TRY(CheckTypedAddresses(wanted));
  PICKET_CO_TRY(CheckProxyNetworks(wanted));
  PICKET_CO_TRY(authority_.CheckNames(wanted));
  const proto::Principal* const known = principals_.Find(RoleOf(wanted.role()), wanted.name());
  if (known == nullptr || keep_tokens) co_return Status();
  co_return co_await EndKeysLostByHost(*known, &wanted);
}

Task<Status> SecurityAdmin::Modify(Request request, Response* response) {
  const proto::Principal& named = request.principal();
  if (named.role() != proto::Principal::USER && named.role() != proto::Principal::HOST) {
    co_return Fail(Code::kInvalidArgument, "only users and hosts have attributes to modify");
  }
  const proto::Principal* const known = principals_.Find(RoleOf(named.role()), named.name());
  PICKET_CO_TRY(CheckActive(known, named));
  PICKET_CO_ASSIGN(wanted, ModifiedPrincipal(*known, request.change()));
  PICKET_CO_TRY(CheckPrincipal(wanted));
  PICKET_CO_TRY(co_await PrepareAttributes(wanted, request.keep_tokens()));
  *response->add_principals() = wanted;
  co_return co_await Commit(Batch(), std::vector{wanted}, std::nullopt);
}

Task<Status> SecurityAdmin::Import(Request request, Response* response) {
  if (request.imports_size() > kMaxImportsPerRequest) {
    co_return Fail(Code::kInvalidArgument, fmt::format("a request can import at most {} users", kMaxImportsPerRequest));
  }
  PICKET_CO_ASSIGN(invitations, ReadInvitations(store_));
  std::set<std::string> invited;
  for (const auto& [key, row] : invitations) invited.insert(row.name());

  std::vector<proto::Principal> changed;
  std::vector<Request> revocations;
  size_t count = principals_.all().size();
  for (const proto::ImportedUser& user : request.imports()) {
    UserImport plan = PlanUserImport(principals_.Find(Role::kUser, user.name()), user, count >= Principals::kMax);
    proto::ImportedUser& result = *response->add_imports();
    result.set_name(user.name());
    result.set_outcome(plan.outcome);
    result.set_reason(plan.reason);
    if (plan.outcome == proto::ImportedUser::ADDED) ++count;
    if (plan.row.name().empty()) continue;
    // Most imported users never log in, and need none of the limited entries in the security state.
    if (plan.row.revoked() && (!plan.row.certificates().empty() || invited.contains(user.name()))) {
      *revocations.emplace_back().mutable_principal() = std::move(plan.row);
    } else {
      changed.push_back(std::move(plan.row));
    }
  }
  if (request.preview_import() || (changed.empty() && revocations.empty())) co_return Status();
  if (!changed.empty()) PICKET_CO_TRY(co_await Commit(Batch(), changed, std::nullopt));
  for (const Request& revocation : revocations) PICKET_CO_TRY(co_await Revoke(revocation));
  PICKET_LOG(env_, kInfo, "security: an import has changed {} users", changed.size() + revocations.size());
  co_return Status();
}

bool SecurityAdmin::InvitesSelf(const Request& request, const PeerIdentity* caller) {
  return request.action() == Request::INVITE && caller != nullptr && caller->role == Role::kUser &&
         request.principal().role() == proto::Principal::USER && request.principal().name() == caller->name;
}

Task<Status> SecurityAdmin::Invite(Request request, bool self_made, Response* response) {
  proto::Principal wanted = request.principal();
  PICKET_CO_TRY(CheckManagedRole(wanted));
  const bool chunkserver = wanted.role() == proto::Principal::CHUNKSERVER;
  if (!chunkserver || !wanted.name().empty()) PICKET_CO_TRY(CheckPrincipal(wanted));
  const proto::Principal* const known = principals_.Find(RoleOf(wanted.role()), wanted.name());
  std::vector<proto::Principal> changed;
  if (chunkserver) {  // its row is made when it enrols
    if (known != nullptr) changed.emplace_back(*known).set_revoked(false);
  } else if (request.action() == Request::ADD) {
    if (known == nullptr && principals_.all().size() >= Principals::kMax) {
      co_return Fail(Code::kQuotaExceeded,
                     fmt::format("this cluster has {} users and servers, which is its limit", Principals::kMax));
    }
    wanted.set_revoked(false);
    wanted.clear_certificates();
    if (wanted.role() == proto::Principal::USER && wanted.groups().empty()) wanted.add_groups(wanted.name());
    if (known != nullptr) *wanted.mutable_certificates() = known->certificates();
    changed.push_back(wanted);
  } else {
    PICKET_CO_TRY(CheckActive(known, wanted));
  }
  const bool reusable = request.action() == Request::INVITE_MANY;
  if (reusable) PICKET_CO_TRY(CheckMayShareInvitation(known != nullptr ? *known : wanted));

  PICKET_CO_ASSIGN(invitation, certificates_.BlankInvitation());
  invitation.set_secret(env_.RandomBytes(kInvitationSecretBytes));
  invitation.set_role(wanted.role());
  invitation.set_name(wanted.name());

  if (self_made && known != nullptr && !known->superuser()) {
    PICKET_CO_ASSIGN(rows, ReadInvitations(store_));
    const auto own_invitations = std::ranges::count_if(rows, [&](const auto& entry) {
      const proto::InvitationRow& row = entry.second;
      return row.expires_ns() > env_.WallNanos() && row.self_made() && row.name() == wanted.name();
    });
    if (own_invitations >= kMaxSelfInvitations) {
      co_return Fail(
          Error(Code::kQuotaExceeded, fmt::format("{} has made {} invitations in the last day, which is the limit",
                                                  RoleAndName(wanted), own_invitations))
              .WithNextStep("wait, or ask an administrator for an invitation"));
    }
  }
  Batch batch;
  proto::InvitationRow row;
  row.set_expires_ns(reusable ? INT64_MAX : env_.WallNanos() + kInvitationLifetime.count());
  row.set_self_made(self_made);
  row.set_reusable(reusable);
  PICKET_CO_TRY(certificates_.RecordInvitation(invitation, std::move(row), &batch));
  if (!chunkserver && request.action() == Request::ADD)
    PICKET_CO_TRY(co_await PrepareAttributes(wanted, request.keep_tokens()));
  PICKET_CO_TRY(co_await Commit(std::move(batch), changed, std::nullopt));
  response->set_invitation(FormatInvitation(invitation));
  if (const auto* const now = principals_.Find(RoleOf(wanted.role()), wanted.name()))
    *response->add_principals() = *now;
  co_return Status();
}

Task<Status> SecurityAdmin::Revoke(Request request) {
  PICKET_CO_TRY(CheckManagedRole(request.principal()));
  const Role role = RoleOf(request.principal().role());
  const proto::Principal* const known = principals_.Find(role, request.principal().name());
  if (known == nullptr) co_return Fail(NoSuchPrincipal(request.principal()));
  if (known->revoked()) co_return Status();
  proto::Principal principal = *known;
  const bool whole = request.serial() == 0;

  proto::SecurityState::Revocation revocation;
  revocation.set_role(principal.role());
  revocation.set_name(principal.name());
  revocation.set_first_serial(request.serial());
  revocation.set_last_serial(whole ? authority_.NextSerial() : request.serial());
  const AgeReading now = store_.age_clock().Read();
  int64_t last_expiry = now.stamp_ns() + authority_.lifetime().count();
  auto& certificates = *principal.mutable_certificates();
  for (const auto& certificate : certificates) {
    last_expiry = std::max(last_expiry, certificate.expires_ns());
    if (whole) revocation.set_last_serial(std::max(revocation.last_serial(), certificate.serial()));
  }
  // Expired certificates of these two roles can still be renewed.
  if (role != Role::kChunkserver && role != Role::kHost) revocation.set_forget_ns(last_expiry + Nanos(24h).count());

  PICKET_CO_ASSIGN(rows, ReadInvitations(store_));
  Batch batch;
  for (const auto& [key, row] : rows) {
    // A used one would give the revoked key another certificate, and so would one that its holder has made.
    const bool withdrawn = whole || !row.used_by().empty() || row.reusable() ||
                           (row.self_made() && !PICKET_MUTANT(self_invitation_withdrawn));
    if (!withdrawn || row.role() != principal.role() || row.name() != principal.name()) continue;
    if (whole || !row.reusable()) {
      batch.Remove(key);
    } else {  // its other keys go on (I1271)
      proto::InvitationRow ended = row;
      ended.clear_expires_ns();
      batch.Put(key, ended);
    }
  }
  if (whole) {
    principal.set_revoked(true);
    certificates.Clear();
  } else if (const auto one = std::ranges::find(certificates, request.serial(), &proto::Principal::Certificate::serial);
             one != certificates.end()) {
    certificates.erase(one);
  } else if (!view_.CheckNotRevoked({.role = role,
                                     .name = principal.name(),
                                     .serial = request.serial(),
                                     .issuer = view_.state().signing()})) {
    co_return Status();
  } else if (!request.force()) {
    co_return Fail(Error(Code::kNotFound, fmt::format("{} has no certificate {} that the master knows of",
                                                      RoleAndName(principal), request.serial()))
                       .WithNextStep("see 'picket user ls'; --force revokes that serial all the same"));
  }

  proto::SecurityState state = principals_.state();
  auto& revoked = *state.mutable_revoked();
  revoked.erase(
      std::remove_if(revoked.begin(), revoked.end(),
                     [now](const auto& old) { return old.forget_ns() != 0 && now.HasPassed(old.forget_ns()); }),
      revoked.end());
  if (revoked.size() >= kMaxRevocations) {
    co_return Fail(
        Error(Code::kQuotaExceeded, fmt::format("{} revocations are in force, which is the limit", revoked.size()))
            .WithNextStep("wait until some of the certificates have expired"));
  }
  *revoked.Add() = std::move(revocation);
  if (!request.keep_tokens()) PICKET_CO_TRY(co_await EndKeysLostByHost(*known, nullptr));
  PICKET_CO_TRY(co_await Commit(std::move(batch), std::vector{std::move(principal)}, std::move(state)));
  // It must get no new chunk while it is not yet silent for long enough to be suspect.
  if (uint64_t id = 0; role == Role::kChunkserver && FromHex(request.principal().name(), &id)) {
    if (Server* const server = servers_.Find(ServerId(id))) server->session = 0;
  }
  co_return Status();
}

void SecurityAdmin::List(const Request& request, Response* response) const {
  size_t bytes = 0;
  const auto& all = principals_.all();
  for (auto at = all.upper_bound({RoleOf(request.principal().role()), request.principal().name()}); at != all.end();
       ++at) {
    response->set_more(response->principals_size() == kPrincipalsListed || bytes >= kPrincipalsListedBytes);
    if (response->more()) return;
    *response->add_principals() = at->second;
    bytes += at->second.ByteSizeLong();
  }
}

}  // namespace picket
