#include "client/mount/fuse/created_path.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <climits>
#include <filesystem>

#include "common/env/posix/fd.h"

namespace picket::fuse {
namespace {

// Empty if it cannot be read. It touches no page beyond the text.
std::string ReadTextAt(const std::filesystem::path& memory, uint64_t address) {
  const posix::UniqueFd file(::open(memory.c_str(), O_RDONLY | O_CLOEXEC));
  std::array<char, 256> piece{};
  for (std::string text; file && text.size() < PATH_MAX;) {
    const uint64_t at = address + text.size();
    const ssize_t got = ::pread(file.get(), piece.data(), piece.size() - at % piece.size(), static_cast<off_t>(at));
    if (got <= 0) break;
    text.append(piece.data(), static_cast<size_t>(got));
    if (const size_t end = text.find('\0'); end != std::string::npos) return text.substr(0, end);
  }
  return "";
}

}  // namespace

std::vector<std::string> ReadCreatedPath(uint32_t thread, const mount::SystemCall& call,
                                         const std::string& mount_point) {
  const std::filesystem::path process = "/proc/" + std::to_string(thread);
  const std::filesystem::path path = ReadTextAt(process / "mem", call.created_path);
  if (!path.has_filename() || path.filename() == ".") return {};
  std::filesystem::path at;
  if (path.is_relative()) {
    std::error_code error;
    at = read_symlink(process / (call.directory == AT_FDCWD ? "cwd" : "fd/" + std::to_string(call.directory)), error);
    if (error) return {};
  }
  // The mount point's own path has no symbolic links. Any other way into the mount may have them.
  std::vector<std::string> names;
  for (const std::filesystem::path& name : path) {
    if (name == "..") return {};
    if (name == ".") continue;
    if (at.native() == mount_point || at.native().starts_with(mount_point + '/')) {
      names.push_back(name);
    } else {
      at /= name;
    }
  }
  return names;
}

}  // namespace picket::fuse
