#include "client/cli/shell/context.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <set>

#include "client/cli/output/text.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/given_fence.h"
#include "client/cli/shell/interrupt.h"
#include "client/cli/shell/layout.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/uri.h"
#include "common/env/posix/process/os_user.h"

namespace picket::cli {
namespace {

// So that a master that cannot be reached is reported within five seconds. One that is stalled is waited for.
constexpr uint32_t kConnectTimeoutMs = 3000;
// What a message repeats of an argument, and the length of its text.
constexpr size_t kMaxObjectBytes = 400;
constexpr size_t kMaxMessageBytes = 1500;
constexpr uint32_t kUserRootMode = 0755;

bool IsSet(const char* variable) {
  const char* value = getenv(variable);
  return value != nullptr && *value != '\0';
}

// The library looks at $PICKET_MASTER, $PICKET_CONFIG and ~/.config/picket/client.toml; where none of
// them says anything, a local cluster of `picket dev up` is the only one there can be.
std::string DevConfigFile() {
  if (IsSet("PICKET_MASTER") || IsSet("PICKET_CONFIG")) return "";
  std::error_code ignored;
  if (const char* home = getenv("HOME");
      home != nullptr && std::filesystem::exists(std::string(home) + "/.config/picket/client.toml", ignored)) {
    return "";
  }
  const std::string file = dev::Layout(dev::DefaultDirectory()).client_config();
  return std::filesystem::exists(file, ignored) ? file : "";
}

}  // namespace

Context::Context(const Command& command_in, GlobalOptions options_in)
    : command(command_in), options(std::move(options_in)) {}

client::Options Context::ClientOptions() {
  client::Options connect;
  connect.master = client_ ? client_->master() : options.master;
  connect.config_file = options.config;
  connect.connect_timeout_ms = kConnectTimeoutMs;
  connect.inherit_locks = !options.no_fence;
  if (connect.master.empty() && connect.config_file.empty()) connect.config_file = DevConfigFile();
  if (!options.hadoop_user.empty() && options.hadoop_user != OsUser()) {
    // As at a gateway. By default the user would get the group of this process.
    const std::vector<std::string> groups = OsGroupsOf(options.hadoop_user, 1);
    connect.user = options.hadoop_user;
    connect.group = groups.empty() ? options.hadoop_user : groups.front();
  }
  connect.on_wait = [this](const std::string& line) { ReportWait(line); };
  return connect;
}

client::Client* Context::Connect(bool only_source) {
  if (client_) return client_.get();
  auto client = client::Client::Connect(ClientOptions());
  if (!client) {
    Fail("", client.error());
    return nullptr;
  }
  if (!HonoursUser(**client) || !UrisName(**client)) return nullptr;
  if (!only_source && !HonoursFence(**client)) return nullptr;
  client_ = std::move(*client);
  Note(fmt::format("master {}, user {}", client_->master(), client_->user()));
  return client_.get();
}

bool Context::HonoursFence(client::Client& client) {
  const auto honoured = CheckGivenFence(options, client);
  if (!honoured) Fail("--fence", honoured.error());
  return honoured.has_value();
}

bool Context::HonoursUser(const client::Client& client) {
  if (options.hadoop_user.empty() || options.hadoop_user == client.user()) return true;
  Fail("", kExitUsage,
       fmt::format("HADOOP_USER_NAME or HADOOP_PROXY_USER names '{}', but the credentials are those of '{}'; unset the "
                   "variable, or set PICKET_CREDENTIALS to that user's",
                   options.hadoop_user, client.user()));
  return false;
}

bool Context::UrisName(client::Client& client) {
  std::vector<std::string> paths = options.file_systems;
  paths.insert(paths.end(), remote_paths.begin(), remote_paths.end());
  std::set<std::pair<std::string, std::string_view>> checked;
  for (const std::string& path : paths) {
    const auto uri = ParseUri(path);
    if (!uri || uri->authority.empty() || !checked.emplace(uri->scheme, uri->authority).second) continue;
    const auto same = uri->is_gateway() ? CheckOwnGateway(client, *uri)
                                        : CheckSameMaster(client, std::string(uri->authority), ClientOptions());
    if (!same) {
      Fail(path, same.error());
      return false;
    }
  }
  return true;
}

client::Client* Context::ConnectForWriting() {
  client::Client* client = Connect();
  if (client == nullptr) return nullptr;
  const std::string home = ResolvePath(".", client->user());
  const bool needs_home = std::ranges::any_of(remote_paths, [&](const std::string& path) {
    return IsRelative(path) && IsWithin(ResolvePath(path, client->user()), home);
  });
  if (!needs_home || !IsMissingHome(*client, ".")) return client;
  // /user is shared, so the umask of whoever comes first must not close it.
  auto made = client->Mkdir(ParentPath(home), /*parents=*/true, kUserRootMode);
  if (made) made = client->Mkdir(home, /*parents=*/true);
  if (!made) {
    Warn(home, fmt::format("the home directory is missing and cannot be created ({0}); a superuser creates it: "
                           "picket mkdir -p {1} && picket chown {2} {1}",
                           made.error().code, ShellQuoted(home), ShellQuoted(client->user())));
  }
  return client;
}

void Context::Succeed() {
  std::lock_guard lock(mutex_);
  outcome_.Succeeded();
}

void Context::Skip(std::string_view object, std::string_view reason) {
  Report(object, fmt::format("skipped: {}", reason));
  std::lock_guard lock(mutex_);
  outcome_.Skipped();
}

void Context::Fail(std::string_view object, const client::Error& error) {
  client::Error shown = client::WithGuardAdvice(error, "across sudo or ssh, pass $PICKET_FENCE to --fence");
  // The object is named once, by the command.
  if (!object.empty() && shown.message.starts_with(fmt::format("{}: ", object))) {
    shown.message.erase(0, object.size() + 2);
  }
  if (error.guarded) guarded_ = true;
  // Once the lock is lost, every further item fails for the same reason.
  if (!IsLostLock(error) || !lost_lock_.exchange(true)) Report(object, shown.ToString());
  std::lock_guard lock(mutex_);
  if (first_failure_.empty())
    first_failure_ = fmt::format("{}{}{}", object, object.empty() ? "" : ": ", shown.ToString());
  outcome_.Failed(ExitCodeOf(error.kind));
}

void Context::Fail(std::string_view object, ExitCode code, std::string_view cause) {
  Report(object, cause);
  std::lock_guard lock(mutex_);
  if (first_failure_.empty()) first_failure_ = fmt::format("{}{}{}", object, object.empty() ? "" : ": ", cause);
  outcome_.Failed(code);
}

std::string Context::FirstFailure() {
  std::lock_guard lock(mutex_);
  return first_failure_;
}

void Context::Warn(std::string_view object, std::string_view text) { Report(object, fmt::format("warning: {}", text)); }

void Context::WarnOnce(std::string_view object, const std::string& text) {
  std::unique_lock lock(mutex_);
  if (++repeated_warnings_[text] > 1) return;
  lock.unlock();
  Warn(object, text);
}

void Context::Note(std::string_view text) {
  if (options.verbose) Report("", text);
}

void Context::ReportWait(std::string_view text) {
  diagnostics.Line(fmt::format("picket {}: warning: {}", command.name, Abbreviated(text, kMaxMessageBytes)));
}

int Context::UsageError(std::string_view text) {
  Report("", fmt::format("{}; see: picket help {}", text, help_topic.empty() ? command.name : help_topic));
  return kExitUsage;
}

bool Context::HasFailed() {
  std::lock_guard lock(mutex_);
  return outcome_.has_failures();
}

int Context::Finish() {
  for (const auto& [text, count] : std::exchange(repeated_warnings_, {})) {
    if (count > 1) Warn("", fmt::format("{} files were written with this warning: {}", count, text));
  }
  out.Flush();
  if (Interrupted()) return InterruptedExitCode();
  return lost_lock_ || guarded_ ? kExitFenced : outcome_.exit_code();
}

int Context::FinishWith(std::string_view object, const client::Error& error) {
  Fail(object, error);
  return Finish();
}

void Context::Report(std::string_view object, std::string_view text) {
  out.Flush();
  const std::string prefix = object.empty() ? "" : Abbreviated(object, kMaxObjectBytes) + ": ";
  diagnostics.Line(fmt::format("picket {}: {}{}", command.name, prefix, Abbreviated(text, kMaxMessageBytes)));
}

}  // namespace picket::cli
