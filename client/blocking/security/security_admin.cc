// Implements the calls of picket/security.h that are one SECURITY_ADMIN request each.
#include "client/blocking/security/security_admin.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <random>
#include <thread>

#include "client/blocking/error_map.h"
#include "client/blocking/private_loop.h"
#include "client/blocking/security/connect.h"
#include "client/blocking/text_checks.h"
#include "client/core/credentials/credential_keeper.h"
#include "common/base/printable.h"
#include "common/env/posix/process/config_file.h"
#include "common/security/pki.h"
#include "common/security/security_view.h"

namespace picket::client {
namespace {

using AdminRequest = proto::SecurityAdminRequest;
using AdminAnswer = picket::Result<proto::SecurityAdminResponse>;

constexpr auto kSecurityPollPeriod = std::chrono::milliseconds(100);

AdminRequest RequestTo(AdminRequest::Action action, bool force = false) {
  AdminRequest request;
  request.set_action(action);
  request.set_force(force);
  return request;
}

picket::Status AssignNames(const std::vector<std::string>& names, google::protobuf::RepeatedPtrField<std::string>* to) {
  for (const std::string& name : names) PICKET_TRY(CheckText("name", name, kMaxPrincipalBytes));
  to->Assign(names.begin(), names.end());
  return {};
}

picket::Status AssignChange(const PrincipalChange& change, proto::PrincipalChange* to) {
  if (change.superuser) to->set_superuser(*change.superuser);
  if (change.imported) to->set_imported(*change.imported);
  if (change.mount_only) to->set_mount_only(*change.mount_only);
  if (change.groups) PICKET_TRY(AssignNames(*change.groups, to->mutable_groups()->mutable_names()));
  if (change.acts_for) PICKET_TRY(AssignNames(*change.acts_for, to->mutable_acts_for()->mutable_names()));
  if (change.proxy_from) PICKET_TRY(AssignNames(*change.proxy_from, to->mutable_proxy_from()->mutable_names()));
  if (change.names) PICKET_TRY(AssignNames(*change.names, to->mutable_addresses()->mutable_names()));
  PICKET_TRY(AssignNames(change.add_groups, to->mutable_add_groups()));
  return AssignNames(change.remove_groups, to->mutable_remove_groups());
}

picket::Result<AdminRequest> RequestAbout(AdminRequest::Action action, const Principal& principal, bool force) {
  AdminRequest request = RequestTo(action, force);
  proto::Principal* const to = request.mutable_principal();
  for (const Role role : {Role::kUser, Role::kHost, Role::kMonitor, Role::kChunkserver, Role::kMaster}) {
    if (RoleName(role) == principal.role) to->set_role(picket::ToProto(role));
  }
  if (to->role() == proto::Principal::ROLE_UNKNOWN) {
    return Fail(Code::kInvalidArgument, fmt::format("'{}' is not a role; give user, host, monitor or chunkserver",
                                                    Printable(Abbreviated(principal.role))));
  }
  PICKET_TRY(CheckText("name", principal.name, kMaxPrincipalBytes));
  to->set_name(principal.name);
  to->set_superuser(principal.superuser);
  to->set_mount_only(principal.mount_only);
  PICKET_TRY(AssignNames(principal.groups, to->mutable_groups()));
  PICKET_TRY(AssignNames(principal.acts_for, to->mutable_acts_for()));
  PICKET_TRY(AssignNames(principal.proxy_from, to->mutable_proxy_from()));
  PICKET_TRY(AssignNames(principal.names, to->mutable_addresses()));
  return request;
}

AdminAnswer Administer(const Options& options, const picket::Result<AdminRequest>& request) {
  if (!request) return Fail(request.error());
  PICKET_ASSIGN(loop, StartClient(options, Contact::kMaster));
  return SendAdmin(loop.get(), *request);
}

Result<std::string> InvitationOf(const AdminAnswer& answer) {
  if (!answer) return PublicFailure(answer.error());
  return answer->invitation();
}

Result<SecurityStatus> StatusOf(const AdminAnswer& answer) {
  if (!answer) return PublicFailure(answer.error());
  SecurityStatus status{.mode = ModeName(answer->mode()),
                        .protection = answer->clear_payloads() ? "authenticate" : "encrypt"};
  for (const auto& ca : answer->authorities()) {
    status.authorities.push_back({ca.id(), ca.expires_ns(), ca.signing(), {ca.holders().begin(), ca.holders().end()}});
  }
  status.waiting_for.assign(answer->waiting_for().begin(), answer->waiting_for().end());
  for (const auto& use : answer->plaintext()) status.plaintext.push_back({use.user(), use.host(), use.seconds_ago()});
  return status;
}

Result<SecurityStatus> ChangeAndAwait(const Options& options, const AdminRequest& request) {
  PICKET_ASSIGN(loop, Published(StartClient(options, Contact::kMaster)));
  PICKET_TRY(Published(SendAdmin(loop.get(), request)));
  return StatusOf(AwaitSecurityState(loop.get(), proto::SecurityState::OFFERED));
}

Result<SecurityStatus> AddAuthority(const Options& options, AdminRequest::Action action) {
  AdminRequest request = RequestTo(action);
  std::random_device random;
  request.set_request_id(std::uniform_int_distribution<uint64_t>(1)(random));
  return ChangeAndAwait(options, request);
}

}  // namespace

AdminAnswer SendAdmin(LoopThread* loop, const AdminRequest& request) {
  return RunOrStop<AdminAnswer>(*loop, [&request](FileSystem& files) {
    return files.Ask<proto::SecurityAdminResponse>(proto::SECURITY_ADMIN, request);
  });
}

Principal PublicPrincipal(const proto::Principal& from) {
  Principal principal{.role = std::string(RoleName(RoleOf(from.role()))),
                      .name = from.name(),
                      .groups = {from.groups().begin(), from.groups().end()},
                      .superuser = from.superuser(),
                      .acts_for = {from.acts_for().begin(), from.acts_for().end()},
                      .names = {from.addresses().begin(), from.addresses().end()},
                      .revoked = from.revoked(),
                      .imported = from.imported(),
                      .proxy_from = {from.proxy_from().begin(), from.proxy_from().end()},
                      .mount_only = from.mount_only()};
  for (const auto& certificate : from.certificates()) {
    principal.certificates.push_back({certificate.serial(), certificate.expires_ns(), certificate.renewed()});
  }
  return principal;
}

std::string ModeName(proto::SecurityState::Mode mode) {
  if (mode == proto::SecurityState::OFF) return "off";
  if (mode == proto::SecurityState::ENROLLING) return "enrolling";
  return mode == proto::SecurityState::OFFERED ? "offered" : "required";
}

AdminAnswer AwaitSecurityState(LoopThread* loop, proto::SecurityState::Mode mode) {
  const Mono deadline = posix::Loop::Now() + loop->options().operation_timeout;
  for (;; std::this_thread::sleep_for(kSecurityPollPeriod)) {
    AdminAnswer status = SendAdmin(loop, RequestTo(AdminRequest::STATUS));
    if (!status) return status;
    const bool signs = !status->authorities().empty() && status->authorities().rbegin()->signing();
    if (status->mode() >= mode && signs && status->waiting_for().empty()) return status;
    if (posix::Loop::Now() < deadline) continue;
    const std::string late =
        status->waiting_for().empty() ? "every server" : fmt::format("{}", fmt::join(status->waiting_for(), ", "));
    return Fail(picket::Error(Code::kDeadlineExceeded, "the change has not reached " + late + " in time")
                    .WithNextStep("see picket admin security status and the servers' logs, then repeat the command"));
  }
}

Result<std::string> AddPrincipal(const Options& options, const Principal& principal, bool force) {
  return InvitationOf(Administer(options, RequestAbout(AdminRequest::ADD, principal, force)));
}

Result<std::string> Invite(const Options& options, std::string_view role, std::string_view name) {
  const Principal principal{std::string(role), std::string(name)};
  return InvitationOf(Administer(options, RequestAbout(AdminRequest::INVITE, principal, false)));
}

Result<std::string> InviteMany(const Options& options, std::string_view host) {
  return InvitationOf(Administer(options, RequestAbout(AdminRequest::INVITE_MANY, {"host", std::string(host)}, false)));
}

Result<std::vector<Principal>> ListPrincipals(const Options& options) {
  PICKET_ASSIGN(loop, Published(StartClient(options, Contact::kMaster)));
  std::vector<Principal> all;
  for (AdminRequest request = RequestTo(AdminRequest::LIST);;) {
    PICKET_ASSIGN(page, Published(SendAdmin(loop.get(), request)));
    for (const proto::Principal& principal : page.principals()) all.push_back(PublicPrincipal(principal));
    if (!page.more() || page.principals().empty()) return all;
    request.mutable_principal()->set_role(page.principals().rbegin()->role());
    request.mutable_principal()->set_name(page.principals().rbegin()->name());
  }
}

Result<> Revoke(const Options& options, std::string_view role, std::string_view name, uint64_t serial, bool force) {
  return Revoke(options, role, name, serial, force, /*keep_tokens=*/false);
}

Result<> Revoke(const Options& options, std::string_view role, std::string_view name, uint64_t serial, bool force,
                bool keep_tokens) {
  PICKET_ASSIGN(request, Published(RequestAbout(AdminRequest::REVOKE, {std::string(role), std::string(name)}, force)));
  request.set_serial(serial);
  request.set_keep_tokens(keep_tokens);
  return OutcomeOf(Published(Administer(options, request)));
}

Result<Principal> ModifyPrincipal(const Options& options, std::string_view role, std::string_view name,
                                  const PrincipalChange& change) {
  PICKET_ASSIGN(request,
                Published(RequestAbout(AdminRequest::MODIFY, {std::string(role), std::string(name)}, change.force)));
  request.set_keep_tokens(change.keep_tokens);
  PICKET_TRY(Published(AssignChange(change, request.mutable_change())));
  PICKET_ASSIGN(answer, Published(Administer(options, request)));
  return PublicPrincipal(answer.principals().empty() ? request.principal() : answer.principals(0));
}

Result<SecurityStatus> GetSecurityStatus(const Options& options) {
  return StatusOf(Administer(options, RequestTo(AdminRequest::STATUS)));
}

Result<SecurityStatus> RequireSecurity(const Options& options, bool force) {
  return ChangeAndAwait(options, RequestTo(AdminRequest::REQUIRE, force));
}

Result<SecurityStatus> SetProtection(const Options& options, std::string_view protection) {
  if (protection != "encrypt" && protection != "authenticate") {
    return PublicFailure(Code::kInvalidArgument, "the protection must be encrypt or authenticate");
  }
  AdminRequest request = RequestTo(AdminRequest::SET_PROTECTION);
  request.set_clear_payloads(protection == "authenticate");
  return ChangeAndAwait(options, request);
}

Result<SecurityStatus> RotateCa(const Options& options) { return AddAuthority(options, AdminRequest::ROTATE_CA); }

Result<SecurityStatus> ReplaceLeakedCa(const Options& options) {
  return AddAuthority(options, AdminRequest::REPLACE_LEAKED_CA);
}

Result<SecurityStatus> ConfirmSavedKey(const Options& options, const std::string& file) {
  PICKET_ASSIGN(text, Published(ReadConfigFile(file)));
  const auto saved = [&] {
    const posix::ForkGate::Pass pass;
    return pki::ParseAuthorities(text);
  }();
  if (!saved) {
    return PublicFailure(Code::kInvalidArgument, Printable(file) + ": " + saved.error().message,
                         "give a copy of a master's security/authority.pem");
  }
  AdminRequest request = RequestTo(AdminRequest::CONFIRM_KEY);
  for (const pki::Authority& authority : *saved) request.add_saved_authorities(authority.id);
  return StatusOf(Administer(options, request));
}

Result<SecurityStatus> RetireCa(const Options& options, bool force) {
  return ChangeAndAwait(options, RequestTo(AdminRequest::RETIRE_CA, force));
}

}  // namespace picket::client
