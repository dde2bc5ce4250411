#include "client/cli/launch/etcd_program.h"

#include <fmt/format.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <sstream>

#include "client/cli/launch/process.h"
#include "common/env/posix/fd.h"
#include "common/env/posix/process/config_file.h"

namespace picket::cli::dev {
namespace {

bool IsExecutableFile(const std::string& path) {
  std::error_code error;
  return std::filesystem::is_regular_file(path, error) && access(path.c_str(), X_OK) == 0;
}

}  // namespace

DevResult<std::string> FindEtcdProgram() {
  if (const char* named = getenv("PICKET_ETCD_PROGRAM"); named != nullptr && *named != '\0') {
    if (IsExecutableFile(named)) return named;
    return DevFail(kExitFailure, named, "PICKET_ETCD_PROGRAM names no executable file; give the path of etcd");
  }
  const char* path = getenv("PATH");
  std::istringstream directories(path != nullptr ? path : "/usr/local/bin:/usr/bin");
  for (std::string directory; std::getline(directories, directory, ':');) {
    if (!directory.empty() && IsExecutableFile(directory + "/etcd")) return directory + "/etcd";
  }
  return DevFail(kExitFailure, "etcd",
                 "not found on the PATH, and a group of masters needs it; install it (Debian: etcd-server), or set "
                 "PICKET_ETCD_PROGRAM");
}

std::string VersionOfEtcdProgram(const std::string& program) {
  constexpr std::string_view kLabel = "etcd Version: ";
  const posix::UniqueFd output(memfd_create("version", MFD_CLOEXEC));
  const std::string path = fmt::format("/proc/self/fd/{}", output.get());
  if (!output || !RunProcess("/usr/bin/env", {"timeout", "10", program, "--version"}, path)) return "";
  const std::string said = ReadConfigFile(path).value_or("");
  const size_t label = said.find(kLabel);
  return label == std::string::npos ? "" : said.substr(label + kLabel.size());
}

// etcd 3.6 has renamed its experimental flags, and 3.7 knows only the new names.
std::string SettingsForEtcdVersion(std::string settings, const std::string& version) {
  const auto release = EtcdRelease::Parse(version);
  if (!release) return settings;
  std::string_view wrong = "\nETCD_EXPERIMENTAL_PEER_SKIP_CLIENT_SAN_VERIFICATION=";
  std::string_view right = "\nETCD_PEER_SKIP_CLIENT_SAN_VERIFICATION=";
  if (release->numbers < EtcdRelease::Numbers{3, 6, 0}) wrong.swap(right);
  const size_t at = settings.find(wrong);
  if (at != std::string::npos && !settings.contains(right)) settings.replace(at, wrong.size(), right);
  return settings;
}

std::optional<EtcdShortcoming> ShortcomingOfEtcdProgram(const std::string& program) {
  auto old = ShortcomingOfEtcd(VersionOfEtcdProgram(program));
  if (old) old->text = fmt::format("has {}; install {}", old->text, kEtcdVersionsNeeded);
  return old;
}

}  // namespace picket::cli::dev
