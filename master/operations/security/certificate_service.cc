#include "master/operations/security/certificate_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/obs/log.h"
#include "common/security/certificate_start.h"
#include "master/metadata/store/age_clock.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr size_t kMaxPrincipalName = 255;
constexpr int kMaxNamesOfPrincipal = 256;
constexpr int kMaxAddressesOfPrincipal = 16;
constexpr int kCertificatesKept = 64;
// The renewal of an unlisted certificate goes unnoticed, so those in use are dropped much later than renewed ones.
constexpr int kUnrenewedCertificatesKept = 1000;

Error Uninvited(std::string why) {
  return Error(Code::kPermissionDenied, std::move(why)).WithNextStep("ask an administrator for a new invitation");
}

// Folds the oldest certificate into the entry for the unlisted ones of its CA.
void UnlistOldest(google::protobuf::RepeatedPtrField<proto::Principal::Certificate>* certificates) {
  const auto oldest = std::ranges::find_if_not(*certificates, StandsForUnlisted);
  const auto unlisted = std::ranges::find_if(*certificates, [&oldest](const auto& certificate) {
    return StandsForUnlisted(certificate) && certificate.issuer() == oldest->issuer();
  });
  if (unlisted == certificates->end()) return oldest->clear_serial();
  unlisted->set_expires_ns(std::max(unlisted->expires_ns(), oldest->expires_ns()));
  certificates->erase(oldest);
}

Error NotAnAddress(const std::string& address) {
  return {Code::kInvalidArgument, "'" + Printable(Abbreviated(address)) + "' is not a host name or an IP address"};
}

}  // namespace

Status CheckPrincipal(const proto::Principal& principal) {
  const auto check = [](const std::string& name, const char* what) -> Status {
    if (!name.empty() && name.size() <= kMaxPrincipalName && IsPrintable(name) &&
        name.find_first_of("/,") == std::string::npos)
      return {};
    return Fail(Code::kInvalidArgument,
                fmt::format("'{}' is not a {} name: it must be 1 to {} printable bytes without '/' or ','",
                            Printable(Abbreviated(name)), what, kMaxPrincipalName));
  };
  PICKET_TRY(check(principal.name(), "user"));
  if (principal.name() == "*") return Fail(Code::kInvalidArgument, "'*' is not a user name: it stands for all users");
  if (std::max(principal.groups_size(), principal.acts_for_size()) > kMaxNamesOfPrincipal ||
      principal.addresses_size() > kMaxAddressesOfPrincipal) {
    return Fail(Code::kInvalidArgument,
                fmt::format("at most {0} groups, {0} users to act for and {1} addresses are possible",
                            kMaxNamesOfPrincipal, kMaxAddressesOfPrincipal));
  }
  for (const std::string& group : principal.groups()) PICKET_TRY(check(group, "group"));
  for (const std::string& user : principal.acts_for()) PICKET_TRY(check(user, "user"));
  for (const std::string& address : principal.addresses()) {
    if (principal.role() == proto::Principal::HOST && pki::IsWildcardName(address)) continue;
    if (!pki::IsAddress(address)) return Fail(NotAnAddress(address));
  }
  if (principal.mount_only() && principal.role() != proto::Principal::HOST) {
    return Fail(Code::kInvalidArgument, "only a host can be restricted to mounts");
  }
  uint64_t id = 0;
  if (principal.role() == proto::Principal::CHUNKSERVER &&
      (!FromHex(principal.name(), &id) || ToHex(id) != principal.name())) {
    return Fail(Code::kInvalidArgument,
                "'" + Printable(principal.name()) + "' is not a chunkserver's id of 16 hex digits");
  }
  return {};
}

Status CheckTypedAddresses(const proto::Principal& principal) {
  for (const std::string& address : principal.addresses()) {
    if (!pki::IsWellFormedAddress(address) && !pki::IsWildcardName(address)) return Fail(NotAnAddress(address));
  }
  return {};
}

Status CheckMayShareInvitation(const proto::Principal& principal) {
  const bool only_mounts = principal.mount_only() && principal.acts_for().empty() && principal.addresses().empty();
  if (only_mounts || PICKET_MUTANT(reusable_invitation_powerless)) return {};
  return Fail(Error(Code::kPermissionDenied, fmt::format("a reusable invitation is only for a host that acts for "
                                                         "nobody and only mounts volumes, and '{}' may do more",
                                                         Printable(principal.name())))
                  .WithNextStep("add such a host: picket user add NAME --role host --mount-only --reusable"));
}

Result<std::string> InvitationKeyFor(MetaStore& store, const std::string& secret) {
  PICKET_ASSIGN(timeline, store.Get(keys::Counter(keys::kRestoredTimeline)));
  return Principals::InvitationKey(timeline.value_or("") + pki::Sha256(secret));
}

Result<std::vector<std::pair<std::string, proto::InvitationRow>>> ReadInvitations(MetaStore& store) {
  std::vector<std::pair<std::string, proto::InvitationRow>> rows;
  PICKET_TRY(store.Scan(Principals::InvitationKey(""), "", CertificateService::kMaxInvitations,
                        [&rows](std::string_view key, std::string_view value) {
                          // One that does not parse has expired.
                          rows.emplace_back(key, proto::InvitationRow()).second.ParseFromString(std::string(value));
                        }));
  return rows;
}

Result<proto::Invitation> CertificateService::BlankInvitation() const {
  proto::Invitation invitation;
  invitation.set_masters(masters_());
  if (invitation.masters().empty()) {
    return Fail(Error(Code::kInvalidArgument,
                      "the master listens on every address, and does not know which to put into an invitation")
                    .WithNextStep("set `advertise` in its configuration"));
  }
  // Masters present a chain to the oldest CA until it is retired.
  const auto& authorities = view_.state().authorities();
  const auto oldest = pki::ToDer(authorities.empty() ? "" : authorities[0].certificate());
  if (!oldest) return Fail(Code::kUnsupported, "this cluster has no CA");
  invitation.set_authority(*oldest);
  if (authorities.size() > 1) invitation.set_next_authority(pki::ToDer(authorities[1].certificate()).value_or(""));
  invitation.set_cluster(secret_.cluster);
  return invitation;
}

Status CertificateService::RecordInvitation(const proto::Invitation& invitation, proto::InvitationRow terms,
                                            Batch* batch) const {
  PICKET_ASSIGN(own_key, InvitationKeyFor(store_, invitation.secret()));
  PICKET_ASSIGN(rows, ReadInvitations(store_));
  constexpr size_t kRemovedAtOnce = 256;  // later invitations remove the rest
  size_t open = 0;
  size_t expired = 0;
  for (const auto& [key, row] : rows) {
    if (key == own_key) continue;
    const bool replaced = terms.reusable() && row.reusable() && row.name() == invitation.name();
    if (!replaced && (row.reusable() || row.expires_ns() > env_.WallNanos())) {
      ++open;
    } else if (replaced || (store_.age_clock().Read().HasPassed(row.expires_ns()) && ++expired <= kRemovedAtOnce)) {
      batch->Remove(key);
    }
  }
  if (open >= kMaxInvitations) {
    return Fail(
        Error(Code::kQuotaExceeded, fmt::format("{} invitations were made in the last day, which is the limit", open))
            .WithNextStep("wait until some have expired"));
  }
  terms.set_role(invitation.role());
  terms.set_name(invitation.name());
  batch->Put(own_key, terms);
  return {};
}

void CertificateService::Register(RpcServer* server) {
  server->HandleWhole<proto::ENROL, proto::ENROL_BY_SECRET, proto::RENEW_CERTIFICATE, proto::WHO_AM_I>(
      [this](RpcRequest request) { return Serve(std::move(request)); });
}

Task<Result<RpcReply>> CertificateService::Serve(RpcRequest raw) {
  if (raw.method == proto::WHO_AM_I) {
    std::string body = WhoAmI(raw.identity.get()).SerializeAsString();
    PICKET_CO_TRY(co_await store_.ReadBarrier());
    co_return RpcReply(std::move(body), Payload());
  }
  const auto& request = raw.As<proto::CertificateRequest>();
  if (view_.off()) {
    co_return Fail(
        Error(Code::kUnsupported, "this cluster does not use TLS").WithNextStep("see 'picket admin security enable'"));
  }
  Batch batch;
  Result<proto::Principal> principal = Fail(Uninvited("a certificate is given only over TLS"));
  if (raw.method == proto::RENEW_CERTIFICATE) principal = Renewing(raw.identity.get(), request);
  if (raw.method == proto::ENROL && raw.identity != nullptr) principal = Invited(request, &batch);
  if (raw.method == proto::ENROL_BY_SECRET) principal = Chunkserver(request);
  if (!principal) co_return Fail(principal.error());
  std::string fingerprint = raw.method == proto::RENEW_CERTIFICATE ? raw.identity->fingerprint : "";
  co_return co_await Certify(std::move(batch), std::move(*principal), request.public_key(), raw.method,
                             std::move(fingerprint));
}

Result<proto::Principal> CertificateService::Chunkserver(const proto::CertificateRequest& request) const {
  const proto::Principal* const known = principals_.Find(Role::kChunkserver, request.name());
  if (known != nullptr && known->revoked())
    return Fail(Uninvited("chunkserver " + request.name() + " has been revoked"));
  proto::Principal principal = known != nullptr ? *known : proto::Principal();
  principal.set_role(proto::Principal::CHUNKSERVER);
  principal.set_name(request.name());
  *principal.mutable_addresses() = request.addresses();
  return principal;
}

Result<proto::Principal> CertificateService::Invited(const proto::CertificateRequest& request, Batch* batch) {
  PICKET_ASSIGN(key, InvitationKeyFor(store_, request.secret()));
  PICKET_ASSIGN(found, store_.GetAs<proto::InvitationRow>(key));
  proto::InvitationRow row = found.value_or(proto::InvitationRow());
  if (row.expires_ns() == 0 || (row.expires_ns() <= env_.WallNanos() && !PICKET_MUTANT(invitation_expires))) {
    return Fail(Uninvited("this invitation has expired or has been withdrawn"));
  }
  const bool repeated = !row.used_by().empty() && row.used_by() == request.public_key();
  if (!row.used_by().empty() && !repeated && !row.reusable() && !PICKET_MUTANT(invitation_once))
    return Fail(Uninvited("this invitation has already been used"));
  if (row.role() == proto::Principal::CHUNKSERVER) {
    const bool taken = principals_.Find(Role::kChunkserver, request.name()) != nullptr;
    if (row.name().empty() ? taken : row.name() != request.name()) {
      return Fail(
          Error(Code::kPermissionDenied,
                "this invitation is not for chunkserver " + Printable(Abbreviated(request.name())))
              .WithNextStep("use 'picket server invite ID' for an existing chunkserver, and no ID for a new one"));
    }
    row.set_name(request.name());
  }
  row.set_used_by(request.public_key());
  batch->Put(key, row);
  if (row.role() == proto::Principal::CHUNKSERVER) return Chunkserver(request);
  const proto::Principal* const principal = principals_.Find(RoleOf(row.role()), row.name());
  if (principal == nullptr || principal->revoked())
    return Fail(Uninvited("'" + Printable(row.name()) + "' has been revoked"));
  if (row.reusable()) PICKET_TRY(CheckMayShareInvitation(*principal));
  return *principal;
}

Result<proto::Principal> CertificateService::Renewing(const PeerIdentity* peer,
                                                      const proto::CertificateRequest& request) const {
  if (peer == nullptr) return Fail(Uninvited("a certificate is renewed only over TLS"));
  const proto::Principal* const known = principals_.Find(peer->role, peer->name);
  // A chunkserver may be younger than the backup from which the metadata were restored.
  if (known == nullptr ? peer->role != Role::kChunkserver : known->revoked()) {
    return Fail(
        Uninvited(fmt::format("{} '{}' is unknown or has been revoked", RoleName(peer->role), Printable(peer->name))));
  }
  proto::Principal principal = known != nullptr ? *known : proto::Principal();
  principal.set_role(ToProto(peer->role));
  principal.set_name(peer->name);
  if (peer->role == Role::kChunkserver) *principal.mutable_addresses() = request.addresses();
  for (proto::Principal::Certificate& certificate : *principal.mutable_certificates()) {
    if (StandsForUnlisted(certificate)) continue;
    // A chunkserver has one certificate. A user may have one on each machine.
    if (certificate.serial() == peer->serial || peer->role == Role::kChunkserver) certificate.set_renewed(true);
  }
  return principal;
}

Task<Result<RpcReply>> CertificateService::Certify(Batch batch, proto::Principal principal, std::string public_key,
                                                   proto::Method method, std::string fingerprint) {
  PICKET_CO_TRY(CheckPrincipal(principal));
  const Role role = RoleOf(principal.role());
  // A host's new row and its revocation have been prepared, and would not cover this certificate.
  if (role == Role::kHost && !PICKET_MUTANT(host_change_certifies_none)) {
    PICKET_CO_TRY(principals_.CheckNoHostChanging());
  }
  if (principals_.all().size() >= Principals::kMax && principals_.Find(role, principal.name()) == nullptr) {
    co_return Fail(Code::kQuotaExceeded,
                   fmt::format("this cluster has {} users and servers, which is its limit", Principals::kMax));
  }
  PICKET_CO_ASSIGN(issued, authority_.Issue(view_.state(), principal, public_key, std::move(fingerprint)));
  auto& certificates = *principal.mutable_certificates();
  const AgeReading now = store_.age_clock().Read();
  certificates.erase(std::remove_if(certificates.begin(), certificates.end(),
                                    [now](const auto& old) { return now.HasPassed(old.expires_ns()); }),
                     certificates.end());
  if (certificates.size() >= kCertificatesKept) {
    const auto renewed = std::ranges::find_if(certificates, &proto::Principal::Certificate::renewed);
    if (renewed != certificates.end()) {
      certificates.erase(renewed);
    } else if (certificates.size() >= kUnrenewedCertificatesKept) {
      UnlistOldest(&certificates);
    }
  }
  *certificates.Add() = issued.record;

  proto::CertificateResponse response;
  response.set_chain(issued.chain);
  response.set_trusted(view_.Trusted());
  response.set_masters(masters_());
  if (role == Role::kChunkserver || role == Role::kHost) *response.mutable_state() = view_.state();
  if (method == proto::ENROL && role == Role::kChunkserver) response.set_cluster_secret(FormatClusterSecret(secret_));
  if (method == proto::ENROL_BY_SECRET || method == proto::ENABLE_SECURITY) {
    response.set_proof(EnrolmentProof(secret_, public_key, response));
  }
  PICKET_CO_ASSIGN(revision, principals_.Stage(std::move(batch), {principal}, std::nullopt));
  PICKET_CO_TRY(co_await store_.Durable(revision));
  PICKET_LOG(env_, kInfo, "certificate {} is issued to {} '{}' ({})", issued.record.serial(), RoleName(role),
             principal.name(), proto::Method_Name(method));
  co_return RpcReply(response.SerializeAsString(), Payload());
}

proto::WhoAmIResponse CertificateService::WhoAmI(const PeerIdentity* peer) const {
  proto::WhoAmIResponse response;
  response.set_mode(view_.state().mode());
  response.set_cluster(secret_.cluster);
  response.set_clear_payloads(view_.state().clear_payloads());
  if (peer == nullptr || peer->role == Role::kUnverified) return response;
  if (const proto::Principal* const known = principals_.Find(peer->role, peer->name))
    *response.mutable_principal() = *known;
  response.mutable_principal()->set_role(ToProto(peer->role));
  response.mutable_principal()->set_name(peer->name);
  const int64_t now_ns = env_.WallNanos();
  const int64_t issued_ns = pki::EstimateIssueTime(peer->serial, peer->expires_ns, authority_.lifetime(), now_ns);
  // I1272. The safe clock must agree. If it is the wall clock that is behind, a new certificate would have expired when
  // that is set right, and would lock its holder out.
  const bool from_the_future = pki::BeginsAfter(issued_ns, store_.age_clock().Read().stamp_ns());
  const bool ca_renewed = std::ranges::any_of(view_.state().authorities(), [peer](const auto& authority) {
    return authority.id() == peer->issuer && peer->serial < authority.renewed_serial();
  });
  response.set_renew(ca_renewed || from_the_future || peer->issuer != SigningAuthority(view_.state(), peer->role) ||
                     now_ns >= issued_ns + (peer->expires_ns - issued_ns) / 2);
  if (peer->role == Role::kHost) *response.mutable_state() = view_.state();
  return response;
}

}  // namespace picket
