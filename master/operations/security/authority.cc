#include "master/operations/security/authority.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/security/certificate_start.h"
#include "master/metadata/database/meta_database.h"
#include "master/operations/security/ca_trial.h"
#include "master/operations/security/principals.h"

namespace picket {
namespace {

constexpr Nanos kAuthorityLook = 250ms;
constexpr Nanos kAuthorityRetry = 2s;

std::string Concatenated(const std::vector<pki::Authority>& authorities, bool with_keys) {
  std::string text;
  for (const pki::Authority& authority : authorities) {
    text += with_keys ? authority.key + authority.certificate + authority.parents : authority.certificate;
  }
  return text;
}

bool HasExpired(const std::string& certificate, int64_t now_ns) {
  return pki::Inspect(certificate).value_or(pki::CertificateFacts()).identity.expires_ns <= now_ns;
}

bool HasBegun(const std::string& certificate, int64_t now_ns) {
  return !pki::BeginsAfter(pki::Inspect(certificate).value_or(pki::CertificateFacts()).issued_ns, now_ns);
}

}  // namespace

Task<Result<std::vector<pki::Authority>>> LoadAuthorities(Env* env, std::string path) {
  PICKET_CO_ASSIGN(text, co_await ReadPemFile(&env->fs(), path));
  PICKET_CO_TRY(CheckPrivate(&env->fs(), path));
  auto authorities = pki::ParseAuthorities(text);
  if (!authorities) {
    co_return Fail(Error(Code::kInvalidArgument, path + ": " + authorities.error().message)
                       .WithNextStep("put the CA's certificate and key, both as PEM, into that one file"));
  }
  co_return authorities;
}

std::string FormatAuthorities(const std::vector<pki::Authority>& authorities) {
  return Concatenated(authorities, /*with_keys=*/true);
}

void SetCertificates(const pki::Authority& authority, proto::SecurityState::Authority* entry) {
  entry->set_id(authority.id);
  entry->set_certificate(authority.certificate);
  entry->set_parents(authority.parents);
}

bool HasSameCertificates(const proto::SecurityState::Authority& entry, const pki::Authority& authority) {
  return entry.certificate() == authority.certificate && entry.parents() == authority.parents;
}

bool IsAboutToExpire(const std::string& certificate, int64_t now_ns) {
  return HasExpired(certificate, now_ns + Nanos(1h).count());
}

void SetOnlyAuthority(const pki::Authority& authority, proto::SecurityState* state) {
  state->clear_authorities();
  SetCertificates(authority, state->add_authorities());
  state->set_signing(authority.id);
}

Status ActAsMaster(Env* env, const std::string& cluster, const std::vector<pki::Authority>& authorities) {
  const std::string key = pki::NewKey();
  const int64_t now = env->WallNanos();
  // A copy that was made during a rotation also holds the old CA, which may have been retired since.
  PICKET_ASSIGN(certificate,
                pki::Issue(authorities.back(), {.public_key = pki::PublicKeyOf(key).value(),
                                                .common_name = "master",
                                                .uri = PeerIdentity{Role::kMaster, cluster, "joining"}.Uri(),
                                                .serial = static_cast<uint64_t>(now),
                                                .now_ns = now,
                                                .lifetime = 24h}));
  return env->net().SetCredentials({key + certificate, Concatenated(authorities, /*with_keys=*/false), cluster,
                                    /*accepts_expired_chunkservers=*/true},
                                   {});
}

Task<Status> CertificateAuthority::Open() {
  if (!co_await env_.fs().Exists(options_.dir)) co_return Status();
  PICKET_CO_ASSIGN(state, co_await LoadSecurityState(&env_.fs(), options_.dir));
  saved_ = std::move(state);
  auto keys = co_await LoadAuthorities(&env_, Path(kAuthorityPem));
  if (!keys && keys.error().code != Code::kNotFound) co_return Fail(keys.error());
  if (keys) keys_ = std::move(*keys);
  co_return Status();
}

const pki::Authority* CertificateAuthority::Find(const std::string& id) const {
  const auto found = std::ranges::find(keys_, id, &pki::Authority::id);
  return found == keys_.end() ? nullptr : &*found;
}

Status CertificateAuthority::CheckKeys(const proto::SecurityState& state) const {
  const auto has_key = [this](const auto& authority) { return Find(authority.id()) != nullptr; };
  if (state.authorities().empty() || std::ranges::any_of(state.authorities(), has_key)) return {};
  return Fail(
      Error(Code::kNotFound, fmt::format("this cluster uses TLS, but {} does not hold the key of its CA {}",
                                         Path(kAuthorityPem), state.signing().substr(0, 16)))
          .WithNextStep("put your copy of that file there, or another master's, and try again; if it is lost or "
                        "newer than the metadata, see "
                        "'picket-master new-ca --help'"));
}

uint64_t CertificateAuthority::complete_state() const {
  const auto has_key = [this](const auto& authority) { return Find(authority.id()) != nullptr; };
  return std::ranges::all_of(view_.state().authorities(), has_key) ? view_.state().number() : 0;
}

uint64_t CertificateAuthority::NextSerial() {
  return last_serial_ = std::max(last_serial_ + 1, static_cast<uint64_t>(env_.WallNanos()));
}

Result<pki::Authority> CertificateAuthority::WithKey(const proto::SecurityState::Authority& entry) const {
  if (const pki::Authority* const found = Find(entry.id())) {
    return pki::Authority{found->key, entry.certificate(), entry.id(), entry.parents()};
  }
  return Fail(Error(Code::kUnavailable, "this master does not have the key of the CA " + entry.id().substr(0, 16))
                  .WithNextStep("start the master that has it, or copy its " + std::string(kAuthorityPem) + " here"));
}

proto::Principal CertificateAuthority::Self() const { return MasterPrincipal(options_.address.ToString()); }

Status CertificateAuthority::CheckApartFromEtcd(const pki::Authority& issuer) const {
  if (options_.etcd_ca.empty()) return {};
  const CaTrial trial(options_.cluster, env_.WallNanos());
  if (!trial.Check(issuer, Self(), options_.etcd_ca, issuer.certificate + issuer.parents)) return {};
  return Fail(Code::kInvalidArgument,
              "it is the CA in `etcd_ca` or below it, so every user's certificate would give access to etcd");
}

Status CertificateAuthority::CheckNames(const proto::Principal& principal) const {
  if (view_.state().authorities().empty()) return {};
  const auto newest = WithKey(*view_.state().authorities().rbegin());
  if (!newest || !pki::HasNameConstraints(newest->certificate + newest->parents)) return {};
  return CaTrial(cluster(), env_.WallNanos()).Check(*newest, principal);
}

Result<CertificateAuthority::Issued> CertificateAuthority::IssueBy(const proto::SecurityState::Authority& issuer,
                                                                   const proto::Principal& principal,
                                                                   std::string public_key, Nanos lifetime,
                                                                   std::string fingerprint) {
  PICKET_ASSIGN(authority, WithKey(issuer));
  last_serial_ = std::max(last_serial_, issuer.renewed_serial());  // which another master's clock may have set
  pki::Subject subject = SubjectFor(cluster(), principal);
  subject.public_key = std::move(public_key);
  if (!fingerprint.empty()) {
    subject.fingerprint_uri =
        PeerIdentity{.cluster = cluster(), .fingerprint = std::move(fingerprint)}.FingerprintUri();
  }
  subject.serial = NextSerial();
  subject.now_ns = env_.WallNanos();
  subject.lifetime = lifetime;
  PICKET_ASSIGN(certificate, pki::Issue(authority, subject));
  if (const Status verified = pki::Verify(certificate, issuer.certificate(), subject.now_ns);
      !verified && !PICKET_MUTANT(issued_verifies)) {
    return Fail(
        Error(Code::kInvalidArgument, "the cluster's CA cannot issue a valid certificate: " + verified.error().message)
            .WithNextStep("check the master's clock and the advertised address, or replace the CA with 'picket admin "
                          "security rotate-ca' or 'picket-master new-ca'"));
  }
  Issued issued{certificate + issuer.cross_certificate() + pki::Intermediates(issuer.certificate() + issuer.parents()),
                {}};
  issued.record.set_serial(subject.serial);
  issued.record.set_expires_ns(subject.now_ns + subject.lifetime.count());
  issued.record.set_issuer(issuer.id());
  return issued;
}

Result<CertificateAuthority::Issued> CertificateAuthority::Issue(const proto::SecurityState& state,
                                                                 const proto::Principal& principal,
                                                                 std::string public_key, std::string fingerprint) {
  const auto issuer = std::ranges::find(state.authorities(), SigningAuthority(state, RoleOf(principal.role())),
                                        &proto::SecurityState::Authority::id);
  if (issuer == state.authorities().end()) return Fail(Code::kUnsupported, "this cluster has no CA");
  // Holders and revocations rely on rising serials, also after a start with a clock that has been set back.
  for (const auto& certificate : principal.certificates()) last_serial_ = std::max(last_serial_, certificate.serial());
  for (const auto& revocation : state.revoked()) {
    const bool of_all_earlier = revocation.first_serial() == 0 && revocation.name() == principal.name();
    if (of_all_earlier) last_serial_ = std::max(last_serial_, revocation.last_serial());
  }
  return IssueBy(*issuer, principal, std::move(public_key), options_.lifetime, std::move(fingerprint));
}

// A peer that knows only the old CA must be able to reach a master, because that is where it learns of the new one.
const proto::SecurityState::Authority* CertificateAuthority::OwnIssuer() const {
  const proto::SecurityState::Authority* issuer = nullptr;
  for (const auto& authority : view_.state().authorities()) {
    if (Find(authority.id()) == nullptr) continue;
    if (issuer != nullptr && authority.id() != view_.state().signing()) continue;
    if (issuer == nullptr || !authority.cross_certificate().empty() ||
        HasExpired(issuer->certificate(), env_.WallNanos())) {
      issuer = &authority;
    }
  }
  return issuer;
}

Status CertificateAuthority::RenewOwnCertificate(const proto::SecurityState::Authority& issuer, int64_t now_ns) {
  const std::string key = pki::NewKey();
  // It ends no earlier than the last one, so that it serves whichever of the clock's two times was right.
  const Nanos left(own_ ? own_->facts.identity.expires_ns - now_ns : 0);
  PICKET_ASSIGN(issued, IssueBy(issuer, Self(), pki::PublicKeyOf(key).value(), std::max(options_.lifetime, left)));
  proto::CertificateResponse response;
  response.set_chain(issued.chain);
  PICKET_ASSIGN(credentials, MakeCredentials(key, response));
  own_ = std::move(credentials);
  own_issuer_ = issuer.id();
  return {};
}

Status CertificateAuthority::UpdateOwnCertificate() {
  const proto::SecurityState::Authority* const issuer = OwnIssuer();
  if (issuer == nullptr) return CheckKeys();
  const int64_t now_ns = env_.WallNanos();
  const bool due = !own_ || own_issuer_ != issuer->id() || own_->IsDue(now_ns) ||
                   own_->facts.identity.serial < issuer->renewed_serial() ||
                   (pki::BeginsAfter(own_->facts.issued_ns, now_ns) && HasBegun(issuer->certificate(), now_ns));
  Status renewed = due ? RenewOwnCertificate(*issuer, now_ns) : Status();
  if (!own_) return renewed;
  own_->tls.trusted = view_.Trusted();
  own_->tls.accepts_expired_chunkservers = accepts_expired_;
  PICKET_TRY(applied_.Apply(env_.net(), own_->tls, view_.Policy()));
  return renewed;
}

Status CertificateAuthority::Adopt(proto::SecurityState state) {
  view_.Set(std::move(state));
  return UpdateOwnCertificate();
}

Task<Status> CertificateAuthority::SaveKeys(std::vector<pki::Authority> added, std::vector<std::string> removed) {
  const FifoLock::Ticket turn = co_await saving_.Lock();
  std::vector<pki::Authority> keys = keys_;
  std::erase_if(keys, [&](const pki::Authority& key) { return std::ranges::count(removed, key.id) > 0; });
  for (pki::Authority& key : added) {
    const auto known = std::ranges::find(keys, key.id, &pki::Authority::id);
    (known != keys.end() ? *known : keys.emplace_back()) = std::move(key);
  }
  PICKET_CO_TRY(co_await MakeDirDurably(&env_.fs(), options_.dir));
  PICKET_CO_TRY(co_await WriteFileAtomic(&env_.fs(), Path(kAuthorityPem), FormatAuthorities(keys)));
  keys_ = std::move(keys);
  co_return Status();
}

Task<Status> CertificateAuthority::SaveState() {
  const proto::SecurityState state = view_.state();
  const std::string trusted = view_.Trusted();
  std::vector<std::string> retired;
  for (const auto& old : saved_.authorities()) {
    if (std::ranges::count(state.authorities(), old.id(), &proto::SecurityState::Authority::id) == 0)
      retired.push_back(old.id());
  }
  if (!retired.empty() && complete_state() != 0) PICKET_CO_TRY(co_await SaveKeys({}, std::move(retired)));
  for (const auto& entry : state.authorities()) {
    const pki::Authority* const key = Find(entry.id());
    if (key == nullptr || entry.renewed_serial() == 0 || HasSameCertificates(entry, *key)) continue;
    PICKET_CO_TRY(co_await SaveKey(WithKey(entry).value()));
  }
  PICKET_CO_TRY(co_await SaveSecurityState(&env_.fs(), options_.dir, state));
  PICKET_CO_TRY(co_await WriteFileAtomic(&env_.fs(), Path(kTrustedPem), trusted));
  // The operator's CA is in authority.pem by now.
  const auto next = co_await LoadAuthorities(&env_, Path(kNextAuthorityPem));
  const auto is_next = [&next](const auto& entry) { return HasSameCertificates(entry, next->back()); };
  if (next && std::ranges::any_of(state.authorities(), is_next) && Find(next->back().id) != nullptr) {
    PICKET_CO_TRY(co_await env_.fs().Unlink(Path(kNextAuthorityPem)));
  }
  saved_ = state;
  co_return Status();
}

Task<Status> CertificateAuthority::FetchKeys(std::vector<std::string> peers) {
  for (const std::string& peer : peers) {
    const auto at = ParseEndpoint(peer);
    if (!at || !own_) continue;
    Channel channel(env_, *at, Channel::Peer::kMaster);
    const auto response = co_await channel.Call<proto::AuthorityKeysResponse>(
        proto::AUTHORITY_KEYS, proto::AuthorityKeysRequest(), kAuthorityRetry);
    auto keys = pki::ParseAuthorities(response ? response->file() : "");
    if (keys) PICKET_CO_TRY(co_await SaveKeys(std::move(*keys), {}));
    if (complete_state() != 0) co_return Status();
  }
  co_return Fail(
      Error(Code::kUnavailable, "this master lacks the key of one of the cluster's CAs")
          .WithNextStep("start the master that has it, or copy its " + std::string(kAuthorityPem) + " here"));
}

Task<bool> CertificateAuthority::PeerHasNextAuthority(std::string peer) {
  const auto at = ParseEndpoint(peer);
  if (!at) co_return false;
  Channel channel(env_, *at, Channel::Peer::kMaster);
  const auto response = co_await channel.Call<proto::AuthorityKeysResponse>(
      proto::AUTHORITY_KEYS, proto::AuthorityKeysRequest(), kAuthorityRetry);
  co_return response && response->has_next_authority();
}

Task<> CertificateAuthority::SendKeys(Responder responder) {
  const bool has_next = co_await HasNextAuthority();
  Result<proto::AuthorityKeysResponse> response;
  response->set_file(FormatAuthorities(keys_));
  response->set_has_next_authority(has_next);
  responder.Reply(response);
}

Task<> CertificateAuthority::Run(const MetaStore* store, std::function<std::vector<std::string>()> peers) {
  const BackgroundTasks::Reporter reporter = health_.ReporterOf("the upkeep of the master's certificate and CA files");
  for (std::string complaint;; co_await env_.Sleep(complaint.empty() ? kAuthorityLook : kAuthorityRetry)) {
    if (const auto database = peers ? store->database() : nullptr) {
      proto::SecurityState state;
      const auto row = database->Get(Principals::StateKey());
      if (row && *row && state.ParseFromString(**row) && state.number() > view_.state().number())
        view_.Set(std::move(state));
    }
    if (view_.state().authorities().empty()) continue;
    reporter.Begin();
    Status status = UpdateOwnCertificate();
    if (status && peers && complete_state() != view_.state().number()) status = co_await FetchKeys(peers());
    if (status && saved_.number() != view_.state().number()) status = co_await SaveState();
    reporter.End(status ? nullptr : &status.error());
    const std::string text = status ? "" : status.error().ToString();
    if (std::exchange(complaint, text) != text && !status) env_.Log(LogLevel::kError, text);
  }
}

void CertificateAuthority::Register(RpcServer* server) {
  server->HandleOrdered<proto::AUTHORITY_KEYS>([this](const RpcRequest& request, Responder responder) {
    // Also in the modes in which the gate admits any request without TLS.
    if (request.identity != nullptr && request.identity->role == Role::kMaster) {
      return env_.Spawn(SendKeys(std::move(responder)));
    }
    responder.Reply(Result<RpcReply>(Fail(Code::kPermissionDenied, "the CA's keys are for masters only")));
  });
}

void CertificateAuthority::Measure(MetricsPage* page) const {
  MeasureSecurity(view_.state(), own_ ? &own_->facts : nullptr, env_.WallNanos(), page);
}

}  // namespace picket
