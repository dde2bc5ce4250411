// A program written against the client library of release 0.6.0. It calls every function of its manual, and must
// keep compiling and passing unchanged. It needs a new cluster of three chunkservers without security, named by
// PICKET_MASTER, and runs in the directory above the master's. Each part uses the files of those before it.
#include <picket/access_keys.h>
#include <picket/client.h>
#include <picket/machines.h>
#include <picket/process.h>
#include <picket/security.h>
#include <picket/tokens.h>

#include <algorithm>
#include <iostream>

#include "tests/compat/released_program.h"

using namespace picket::client;

namespace {

using Texts = std::vector<std::string>;

void TurnSecurityOn(const Options& options) {
  Fails(CreateToken(options), ErrorKind::kUnsupported);
  Fails(CreateAccessKey(options), ErrorKind::kUnsupported);
  Expect(Ok(GetSecurityStatus()).mode == "off");
  Expect(Ok(EnableSecurity(options, "master/cluster.secret")).principal.superuser);
  Expect(Ok(RequireSecurity(options, true)).mode == "required");
}

void Users(const Options& options) {
  const auto imported = Ok(ImportUsers(options, {Account{.name = "bea", .groups = {"staff"}}},
                                       ImportOptions{.prune = true, .force = false, .dry_run = false}));
  Expect(imported.at(0).outcome == "added");
  const PrincipalChange change{.superuser = false,
                               .imported = false,
                               .groups = {},
                               .add_groups = PrincipalChange::Names{"dev"},
                               .remove_groups = {"staff"},
                               .acts_for = {},
                               .proxy_from = {},
                               .names = {},
                               .force = false,
                               .keep_tokens = false,
                               .mount_only = {}};
  Expect(Ok(ModifyPrincipal(options, "user", "bea", change)).groups == Texts{"dev"});
  Ok(AddPrincipal(options, {.role = "host", .name = "desk", .acts_for = {"bea"}, .mount_only = true}, false));
  Ok(Revoke(options, "host", "desk", 0, false, true));
  Ok(AddPrincipal(options, {.role = "host", .name = "nodes", .mount_only = true}, false));
  Expect(!Ok(InviteMany(options, "nodes")).empty());
}

void Tokens(const Options& options) {
  const IssuedToken token = Ok(CreateToken(options, 3'600'000));
  const TokenFileOptions file{
      .nameservice = "store", .gateways = {}, .rpc_addresses = {"127.0.0.1:8020"}, .http_addresses = {}};
  Expect(Ok(TokenFile(token.url_string, file)).starts_with("HDTS"));
  Expect(Ok(ListTokens(options, "*")).at(0).owner == token.info.owner);
  Expect(Ok(CancelToken(options, token.info.number)).number == token.info.number);
  Ok(CreateToken());
  Ok(CancelAllTokens(options));
  Expect(Ok(ListTokens()).empty());
}

void Machines(const Options& options) {
  const MachineInvitation invitation = Ok(InviteMachines(options, {"chunkserver"}, 2, 3'600'000));
  const JoiningMachine machine{.invitation = invitation.text,
                               .token = "0123456789abcdef",
                               .host = "127.0.0.2",
                               .master_address = "",
                               .names = {},
                               .masters = ""};
  Expect(Ok(CheckMachineInvitation(machine)).roles == Texts{"chunkserver"});
  Expect(!Ok(RedeemMachineInvitation(machine, "chunkserver")).empty());
  Expect(Ok(ListMachineInvitations(options)).at(0).hosts == Texts{"127.0.0.2"});
  Ok(WithdrawMachineInvitation(options, invitation.id));
  Fails(CheckMachineInvitation(machine), ErrorKind::kPermissionDenied);
  Fails(RemoveMaster(options, "127.0.0.2", true), ErrorKind::kConflict);
}

void AccessKeys(const Options& options) {
  const IssuedAccessKey key =
      Ok(CreateAccessKey(options, {.user = "", .comment = "backups", .lifetime_ms = 3'600'000}));
  Expect(!key.secret.empty() && key.info.expires_ns > key.info.created_ns);
  Expect(Ok(ListAccessKeys(options, key.info.owner)).at(0).comment == "backups");
  Ok(RemoveAccessKey(options, key.info.id));
  Fails(RemoveAccessKey(options, key.info.id), ErrorKind::kNotFound);
}

void LimitedSecrets(const Options& options) {
  const AccessKeyScope scope{.bucket = "/photos",
                             .directory = "incoming",
                             .may_read = true,
                             .may_list = false,
                             .may_write = true,
                             .may_delete = false};
  const AccessKeyInfo imported = Ok(ImportAccessKey(options, "webapp", "an old secret", {.scope = scope}));
  Expect(imported.id == "webapp" && imported.scope.value_or(AccessKeyScope()).directory == "incoming");

  const auto client = Ok(Client::Connect(options));
  const auto lock = Ok(client->TakeLock("/job", {}));
  Expect(Ok(CreateAccessKey(options, {.sequencers = {lock->sequencer()}})).info.locks.at(0) == "/job");
  Expect(Ok(CreateFencedToken(options, {lock->sequencer()}, 3'600'000)).info.locks.at(0) == "/job");
  Ok(lock->Release());
}

void Certificates(const Options& options) {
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
  Ok(ConfirmSavedKey(options, "master/security/authority.pem"));
  Ok(ReplaceLeakedCa(options));
  Expect(Ok(RotateCa()).authorities.size() == 2);
  Fails(RetireCa(options, false), ErrorKind::kConflict);
  Ok(Revoke(options, "user", "ann", ann.certificate.serial, false));
  Fails(WhoAmI(as_ann), ErrorKind::kPermissionDenied);
  Expect(!Ok(Logout(options, ann.cluster_id)).empty());
}

}  // namespace

int main() {
  StopClientsAtExit();
  const Options options{.master = "",
                        .config_file = "",
                        .connect_timeout_ms = 30'000,
                        .operation_timeout_ms = 90'000,
                        .user = "",
                        .group = "",
                        .on_wait = [](const std::string& line) { std::cerr << line << "\n"; },
                        .credentials = "",
                        .encrypt = false,
                        .io_threads = 1,
                        .inherit_locks = true};
  const std::unique_ptr<Client> client = Ok(Client::Connect(options));
  Expect(!client->master().empty() && !client->user().empty());
  Expect(!LibraryVersion().empty() && !ErrorKindName(ErrorKind::kFenced).empty());
  UseFiles(*client);
  UseLocks(*client, options);
  UseHadoop(*client, options);
  Administer(*client, options);
  TurnSecurityOn(options);
  Users(options);
  Tokens(options);
  Machines(options);
  AccessKeys(options);
  LimitedSecrets(options);
  Certificates(options);
  std::cout << "passed\n";
}
