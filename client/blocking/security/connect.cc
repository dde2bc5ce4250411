#include "client/blocking/security/connect.h"

#include <sys/stat.h>
#include <unistd.h>

#include <exception>

#include "client/blocking/security/credential_store.h"
#include "client/blocking/settings.h"
#include "client/blocking/text_checks.h"
#include "client/core/credentials/credential_keeper.h"
#include "common/base/text_input.h"
#include "common/env/posix/process/config_file.h"

namespace picket::client {
namespace {

using StartedClient = picket::Result<std::shared_ptr<LoopThread>>;

// Unverified. If there is none, loading the credentials will say why.
PeerIdentity IdentityIn(const std::string& directory) {
  const std::string bytes = ReadConfigFile(directory + "/" + std::string(kIdentityPem)).value_or("");
  const auto facts = pki::Inspect(NormalizePem(DecodeText(bytes)));
  return facts ? facts->identity : PeerIdentity();
}

picket::Result<bool> InsistsOnEncryption(const Options& options) {
  const std::string wanted = Variable("PICKET_DATA_PROTECTION");
  if (wanted.empty() || wanted == "authenticate" || wanted == "encrypt") return options.encrypt || wanted == "encrypt";
  return Fail(Code::kInvalidArgument, "PICKET_DATA_PROTECTION must be encrypt or authenticate");
}

Task<Status> UseCredentials(FileSystem* files, CredentialKeeper* keeper, Contact contact) {
  PICKET_CO_TRY(co_await keeper->Load());
  if (contact == Contact::kIfNeeded) co_return Status();
  Status checked = co_await files->Connect();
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

Task<picket::Result<proto::HelloResponse>> AskForClusterId(FileSystem* files) {
  const Mono deadline = files->env().Now() + files->options().connect_timeout;
  return files->master().Read<proto::HelloResponse>(proto::HELLO, proto::HelloRequest(), deadline);
}

StartedClient StartWithSettings(const Options& options, FileSystemOptions settings, const std::string& directory,
                                Contact contact) {
  if (directory.empty()) {
    PICKET_TRY(CheckIdentity(&settings));
    auto loop = StartLoop(std::move(settings), options.on_wait);
    if (!loop || contact == Contact::kIfNeeded) return loop;
    PICKET_TRY((*loop)->Run<Status>([](FileSystem& files) { return files.Connect(); }));
    return loop;
  }
  const auto insists = InsistsOnEncryption(options);
  if (!insists) return Fail(insists.error());
  // A host acts for the user whom the program names. The groups are the master's business.
  if (const PeerIdentity own = IdentityIn(directory); own.role != Role::kHost) settings.user = own.name;
  settings.group = options.group;
  settings.groups.clear();
  PICKET_TRY(CheckIdentity(&settings));
  auto loop = StartLoop(std::move(settings), options.on_wait);
  if (!loop) return loop;
  // Files that root renewed would lock the directory's owner out.
  struct stat status{};
  const bool foreign = stat(directory.c_str(), &status) == 0 && status.st_uid != geteuid();
  CredentialKeeper* const keeper =
      (*loop)->MakeKeeper({.directory = directory, .read_only = foreign, .insist_on_encryption = *insists});
  PICKET_TRY((*loop)->Run<Status>([&](FileSystem& files) { return UseCredentials(&files, keeper, contact); }));
  return loop;
}

// The first of them that the master accepts. If none, `refusal`, or else the first one's.
StartedClient TryCredentials(const Options& options, const FileSystemOptions& settings,
                             const std::vector<std::string>& directories, std::optional<picket::Error> refusal) {
  for (const std::string& directory : directories) {
    auto loop = StartWithSettings(options, settings, directory, Contact::kMaster);
    if (loop || loop.error().code != Code::kPermissionDenied) return loop;
    if (!refusal) refusal = loop.error();
  }
  return Fail(refusal.value_or(picket::Error()));
}

}  // namespace

StartedClient StartLoop(FileSystemOptions settings, const WaitMonitor::Report& on_wait) {
  try {
    return std::make_shared<LoopThread>(std::move(settings), on_wait);
  } catch (const std::exception& e) {
    return Fail(Code::kUnavailable, std::string("the client cannot start its thread: ") + e.what());
  }
}

StartedClient StartClientWith(const Options& options, const std::string& directory, Contact contact) {
  auto settings = ResolveSettings(options);
  if (!settings) return Fail(settings.error());
  return StartWithSettings(options, std::move(*settings), directory, contact);
}

StartedClient StartClient(const Options& options, Contact contact) {
  const auto settings = ResolveSettings(options);
  if (!settings) return Fail(settings.error());
  const CredentialSearch search = FindCredentials(options, settings->master);
  if (search.matching.size() == 1) return StartWithSettings(options, *settings, search.matching.front(), contact);
  if (!search.matching.empty()) return TryCredentials(options, *settings, search.matching, std::nullopt);
  if (search.others.empty()) return StartWithSettings(options, *settings, "", contact);

  // The address may be another name of a cluster that the user has credentials for. Only the master can tell.
  auto plain = StartWithSettings(options, *settings, "", Contact::kIfNeeded);
  if (!plain) return plain;
  const auto hello =
      (*plain)->Run<picket::Result<proto::HelloResponse>>([](FileSystem& files) { return AskForClusterId(&files); });
  if (!hello && hello.error().code != Code::kPermissionDenied) return Fail(hello.error());
  if (!hello) return TryCredentials(options, *settings, search.others, hello.error());
  for (const std::string& directory : search.others) {
    if (directory.ends_with("/" + hello->cluster()) || IdentityIn(directory).cluster == hello->cluster()) {
      return StartWithSettings(options, *settings, directory, contact);
    }
  }
  return plain;
}

}  // namespace picket::client
