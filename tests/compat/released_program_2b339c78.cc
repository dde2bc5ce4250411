// A program written against what release 2b339c78 added to the client library. It calls every new function, names every
// new field, and must keep compiling and passing unchanged. It needs a new cluster of three chunkservers without
// security, named by PICKET_MASTER, and runs in the directory above the master's.
#include <picket/client.h>
#include <picket/cluster_status.h>
#include <picket/machines.h>
#include <picket/masters.h>
#include <picket/mounts.h>
#include <picket/security.h>
#include <picket/tokens.h>

#include <algorithm>
#include <chrono>
#include <iostream>
#include <thread>

#include "tests/compat/released_checks.h"

namespace {

using namespace picket::client;
using Texts = std::vector<std::string>;

static_assert(Fields<std::string>(&LeaseHolder::user, &LeaseHolder::host, &ClusterCheck::name, &ClusterCheck::severity,
                                  &ClusterCheck::alert, &ClusterCheck::summary, &ClusterCheck::remedy,
                                  &ClusterCheck::command, &ClusterStatus::cluster_id, &CodingProgress::waiting_for,
                                  &ConversionInfo::state, &ConversionInfo::last_failure, &GatewayInfo::ip,
                                  &GatewayInfo::kerberos_principal, &MachineInvitation::created_by,
                                  &MasterRemoval::etcd_member, &JoinOffer::cluster_id, &JoinOffer::masters,
                                  &JoinOffer::software, &JoinOffer::waiting_for, &MountInfo::principal,
                                  &MountInfo::address, &MountInfo::mount_point, &MountInfo::root, &ImportResult::name,
                                  &ImportResult::reason, &TokenInfo::renewer, &TokenInfo::real_user));
static_assert(Fields<uint64_t>(&ChunkInfo::fragment_of, &Quota::Amount::names, &Quota::Amount::bytes,
                               &ClusterCheck::failures, &CodingProgress::chunks_to_encode,
                               &CodingProgress::bytes_to_encode, &CodingProgress::chunks_to_decode,
                               &CodingProgress::bytes_to_decode, &CodingProgress::chunks_with_replicas,
                               &ConversionInfo::running, &ConversionInfo::encoded, &ConversionInfo::decoded,
                               &ConversionInfo::failed, &FragmentInfo::length, &FsckTotals::fragment_goals,
                               &MountInfo::attachment, &MountInfo::sessions, &MountInfo::locks,
                               &MountInfo::kept_files));
static_assert(Fields<int64_t>(&FileStatus::ctime_ns, &MachineInvitation::expires_ns, &JoinOffer::master_time_ns,
                              &JoinOffer::expires_ns, &MountInfo::renewed_ms_ago, &TokenInfo::issued_ns,
                              &TokenInfo::expires_ns, &TokenInfo::max_expires_ns));
static_assert(Fields<uint32_t>(&ReplicaInfo::fragment_index, &ChunkInfo::snapshot_replication, &FragmentInfo::index,
                               &MachineInvitation::count));
static_assert(Fields<bool>(&GatewayInfo::simple, &GatewayInfo::tokens, &JoinOffer::etcd_managed, &MountInfo::ending,
                           &SnapshotChange::directory, &Principal::imported));
static_assert(Fields<Texts>(&ClusterCheck::findings, &MachineInvitation::roles, &MasterRemoval::masters,
                            &MasterRemoval::warnings, &JoinOffer::etcd, &MastersInfo::warnings,
                            &Principal::proxy_from));
static_assert(Fields<Quota::Amount>(&Quota::in_snapshots, &Quota::in_overwrites, &Quota::in_trash));
static_assert(Fields<CodingTotals>(&ClusterInfo::coded));
static_assert(Fields<std::optional<CodingProgress>>(&ConversionInfo::progress));
static_assert(Client::kMayRead == 4 && Client::kMayWrite == 2 && Client::kMayExecute == 1);
static_assert(SpecialKind::kNone < SpecialKind::kUnknown && AclType::kMask < AclType::kOther);
static_assert(SnapshotChange::Kind::kCreated < SnapshotChange::Kind::kDeleted);

void Acls(Client& client) {
  Ok(client.Mkdir("/acl", false, 0777 | kApplyUmask));
  const AclEntry ann{.type = AclType::kUser, .name = "ann", .rights = 6, .is_default = true};
  Expect(ann.ToString() == "default:user:ann:rw-" && Ok(ParseAcl(ann.ToString())) == std::vector{ann});
  Expect(Ok(client.ChangeAcl("/acl", AclChange::kModify, {ann}, Conditions{})).has_acl);
  Ok(client.WriteFile("/acl/file", "old"));
  Expect(Ok(client.GetAcl("/acl/file")).at(1).ToString() == "user:ann:rw-");
  Ok(client.ChangeAcl("/acl/file", AclChange::kSet, Ok(ParseAcl("user::rw-,group::---,group:dev:r--,other::---"))));
  Ok(client.WriteFile("/acl/file", "new", {.overwrite = true, .keep_attributes = true}));
  Expect(Ok(client.GetAcl("/acl/file")).at(2) == AclEntry{AclType::kGroup, "dev", 4, false});
  Ok(client.ChangeAcl("/acl/file", AclChange::kRemoveEntries, Ok(ParseAcl("group:dev", false))));
  Expect(!Ok(client.ChangeAcl("/acl/file", AclChange::kRemoveAll)).has_acl);
  Expect(!Ok(client.ChangeAcl("/acl", AclChange::kRemoveDefault)).has_acl);
  Ok(client.Access("/acl/file", Client::kMayRead | Client::kMayWrite));
  Fails(client.Access("/acl/none", 0), ErrorKind::kNotFound);
  Expect(Ok(client.NewFileGroupRule()) == NewFileGroup::kDirectory);
  Expect(Ok(client.NewFileGroupRule(NewFileGroup::kCreator)) == NewFileGroup::kCreator);
}

void Links(Client& client) {
  const NodeOptions options{.overwrite = true, .parents = true, .mode = 0600, .mtime_ns = 1000};
  for (const SpecialFile& special :
       {SpecialFile{.kind = SpecialKind::kCharacterDevice, .target = "", .device_major = 1, .device_minor = 3},
        SpecialFile{SpecialKind::kBlockDevice, "", 8, 0}, SpecialFile{SpecialKind::kFifo},
        SpecialFile{SpecialKind::kSocket}, SpecialFile{SpecialKind::kSymlink, "anywhere"}}) {
    Ok(client.MakeNode("/links/node", special, options));
    Expect(Ok(client.Stat("/links/node")).special == special);
  }
  Ok(client.WriteFile("/links/file", "text"));
  Ok(client.Symlink("file", "/links/soft"));
  Expect(Ok(client.ReadLink("/links/soft")) == "file");
  Fails(client.ReadLink("/links/file"), ErrorKind::kInvalidArgument);
  Expect(Ok(client.Link("/links/file", "/links/node", true)).link_count == 2);
  Ok(client.Truncate("/links/node", 6, {.may_grow = true}));
  Expect(Ok(client.ReadFile("/links/file")) == std::string("text\0\0", 6));
}

void SnapshotsAndTrash(Client& client) {
  Ok(client.WriteFile("/snapped/old", "text", {.parents = true}));
  Ok(client.MarkSnapshottable("/snapped", true));
  Ok(client.TakeSnapshot("/snapped", "monday"));
  Ok(client.RenameSnapshot("/snapped", "monday", "tuesday"));
  Ok(client.Rename("/snapped/old", "/snapped/new"));
  const SnapshotDiffPage page = Ok(client.SnapshotDiff("/snapped", "tuesday", "", ""));
  Expect(page.cursor.empty() && page.changes.size() == 2 && page.changes[0].kind == SnapshotChange::Kind::kModified);
  const SnapshotChange& renamed = page.changes[1];
  Expect(renamed.kind == SnapshotChange::Kind::kRenamed && renamed.path == "old" && renamed.target == "new");
  Ok(client.RestoreFromTrash(Ok(client.Remove("/snapped/new", {})), "/snapped/new"));
  Expect(Ok(client.TakeLock("/snapped/lock", {.ttl_ms = 60'000, .renew_ms = 1000})) != nullptr);
}

void Coding(Client& client) {
  Ok(client.Mkdir("/cold", false));
  const CodingPolicy policy{.code = "rs-2-1", .after_ms = 0, .share_hosts = false, .ignore_racks = false};
  Expect(Ok(client.SetCoding("/cold", policy)).warning.empty());
  const std::string content(4 << 20, 'c');
  Ok(client.WriteFile("/cold/file", content));
  const CodingInfo info = Ok(client.GetCoding("/cold/file"));
  Expect(info.policy && info.policy->code == "rs-2-1" && info.directory == "/cold");
  ChunkInfo chunk;
  for (int attempt = 0; attempt < 1200 && !(chunk = Ok(client.Chunks("/cold/file")).at(0)).coding; ++attempt) {
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  Expect(chunk.coding.has_value(), "/cold/file was not converted");
  Expect(chunk.coding->code == "rs-2-1" && chunk.coding->data == 2 && chunk.coding->parity == 1);
  Expect(std::ranges::any_of(chunk.replicas, [&](const ReplicaInfo& replica) {
    return replica.readable && replica.fragment == chunk.coding->fragments.at(2).id;
  }));
  Expect(Ok(client.ReadFile("/cold/file")) == content);

  const Summary summary = Ok(client.Summarize("/cold"));
  Expect(summary.code == "rs-2-1" && summary.coded.chunks == 1 && summary.coded.bytes == content.size());
  Expect(summary.disk_bytes() == summary.coded.fragment_bytes);
  Expect(summary.coded.saved_bytes() == summary.coded.replicated_bytes - summary.disk_bytes());
  const FsckTotals totals = Ok(client.Fsck("/cold")).totals;
  CodingProgress progress;
  progress.Add(totals.coding);
  Expect(totals.fragments == 3 && progress.coded.chunks == 1 && CodingProgress{}.finished());
  Expect(!Ok(client.Repair()).conversion.state.empty());
  Expect(!Ok(client.SetCoding("/cold", std::nullopt)).policy);
}

void StatusAndMounts(const Options& options, const std::string& master) {
  const ClusterStatus status = Ok(GetClusterStatus(options));
  Expect(status.verdict != "critical" && status.active_master == master, status.verdict);
  Expect(std::ranges::count(status.checks, "gateways", &ClusterCheck::name) == 1);
  Fails(ForgetGateway(options, "127.0.0.1:8020"), ErrorKind::kNotFound);
  Expect(Ok(ListMounts(options)).empty());
  Fails(DetachMount(options, 1), ErrorKind::kNotFound);
}

void Users(const Options& options) {
  const auto imported = Ok(ImportUsers(options, {Account{.name = "ann", .groups = {"staff"}}},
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
  Expect(Ok(ModifyPrincipal(options, "user", "ann", change)).groups == Texts{"dev"});
  Ok(AddPrincipal(options, {.role = "host", .name = "desk", .acts_for = {"ann"}, .mount_only = true}, false));
  Ok(Revoke(options, "host", "desk", 0, false, true));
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

}  // namespace

int main() {
  const Options options{.connect_timeout_ms = 30'000, .io_threads = 1};
  const std::unique_ptr<Client> client = Ok(Client::Connect(options));
  Acls(*client);
  Links(*client);
  SnapshotsAndTrash(*client);
  Coding(*client);
  StatusAndMounts(options, client->master());
  Fails(CreateToken(options), ErrorKind::kUnsupported);
  Ok(EnableSecurity(options, "master/cluster.secret"));
  Ok(RequireSecurity(options, true));
  Users(options);
  Tokens(options);
  Machines(options);
  std::cout << "passed\n";
}
