// Implements the calls of picket/security.h that obtain, show and delete a user's credentials.
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "client/blocking/error_map.h"
#include "client/blocking/private_loop.h"
#include "client/blocking/security/connect.h"
#include "client/blocking/security/credential_store.h"
#include "client/blocking/security/security_admin.h"
#include "client/blocking/settings.h"
#include "client/core/credentials/credential_keeper.h"
#include "common/base/printable.h"
#include "common/env/posix/process/config_file.h"
#include "picket/security.h"

namespace picket::client {
namespace {

constexpr int kLockAttempts = 300;
constexpr Nanos kLockPause = 50ms;
constexpr Nanos kImportCheckTimeout = 5s;

// The directory that is about to receive credentials, locked against renewals.
struct Destination {
  Destination(std::string named, const std::string& cluster) : directory(std::move(named)) {
    if (directory.empty()) directory = Variable("PICKET_CREDENTIALS");
    in_store = directory.empty();
    if (in_store && !CredentialStore().empty()) directory = CredentialStore() + "/" + cluster;
    while (directory.size() > 1 && directory.ends_with('/')) directory.pop_back();
  }
  Destination(const Destination&) = delete;
  // A login that failed leaves things as they were.
  ~Destination() {
    std::error_code ignored;
    if (saved) return;
    if (created) std::filesystem::remove_all(directory, ignored);
    if (!link.empty()) std::filesystem::create_directory_symlink(link, directory, ignored);
  }

  std::string directory;
  bool in_store = false;
  bool created = false;
  bool saved = false;
  std::filesystem::path link;  // what the directory was a link to
  std::unique_ptr<FileLock> lock;
};

// Finds out whether `who` can be stored there, before an invitation is used up.
Task<Status> Prepare(Env* env, Destination* to, PeerIdentity who) {
  namespace fs = std::filesystem;
  if (to->directory.empty()) {
    co_return Fail(picket::Error(Code::kInvalidArgument, "HOME is not set, so there is no place for credentials")
                       .WithNextStep("set it, or name a directory with --out"));
  }
  std::error_code error;
  // `picket dev up` logs in by a link, whose target must keep the superuser's credentials.
  if (to->in_store) to->link = fs::read_symlink(to->directory, error);
  if (!to->link.empty()) fs::remove(to->directory, error);
  to->created = fs::create_directories(to->directory, error);
  if (to->created) fs::permissions(to->directory, fs::perms::owner_all, error);
  Status writable = error ? Fail(Code::kIoError, error.message()) : Status();
  for (int attempt = 1; writable && !to->lock; ++attempt) {
    auto lock = env->fs().Lock(to->directory + "/lock");
    if (lock) {
      to->lock = std::move(*lock);
    } else if (lock.error().code != Code::kUnavailable || attempt == kLockAttempts) {
      writable = Fail(lock.error());
    } else {
      co_await env->Sleep(kLockPause);
    }
  }
  const std::string probe = to->directory + "/probe";
  if (writable) writable = co_await WriteFileAtomic(&env->fs(), probe, std::string(4096, ' '));
  if (writable) writable = co_await env->fs().Unlink(probe);
  if (!writable) {
    co_return Fail(picket::Error(Code::kPermissionDenied, fmt::format("credentials cannot be written to {}: {}",
                                                                      to->directory, writable.error().message))
                       .WithNextStep("nothing was used up; make it writable, or name another directory with --out"));
  }
  const auto text = co_await ReadPemFile(&env->fs(), to->directory + "/" + std::string(kIdentityPem));
  const auto present = pki::Inspect(text.value_or(""));
  if (!present || present->identity.Uri() == who.Uri()) co_return Status();
  co_return Fail(picket::Error(Code::kAlreadyExists,
                               fmt::format("{} holds the credentials of {} '{}' of cluster {}", to->directory,
                                           RoleName(present->identity.role), Printable(present->identity.name),
                                           Printable(present->identity.cluster)))
                     .WithNextStep("nothing was used up; run picket logout, or name another directory with --out"));
}

// Whether the credentials from the directory `source` may replace those in `target`, if there are any (I236).
Task<Status> CheckImport(Env* env, Credentials imported, std::string source, std::string target, std::string masters) {
  const auto refused = [&source](const std::string& why) {
    return Fail(
        picket::Error(Code::kPermissionDenied, fmt::format("the credentials in {} cannot be used: {}", source, why))
            .WithNextStep("nothing was changed; if you cannot log in, ask an administrator for an invitation"));
  };
  const PeerIdentity& who = imported.facts.identity;
  Status usable = imported.Verify();
  if (usable) usable = env->net().SetCredentials(imported.tls, {});
  if (!usable) co_return refused(usable.error().message);
  if (who.role != Role::kHost && who.expires_ns <= env->WallNanos()) co_return refused("the certificate has expired");
  const auto present = co_await LoadCredentials(&env->fs(), target);
  if (!present || !present->Verify() || present->tls.identity == imported.tls.identity) co_return Status();
  // Only a master knows about revocations and retired CAs.
  const auto list = ParseMasterList(masters.empty() ? MergeMasters(present->masters, imported.masters) : masters);
  for (const Endpoint& at : list ? list->all() : std::vector<Endpoint>()) {
    Channel channel(*env, at, Channel::Peer::kMaster);
    const auto answer =
        co_await channel.Call<proto::WhoAmIResponse>(proto::WHO_AM_I, proto::WhoAmIRequest(), kImportCheckTimeout);
    if (answer) co_return Status();
    if (answer.error().code == Code::kPermissionDenied) co_return refused(answer.error().message);
  }
  if (who.serial >= present->facts.identity.serial) co_return Status();
  co_return refused("they are older than those in " + target + ", and no master answers to confirm them");
}

Identity IdentityOf(const Credentials& credentials, const std::string& directory) {
  const PeerIdentity& who = credentials.facts.identity;
  return {.cluster_id = who.cluster,
          .master = credentials.masters,
          .principal = {std::string(RoleName(who.role)), who.name},
          .credentials = directory,
          .certificate = {who.serial, who.expires_ns},
          .fingerprint = who.fingerprint};
}

picket::Result<Identity> Store(LoopThread* loop, Destination* to, const Credentials& credentials) {
  PICKET_TRY(loop->Run<Status>(
      [&](FileSystem& files) { return SaveCredentials(&files.env().fs(), to->directory, credentials); }));
  to->saved = true;
  return IdentityOf(credentials, to->directory);
}

std::string DefaultConfiguration(const std::string& masters) { return "master = \"" + masters + "\"\n"; }

// Whether a login wrote the file, and for some of these masters.
bool IsDefaultFor(const std::string& file, const std::string& masters) {
  const std::string text = ReadConfigFile(file).value_or("");
  const size_t begin = text.find('"') + 1;
  const std::string named = text.substr(begin, text.rfind('"') - begin);
  return !masters.empty() && text == DefaultConfiguration(named) &&
         MergeMasters(masters, named) == MergeMasters(masters, "");
}

// `earlier`: the masters in the credentials that the login has replaced. Returns a warning, or "".
std::string MakeDefault(const std::string& masters, const std::string& earlier) {
  const std::string file = std::filesystem::path(CredentialStore()).replace_filename("client.toml");
  std::error_code error;
  const bool exists = std::filesystem::exists(file, error);
  if (masters.empty() || (exists && !IsDefaultFor(file, earlier))) return "";
  const std::string written = file + ".new";
  std::ofstream stream(written);
  stream << DefaultConfiguration(exists ? MergeMasters(masters, earlier) : masters);
  stream.close();
  if (stream && rename(written.c_str(), file.c_str()) == 0) return "";
  unlink(written.c_str());
  return file + " cannot be written; name the master with --master or PICKET_MASTER";
}

picket::Result<Identity> ObtainCredentials(const LoginOptions& options) {
  std::string named;
  if (!options.master.empty()) {
    PICKET_ASSIGN(settings, ResolveSettings({.master = options.master}));
    named = settings.master.ToString();
  }
  PICKET_ASSIGN(started, StartLoop({}, {}));
  LoopThread* const loop = started.get();
  picket::Result<Credentials> credentials;
  picket::Result<proto::Invitation> invitation;
  PeerIdentity who;
  if (options.import.empty()) {
    invitation = ParseInvitation(options.invitation);
    if (!invitation) return Fail(invitation.error());
    who = {.role = static_cast<Role>(invitation->role()), .cluster = invitation->cluster(), .name = invitation->name()};
  } else {
    credentials = loop->Run<picket::Result<Credentials>>(
        [&](FileSystem& files) { return LoadCredentials(&files.env().fs(), options.import); });
    if (!credentials) return Fail(credentials.error());
    who = credentials->facts.identity;
  }
  if (who.role == Role::kChunkserver || who.role == Role::kMaster || !IsClusterId(who.cluster)) {
    return Fail(picket::Error(Code::kInvalidArgument, "this is meant for a server, not for a user, host or monitor")
                    .WithNextStep("give a chunkserver's invitation to picket-chunkserver init --join"));
  }
  Destination to(options.directory, who.cluster);
  PICKET_TRY(loop->Run<Status>([&](FileSystem& files) { return Prepare(&files.env(), &to, who); }));
  if (options.import.empty()) {
    if (!named.empty()) invitation->set_masters(named);
    named = invitation->masters();
    PICKET_ASSIGN(enrolled, RunOrStop<picket::Result<Enrolment>>(
                                *loop, [&](FileSystem& files) { return Enrol(&files.env(), *invitation); }));
    credentials = std::move(enrolled.credentials);
  } else {
    const std::string replaced = to.link.empty() ? to.directory : to.link.string();
    PICKET_TRY(RunOrStop<Status>(*loop, [&](FileSystem& files) {
      return CheckImport(&files.env(), *credentials, options.import, replaced, named);
    }));
  }
  const std::string reachable = MergeMasters(named.empty() ? credentials->masters : named, "");
  credentials->masters = MergeMasters(named, credentials->masters);
  const auto replaced = loop->Run<picket::Result<Credentials>>(
      [&](FileSystem& files) { return LoadCredentials(&files.env().fs(), to.directory); });
  PICKET_ASSIGN(identity, Store(loop, &to, *credentials));
  identity.master = reachable;
  if (to.in_store && options.make_default) identity.warning = MakeDefault(reachable, replaced ? replaced->masters : "");
  return identity;
}

Task<picket::Result<Enrolment>> ProveSecret(FileSystem* files, ClusterSecret secret) {
  proto::CertificateRequest request;
  request.set_name(files->options().user);
  *request.mutable_groups() = CallerOf(files->call()).groups();
  MasterChannel master(files->env(), files->options().master);
  auto enrolled =
      co_await EnrolBySecret(&files->env(), &master, proto::ENABLE_SECURITY, std::move(secret), std::move(request));
  if (enrolled) PICKET_CO_TRY(files->env().net().SetCredentials(enrolled->credentials.tls, {}));
  co_return enrolled;
}

picket::Result<Identity> Enable(const Options& options, const std::string& secret_file, const std::string& directory) {
  // The exchange is authenticated by the secret, and reveals nothing that is not public.
  PICKET_ASSIGN(started, StartClientWith(options, "", Contact::kIfNeeded));
  LoopThread* const loop = started.get();
  PICKET_ASSIGN(secret, loop->Run<picket::Result<ClusterSecret>>(
                            [&](FileSystem& files) { return LoadClusterSecret(&files.env().fs(), secret_file); }));
  Destination to(directory, secret.cluster);
  const PeerIdentity who{.role = Role::kUser, .cluster = secret.cluster, .name = loop->options().user};
  PICKET_TRY(loop->Run<Status>([&](FileSystem& files) { return Prepare(&files.env(), &to, who); }));
  PICKET_ASSIGN(enrolled, RunOrStop<picket::Result<Enrolment>>(
                              *loop, [&](FileSystem& files) { return ProveSecret(&files, secret); }));
  // Stored any earlier, the credentials would make this user's other programs ask for TLS where there is none yet.
  PICKET_ASSIGN(status, AwaitSecurityState(loop, proto::SecurityState::OFFERED));
  enrolled.credentials.masters = MergeMasters(loop->options().master.ToString(), enrolled.credentials.masters);
  PICKET_ASSIGN(identity, Store(loop, &to, enrolled.credentials));
  identity.mode = ModeName(status.mode());
  identity.principal.superuser = true;
  return identity;
}

Task<picket::Result<Identity>> AskWhoAmI(FileSystem* files, const CredentialKeeper* keeper) {
  const FileSystemOptions& options = files->options();
  const Mono deadline = files->env().Now() + options.operation_timeout;
  const proto::WhoAmIRequest request;
  PICKET_CO_ASSIGN(answer, co_await files->master().Read<proto::WhoAmIResponse>(proto::WHO_AM_I, request, deadline));
  Identity identity{.principal = {.name = options.user, .groups = options.groups}};
  if (keeper != nullptr) {
    identity = IdentityOf(keeper->credentials(), keeper->directory());
    identity.principal = PublicPrincipal(answer.principal());
    if (!keeper->renewal())
      identity.warning = "the certificate is due for renewal: " + keeper->renewal().error().message;
  }
  identity.master = options.master.ToString();
  identity.cluster_id = answer.cluster();
  identity.mode = ModeName(answer.mode());
  co_return identity;
}

picket::Result<std::string> ChooseForLogout(const Options& options, std::string_view cluster_id) {
  std::vector<std::string> stored = StoredCredentials();
  std::string of = "any cluster";
  if (!cluster_id.empty()) {
    of = "cluster " + Printable(Abbreviated(cluster_id));
    std::erase_if(stored, [&](const std::string& one) { return std::filesystem::path(one).filename() != cluster_id; });
  } else if (const auto settings = ResolveSettings(options)) {
    of = "the master at " + settings->master.ToString();
    const std::vector<std::string> used = FindCredentials(options, settings->master).matching;
    if (!used.empty() && std::ranges::find(stored, used.front()) == stored.end()) {
      return Fail(picket::Error(Code::kInvalidArgument, "the credentials in use are those in " + used.front())
                      .WithNextStep("delete that directory yourself; logout deletes only in " + CredentialStore()));
    }
    stored = used;
  } else if (!options.master.empty() || !options.config_file.empty()) {
    return Fail(settings.error());
  }
  if (stored.size() == 1) return stored.front();
  if (stored.empty()) return Fail(Code::kNotFound, "you are not logged in to " + of);
  return Fail(picket::Error(Code::kInvalidArgument, fmt::format("you are logged in to {} clusters", stored.size()))
                  .WithNextStep("give the ID of one; they are the names in " + CredentialStore()));
}

}  // namespace

Result<Identity> WhoAmI(const Options& options) {
  PICKET_ASSIGN(loop, Published(StartClient(options, Contact::kMaster)));
  return CallOrStop<Identity>(*loop, [&](FileSystem& files) { return AskWhoAmI(&files, loop->keeper()); });
}

Result<Identity> Login(const LoginOptions& options) { return Published(ObtainCredentials(options)); }

Result<Identity> EnableSecurity(const Options& options, const std::string& secret_file, const std::string& directory) {
  return Published(Enable(options, secret_file, directory));
}

Result<std::string> Logout(const Options& options, std::string_view cluster_id) {
  const auto directory = ChooseForLogout(options, cluster_id);
  std::error_code error;
  if (directory) std::filesystem::remove_all(*directory, error);  // of a link, only the link
  if (error) return PublicFailure(Code::kPermissionDenied, *directory + ": " + error.message());
  return Published(directory);
}

}  // namespace picket::client
