#include "client/core/credentials/credential_keeper.h"

#include <algorithm>

#include "common/obs/log.h"
#include "common/security/certificate_start.h"

namespace picket {
namespace {

constexpr Nanos kLookAtDirectoryEvery = 2s;
constexpr Nanos kShortestAskPeriod = 250ms;
constexpr Nanos kWhoAmITimeout = 10s;

}  // namespace

std::string MergeMasters(const std::string& first, const std::string& second) {
  std::vector<Endpoint> all;
  std::string merged;
  for (const std::string* text : {&first, &second}) {
    const auto list = ParseMasterList(*text);
    for (const Endpoint& at : list ? list->all() : std::vector<Endpoint>()) {
      if (all.size() == MasterList::kMax || std::ranges::find(all, at) != all.end()) continue;
      all.push_back(at);
      merged += (merged.empty() ? "" : ",") + at.ToString();
    }
  }
  return merged;
}

Status CredentialKeeper::Apply(Credentials credentials) {
  TlsCredentials tls = credentials.tls;
  // A host verifies its own clients, so it must trust exactly the CAs that the cluster does.
  if (!answer_.state().authorities().empty()) tls.trusted.clear();
  for (const auto& authority : answer_.state().authorities()) tls.trusted += authority.certificate();
  const bool clear_payloads = answer_.clear_payloads() && !options_.insist_on_encryption;
  const TlsPolicy policy{.clear_payloads = clear_payloads, .encrypt_locally = options_.insist_on_encryption};
  PICKET_TRY(env_.net().SetCredentials(tls, policy));
  if (options_.applied) options_.applied(tls, policy);
  credentials_ = std::move(credentials);
  return {};
}

Task<Status> CredentialKeeper::Load() {
  auto loaded = co_await LoadCredentials(&env_.fs(), directory());
  if (!loaded && loaded.error().code != Code::kNotFound) co_return Fail(loaded.error());
  if (!loaded) {
    co_return Fail(Error(Code::kPermissionDenied, directory() + " holds no credentials: it has no identity.pem")
                       .WithNextStep("name a directory that picket login has filled"));
  }
  stored_ = loaded->tls.identity;
  const Status applied = Apply(std::move(*loaded));
  if (applied) co_return Status();
  co_return Fail(
      Error(Code::kPermissionDenied, "the credentials in " + directory() + " are damaged: " + applied.error().message)
          .WithNextStep("ask an administrator for a new invitation"));
}

Task<bool> CredentialKeeper::Reload() {
  const auto text = co_await ReadPemFile(&env_.fs(), directory() + "/" + std::string(kIdentityPem));
  if (!text || *text == stored_) co_return false;
  auto loaded = co_await LoadCredentials(&env_.fs(), directory());
  if (!loaded || !loaded->Verify()) co_return false;
  stored_ = loaded->tls.identity;
  const PeerIdentity& own = credentials_.facts.identity;
  // A running program does not become somebody else when its user logs in under another name.
  if (loaded->facts.identity.Uri() != own.Uri() || loaded->facts.identity.serial <= own.serial) co_return false;
  // A newer one can have had a shorter lifetime.
  if (loaded->facts.identity.expires_ns <= env_.WallNanos() && remaining() > 0ns) co_return false;
  co_return Apply(std::move(*loaded)).has_value();
}

Task<Status> CredentialKeeper::Renew() {
  Result<std::unique_ptr<FileLock>> lock = Fail(Code::kReadOnly, directory() + " belongs to another user");
  if (!options_.read_only) lock = env_.fs().Lock(directory() + "/lock");
  if (!lock && lock.error().code == Code::kUnavailable) co_return Status();  // its holder renews
  if (co_await Reload()) co_return Status();
  // A certificate that cannot be saved serves this process alone, so it is worth having only if the present one is
  // about to end, or has not begun.
  const bool locked_out = credentials_.facts.identity.role == Role::kHost && remaining() <= 0ns;
  const bool urgent = remaining() <= lifetime() / 4 || pki::BeginsAfter(credentials_.facts.issued_ns, env_.WallNanos());
  if (!lock && !locked_out && !(keeping_ && urgent)) co_return Fail(lock.error());
  MasterChannel channel(env_, masters_);
  PICKET_CO_ASSIGN(renewed, co_await RenewCredentials(&env_, &channel));
  Credentials& fresh = renewed.credentials;
  const auto present = co_await LoadCredentials(&env_.fs(), directory());
  Status saved = lock ? Status() : Fail(lock.error());
  // A logout or a login under another name stays in force.
  if (lock && present && present->facts.identity.Uri() == fresh.facts.identity.Uri()) {
    fresh.masters = MergeMasters(fresh.masters, present->masters);
    saved = co_await SaveCredentials(&env_.fs(), directory(), fresh);
  }
  PICKET_CO_TRY(Apply(std::move(fresh)));
  co_return saved;
}

Task<Status> CredentialKeeper::Check(MasterClient* master, Nanos timeout) {
  // The master lets a host whose certificate has expired do nothing but renew it.
  if (credentials_.facts.identity.role == Role::kHost && remaining() <= 0ns) renewal_ = co_await Renew();
  const proto::WhoAmIRequest request;
  PICKET_CO_ASSIGN(answer,
                   co_await master->Read<proto::WhoAmIResponse>(proto::WHO_AM_I, request, env_.Now() + timeout));
  answer_ = std::move(answer);
  masters_ = ParseMasterList(MergeMasters(master->endpoint().ToString(), masters_.ToString())).value_or(masters_);
  PICKET_CO_TRY(Apply(credentials_));
  // The master's clock decides, so that a client with a wrong one neither renews all the time nor too late.
  if (answer_.renew()) renewal_ = co_await Renew();
  co_return Status();
}

Task<> CredentialKeeper::Keep(std::function<void()> answered) {
  keeping_ = true;
  // The directory knows the members of a group that the program was not told of.
  const auto all = ParseMasterList(MergeMasters(masters_.ToString(), credentials_.masters));
  MasterClient master(env_, all.value_or(masters_), ClientId(env_.Random() | 2), kWhoAmITimeout);
  std::string said;
  Mono asked = answer_.cluster().empty() ? Mono() : env_.Now();
  for (;;) {
    const Nanos period = std::clamp<Nanos>(lifetime() / 16, kShortestAskPeriod, options_.ask_every);
    if (asked == Mono() || env_.Now() - asked >= period) {
      asked = env_.Now();
      const Status checked = co_await Check(&master, kWhoAmITimeout);
      if (checked && answered) answered();
      const std::string problem = renewal_ ? "" : renewal_.error().ToString();
      if (std::exchange(said, problem) != problem && !problem.empty()) {
        PICKET_LOG(env_, kWarning, "the certificate in {} cannot be renewed: {}", directory(), problem);
      }
    }
    co_await env_.Sleep(std::min(period, kLookAtDirectoryEvery));
    co_await Reload();
  }
}

}  // namespace picket
