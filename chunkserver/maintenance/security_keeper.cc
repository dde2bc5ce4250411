#include "chunkserver/maintenance/security_keeper.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "common/security/certificate_start.h"
#include "common/security/kept_revocations.h"
#include "common/security/security_metrics.h"

namespace picket::cs {
namespace {

constexpr Nanos kCertificateLook = 1s;
constexpr Nanos kRenewalPause = 1min;  // by a clock that is far ahead, even a new certificate is due
constexpr Nanos kFutureStartPause = 10s;

std::string SecurityDirOf(const std::string& dir) { return dir + "/" + std::string(kSecurityDir); }

}  // namespace

Task<Result<StoredSecurity>> LoadSecurity(Fs* fs, std::vector<std::string> dirs) {
  StoredSecurity newest;
  std::optional<Error> trouble;
  std::vector<proto::SecurityState> states;
  for (const std::string& dir : dirs) {
    if (!co_await fs->Exists(SecurityDirOf(dir))) continue;
    PICKET_CO_TRY(CheckPrivate(fs, SecurityDirOf(dir) + "/" + std::string(kIdentityPem)));
    auto state = co_await LoadSecurityState(fs, SecurityDirOf(dir));
    if (!state) trouble = state.error();
    if (state) states.push_back(std::move(*state));
    auto credentials = co_await LoadCredentials(fs, SecurityDirOf(dir));
    if (!credentials && credentials.error().code != Code::kNotFound) trouble = credentials.error();
    if (credentials &&
        (!newest.credentials || credentials->facts.identity.serial > newest.credentials->facts.identity.serial)) {
      newest.credentials = std::move(*credentials);
    }
  }
  // After a restore of the master, numbers may be lower than before. The newest certificate tells which CAs count.
  const std::string identity = newest.credentials ? newest.credentials->tls.identity : "";
  const auto rank = [&identity](const proto::SecurityState& state) {
    const auto issued = [&identity](const auto& authority) {
      return pki::IsIssuedBy(identity, authority.certificate());
    };
    return std::tuple(state.mode(), std::ranges::any_of(state.authorities(), issued), state.number());
  };
  if (!states.empty()) newest.state = std::ranges::max(states, {}, rank);
  const char* const step = "run 'picket server invite ID' and 'picket-chunkserver join'";
  const bool off = newest.state.mode() == proto::SecurityState::OFF;
  if (trouble && (off || !newest.credentials)) co_return Fail(*trouble);
  if (off && newest.credentials) {
    co_return Fail(Error(Code::kCorrupt, SecurityDirOf(dirs.front()) + " has a certificate, but no file `state`")
                       .WithNextStep(step));
  }
  if (newest.state.mode() == proto::SecurityState::REQUIRED && !newest.state.authorities().empty() &&
      !newest.credentials) {
    co_return Fail(Error(Code::kPermissionDenied,
                         "this cluster requires TLS, but " + SecurityDirOf(dirs.front()) + " has no certificate")
                       .WithNextStep(step));
  }
  co_return newest;
}

// The state comes first: a certificate without one refuses the start.
Task<Status> SaveSecurity(Fs* fs, std::string dir, StoredSecurity security) {
  PICKET_CO_TRY(co_await SaveSecurityState(fs, SecurityDirOf(dir), std::move(security.state)));
  if (!security.credentials) co_return Status();
  co_return co_await SaveCredentials(fs, SecurityDirOf(dir), std::move(*security.credentials));
}

Status SecurityKeeper::Begin(StoredSecurity stored) {
  credentials_ = std::move(stored.credentials);
  if (stored.state.mode() != proto::SecurityState::OFF) view_.Set(std::move(stored.state));
  return Apply();
}

Status SecurityKeeper::Apply() {
  if (!credentials_) return {};
  credentials_->tls.trusted = view_.Trusted();
  return applied_.Apply(env_.net(), credentials_->tls, view_.Policy());
}

void SecurityKeeper::Learn(const std::string& bytes) {
  proto::SecurityState state;
  if (bytes.empty() || !state.ParseFromString(bytes) || state.number() == view_.state().number()) return;
  // A master that was restored from an older backup does not make this server more open.
  if (!PICKET_MUTANT(security_mode_stays)) state.set_mode(std::max(state.mode(), view_.state().mode()));
  if (!PICKET_MUTANT(revocations_stay)) KeepRevocations(view_.state(), env_.WallNanos(), &state);
  KeepRemovedKeys(view_.state(), &state);
  view_.Set(std::move(state));
  if (const Status applied = Apply(); !applied) PICKET_LOG(env_, kError, "{}", applied.error().ToString());
  unsaved_ = true;
  told_.NotifyAll();
}

bool SecurityKeeper::NeedsCertificate() const {
  const auto& authorities = view_.state().authorities();
  const auto signing = std::ranges::find(authorities, view_.state().signing(), &proto::SecurityState::Authority::id);
  if (signing == authorities.end()) return false;
  return !credentials_ || (credentials_->IsDue(env_.WallNanos()) && env_.Now() >= next_renewal_) ||
         credentials_->facts.identity.serial < signing->renewed_serial() ||
         !pki::IsIssuedBy(credentials_->tls.identity, signing->certificate()) ||
         (pki::IsAddress(options_.host) && !pki::Names(credentials_->tls.identity, options_.host));
}

Task<Status> SecurityKeeper::Step() {
  Status certified;
  bool needed = NeedsCertificate();
  const int64_t now_ns = env_.WallNanos();
  if (!needed && credentials_ && pki::BeginsAfter(credentials_->facts.issued_ns, now_ns) &&
      env_.Now() >= next_renewal_) {
    // It may be this server's clock that is behind, so the master decides (I1272).
    next_renewal_ = env_.Now() + kFutureStartPause;
    const proto::WhoAmIRequest question;
    const auto answer = co_await master_.Call<proto::WhoAmIResponse>(proto::WHO_AM_I, question, kFutureStartPause);
    needed = answer && answer->renew();
  }
  if (needed) {
    proto::CertificateRequest request;
    request.set_name(ToString(options_.server));
    if (pki::IsAddress(options_.host)) request.add_addresses(options_.host);
    std::vector<std::string> addresses(request.addresses().begin(), request.addresses().end());
    auto enrol = credentials_ ? RenewCredentials(&env_, &master_, std::move(addresses))
                              : EnrolBySecret(&env_, &master_, proto::ENROL_BY_SECRET, secret_, request);
    auto enrolment = co_await std::move(enrol);
    if (enrolment) {
      PICKET_LOG(env_, kInfo, "this server has certificate {}", enrolment->credentials.facts.identity.serial);
      credentials_ = std::move(enrolment->credentials);
      const Nanos lifetime(credentials_->facts.identity.expires_ns - credentials_->facts.issued_ns);
      next_renewal_ = env_.Now() + std::min(lifetime / 4, kRenewalPause);
      unsaved_ = true;
      Learn(enrolment->response.state().SerializeAsString());  // an expired certificate got no heartbeat's answer
      certified = Apply();
    } else {
      certified = Fail(std::move(enrolment).error());
    }
  }
  const std::vector<std::string> dirs = options_.dirs();
  if (view_.off() || (!unsaved_ && dirs == saved_in_)) co_return certified;
  unsaved_ = false;
  const StoredSecurity security{view_.state(), credentials_};
  Status saved;
  for (const std::string& dir : dirs) {
    if (Status one = co_await SaveSecurity(&env_.fs(), dir, security); !one) saved = std::move(one);
  }
  unsaved_ = unsaved_ || !saved;
  saved_in_ = dirs;
  const bool complete = saved && (security.credentials || security.state.authorities().empty());
  if (complete && std::exchange(number_, security.state.number()) != number_) options_.on_saved();
  co_return saved ? certified : saved;
}

Task<> SecurityKeeper::Run(Options options) {
  options_ = std::move(options);
  for (std::optional<Code> complaint;;) {
    while (view_.off()) co_await told_.Wait();
    const Status status = co_await Step();
    const auto code = status ? std::nullopt : std::optional(status.error().code);
    if (std::exchange(complaint, code) != code && !status) {
      PICKET_LOG(env_, kWarning, "this server's credentials are not up to date: {}", status.error().ToString());
    }
    if (!unsaved_ || !status) (void)co_await told_.WaitFor(kCertificateLook);
  }
}

void SecurityKeeper::Measure(MetricsPage* page) const {
  MeasureSecurity(view_.state(), credentials_ ? &credentials_->facts : nullptr, env_.WallNanos(), page);
}

}  // namespace picket::cs
