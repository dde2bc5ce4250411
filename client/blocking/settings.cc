#include "client/blocking/settings.h"

#include <cstdlib>
#include <iterator>
#include <sstream>

#include "client/blocking/security/credential_store.h"
#include "common/base/printable.h"
#include "common/env/posix/io_threads.h"
#include "common/env/posix/process/config_file.h"
#include "common/env/posix/process/os_user.h"
#include "common/obs/config.h"

namespace picket::client {
namespace {

// The master's address as the configuration file has it; "" when there is no file to look at.
picket::Result<std::string> MasterFromFile(const Options& options) {
  const std::string file = ConfigFile(options);
  if (file.empty()) return std::string();
  const bool asked_for = !options.config_file.empty() || !Variable("PICKET_CONFIG").empty();
  const auto text = ReadConfigFile(file);
  if (!text) {
    if (!asked_for && text.error().code == Code::kNotFound) return std::string();
    return Fail(Code::kInvalidArgument, text.error().message);
  }
  std::string master;
  Config config;
  config.AddressText("master", &master, "Address of the master, host:port.");
  PICKET_TRY(config.ParseToml(*text, file));
  if (master.empty() && asked_for) {
    return Fail(Code::kInvalidArgument, Printable(Abbreviated(file)) + " does not name a master: no key `master`");
  }
  return master;
}

// The masters that `picket login` has noted in the credentials that the caller names; "" if there are none.
std::string MasterFromCredentials(const Options& options) {
  const std::string directory = options.credentials.empty() ? Variable("PICKET_CREDENTIALS") : options.credentials;
  std::string masters;
  if (directory.empty()) return masters;
  for (const Endpoint& at : MastersAtLogin(directory)) masters += (masters.empty() ? "" : ",") + at.ToString();
  return masters;
}

}  // namespace

std::string Variable(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

std::vector<std::string> InheritedSequencers() {
  // A script that passes on only the second must not lose its fence.
  std::istringstream words(Variable(std::getenv("PICKET_FENCE") != nullptr ? "PICKET_FENCE" : "PICKET_SEQUENCER"));
  return {std::istream_iterator<std::string>(words), {}};
}

std::string ConfigFile(const Options& options) {
  std::string file = options.config_file.empty() ? Variable("PICKET_CONFIG") : options.config_file;
  const std::string home = Variable("HOME");
  return file.empty() && !home.empty() ? home + "/.config/picket/client.toml" : file;
}

picket::Result<size_t> ResolveIoThreads(const Options& options) {
  if (const auto forced = posix::ReadOffloadVariable(); !forced) return Fail(forced.error());
  const std::string text = options.io_threads ? std::to_string(*options.io_threads) : Variable("PICKET_IO_THREADS");
  if (text.empty()) return posix::DefaultIoThreads();
  int64_t threads = 0;
  Config config;
  config.Integer("io_threads", &threads, 0, posix::kMaxIoThreads, "");
  PICKET_TRY(config.Set("io_threads", text, options.io_threads ? "the client's options" : "PICKET_IO_THREADS"));
  return static_cast<size_t>(threads);
}

CreationMode::CreationMode(std::optional<uint32_t> given, uint32_t usual, uint32_t umask)
    : bits(given.value_or(usual | kApplyUmask)) {
  if ((bits & kApplyUmask) == 0) return;
  umasked_bits = bits & umask;
  bits &= ~(kApplyUmask | umasked_bits);
}

picket::Result<FileSystemOptions> ResolveSettings(const Options& options) {
  FileSystemOptions out;
  out.umask = OsUmask;
  std::string master = options.master.empty() && options.config_file.empty() ? Variable("PICKET_MASTER") : options.master;
  if (master.empty()) {
    auto from_file = MasterFromFile(options);
    if (!from_file) return Fail(std::move(from_file).error());
    master = std::move(*from_file);
  }
  if (master.empty()) master = MasterFromCredentials(options);
  if (master.empty()) {
    picket::Error error(Code::kInvalidArgument, "no master is named");
    error.next_step =
        "give --master HOST:PORT, set PICKET_MASTER, or write master = \"HOST:PORT\" into ~/.config/picket/client.toml";
    return Fail(std::move(error));
  }
  auto endpoint = ParseMasterList(master, kDefaultMasterPort);
  if (!endpoint) return Fail(Code::kInvalidArgument, "master address " + endpoint.error().message);
  for (const Endpoint& address : endpoint->all()) {
    if (address.port != 0) continue;
    return Fail(Code::kInvalidArgument,
                "master address \"" + address.ToString() + "\" has port 0; write the port that the master listens on");
  }
  out.master = std::move(*endpoint);
  out.user = options.user.empty() ? OsUser() : options.user;
  // The groups of the operating system are those of its own user.
  if (options.user.empty() || options.group.empty()) out.groups = OsGroups(kMaxSentGroups);
  out.group = options.group.empty() ? out.groups.front() : options.group;
  if (!options.user.empty()) out.groups.clear();
  if (options.inherit_locks) out.sequencers = InheritedSequencers();
  out.connect_timeout = std::chrono::milliseconds(options.connect_timeout_ms);
  out.operation_timeout = std::chrono::milliseconds(options.operation_timeout_ms);
  return out;
}

}  // namespace picket::client
