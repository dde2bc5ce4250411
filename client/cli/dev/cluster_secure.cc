// The part of a local Cluster that gives its superuser, its servers and its etcd their credentials.

#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include "client/cli/dev/cluster.h"
#include "common/env/posix/process/config_file.h"
#include "common/env/posix/process/os_user.h"
#include "common/security/certificate_start.h"
#include "common/security/pki.h"
#include "picket/security.h"

namespace picket::cli::dev {
namespace {

constexpr auto kEtcdCertificateLifetime = std::chrono::days(3650);

int64_t WallClockNanos() {
  return std::chrono::nanoseconds(std::chrono::system_clock::now().time_since_epoch()).count();
}

Result<pki::CertificateFacts> CertificateIn(const std::string& directory) {
  return pki::Inspect(ReadConfigFile(directory + "/identity.pem").value_or(""));
}

// Where `picket login` would store credentials of this cluster; empty if that cannot be told.
std::filesystem::path LoginPath(const Layout& layout) {
  const auto facts = CertificateIn(layout.credentials());
  const char* const home = getenv("HOME");
  if (!facts || home == nullptr || *home == '\0') return {};
  return std::filesystem::path(home) / ".config/picket/credentials" / facts->identity.cluster;
}

std::unexpected<DevError> SecureSetupFailure(const Member& member, const client::Error& error) {
  return DevFail(static_cast<ExitCode>(ExitCodeOf(error.kind)), member.name, error.ToString());
}

}  // namespace

client::Options ClientOptionsOf(const Layout& layout, const State& state, uint32_t connect_timeout_ms) {
  return {.master = state.Addresses("master"),
          .connect_timeout_ms = connect_timeout_ms,
          .credentials = state.secure ? layout.credentials() : "",
          .inherit_locks = false};
}

DevResult<> Cluster::ReissueIfDue(const State& state) {
  const auto facts = CertificateIn(layout_.credentials());
  const int64_t now = WallClockNanos();
  const bool due = !facts || now - facts->issued_ns >= facts->identity.expires_ns - now;
  const std::vector<Member> masters = state.WithRole("master");
  const auto runs = [this](const Member& master) { return StatusOf(master).run == MemberStatus::Run::kRunning; };
  if (!state.secure || !due || !HasDirectory(state.master())) return {};
  if (std::ranges::none_of(masters, runs)) {
    return RunTool(state.master(), {"credentials", "--dir", layout_.data(state.master().name), "--user",
                                    facts ? facts->identity.name : OsUser(), "--out", layout_.credentials()});
  }
  if (facts && now < facts->identity.expires_ns) return {};  // the next request renews it
  return DevFail(
      kExitPermission, layout_.credentials(),
      "the superuser's certificate is missing or has expired; picket dev down, then picket dev up, replaces it");
}

// A link, so that there is one certificate to renew. An existing login, perhaps as another user, stays.
DevResult<> Cluster::LogIn(const State& state) {
  if (!state.secure) return {};
  PICKET_TRY(WriteFile(layout_.credentials() + "/masters", state.Addresses("master") + "\n"));
  const std::filesystem::path login = LoginPath(layout_);
  std::error_code error;
  if (!login.empty() && !std::filesystem::exists(login, error)) {
    std::filesystem::remove(login, error);  // a link that leads nowhere
    std::filesystem::create_directories(login.parent_path(), error);
    std::filesystem::create_directory_symlink(layout_.credentials(), login, error);
  }
  if (login.empty() || error) {
    say_("no login can be stored under HOME; use: export PICKET_CREDENTIALS=" + layout_.credentials());
  }
  return {};
}

void Cluster::LogOut() const {
  // Whoever is logged in there, the credentials are of no use without the cluster.
  std::error_code ignored;
  if (const std::filesystem::path login = LoginPath(layout_); !login.empty())
    std::filesystem::remove_all(login, ignored);
}

DevResult<> Cluster::Enrol(const State& state, const Member& member) {
  const std::string directory = layout_.data(member.name);
  if (member.is_gateway() ? CertificateIn(directory).has_value() : HasDirectory(member)) return {};
  client::Principal who{.role = "chunkserver"};
  if (member.is_gateway()) {
    who = {
        .role = "host", .name = member.name, .superuser = true, .acts_for = {"*"}, .names = {"127.0.0.1", "localhost"}};
    auto settings = state.settings;
    if (const std::string domain = settings["gateway"]["s3_domain"]; pki::IsWildcardName("*." + domain))
      who.names.insert(who.names.end(), {domain, "*." + domain});
  }
  client::Result<std::string> invitation;
  PICKET_TRY(Await(state, UpOptions().wait_at_most, [&]() -> DevResult<std::string> {
    invitation = client::AddPrincipal(ClientOptionsOf(layout_, state, 500), who);
    if (invitation) return "";
    if (ExitCodeOf(invitation.error().kind) == kExitUnavailable) return "a master to invite " + member.name;
    return SecureSetupFailure(member, invitation.error());
  }));
  if (member.is_gateway()) {
    const auto identity =
        client::Login({.invitation = *invitation, .master = state.Addresses("master"), .directory = directory});
    if (!identity) return SecureSetupFailure(member, identity.error());
    return {};
  }
  const std::string file = layout_.secret("invitation");
  PICKET_TRY(WriteSecretFile(file, *invitation));
  auto made =
      MakeDataDirectory(member, {"init", "--dir", directory, "--join", file, "--master", state.Addresses("master")});
  std::error_code ignored;
  std::filesystem::remove(file, ignored);
  return made;
}

// etcd admits every certificate of its CA, so that CA must not be the one that certifies users. Its key is not kept.
DevResult<> Cluster::MakeEtcdCredentials() const {
  const int64_t now = WallClockNanos();
  const auto present = pki::Inspect(ReadConfigFile(layout_.etcd_client_identity()).value_or(""));
  const bool from_the_future = present && pki::BeginsAfter(present->issued_ns, now);
  if (std::error_code error; std::filesystem::exists(layout_.etcd_ca(), error) && !from_the_future) return {};
  std::error_code ignored;
  std::filesystem::remove(layout_.etcd_ca(), ignored);  // it is written last, and so marks a complete set
  const pki::Authority ca = pki::NewAuthority("picket dev etcd", now);
  uint64_t serial = 0;
  for (const std::string& file : {layout_.etcd_server_identity(), layout_.etcd_client_identity()}) {
    const std::string key = pki::NewKey();
    const auto certificate = pki::Issue(ca, {.public_key = pki::PublicKeyOf(key).value(),
                                             .common_name = std::filesystem::path(file).stem(),
                                             .addresses = {"127.0.0.1"},
                                             .serial = ++serial,
                                             .now_ns = now,
                                             .lifetime = kEtcdCertificateLifetime});
    if (!certificate) return DevFail(kExitFailure, file, certificate.error().message);
    PICKET_TRY(WriteSecretFile(file, key + *certificate));
  }
  return WriteFile(layout_.etcd_ca(), ca.certificate);
}

}  // namespace picket::cli::dev
