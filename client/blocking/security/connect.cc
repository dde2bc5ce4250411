#include "client/blocking/security/connect.h"

#include <sys/stat.h>
#include <unistd.h>

#include <exception>

#include "client/blocking/interruptible.h"
#include "client/blocking/security/credential_store.h"
#include "client/blocking/settings.h"
#include "client/blocking/text_checks.h"
#include "client/core/credentials/credential_keeper.h"
#include "common/base/crc32c.h"
#include "common/base/text_input.h"
#include "common/env/posix/process/config_file.h"
#include "common/rpc/known_masters.h"

namespace picket::client {
namespace {

using StartedClient = picket::Result<std::shared_ptr<LoopThread>>;

// Unverified. If there is none, loading the credentials will say why.
PeerIdentity IdentityIn(const std::string& directory) {
  const std::string bytes = ReadConfigFile(directory + "/" + std::string(kIdentityPem)).value_or("");
  const posix::ForkGate::Pass pass;
  if (!pass) return {};
  const auto facts = pki::Inspect(NormalizePem(DecodeText(bytes)));
  return facts ? facts->identity : PeerIdentity();
}

picket::Result<bool> InsistsOnEncryption(const Options& options) {
  const std::string wanted = Variable("PICKET_DATA_PROTECTION");
  if (wanted.empty() || wanted == "authenticate" || wanted == "encrypt") return options.encrypt || wanted == "encrypt";
  return Fail(Code::kInvalidArgument, "PICKET_DATA_PROTECTION must be encrypt or authenticate");
}

// Files that root wrote there would lock the directory's owner out.
bool BelongsToAnother(const std::string& directory) {
  struct stat status{};
  return stat(directory.c_str(), &status) == 0 && status.st_uid != geteuid();
}

// A list that was learned without TLS has a file of its own, so it is never used with credentials.
Task<Status> UseStoredMasters(FileSystem* files, std::string credentials, bool restore) {
  KnownMasters::Options options{files->options().master};
  const std::string directory = credentials.empty() ? Variable("HOME") : credentials;
  std::string path = directory + "/" + kKnownMastersFile;
  if (credentials.empty()) {
    path = directory + "/.local/state/picket/masters-" + std::to_string(Crc32c(options.configured.ToString()));
    options.missing_directories = 3;
  }
  if (!directory.empty() && !BelongsToAnother(directory)) options.files = {path};
  KnownMasters& known = KnownMasters::Install(files->env(), std::move(options));
  if (directory.empty() || !restore) co_return Status();
  if (auto stored = MasterSet::Parse(ReadConfigFile(path).value_or(""))) {
    known.Restore(std::move(*stored));
  } else if (const auto at_login = credentials.empty() ? std::vector<Endpoint>() : MastersAtLogin(credentials);
             at_login.size() > 1) {
    known.Restore({.cluster = IdentityIn(credentials).cluster, .masters = at_login});
  }
  co_return Status();
}

// Stores the list of masters before a short program ends, and keeps it up to date in a long one.
Task<Status> ConnectAndFollow(FileSystem* files) {
  constexpr Nanos kReferralTimeout = 500ms;
  PICKET_CO_TRY(co_await files->Connect());
  MasterChannel& channel = files->master().channel();
  if (channel.last_refusal() != nullptr) co_await channel.Pause(kReferralTimeout, 0);
  co_await files->env().known_masters()->Flush();
  files->env().Spawn(RefreshMasters(&files->env(), &channel));
  co_return Status();
}

Task<Status> UseCredentials(FileSystem* files, CredentialKeeper* keeper, Contact contact, bool outlasts_stall) {
  PICKET_CO_TRY(co_await keeper->Load());
  if (contact == Contact::kIfNeeded) co_return Status();
  Status checked;
  if (!outlasts_stall) {
    checked = co_await files->master().FirstContact(files->env().Now() + files->options().connect_timeout);
  }
  if (checked) checked = co_await ConnectAndFollow(files);
  if (checked) {
    // A group without an active master is no failure yet; Keep asks again.
    checked = co_await keeper->Check(&files->master(), files->options().connect_timeout);
    if (checked || checked.error().code != Code::kPermissionDenied) {
      files->env().Spawn(keeper->Keep({}));
      co_return Status();
    }
  }
  checked.error().message += " (using the credentials in " + keeper->directory() + ")";
  co_return checked;
}

// A caller that needs no master may be the one to report that it is stalled, and so does not wait for it.
Task<picket::Result<proto::HelloResponse>> AskForClusterId(FileSystem* files, Contact contact) {
  const FileSystemOptions& options = files->options();
  const Mono deadline =
      files->env().Now() + (contact == Contact::kMaster ? options.operation_timeout : options.connect_timeout);
  return files->master().Read<proto::HelloResponse>(proto::HELLO, proto::HelloRequest(), deadline);
}

struct Approach {
  bool stored_masters = true;  // besides the configured ones
  bool outlasts_stall = true;  // else a stalled master gets only the connect timeout
};

StartedClient StartWithSettings(const Options& options, FileSystemOptions settings, const std::string& directory,
                                Contact contact, Approach approach = {});

StartedClient StartLoopWith(const Options& options, const FileSystemOptions& settings, const std::string& directory) {
  PICKET_ASSIGN(io_threads, ResolveIoThreads(options));
  auto loop = StartLoop(settings, options.on_wait, io_threads);
  // With the resolved settings, so that a child keeps the cluster, user and locks whatever its environment says.
  if (loop) (*loop)->set_restart([=] { return StartWithSettings(options, settings, directory, Contact::kMaster); });
  return loop;
}

StartedClient StartWithSettings(const Options& options, FileSystemOptions settings, const std::string& directory,
                                Contact contact, Approach approach) {
  if (directory.empty()) {
    PICKET_TRY(CheckIdentity(&settings));
    PICKET_ASSIGN(loop, StartLoopWith(options, settings, directory));
    PICKET_TRY(loop->Run<Status>([](FileSystem& files) { return UseStoredMasters(&files, "", true); }));
    if (contact == Contact::kIfNeeded) return loop;
    PICKET_TRY(RunInterruptibly<Status>(*loop, [](FileSystem& files) { return ConnectAndFollow(&files); }));
    return loop;
  }
  PICKET_ASSIGN(insists, InsistsOnEncryption(options));
  // A host acts for the user whom the program names. The groups are the master's business.
  if (const PeerIdentity own = IdentityIn(directory); own.role != Role::kHost) settings.user = own.name;
  settings.group = options.group;
  settings.groups.clear();
  PICKET_TRY(CheckIdentity(&settings));
  PICKET_ASSIGN(loop, StartLoopWith(options, settings, directory));
  CredentialKeeper* const keeper = loop->MakeKeeper(
      {.directory = directory, .read_only = BelongsToAnother(directory), .insist_on_encryption = insists});
  // Whoever names the address of another cluster must not end up in that of the credentials.
  const bool restore = approach.stored_masters && IsForMasters(directory, loop->options().master);
  PICKET_TRY(loop->Run<Status>([&](FileSystem& files) { return UseStoredMasters(&files, directory, restore); }));
  PICKET_TRY(RunInterruptibly<Status>(
      *loop, [&](FileSystem& files) { return UseCredentials(&files, keeper, contact, approach.outlasts_stall); }));
  return loop;
}

// The first of them that the master accepts. If none, `refusal`, or else the first one's.
StartedClient TryCredentials(const Options& options, const FileSystemOptions& settings,
                             const std::vector<std::string>& directories, Contact contact,
                             std::optional<picket::Error> refusal) {
  const bool patient = contact == Contact::kMaster;
  for (const std::string& directory : directories) {
    // The other members of a group may have taken over from a stalled one.
    const bool knows_more = access((directory + "/" + kKnownMastersFile).c_str(), R_OK) == 0;
    auto loop = StartWithSettings(options, settings, directory, Contact::kMaster,
                                  {.stored_masters = false, .outlasts_stall = patient && !knows_more});
    // Nobody at the address can say which cluster is meant, so it is the one with the newest credentials.
    if (!loop && loop.error().code == Code::kUnavailable && knows_more) {
      loop = StartWithSettings(options, settings, directory, Contact::kMaster, {.outlasts_stall = patient});
    }
    if (loop || loop.error().code != Code::kPermissionDenied) return loop;
    if (!refusal) refusal = loop.error();
  }
  return Fail(refusal.value_or(picket::Error()));
}

}  // namespace

StartedClient StartLoop(FileSystemOptions settings, const WaitMonitor::Report& on_wait, size_t io_threads) {
  const posix::ForkGate::Pass pass;
  if (!pass) return Fail(Code::kUnavailable, "the client cannot start, because its process is exiting");
  try {
    return std::shared_ptr<LoopThread>(new LoopThread(std::move(settings), on_wait, io_threads), LoopThread::Delete);
  } catch (const std::exception& e) {
    return Fail(Code::kUnavailable, std::string("the client cannot start its thread: ") + e.what());
  }
}

StartedClient StartClientWith(const Options& options, const std::string& directory, Contact contact) {
  PICKET_ASSIGN(settings, ResolveSettings(options));
  return StartWithSettings(options, std::move(settings), directory, contact);
}

StartedClient StartClient(const Options& options, Contact contact) {
  PICKET_ASSIGN(settings, ResolveSettings(options));
  return StartClient(options, settings, contact);
}

StartedClient StartClient(const Options& options, const FileSystemOptions& settings, Contact contact) {
  const CredentialSearch search = FindCredentials(options, settings.master);
  if (search.matching.size() == 1) return StartWithSettings(options, settings, search.matching.front(), contact);
  if (!search.matching.empty()) return TryCredentials(options, settings, search.matching, contact, std::nullopt);
  if (search.others.empty()) return StartWithSettings(options, settings, "", contact);

  // The address may be another name of a cluster that the user has credentials for. Only the master can tell.
  PICKET_ASSIGN(plain, StartWithSettings(options, settings, "", Contact::kIfNeeded));
  const auto hello = RunInterruptibly<picket::Result<proto::HelloResponse>>(
      *plain, [contact](FileSystem& files) { return AskForClusterId(&files, contact); });
  if (!hello && hello.error().code != Code::kPermissionDenied) return Fail(hello.error());
  if (!hello) return TryCredentials(options, settings, search.others, contact, hello.error());
  for (const std::string& directory : search.others) {
    if (directory.ends_with("/" + hello->cluster()) || IdentityIn(directory).cluster == hello->cluster()) {
      return StartWithSettings(options, settings, directory, contact);
    }
  }
  PICKET_TRY(RunInterruptibly<Status>(*plain, [](FileSystem& files) { return ConnectAndFollow(&files); }));
  return plain;
}

}  // namespace picket::client
