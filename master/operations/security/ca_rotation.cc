#include "master/operations/security/ca_rotation.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <set>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/obs/log.h"
#include "common/security/sealed_keys.h"
#include "master/operations/security/ca_trial.h"

namespace picket {
namespace {

constexpr size_t kMaxHoldersListed = 20;
constexpr size_t kMaxNamesInMessage = 8;
constexpr int kMaxRecordedMasters = 64;
constexpr Nanos kClientCheckPeriod = 3s;  // longer than a running program takes to reload its credentials
constexpr Nanos kReportDelay = 1500ms;    // a master's last report may be noticed this long after it has stopped

Error WouldLockOut(std::vector<std::string> who, const std::string& remedy) {
  return Error(Code::kConflict, "these may still depend on the old CA: " + AbbreviatedList(std::move(who)))
      .WithNextStep(
          remedy +
          "; --force locks them out until they are invited again or, for a master, until it joins the group again");
}

// A server can renew an expired certificate.
bool AwaitsRenewal(const proto::Principal::Certificate& certificate, Role role, const std::string& authority,
                   int64_t now_ns) {
  return certificate.issuer() == authority && !certificate.renewed() &&
         (!IsClientRole(role) || certificate.expires_ns() > now_ns);
}

std::string RemedyForClients(const Principals& principals, const std::string& authority, int64_t now_ns) {
  std::vector<std::string> commands;
  for (const auto& [key, principal] : principals.all()) {
    if (!IsClientRole(key.first)) continue;
    const std::string role = key.first == Role::kUser ? "" : fmt::format(" --role {}", RoleName(key.first));
    for (const auto& certificate : principal.certificates()) {
      if (commands.size() > kMaxNamesInMessage) break;
      if (!AwaitsRenewal(certificate, key.first, authority, now_ns) || StandsForUnlisted(certificate)) continue;
      commands.push_back(fmt::format("'picket user revoke {}{} --serial {}'", key.second, role, certificate.serial()));
    }
  }
  std::string remedy = "have the users run any command with each of their certificates";
  if (!commands.empty()) remedy += ", or revoke those that are unused: " + AbbreviatedList(std::move(commands));
  return remedy;
}

// Empty if `old` cannot vouch for `next`. An intermediate CA is never involved: the limits of its root may be unknown,
// and a second path would lead HTTPS clients away from that root.
std::string CrossCertificate(const CertificateAuthority& authority, const pki::Authority& old,
                             const pki::Authority& next, int64_t now_ns) {
  if (!pki::IsSelfSigned(old.certificate) || !pki::IsSelfSigned(next.certificate)) return "";
  if (pki::HasNameConstraints(old.certificate)) return "";
  const std::string cross = pki::CrossSign(old, next, now_ns).value_or("");
  return CaTrial(authority.cluster(), now_ns).Check(next, authority.Self(), old.certificate, cross) ? cross : "";
}

}  // namespace

std::string AbbreviatedList(std::vector<std::string> names) {
  const bool more = names.size() > kMaxNamesInMessage;
  if (more) names.resize(kMaxNamesInMessage);
  return Printable(fmt::format("{}{}", fmt::join(names, ", "), more ? " and others" : ""));
}

Task<Result<pki::Authority>> CaRotation::NextAuthority(std::vector<proto::Principal> others) {
  const std::string path = authority_.Path(kNextAuthorityPem);
  const auto loaded = co_await LoadAuthorities(&env_, path);
  if (!loaded && loaded.error().code != Code::kNotFound) co_return Fail(loaded.error());
  if (!loaded) co_return pki::NewAuthority("Picket " + authority_.cluster(), env_.WallNanos());
  const pki::Authority& next = loaded->back();
  others.push_back(authority_.Self());
  if (pki::HasNameConstraints(next.certificate + next.parents)) {
    for (const MasterStatus& member : options_.members ? options_.members() : std::vector<MasterStatus>()) {
      others.push_back(MasterPrincipal(member.address));
    }
    for (const auto& [key, principal] : principals_.all()) {
      // OpenSSL takes a common name with a dot for a host name.
      const bool constrained = !principal.addresses().empty() || principal.name().contains('.');
      if (constrained && !principal.revoked()) others.push_back(principal);
    }
  }
  const CaTrial trial(authority_.cluster(), env_.WallNanos());
  for (const proto::Principal& principal : others) {
    const Status usable = trial.Check(next, principal);
    if (!usable) co_return Fail(UnusableAuthority(path, usable.error().message));
    co_await env_.Sleep(1ms);  // lets the master serve between trials
  }
  if (const Status apart = authority_.CheckApartFromEtcd(next); !apart) {
    co_return Fail(UnusableAuthority(path, apart.error().message));
  }
  co_return next;
}

Task<Status> CaRotation::Rotate(uint64_t request_id, bool leaked) {
  proto::SecurityState state = principals_.state();
  if (request_id != 0 && request_id == state.rotation_request()) co_return Status();
  SetUnsavedAuthority(UnsavedAuthority(state), &state);
  state.set_rotation_request(request_id);
  const bool under_way = state.authorities_size() > 1;
  if (leaked && under_way) {
    if (state.sealed_keys().empty() && !principals_.state().unsaved_authority().empty()) co_return Status();
    co_return Fail(Error(Code::kConflict, "a leaked key cannot be replaced before the last rotation has ended")
                       .WithNextStep("run 'picket admin security retire-ca', and then this command again"));
  }
  if (!co_await authority_.HasNextAuthority()) {
    PICKET_CO_TRY(co_await CheckStandbysHaveNoNextAuthority());
    if (under_way) co_return Status();
  }
  PICKET_CO_ASSIGN(next, co_await NextAuthority());
  if (state.authorities().empty()) co_return Fail(Code::kUnsupported, "this cluster has no CA");
  const std::string path = authority_.Path(kNextAuthorityPem);
  if (const int64_t now = env_.WallNanos();
      IsAboutToExpire(next.certificate, now) && !IsAboutToExpire(state.authorities(0).certificate(), now)) {
    co_return Fail(UnusableAuthority(path, "it expires within an hour"));
  }
  for (int i = 0; i < state.authorities_size(); ++i) {
    if (state.authorities(i).id() != next.id) continue;
    if (leaked) co_return Fail(UnusableAuthority(path, "it has the key that has leaked"));
    if (!HasSameCertificates(state.authorities(i), next)) co_return co_await RenewAuthority(state, i, next);
    if (i > 0) co_return Status();
    co_return Fail(Error(Code::kConflict, path + " holds the CA that is already in use")
                       .WithNextStep("put another CA or a renewed certificate there, or remove the file"));
  }
  if (under_way) {
    co_return Fail(Error(Code::kConflict, "the CA in " + path + " cannot be added before the last rotation has ended")
                       .WithNextStep("run 'picket admin security retire-ca' first"));
  }
  PICKET_CO_ASSIGN(old, authority_.WithKey(state.authorities(0)));
  proto::SecurityState::Authority* const added = state.add_authorities();
  SetCertificates(next, added);
  added->set_cross_certificate(CrossCertificate(authority_, old, next, env_.WallNanos()));
  if ((leaked && !PICKET_MUTANT(leaked_key_opens_nothing)) || state.sealed_keys_size() >= kMaxSealedKeys) {
    state.clear_sealed_keys();
    state.set_unsaved_authority(next.id);
  } else {
    *state.add_sealed_keys() = SealNextKey(env_, *options_.secret, old, next);
  }
  PICKET_CO_TRY(co_await authority_.SaveKey(next));
  co_return co_await options_.commit(std::move(state));
}

Task<Status> CaRotation::ConfirmSaved(std::set<std::string> saved) {
  proto::SecurityState state = principals_.state();
  if (state.authorities().empty()) co_return Fail(Code::kUnsupported, "this cluster has no CA");
  for (const auto& sealed : state.sealed_keys()) {
    if (saved.contains(sealed.previous())) saved.insert(sealed.id());
  }
  if (const std::string& newest = state.authorities().rbegin()->id(); !saved.contains(newest)) {
    co_return Fail(
        Error(Code::kConflict,
              "that copy cannot restore the cluster: it neither has nor opens the key of CA " + newest.substr(0, 16))
            .WithNextStep(fmt::format("copy {} from the master at {}", authority_.Path(kAuthorityPem),
                                      authority_.Self().name())));
  }
  if (UnsavedAuthority(state).empty()) co_return Status();
  SetUnsavedAuthority("", &state);
  co_return co_await options_.commit(std::move(state));
}

// The operator who has put the file there wants that CA, not one that Picket makes.
Task<Status> CaRotation::CheckStandbysHaveNoNextAuthority() {
  if (!options_.members) co_return Status();
  const std::vector<MasterStatus> members = options_.members();
  for (const MasterStatus& member : members) {
    if (!co_await authority_.PeerHasNextAuthority(member.address)) continue;
    co_return Fail(Error(Code::kConflict, fmt::format("{} is on the standby at {}, but not on the active master at {}",
                                                      kNextAuthorityPem, member.address, authority_.Self().name()))
                       .WithNextStep(fmt::format("copy it to {} on the active master, or remove it from the standby",
                                                 authority_.Path(kNextAuthorityPem))));
  }
  co_return Status();
}

Task<Status> CaRotation::RenewAuthority(proto::SecurityState state, int index, pki::Authority renewed) {
  proto::SecurityState::Authority* const entry = state.mutable_authorities(index);
  const pki::Authority present{renewed.key, entry->certificate(), entry->id()};
  // Peers hold either of the two CA certificates for a while.
  const CaTrial trial(authority_.cluster(), env_.WallNanos());
  const bool present_works = trial.Check(present, authority_.Self()).has_value();
  if (!trial.Check(present, authority_.Self(), renewed.certificate) ||
      (present_works && !trial.Check(renewed, authority_.Self(), present.certificate))) {
    co_return Fail(UnusableAuthority(authority_.Path(kNextAuthorityPem),
                                     "it has the key of the CA in use, but not its subject and subject key identifier, "
                                     "so existing certificates would not verify"));
  }
  SetCertificates(renewed, entry);
  entry->set_renewed_serial(authority_.NextSerial());
  PICKET_CO_TRY(co_await options_.commit(std::move(state)));
  co_return co_await authority_.SaveKey(std::move(renewed));
}

Task<Status> CaRotation::SignForServers() {
  proto::SecurityState state = principals_.state();
  state.set_signing(state.authorities(1).id());
  state.clear_signing_for_clients();
  PICKET_CO_TRY(co_await options_.commit(state));
  servers_renew_until_ = env_.Now() + kConfirmTimeout;
  PICKET_LOG(env_, kInfo, "security: CA {} signs", state.signing().substr(0, 16));
  co_return Status();
}

Task<Status> CaRotation::Advance() {
  PICKET_CO_TRY(co_await RecordMasters());
  const proto::SecurityState& state = principals_.state();
  if (state.authorities_size() < 2 || state.authorities(1).id() == state.signing()) co_return Status();
  if (authority_.Find(state.authorities(1).id()) == nullptr) co_return Status();
  if (state.signing_for_clients().empty()) {
    if (!options_.waiting_for().empty()) co_return Status();
    if (!state.authorities(1).cross_certificate().empty() || PICKET_MUTANT(rotation_clients_first)) {
      co_return co_await SignForServers();
    }
    proto::SecurityState next = state;
    next.set_signing_for_clients(state.authorities(1).id());
    clients_renewed_ = false;
    co_return co_await options_.commit(std::move(next));
  }
  if (env_.Now() < next_client_check_) co_return Status();
  next_client_check_ = env_.Now() + kClientCheckPeriod;
  const bool renewed = Holders(state.signing(), Among::kClients).empty();
  const bool reloaded = std::exchange(clients_renewed_, renewed) && renewed;
  if (!reloaded && !IsAboutToExpire(state.authorities(0).certificate(), env_.WallNanos())) co_return Status();
  co_return co_await SignForServers();
}

Task<Status> CaRotation::AbandonNewAuthority(bool force) {
  if (!force) {
    co_return Fail(Error(Code::kConflict, "the new CA cannot sign, because this master does not have its key")
                       .WithNextStep("start the master that made it; --force gives up the new CA instead, and whoever "
                                     "has one of its certificates then needs a new invitation"));
  }
  proto::SecurityState state = principals_.state();
  state.mutable_authorities()->RemoveLast();
  state.set_signing(state.authorities(0).id());
  state.clear_signing_for_clients();
  co_return co_await options_.commit(std::move(state));
}

Task<Status> CaRotation::Retire(bool force) {
  proto::SecurityState state = principals_.state();
  if (state.authorities_size() <= 1) co_return Status();
  if (authority_.Find(state.authorities(1).id()) == nullptr) co_return co_await AbandonNewAuthority(force);
  force = force || PICKET_MUTANT(retire_waits);
  const proto::SecurityState::Authority old = state.authorities(0);
  const bool servers_on_old = old.id() == state.signing();
  if (servers_on_old && state.signing_for_clients().empty()) {
    co_return Fail(
        Error(Code::kConflict, "the new CA does not sign yet").WithNextStep("see 'picket admin security status'"));
  }
  if (std::vector<std::string> clients = Holders(old.id(), Among::kClients); !force && !clients.empty()) {
    std::vector<std::string> who = MastersSilentSince(Mono());
    // While the old CA signs for servers, they only wait for the clients.
    const auto servers = servers_on_old ? std::vector<std::string>() : Holders(old.id(), Among::kServers);
    std::string remedy = RemedyForClients(principals_, old.id(), principals_.ReadAges().passed_ns());
    if (!who.empty() || !servers.empty()) remedy += "; start the servers that are down";
    who.append_range(clients);
    who.append_range(servers);
    co_return Fail(WouldLockOut(std::move(who), remedy));
  }
  if (servers_on_old) PICKET_CO_TRY(co_await SignForServers());

  // Running servers get the time to renew and to report, also with `force`.
  const Mono start = env_.Now();
  const auto settled = [&] {
    return options_.waiting_for().empty() && MastersSilentSince(start + kReportDelay) == MastersSilentSince(Mono()) &&
           (env_.Now() >= servers_renew_until_ || Holders(old.id(), Among::kServers).empty());
  };
  while (!settled() && env_.Now() < start + kConfirmTimeout) co_await env_.Sleep(kPollPeriod);
  std::vector<std::string> late = MastersSilentSince(start + kReportDelay);
  late.append_range(Holders(old.id(), Among::kServers));
  if (late.empty()) late = options_.waiting_for();
  if (!late.empty() && !force) co_return Fail(WouldLockOut(std::move(late), "start these servers"));

  state = principals_.state();
  if (state.authorities_size() <= 1) co_return Status();
  state.mutable_authorities()->DeleteSubrange(0, 1);
  state.mutable_authorities(0)->clear_cross_certificate();
  // A holder's list of trusted CAs changes only with a renewal.
  state.mutable_authorities(0)->set_renewed_serial(authority_.NextSerial());
  state.clear_masters();  // those that run are recorded again
  co_return co_await options_.commit(std::move(state));
}

std::vector<std::string> CaRotation::Pending(const proto::SecurityState::Authority& authority) const {
  if (authority.id() == SigningAuthority(principals_.state(), Role::kUser)) {
    if (authority.renewed_serial() == 0) return {};
    return Holders(authority.id(), Among::kAll, authority.renewed_serial());
  }
  std::vector<std::string> pending = MastersSilentSince(Mono());
  pending.append_range(Holders(authority.id(), Among::kClients));
  pending.append_range(Holders(authority.id(), Among::kServers));
  return pending;
}

std::vector<std::string> CaRotation::Holders(const std::string& authority, Among among, uint64_t below_serial) const {
  std::vector<std::string> holders;
  for (const auto& [key, principal] : principals_.all()) {
    const bool server = !IsClientRole(key.first);
    if (among == (server ? Among::kClients : Among::kServers)) continue;
    bool holds = false;
    bool unlisted = false;
    for (const auto& certificate : principal.certificates()) {
      if (!AwaitsRenewal(certificate, key.first, authority, principals_.ReadAges().passed_ns())) continue;
      if (certificate.serial() >= below_serial) continue;
      holds = true;
      unlisted = unlisted || StandsForUnlisted(certificate);
    }
    if (!holds) continue;
    if (holders.size() == kMaxHoldersListed) {
      holders.emplace_back("and others");
      break;
    }
    holders.push_back(
        fmt::format("{} {}{}", RoleName(key.first), key.second, unlisted ? " (too many certificates to track)" : ""));
  }
  return holders;
}

std::vector<std::string> CaRotation::MastersSilentSince(Mono since) const {
  if (!options_.members || PICKET_MUTANT(retire_waits_for_masters)) return {};
  std::set<std::string> silent;
  for (const std::string& address : principals_.state().masters()) silent.insert("master " + address);
  for (const MasterStatus& member : options_.members()) {
    silent.insert("master " + member.address);
    if (member.heard && *member.heard >= since) silent.erase("master " + member.address);
  }
  silent.erase("master " + authority_.Self().name());
  return {silent.begin(), silent.end()};
}

// The group's own list forgets a member that has been down for a day.
Task<Status> CaRotation::RecordMasters() {
  const auto& recorded = principals_.state().masters();
  std::set<std::string> masters;
  if (options_.members) {
    masters = {recorded.begin(), recorded.end()};
    masters.insert(authority_.Self().name());
    for (const MasterStatus& member : options_.members()) {
      if (member.heard) masters.insert(member.address);
    }
  }
  if (std::ssize(masters) == recorded.size() || std::ssize(masters) > kMaxRecordedMasters) co_return Status();
  proto::SecurityState state = principals_.state();
  state.mutable_masters()->Assign(masters.begin(), masters.end());
  co_return co_await options_.commit(std::move(state));
}

}  // namespace picket
