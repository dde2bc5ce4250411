#include "client/csi/base/mount_program.h"

#include <fcntl.h>
#include <fmt/ranges.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <filesystem>
#include <ranges>

#include "client/blocking/settings.h"
#include "common/base/volume_paths.h"
#include "common/env/posix/fd.h"

namespace picket::csi {
namespace {

constexpr int kExitOfWrongUsage = 2;
constexpr size_t kMaxComplaintBytes = 8192;  // its one line is shorter, and a pipe holds more

}  // namespace

Outcome<std::string> MountProgramPath() {
  std::error_code error;
  const std::string own = std::filesystem::read_symlink("/proc/self/exe", error).parent_path();
  const std::string directories = fmt::format("{0}:{0}/../mount:{1}", own, client::Variable("PATH"));
  for (const auto directory : std::views::split(directories, ':')) {
    std::string program = std::string(directory.begin(), directory.end()) + "/picket-mount";
    if (::access(program.c_str(), X_OK) == 0) return program;
  }
  return Refuse(grpc::INTERNAL, "the program picket-mount is not installed; install the package picket-mount");
}

Outcome<> CheckMountOptions(const std::vector<std::string>& options) {
  if (options.empty()) return {};
  const auto program = MountProgramPath();
  PICKET_TRY(program);
  const std::string joined = fmt::format("{},grant=any", fmt::join(options, ","));
  const std::string source = ":" + VolumeDataPath("any");
  // With -f, it only reads its arguments.
  const std::array<const char*, 7> argv{program->c_str(), "-f", "-o", joined.c_str(), source.c_str(), "/any", nullptr};
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC | O_NONBLOCK) != 0) return Refuse(posix::ErrnoError(errno, "run", *program));
  const posix::UniqueFd output(ends[0]);
  const posix::UniqueFd input(ends[1]);
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, input.get(), STDERR_FILENO);
  pid_t child = 0;
  const int failure = ::posix_spawn(&child, argv[0], &actions, nullptr, const_cast<char**>(argv.data()), environ);
  posix_spawn_file_actions_destroy(&actions);
  if (failure != 0) return Refuse(grpc::INTERNAL, posix::ErrnoError(failure, "run", *program).message);
  int status = -1;
  posix::RetryOnEintr([&] { return ::waitpid(child, &status, 0); });
  if (status == 0) return {};
  std::string said(kMaxComplaintBytes, '\0');
  said.resize(static_cast<size_t>(std::max<ssize_t>(::read(output.get(), said.data(), said.size()), 0)));
  said = said.substr(0, said.find('\n'));
  if (WIFEXITED(status) && WEXITSTATUS(status) == kExitOfWrongUsage) {
    return Refuse(grpc::INVALID_ARGUMENT, "no volume can be mounted with these mountOptions: " + said);
  }
  return Refuse(grpc::INTERNAL, fmt::format("{} has failed to check the mount options: {}", *program, said));
}

}  // namespace picket::csi
