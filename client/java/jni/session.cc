#include "client/java/jni/session.h"

#include <utility>
#include <vector>

#include "client/blocking/security/connect.h"
#include "client/blocking/settings.h"
#include "client/core/credentials/credential_keeper.h"
#include "client/gateway/base/users.h"
#include "common/env/posix/process/os_user.h"

namespace picket::java {
namespace {

constexpr size_t kMaxGroups = 256;

// The user gets the groups that a gateway would give.
Task<Status> MakeView(FileSystem own, const CredentialKeeper* keeper, std::vector<std::string> sequencers,
                      std::shared_ptr<std::unique_ptr<FileSystem>> view) {
  gateway::Options options;
  options.credentials = keeper != nullptr ? keeper->directory() : "";
  options.groups_of = [](const std::string& user) { return OsGroupsOf(user, kMaxGroups); };
  gateway::Users users(own.env(), options);
  const auto call = co_await users.Get(own.call().user);
  if (!call) co_return Fail(call.error());
  auto files = std::make_unique<FileSystem>(own.As(*call));
  for (const std::string& sequencer : sequencers) {
    auto fenced = co_await files->UnderLock(sequencer);
    if (!fenced) {
      fenced.error().message = "fs.picket.sequencer: " + fenced.error().message;
      co_return Fail(fenced.error());
    }
    files = std::move(*fenced);
  }
  *view = std::move(files);
  co_return Status();
}

Task<Result<std::string>> Execute(gateway::Actor actor, Operation operation, Request request) {
  actor.request.operation = request.operation;
  PICKET_CO_TRY(actor.About(request.path));
  Encoder reply;
  PICKET_CO_TRY(co_await operation(actor, request.arguments, reply));
  co_return reply.Finish();
}

}  // namespace

Result<std::shared_ptr<Session>> Session::Connect(Decoder settings, const KeepWaiting& keep_waiting) {
  client::Options options;
  options.master = settings.Take<std::string>();
  options.user = settings.Take<std::string>();
  options.credentials = settings.Take<std::string>();
  options.operation_timeout_ms = settings.Take<uint32_t>();
  auto resolved = client::ResolveSettings(options);
  if (!resolved) return Fail(resolved.error());
  resolved->local_host = settings.Take<std::string>();
  resolved->allowed_mode = 0777;  // Hadoop has a umask of its own
  auto loop = client::StartClient(options, *resolved, client::Contact::kMaster);
  if (!loop) return Fail(loop.error());

  auto session = std::make_shared<Session>(*loop, settings.Take<bool>());
  PICKET_TRY(RunInterruptibly<void>(**loop, keep_waiting, [&](FileSystem& own) {
    return MakeView(own, (*loop)->keeper(), settings.Take<std::vector<std::string>>(), session->files_.get());
  }));
  return session;
}

Result<std::string> Session::Run(const Operation& operation, const Request& request,
                                 const KeepWaiting& keep_waiting) const {
  return RunInterruptibly<std::string>(*loop_, keep_waiting, [&](FileSystem&) {
    return Execute(gateway::Actor(**files_.get(), trash_), operation, request);
  });
}

gateway::JavaException Session::Explain(const Error& error, std::string_view operation, const std::string& path) const {
  const FileSystemOptions& options = loop_->options();
  return gateway::ToJava(error,
                         {.operation = operation, .user = options.user, .path = path, .host = options.local_host});
}

}  // namespace picket::java
