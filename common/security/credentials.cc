#include "common/security/credentials.h"

#include <deque>

#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"
#include "common/base/quiet_parse.h"
#include "common/base/text_input.h"
#include "common/identity/server_proof.h"
#include "common/obs/text_file.h"
#include "common/rpc/methods.h"
#include "common/rpc/retry.h"

namespace picket {
namespace {

constexpr uint64_t kMaxMastersFileBytes = 64 << 10;
constexpr Nanos kEnrolAttempt = 5s;
constexpr Nanos kEnrolPatience = 8s;  // longer than a fail-over

std::string PathIn(const std::string& dir, std::string_view name) { return dir + "/" + std::string(name); }

std::string WithCrc(std::string bytes) {
  PutFixed(&bytes, Crc32c(bytes));
  return bytes;
}

bool ParseWithCrc(std::string_view bytes, google::protobuf::MessageLite* message) {
  const std::string content(bytes.substr(0, bytes.size() - std::min(bytes.size(), sizeof(uint32_t))));
  return WithCrc(content) == bytes && ParseQuietly(content, message);
}

// Tries the channels in turn. Returns the body of the response.
Task<Result<std::string>> CallInTurn(Env* env, std::vector<MasterChannel*> masters, proto::Method method,
                                     std::string body, Buffer proof) {
  const Mono end = env->Now() + kEnrolPatience;
  std::deque<MasterChannel> referred;
  std::optional<Error> failed_handshake;
  std::optional<Error> awaited;  // by the active master, which tells more than a standby's refusal
  bool reached = false;
  for (size_t attempt = 1;; ++attempt) {
    MasterChannel* const master = masters[(attempt - 1) % masters.size()];
    const uint64_t found = master->found();
    auto reply = co_await master->Call(method, body, proof, kEnrolAttempt);
    if (reply) co_return std::move(reply->body);
    if (reply.error().code == Code::kNotActive) {
      reply.error().code = Code::kUnavailable;
      // A channel without a certificate cannot search for the active master, but a standby's refusal names it.
      const auto active = ParseEndpoint(reply.error().holder);
      if (active && MethodRule::Of(method).Has(MethodRule::kNoCertificate) && referred.size() < MasterList::kMax &&
          std::ranges::find(masters, *active, &MasterChannel::endpoint) == masters.end()) {
        masters.push_back(&referred.emplace_back(*env, *active));
        attempt = masters.size() - 1;  // it is next
      }
    }
    if (reply.error().code == Code::kWaitingFor) awaited = reply.error();
    reached = reached || master->connected();
    if (reply.error().code == Code::kPermissionDenied && !master->connected() && masters.size() > 1) {
      failed_handshake = reply.error();  // this may be the only member with a wrong CA
    } else if (!IsRetryable(reply.error().code)) {
      co_return Fail(reply.error());
    }
    if (attempt % masters.size() != 0) continue;
    if (failed_handshake && (!reached || env->Now() >= end)) co_return Fail(*failed_handshake);
    if (env->Now() >= end) co_return Fail(awaited.value_or(reply.error()));
    co_await master->Pause(NextDelay(RetryPolicy(), static_cast<int>(attempt / masters.size()), env->Random()), found);
  }
}

// Returns the private key.
std::string AddNewKey(proto::CertificateRequest* request) {
  std::string key = pki::NewKey();
  request->set_public_key(pki::PublicKeyOf(key).value());
  return key;
}

Result<proto::CertificateResponse> ParseCertificateResponse(const Result<std::string>& body) {
  if (!body) return Fail(body.error());
  proto::CertificateResponse response;
  if (response.ParseFromString(*body)) return response;
  return Fail(Code::kCorrupt, "the master's response with the certificate does not parse");
}

Result<Enrolment> VerifiedEnrolment(const std::string& key, const Result<proto::CertificateResponse>& response) {
  if (!response) return Fail(response.error());
  PICKET_ASSIGN(credentials, MakeCredentials(key, *response));
  if (const Status verified = credentials.Verify(); !verified) {
    return Fail(
        Error(Code::kIntegrity, "the master issued a certificate that does not verify: " + verified.error().message)
            .WithNextStep("no credentials were replaced; ask an administrator to check the cluster's CA"));
  }
  return Enrolment{std::move(credentials), *response};
}

Task<Result<Enrolment>> Certify(Env* env, MasterChannel* master, proto::Method method,
                                proto::CertificateRequest request, const ClusterSecret* secret) {
  const std::string key = AddNewKey(&request);
  const std::string body = request.SerializeAsString();
  const Buffer proof = secret != nullptr ? Buffer::Copy(ServerProof(*secret, method, body)) : Buffer();
  const auto response = ParseCertificateResponse(co_await CallInTurn(env, std::vector{master}, method, body, proof));
  if (response && secret != nullptr && !PICKET_MUTANT(enrolment_proof) &&
      !ConstantTimeEqual(response->proof(), EnrolmentProof(*secret, request.public_key(), *response))) {
    co_return Fail(Code::kPermissionDenied,
                   "the master at " + master->endpoint().ToString() + " does not know this cluster's secret");
  }
  co_return VerifiedEnrolment(key, response);
}

Result<Credentials> ParseCredentials(std::string identity, std::string trusted, std::string masters) {
  PICKET_ASSIGN(facts, pki::Inspect(identity));
  if (facts.identity.role == Role::kUnverified)
    return Fail(Code::kInvalidArgument, "its certificate names no Picket identity");
  std::string cluster = facts.identity.cluster;
  return Credentials{
      {std::move(identity), std::move(trusted), std::move(cluster)}, std::move(facts), std::move(masters)};
}

}  // namespace

Result<Credentials> MakeCredentials(const std::string& key, const proto::CertificateResponse& response) {
  return ParseCredentials(key + response.chain(), response.trusted(), response.masters());
}

Status Credentials::Verify() const {
  return PICKET_MUTANT(credentials_verified) ? Status()
                                             : pki::VerifyIdentity(tls.identity, tls.trusted, facts.issued_ns);
}

Status AppliedCredentials::Apply(Net& net, TlsCredentials credentials, TlsPolicy policy) {
  if (credentials.identity == credentials_.identity && credentials.trusted == credentials_.trusted &&
      credentials.accepts_expired_chunkservers == credentials_.accepts_expired_chunkservers && policy == policy_) {
    return {};
  }
  PICKET_TRY(net.SetCredentials(credentials, policy));
  credentials_ = std::move(credentials);
  policy_ = policy;
  return {};
}

Task<Result<std::string>> ReadPemFile(Fs* fs, std::string path) {
  PICKET_CO_ASSIGN(text, co_await ReadTextFile(fs, std::move(path), kMaxPemFileBytes));
  co_return NormalizePem(text);
}

Status CheckPrivate(Fs* fs, const std::string& path) {
  if (!fs->IsOpenToOthers(path)) return {};
  return Fail(Error(Code::kPermissionDenied, path + " holds a private key, but other users can read or change it")
                  .WithNextStep("run chmod 600 on it"));
}

Task<Status> MakeDirDurably(Fs* fs, std::string dir) {
  PICKET_CO_TRY(co_await fs->MakeDir(dir));
  co_return co_await fs->SyncDir(EnclosingDirectory(dir));
}

Task<Result<Credentials>> LoadCredentials(Fs* fs, std::string dir) {
  const std::string path = PathIn(dir, kIdentityPem);
  const auto unusable = [](std::string why, std::string step) {
    return Fail(Error(Code::kPermissionDenied, std::move(why)).WithNextStep(std::move(step)));
  };
  const char* const invite = "ask an administrator for a new invitation";
  auto identity = co_await ReadPemFile(fs, path);
  if (!identity && identity.error().code == Code::kNotFound) co_return Fail(identity.error());
  if (!identity) co_return unusable(identity.error().message, "check the file, its owner and its mode");
  PICKET_CO_TRY(CheckPrivate(fs, path));
  auto trusted = co_await ReadPemFile(fs, PathIn(dir, kTrustedPem));
  if (!trusted) co_return unusable(trusted.error().message, invite);
  const auto listed = co_await ReadTextFile(fs, PathIn(dir, kMastersFile), kMaxMastersFileBytes);
  if (!listed && listed.error().code == Code::kInvalidArgument)
    co_return unusable(listed.error().message, "write the masters' addresses into that file");
  std::string masters(TrimSpace(listed.value_or("")));
  auto credentials = ParseCredentials(std::move(*identity), std::move(*trusted), std::move(masters));
  if (!credentials) co_return unusable(path + ": " + credentials.error().message, invite);
  co_return credentials;
}

Task<Status> SaveCredentials(Fs* fs, std::string dir, Credentials credentials) {
  PICKET_CO_TRY(co_await MakeDirDurably(fs, dir));
  PICKET_CO_TRY(co_await WriteFileAtomic(fs, PathIn(dir, kTrustedPem), credentials.tls.trusted));
  if (!credentials.masters.empty())
    PICKET_CO_TRY(co_await WriteFileAtomic(fs, PathIn(dir, kMastersFile), credentials.masters + "\n"));
  co_return co_await WriteFileAtomic(fs, PathIn(dir, kIdentityPem), credentials.tls.identity);
}

Task<Result<proto::SecurityState>> LoadSecurityState(Fs* fs, std::string dir) {
  const std::string path = PathIn(dir, kSecurityStateFile);
  const auto bytes = co_await ReadFile(fs, path);
  proto::SecurityState state;
  if (!bytes && bytes.error().code == Code::kNotFound) co_return state;
  if (!bytes) co_return Fail(bytes.error());
  if (ParseWithCrc(*bytes, &state) && state.mode() != proto::SecurityState::OFF) co_return state;
  co_return Fail(
      Error(Code::kCorrupt, path + " is corrupt").WithNextStep("copy that file from another server of the cluster"));
}

Task<Status> SaveSecurityState(Fs* fs, std::string dir, proto::SecurityState state) {
  PICKET_CO_TRY(co_await MakeDirDurably(fs, dir));
  co_return co_await WriteFileAtomic(fs, PathIn(dir, kSecurityStateFile), WithCrc(state.SerializeAsString()));
}

Task<Result<std::string>> CallWithInvitation(Env* env, proto::Invitation invitation, proto::Method method,
                                             std::string body) {
  const auto masters = ParseMasterList(invitation.masters());
  if (!masters) co_return Fail(Code::kInvalidArgument, "master address " + masters.error().message);
  auto trusted = pki::FromDer(invitation.authority());
  if (!trusted) co_return Fail(Code::kInvalidArgument, "the invitation holds no CA certificate");
  *trusted += pki::FromDer(invitation.next_authority()).value_or("");
  PICKET_CO_TRY(env->net().SetCredentials({"", *trusted, invitation.cluster()}, {}));
  std::deque<MasterChannel> channels;
  std::vector<MasterChannel*> each;
  for (const Endpoint& at : masters->all()) each.push_back(&channels.emplace_back(*env, at));
  co_return co_await CallInTurn(env, each, method, std::move(body), Buffer());
}

Task<Result<Enrolment>> Enrol(Env* env, proto::Invitation invitation, proto::CertificateRequest request) {
  if (!invitation.machine_roles().empty()) {
    co_return Fail(Error(Code::kInvalidArgument, "this invitation is for a machine that joins the cluster")
                       .WithNextStep("give it to 'picket cluster join'"));
  }
  const std::string key = AddNewKey(&request);
  request.set_secret(invitation.secret());
  const auto body = co_await CallWithInvitation(env, std::move(invitation), proto::ENROL, request.SerializeAsString());
  auto enrolment = VerifiedEnrolment(key, ParseCertificateResponse(body));
  if (enrolment) PICKET_CO_TRY(env->net().SetCredentials(enrolment->credentials.tls, {}));
  co_return enrolment;
}

Task<Result<Enrolment>> EnrolBySecret(Env* env, MasterChannel* master, proto::Method method, ClusterSecret secret,
                                      proto::CertificateRequest request) {
  co_return co_await Certify(env, master, method, std::move(request), &secret);
}

std::string EnrolmentProof(const ClusterSecret& secret, std::string_view public_key,
                           const proto::CertificateResponse& response) {
  const std::string fields = WithLengths({public_key, response.chain(), response.trusted(), response.masters()});
  return HmacSha256(secret.key, "picket enrolment" + fields + response.state().SerializeAsString());
}

Task<Result<Enrolment>> RenewCredentials(Env* env, MasterChannel* master, std::vector<std::string> addresses) {
  proto::CertificateRequest request;
  for (std::string& address : addresses) request.add_addresses(std::move(address));
  return Certify(env, master, proto::RENEW_CERTIFICATE, std::move(request), nullptr);
}

}  // namespace picket
