#include "client/csi/base/mount_program.h"

#include <fcntl.h>
#include <fmt/ranges.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <filesystem>
#include <ranges>

#include "client/blocking/settings.h"
#include "common/base/volume_paths.h"
#include "common/env/posix/fd.h"
#include "common/env/posix/process/spawn.h"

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
  PICKET_ASSIGN(program, MountProgramPath());
  const std::string joined = fmt::format("{},grant=any", fmt::join(options, ","));
  const std::string source = ":" + VolumeDataPath("any");
  // With -f, it only reads its arguments.
  const std::vector<std::string> args{program, "-f", "-o", joined, source, "/any"};
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC | O_NONBLOCK) != 0) return Refuse(posix::ErrnoError(errno, "run", program));
  const posix::UniqueFd output(ends[0]);
  const posix::UniqueFd input(ends[1]);
  const auto child = posix::SpawnProgram(program, args, {.errors = input.get()});
  if (!child) return Refuse(grpc::INTERNAL, posix::ErrnoError(child.error(), "run", program).message);
  const int status = posix::AwaitExitStatus(*child);
  if (status == 0) return {};
  std::string said(kMaxComplaintBytes, '\0');
  said.resize(static_cast<size_t>(std::max<ssize_t>(::read(output.get(), said.data(), said.size()), 0)));
  said = said.substr(0, said.find('\n'));
  if (WIFEXITED(status) && WEXITSTATUS(status) == kExitOfWrongUsage) {
    return Refuse(grpc::INVALID_ARGUMENT, "no volume can be mounted with these mountOptions: " + said);
  }
  return Refuse(grpc::INTERNAL, fmt::format("{} has failed to check the mount options: {}", program, said));
}

}  // namespace picket::csi
