// A program written against what release 3cc0c08 added to the client library. It calls every new function, names every
// new field, and must keep compiling and passing unchanged. It needs a new cluster without security, named by
// PICKET_MASTER, and runs in the directory above the master's.
#include <picket/client.h>
#include <picket/masters.h>
#include <picket/security.h>

#include <algorithm>
#include <iostream>

#include "tests/compat/released_checks.h"

namespace {

using namespace picket::client;
using Texts = std::vector<std::string>;
using Authority = SecurityStatus::Authority;
using PlaintextUse = SecurityStatus::PlaintextUse;

static_assert(Fields<std::string>(&GatewayInfo::rpc_address, &GatewayInfo::data_address, &GatewayInfo::http_address,
                                  &GatewayInfo::rack, &MasterInfo::address, &MasterInfo::role, &MasterInfo::software,
                                  &MasterInfo::problem, &MastersInfo::cluster_id, &MastersInfo::group,
                                  &MastersInfo::active, &FailoverResult::previous, &FailoverResult::active,
                                  &Identity::cluster_id, &Identity::master, &Identity::credentials, &Identity::mode,
                                  &Identity::warning, &Authority::id, &PlaintextUse::user, &PlaintextUse::host,
                                  &WatchEvent::path, &WatchEvent::to, &WatchEvent::cursor));
static_assert(Fields<uint64_t>(&RepairInfo::starts_in_ms, &CreateOptions::expected_bytes,
                               &FsckTotals::chunks_misreplicated, &FsckTotals::chunks_on_one_host,
                               &CertificateInfo::serial, &PlaintextUse::seconds_ago, &WatchEvent::inode,
                               &WatchEvent::length, &WatchEvent::revision));
static_assert(Fields<int64_t>(&CertificateInfo::expires_ns, &Authority::expires_ns, &WatchEvent::time_ns));
static_assert(Fields<uint32_t>(&Quota::default_replication, &FailoverResult::epoch));
static_assert(Fields<bool>(&ServerDutyInfo::too_few_servers, &GatewayInfo::tls, &GatewayInfo::hadoop,
                           &CertificateInfo::renewed, &Authority::signing, &WatchEvent::is_directory,
                           &WatchEvent::overwrite, &WatchPage::more));
static_assert(Fields<Texts>(&WrittenFile::warnings, &MastersInfo::etcd, &Authority::holders,
                            &SecurityStatus::waiting_for));
static_assert(Fields<std::optional<uint32_t>>(&MasterInfo::epoch));
static_assert(Fields<std::optional<uint64_t>>(&MasterInfo::applied, &MasterInfo::lag));
static_assert(Fields<std::vector<PlaintextUse>>(&SecurityStatus::plaintext));
static_assert(Client::kFilesInFlight > 0 && ErrorKind::kCursorExpired > ErrorKind::kInternal);

void BatchesAndEvents(Client& client) {
  const std::string cursor = Ok(client.Watch("/", {.recursive = true, .cursor = "", .wait_ms = 0})).cursor;
  Ok(client.WriteFiles({NewFile{.path = "/one", .bytes = "one", .options = {}}}).at(0).status);
  Expect(Ok(client.ReflinkFiles({Reflink{.source = "/one", .target = "/two", .options = {}}}).at(0)).has_value());
  const std::vector<Result<FileContent>> read = client.ReadFiles({"/two", "/none"}, 100);
  Expect(Ok(read.at(0)).bytes == "one");
  Fails(read.at(1), ErrorKind::kNotFound);
  const WatchEvent first = Ok(client.Watch("/", {.cursor = cursor})).events.at(0);
  Expect(first.kind == WatchKind::kCreate && first.path == "/one");
  std::string names;
  using enum WatchKind;
  for (const WatchKind kind : {kCreate, kClose, kTruncate, kAttributes, kRename, kDelete}) {
    names.append(WatchKindName(kind)).append(" ");
  }
  Expect(names == "create close truncate attributes rename delete ", names);
  Expect(Ok(client.Gateways()).empty());
}

void Security(const Options& options) {
  Expect(Ok(GetSecurityStatus()).mode == "off");
  Expect(Ok(EnableSecurity(options, "master/cluster.secret")).principal.superuser);
  Expect(Ok(RequireSecurity(options, true)).mode == "required");
  Ok(AddPrincipal(options,
                  {.role = "user",
                   .name = "ann",
                   .groups = {"staff"},
                   .superuser = false,
                   .acts_for = {},
                   .names = {},
                   .revoked = false,
                   .certificates = {}},
                  false));
  const Identity ann = Ok(Login({.invitation = Ok(Invite(options, "user", "ann")),
                                 .import = "",
                                 .master = "",
                                 .directory = "ann",
                                 .make_default = false}));
  const Options as_ann{.credentials = ann.credentials, .encrypt = true};
  Expect(Ok(WhoAmI(as_ann)).principal.groups == Texts{"staff"});
  Expect(std::ranges::count(Ok(ListPrincipals()), "ann", &Principal::name) == 1);
  Expect(Ok(SetProtection(options, "authenticate")).protection == "authenticate");
  Expect(Ok(RotateCa()).authorities.size() == 2);
  Fails(RetireCa(options, false), ErrorKind::kConflict);
  Ok(Revoke(options, "user", "ann", ann.certificate.serial, false));
  Fails(WhoAmI(as_ann), ErrorKind::kPermissionDenied);
  Expect(!Ok(Logout(options, ann.cluster_id)).empty());
}

}  // namespace

int main() {
  const Options options{.connect_timeout_ms = 30'000,
                        .on_wait = [](const std::string& line) { std::cerr << line << "\n"; },
                        .credentials = "",
                        .encrypt = false};
  BatchesAndEvents(*Ok(Client::Connect(options)));
  Expect(Ok(ListMasters(options)).masters.at(0).role == "active");
  Fails(Failover(options, ""), ErrorKind::kUnsupported);
  Security(options);
  std::cout << "passed\n";
}
