#include "master/tools/join_tools.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <set>

#include "common/base/hex.h"
#include "common/base/printable.h"
#include "common/base/text_input.h"
#include "common/identity/cluster_secret.h"
#include "common/identity/data_dir.h"
#include "common/obs/log.h"
#include "common/obs/text_file.h"
#include "common/security/credentials.h"
#include "common/security/machine_join.h"
#include "master/operations/group/etcd_files.h"
#include "master/operations/group/group_file.h"
#include "master/operations/security/authority.h"
#include "master/options/master_options.h"
#include "master/tools/group_tools.h"

namespace picket {
namespace {

constexpr Nanos kLearnerPatience = 3min;
constexpr size_t kNewTokenBytes = 16;
constexpr uint64_t kMaxTokenFileBytes = 1 << 10;

// Without the data directory and the cluster.
Result<EtcdMemberSettings> EtcdSettingsOf(const MasterMachine& machine) {
  PICKET_TRY(CheckMachineHost(machine.address.host));
  if (machine.etcd_data.empty()) {
    return Fail(Code::kInvalidArgument, "each master of this group has an etcd member, so --etcd-data is required");
  }
  for (const std::string& path : {machine.dir, machine.etcd_data}) {
    if (path.starts_with('/') && IsPrintable(path) && path.find_first_of("\\\"'") == std::string::npos) continue;
    return Fail(Error(Code::kInvalidArgument, "etcd's settings cannot name the directory " + Printable(path))
                    .WithNextStep("give an absolute path without quotes or backslashes"));
  }
  EtcdMemberSettings settings{.name = machine.address.ToString(),
                              .client = {machine.address.host, static_cast<uint16_t>(machine.etcd_client_port)},
                              .peer = {machine.address.host, static_cast<uint16_t>(machine.etcd_peer_port)},
                              .listen_host = machine.etcd_listen.empty() ? machine.address.host : machine.etcd_listen,
                              .quota = GroupOptions().etcd_quota};
  if (!pki::IsIpAddress(settings.listen_host) && settings.listen_host != "localhost") {
    return Fail(Error(Code::kInvalidArgument, "etcd cannot listen on the name " + Printable(settings.listen_host))
                    .WithNextStep("give an IP address of this machine in --etcd-listen"));
  }
  if (machine.address.port == 0 || std::set{machine.address, settings.client, settings.peer}.size() != 3) {
    return Fail(Code::kInvalidArgument, "the master, etcd's clients and etcd's peers need three different ports");
  }
  return settings;
}

Task<Result<std::string>> ConfirmEtcd(Env* env, MasterMachine machine, std::string environment) {
  const EtcdFiles files(machine.dir);
  if (!environment.contains(fmt::format("ETCD_NAME={}\n", machine.address.ToString()))) {
    co_return Fail(Error(Code::kAlreadyExists, files.environment + " is for a master at another address")
                       .WithNextStep("give the address that is its ETCD_NAME"));
  }
  // A running member of a group holds the lock, and renews the certificate itself. A single master does not renew it.
  const bool in_group = co_await env->fs().Exists(machine.dir + "/" + std::string(kGroupFile));
  if (const auto stopped = co_await DataDir::Inspect(env, machine.dir, "master"); stopped || !in_group) {
    PICKET_CO_TRY(co_await RenewEtcdIdentity(env, files, machine.address.host, MasterOptions().certificate_lifetime));
  }
  co_return files.environment + " already has the settings of this master's etcd member";
}

Task<Result<std::string>> LoadOrCreateToken(Env* env, std::string path) {
  if (!co_await env->fs().Exists(path)) {
    PICKET_CO_TRY(co_await WriteFileAtomic(&env->fs(), path, BytesToHex(env->RandomBytes(kNewTokenBytes)) + "\n"));
  }
  PICKET_CO_ASSIGN(text, co_await ReadTextFile(&env->fs(), path, kMaxTokenFileBytes));
  co_return std::string(TrimSpace(text));
}

// A wrong directory must not use up a place.
Task<Status> CheckJoiningDirectory(Env* env, std::string path, std::string cluster) {
  const auto dir = co_await DataDir::Inspect(env, path, "master");
  if (!dir && dir.error().code == Code::kNotFound) co_return co_await env->fs().MakeDir(path);
  if (!dir) co_return Fail(dir.error());
  if (dir->identity().cluster == cluster) co_return Status();
  co_return Fail(Error(Code::kWrongCluster, fmt::format("{} belongs to cluster {}, the invitation to cluster {}", path,
                                                        dir->identity().cluster, cluster))
                     .WithNextStep("give a new directory, or move this one away"));
}

Task<Result<proto::JoinClusterResponse>> AwaitLearner(Env* env, proto::Invitation invitation,
                                                      proto::JoinClusterRequest request) {
  request.set_action(proto::JoinClusterRequest::ADD_ETCD_MEMBER);
  for (const Mono end = env->Now() + kLearnerPatience;; co_await env->Sleep(250ms)) {
    auto added = co_await CallJoinCluster(env, invitation, request);
    if (added || !IsRetryable(added.error().code) || env->Now() >= end) co_return added;
    PICKET_LOG(*env, kWarning, "waiting: {}", added.error().message);
  }
}

Task<Status> JoinEtcd(Env* env, MasterMachine machine, proto::Invitation invitation, proto::JoinClusterRequest request,
                      std::string authority_pem) {
  const auto authorities = pki::ParseAuthorities(authority_pem);
  if (!authorities) co_return Fail(Code::kCorrupt, "the master sent no CA for etcd");
  PICKET_CO_ASSIGN(lock, co_await DataDir::Open(env, machine.dir, "master"));
  EtcdMemberSettings settings = EtcdSettingsOf(machine).value();
  request.set_etcd_peer_url(EtcdUrl(settings.peer));
  PICKET_CO_ASSIGN(added, co_await AwaitLearner(env, std::move(invitation), std::move(request)));
  settings.data_dir = machine.etcd_data + "/" + ToHex(added.etcd_member());
  settings.initial_cluster = added.etcd_initial_cluster();
  settings.quota = added.etcd_quota();
  const EtcdFiles files(machine.dir);
  if (added.etcd_member_started() && !co_await env->fs().Exists(settings.data_dir)) {
    co_return Fail(
        Error(Code::kConflict, "this master's etcd member has run before, but its data are not in " + settings.data_dir)
            .WithNextStep("run 'picket cluster remove " + settings.name + "', and join with a new invitation"));
  }
  PICKET_CO_ASSIGN(endpoints, ParseMasterList(fmt::format("{}", fmt::join(added.etcd(), ","))));
  if (added.etcd_member_started() && co_await env->fs().Exists(files.environment)) {
    co_return co_await SaveEtcdEndpoints(env, files, endpoints.all());
  }
  PICKET_CO_TRY(co_await SaveEtcdAuthority(env, files, authorities->back()));
  co_return co_await SaveEtcdMember(env, files, endpoints.all(), std::move(settings));
}

}  // namespace

Task<Result<std::string>> InitEtcd(Env* env, MasterMachine machine, bool anew) {
  PICKET_CO_ASSIGN(settings, EtcdSettingsOf(machine));
  const EtcdFiles files(machine.dir);
  const auto present = co_await ReadFile(&env->fs(), files.environment);
  if (!present && present.error().code != Code::kNotFound) co_return Fail(present.error());
  if (present && !anew) co_return co_await ConfirmEtcd(env, machine, *present);
  // A single master may be running, because it does not use these files.
  const auto dir = co_await DataDir::Inspect(env, machine.dir, "master");
  if (!dir && (anew || dir.error().code != Code::kConflict)) co_return Fail(dir.error());
  PICKET_CO_ASSIGN(state, co_await LoadSecurityState(&env->fs(), machine.dir + "/" + std::string(kSecurityDir)));
  // After a restore, the CA's key is there before the state.
  const bool has_key = co_await env->fs().Exists(fmt::format("{}/{}/{}", machine.dir, kSecurityDir, kAuthorityPem));
  if (state.mode() == proto::SecurityState::OFF && !has_key) {
    co_return Fail(Error(Code::kInvalidArgument, machine.dir + " is not the directory of a master that uses TLS")
                       .WithNextStep("see 'picket admin security enable'; after a restore, put the CA's key in place"));
  }
  if (!anew && co_await env->fs().Exists(machine.dir + "/" + std::string(kGroupFile))) {
    co_return Fail(Error(Code::kAlreadyExists, machine.dir + " belongs to a group that already has an etcd")
                       .WithNextStep("dissolve the group first; if its etcd is lost for good, add --anew"));
  }
  settings.new_cluster_token = ToHex(env->Random());
  settings.data_dir = machine.etcd_data + "/" + settings.new_cluster_token;
  settings.initial_cluster = settings.name + "=" + EtcdUrl(settings.peer);
  const pki::Authority authority = pki::NewAuthority("Picket etcd " + settings.new_cluster_token, env->WallNanos());
  PICKET_CO_TRY(co_await SaveEtcdAuthority(env, files, authority));
  PICKET_CO_TRY(co_await SaveEtcdMember(env, files, {}, settings));
  co_return fmt::format(
      "{} has the settings of a new etcd\nStart etcd with them, then run 'picket-master group create{}'",
      files.environment, anew ? " --anew" : "");
}

Task<Result<std::string>> JoinByInvitation(Env* env, MasterMachine machine, std::string invitation_text,
                                           std::string token_file, std::string masters) {
  PICKET_CO_ASSIGN(invitation, ParseMachineInvitation(invitation_text, masters));
  PICKET_CO_TRY(CheckMachineHost(machine.address.host));
  PICKET_CO_ASSIGN(token, co_await LoadOrCreateToken(env, std::move(token_file)));
  proto::JoinClusterRequest request;
  request.set_token(token);
  request.set_host(machine.address.host);
  request.set_role(proto::Principal::MASTER);
  request.set_master(machine.address.ToString());
  PICKET_CO_ASSIGN(offer, co_await CallJoinCluster(env, invitation, request));
  if (offer.etcd_managed()) PICKET_CO_TRY(EtcdSettingsOf(machine));
  PICKET_CO_TRY(co_await CheckJoiningDirectory(env, machine.dir, invitation.cluster()));

  request.set_action(proto::JoinClusterRequest::REDEEM);
  PICKET_CO_ASSIGN(keys, co_await CallJoinCluster(env, invitation, request));
  const ClusterSecret secret{invitation.cluster(), keys.cluster_key()};
  const auto authorities = pki::ParseAuthorities(keys.authorities());
  const auto members = ParseMasterList(keys.masters());
  if (secret.key.size() != kSecretBytes || !authorities || !members) {
    co_return Fail(Code::kCorrupt, "the master sent no usable keys");
  }
  auto joined = co_await JoinGroupWithKeys(env, machine.dir, secret, *members, *authorities);
  if (!joined || !offer.etcd_managed()) co_return joined;
  // The learner comes after the copy, which can take long, because etcd accepts only one at a time.
  PICKET_CO_TRY(co_await JoinEtcd(env, machine, invitation, request, keys.etcd_authority()));
  co_return fmt::format("{} is a member of the group\nStart etcd with the settings in {}, then the master", machine.dir,
                        EtcdFiles(machine.dir).environment);
}

}  // namespace picket
