// Connects a Session, and words its exceptions.
#include <array>
#include <utility>
#include <vector>

#include "client/blocking/hadoop/connection.h"
#include "client/blocking/security/connect.h"
#include "client/blocking/settings.h"
#include "client/core/lock_advice.h"
#include "client/core/users.h"
#include "common/env/posix/process/os_user.h"
#include "common/identity/fenced_credential.h"
#include "picket/cancellation.h"

namespace picket::client::hadoop {
namespace {

constexpr std::string_view kHowToPassLock = "set fs.picket.sequencer=$PICKET_SEQUENCER for JVMs that do not inherit it";

// Advice that mentions the first text is for the command line. Hadoop's users get the second instead.
constexpr auto kAdvice = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"give --master", "write picket://HOST:PORT/, or set fs.picket.master"},
    {"--master", "check that picket-master runs there, and that the URI or fs.picket.master.AUTHORITY has its address"},
    {"--no-fence", "take the lock again, set fs.picket.sequencer to it, and start over with a new FileSystem"},
    {"--skip-trash", "set fs.picket.trash to false to delete it for good"},
    {"picket write --offset", "append to the file to make it longer"},
    {"picket whoami", "check the URI and fs.picket.credentials"},
    {"picket login",
     "set fs.picket.credentials to a directory that 'picket login --out DIR' has filled from an administrator's "
     "invitation"},
});

Exception ExceptionFor(picket::Error error, const RequestInfo& request = {}) {
  if (error.detail == ErrorDetail::kGuarded) error = WithLockAdvice(std::move(error), kHowToPassLock);
  for (const auto& [mention, instead] : kAdvice) {
    if (error.detail == ErrorDetail::kGuarded || !error.next_step.contains(mention)) continue;
    error.next_step = instead;
    break;
  }
  rules::JavaException exception = rules::ToJava(error, request);
  return {std::string(exception.class_name), std::move(exception.message)};
}

Code CodeNamed(std::string_view name) {
  for (uint16_t number = 1; number <= UINT8_MAX; ++number) {
    if (CodeName(Code{number}) == name) return Code{number};
  }
  return Code::kInternal;
}

using View = picket::Result<std::unique_ptr<FileSystem>>;

// The user gets the groups that a gateway would give.
Task<View> MakeView(FileSystem own, bool secure, std::vector<std::string> sequencers) {
  Users users(own.env(), secure, [](const std::string& user) { return OsGroupsOf(user, kMaxSentGroups); });
  PICKET_CO_ASSIGN(call, co_await users.Get(own.call().user));
  call.sequencers = own.call().sequencers;  // the inherited ones
  auto files = std::make_unique<FileSystem>(own.As(call));
  for (const std::string& sequencer : sequencers) {
    auto fenced = co_await files->UnderLock(sequencer);
    if (!fenced) {
      fenced.error().message = "fs.picket.sequencer: " + fenced.error().message;
      co_return Fail(fenced.error());
    }
    files = std::move(*fenced);
  }
  co_return files;
}

picket::Result<std::shared_ptr<ClientLoop>> StartSession(SessionSettings settings) {
  for (std::string& named : TakeSequencers(&settings.client.user)) settings.sequencers.push_back(std::move(named));
  PICKET_ASSIGN(resolved, ResolveSettings(settings.client));
  resolved.local_host = settings.local_host;
  resolved.umask = nullptr;  // Hadoop has a umask of its own
  const Cancellation cancellation(settings.keep_waiting);
  const Cancellation::Scope scope(cancellation);
  PICKET_ASSIGN(thread, StartClient(settings.client, resolved, Contact::kMaster));
  const auto make = [&](FileSystem& own) { return MakeView(own, thread->keeper() != nullptr, settings.sequencers); };
  PICKET_ASSIGN(view, RunInterruptibly<View>(*thread, make));
  return std::make_shared<ClientLoop>(thread, std::move(view), settings.keep_waiting);
}

}  // namespace

Outcome<Session> Session::Connect(const SessionSettings& settings) {
  auto loop = StartSession(settings);
  if (!loop) return std::unexpected(ExceptionFor(loop.error()));
  return Session(std::make_shared<Connection>(std::move(*loop), settings.trash, settings.escape_colons));
}

Exception Session::Connection::Explain(picket::Error error, std::string_view operation, std::string_view path) const {
  const FileSystemOptions& options = loop->thread()->options();
  return ExceptionFor(std::move(error), {operation, options.user, std::string(path), options.local_host});
}

Exception Session::ExceptionOf(const Error& error, std::string_view path) const {
  auto cause = picket::Error(CodeNamed(error.code), error.message)
                   .WithTokens(error.token, error.mark)
                   .WithHolder(error.holder)
                   .WithNextStep(WithGuardAdvice(error, kHowToPassLock).next_step);
  return connection_->Explain(std::move(cause), "", path);
}

}  // namespace picket::client::hadoop
