#include "master/tools/security_tools.h"

#include <fmt/format.h>

#include "common/base/printable.h"
#include "common/base/shell_word.h"
#include "common/identity/cluster_secret.h"
#include "common/identity/data_dir.h"
#include "common/security/sealed_keys.h"
#include "master/operations/group/group_file.h"
#include "master/operations/security/ca_trial.h"
#include "master/operations/security/certificate_service.h"
#include "master/options/master_options.h"

namespace picket {
namespace {

std::string SecurityDirOf(const SecurityToolOptions& options) { return options.dir + "/" + std::string(kSecurityDir); }
std::string OutOf(const SecurityToolOptions& options) {
  return options.out.empty() ? options.dir + "/superuser" : options.out;
}

Result<proto::Principal> UserOf(const SecurityToolOptions& options) {
  proto::Principal user;
  user.set_role(proto::Principal::USER);
  user.set_name(options.user);
  for (const std::string& group : options.groups) user.add_groups(group);
  if (user.groups().empty()) user.add_groups(options.user);
  PICKET_TRY(CheckPrincipal(user));
  return user;
}

// Saves credentials for `user`, and notes the certificate with it.
Task<Status> SaveUserCredentials(Env* env, SecurityToolOptions options, std::string cluster, proto::Principal* user) {
  SecurityView view;
  CertificateAuthority authority(
      *env, view, {SecurityDirOf(options), std::move(cluster), {}, MasterOptions().certificate_lifetime});
  PICKET_CO_TRY(co_await authority.Open());
  view.Set(authority.saved_state());
  if (view.off()) {
    co_return Fail(Error(Code::kInvalidArgument, options.dir + " is not the directory of a master that uses TLS")
                       .WithNextStep("see 'picket admin security enable'; after a restore, start the master once"));
  }
  const std::string key = pki::NewKey();
  PICKET_CO_ASSIGN(issued, authority.Issue(view.state(), *user, pki::PublicKeyOf(key).value()));
  *user->add_certificates() = issued.record;
  proto::CertificateResponse response;
  response.set_chain(issued.chain);
  response.set_trusted(view.Trusted());
  response.set_masters(options.masters);
  co_return co_await SaveCredentials(&env->fs(), OutOf(options), MakeCredentials(key, response).value());
}

Task<Result<pki::Authority>> ChooseAuthority(Env* env, SecurityToolOptions options, std::string cluster,
                                             proto::Principal superuser) {
  if (options.ca.empty()) co_return pki::NewAuthority("Picket " + cluster, env->WallNanos());
  PICKET_CO_ASSIGN(own, co_await LoadAuthorities(env, options.ca));
  std::vector<proto::Principal> principals = {std::move(superuser)};
  if (const auto masters = ParseMasterList(options.masters)) {
    for (const Endpoint& at : masters->all()) principals.push_back(MasterPrincipal(at.ToString()));
  }
  const CaTrial trial(std::move(cluster), env->WallNanos());
  for (const proto::Principal& principal : principals) {
    const Status usable = trial.Check(own.back(), principal);
    if (!usable) co_return Fail(UnusableAuthority(options.ca, usable.error().message));
  }
  co_return own.back();
}

// The bootstrap file comes last: the master changes nothing before it exists.
Task<Status> WriteSecurity(Env* env, SecurityToolOptions options, std::string cluster, pki::Authority authority,
                           proto::Principal superuser, bool replaces) {
  Fs& fs = env->fs();
  const std::string dir = SecurityDirOf(options) + "/";
  proto::SecurityBootstrap bootstrap;
  bootstrap.mutable_state()->set_mode(proto::SecurityState::REQUIRED);
  SetOnlyAuthority(authority, bootstrap.mutable_state());
  if (replaces) SetUnsavedAuthority(authority.id, bootstrap.mutable_state());
  PICKET_CO_TRY(co_await SaveSecurityState(&fs, SecurityDirOf(options), bootstrap.state()));
  PICKET_CO_TRY(co_await WriteFileAtomic(&fs, dir + std::string(kAuthorityPem), FormatAuthorities({authority})));
  PICKET_CO_TRY(co_await WriteFileAtomic(&fs, dir + std::string(kTrustedPem), authority.certificate));
  superuser.set_superuser(true);
  PICKET_CO_TRY(co_await SaveUserCredentials(env, options, std::move(cluster), &superuser));
  *bootstrap.add_principals() = std::move(superuser);
  co_return co_await WriteFileAtomic(&fs, dir + std::string(kBootstrapFile), bootstrap.SerializeAsString());
}

// What would fail only after the directory has been changed.
Task<Status> CheckOut(Env* env, SecurityToolOptions options) {
  if (options.out.empty() || options.out.starts_with(options.dir + "/")) co_return Status();
  PICKET_CO_TRY(co_await MakeDirDurably(&env->fs(), options.out));
  if (!co_await env->fs().Exists(options.out + "/" + std::string(kIdentityPem))) co_return Status();
  co_return Fail(
      Error(Code::kAlreadyExists, options.out + " already holds credentials").WithNextStep("give another directory"));
}

// An init that was interrupted may have left credentials for a cluster that has never run.
Task<Status> DiscardInterruptedCredentials(Env* env, SecurityToolOptions options) {
  Fs& fs = env->fs();
  const auto secret = co_await LoadClusterSecret(&fs, options.dir + "/" + std::string(kSecretFile));
  const auto left = co_await LoadCredentials(&fs, OutOf(options));
  if (!secret || !left || left->facts.identity.cluster != secret->cluster) co_return Status();
  PICKET_CO_TRY(co_await fs.Unlink(OutOf(options) + "/" + std::string(kIdentityPem)));
  co_return co_await fs.SyncDir(OutOf(options));
}

// REQUIRES: InitDataDir has found the directory empty or unfinished.
Task<Status> FillSecureMaster(Env* env, SecurityToolOptions options, ClusterSecret secret, pki::Authority authority,
                              proto::Principal superuser) {
  PICKET_CO_TRY(co_await DiscardInterruptedCredentials(env, options));
  PICKET_CO_TRY(co_await CheckOut(env, options));
  // Before the credentials, so that another attempt recognises them.
  PICKET_CO_TRY(
      co_await WriteFileAtomic(&env->fs(), options.dir + "/" + std::string(kSecretFile), FormatClusterSecret(secret)));
  co_return co_await WriteSecurity(env, options, secret.cluster, std::move(authority), std::move(superuser),
                                   /*replaces=*/false);
}

std::string AfterNewAuthority(const SecurityToolOptions& options, std::string_view add_chunkserver) {
  return fmt::format(
      "The credentials of superuser '{}' are in {}: use them with 'picket login {}'\n"
      "Keep a copy of {}/{} in a safe place: backups do not contain the CA's key\n"
      "Start the master, then for each chunkserver: {}",
      options.user, OutOf(options), ShellWord(OutOf(options)), SecurityDirOf(options), kAuthorityPem, add_chunkserver);
}

}  // namespace

Task<Result<std::string>> InitSecureMaster(Env* env, SecurityToolOptions options) {
  for (std::string* path : {&options.dir, &options.out}) {
    while (path->size() > 1 && path->ends_with('/')) path->pop_back();
  }
  const ClusterSecret secret = MintClusterSecret(*env);
  PICKET_CO_ASSIGN(superuser, UserOf(options));
  PICKET_CO_ASSIGN(authority, co_await ChooseAuthority(env, options, secret.cluster, superuser));
  if (!co_await env->fs().Exists(options.dir)) PICKET_CO_TRY(co_await CheckOut(env, options));
  std::map<std::string, std::string> files;
  files[std::string(kSecretFile)] = FormatClusterSecret(secret);
  std::function<Task<Status>()> fill = [&] { return FillSecureMaster(env, options, secret, authority, superuser); };
  std::vector<std::string> filled = {std::string(kSecurityDir)};
  if (const std::string out = OutOf(options); out.starts_with(options.dir + "/")) {
    // Only a plain name: "DIR/../x" is somebody else's directory.
    const std::string name = out.substr(options.dir.size() + 1);
    if (!name.empty() && !name.starts_with('.') && !name.contains('/')) filled.push_back(name);
  }
  PICKET_CO_TRY(co_await InitDataDir(env, options.dir, "master", secret.cluster, ServerId(), std::move(files),
                                     std::move(fill), std::move(filled)));
  co_return fmt::format(
      "cluster {} made in {}; it requires TLS\n{}", secret.cluster, options.dir,
      AfterNewAuthority(options, "picket server invite | ssh HOST picket-chunkserver init --dir DIR --join -"));
}

Task<Result<std::string>> IssueCredentials(Env* env, SecurityToolOptions options) {
  PICKET_CO_ASSIGN(user, UserOf(options));
  PICKET_CO_ASSIGN(secret, co_await LoadClusterSecret(&env->fs(), options.dir + "/" + std::string(kSecretFile)));
  const auto present = co_await LoadCredentials(&env->fs(), OutOf(options));
  if (present && present->facts.identity.Uri() != SubjectFor(secret.cluster, user).uri) {
    co_return Fail(Error(Code::kAlreadyExists, fmt::format("{} holds the credentials of {}", OutOf(options),
                                                           Printable(present->facts.identity.Uri())))
                       .WithNextStep("give another directory"));
  }
  PICKET_CO_TRY(co_await SaveUserCredentials(env, options, secret.cluster, &user));
  if (options.make_superuser) {
    const std::string grant = SecurityDirOf(options) + "/" + std::string(kSuperuserGrantFile);
    PICKET_CO_TRY(co_await WriteFileAtomic(&env->fs(), grant, user.SerializeAsString()));
    co_return fmt::format(
        "the credentials of superuser '{}' are in {}; they work if this master is active within an hour", options.user,
        OutOf(options));
  }
  co_return fmt::format("the credentials of user '{}' are in {}; they work if the master knows that user", options.user,
                        OutOf(options));
}

Task<Result<std::string>> ReplaceAuthority(Env* env, SecurityToolOptions options) {
  PICKET_CO_ASSIGN(superuser, UserOf(options));
  PICKET_CO_ASSIGN(dir, co_await DataDir::Open(env, options.dir, "master"));
  if (co_await env->fs().Exists(dir.Path(kGroupFile))) {
    co_return Fail(Error(Code::kInvalidArgument, options.dir + " belongs to a group of masters")
                       .WithNextStep("copy authority.pem from another member, or dissolve the group first"));
  }
  const std::string old = SecurityDirOf(options) + "/" + std::string(kAuthorityPem);
  if (co_await env->fs().Exists(old)) {
    co_return Fail(Error(Code::kAlreadyExists, old + " exists, so the CA may not be lost")
                       .WithNextStep("'picket admin security rotate-ca' replaces a CA without downtime; to void every "
                                     "certificate at once, move that file away first"));
  }
  PICKET_CO_ASSIGN(authority, co_await ChooseAuthority(env, options, dir.identity().cluster, superuser));
  PICKET_CO_TRY(co_await CheckOut(env, options));
  PICKET_CO_TRY(co_await WriteSecurity(env, options, dir.identity().cluster, authority, superuser, /*replaces=*/true));
  co_return fmt::format(
      "{} requires TLS and trusts only CA {}; whoever has a certificate of another needs an invitation\n{}",
      options.dir, authority.id.substr(0, 16),
      AfterNewAuthority(options, "picket server invite ID | ssh HOST picket-chunkserver join --dir DIR --join -"));
}

}  // namespace picket
