// The kernel's table of this process's mounts; see proc_pid_mountinfo(5). Reading it touches no file system, so it
// cannot hang or fail on a dead mount.
#pragma once

#include <charconv>
#include <fstream>
#include <sstream>
#include <string>
#include <vector>

#include "common/base/error.h"
#include "common/env/posix/fd.h"

namespace picket::posix {

struct MountLine {
  std::string device;  // "MAJOR:MINOR"
  std::string path;
  std::string options;  // of this mount
  std::string type;
  std::string source;         // with the kernel's escapes
  std::string super_options;  // of its file system
};

// The kernel writes white space and backslashes as three octal digits.
inline std::string UnescapedMountPath(std::string_view text) {
  std::string plain;
  for (size_t at = 0; at < text.size(); ++at) {
    unsigned char c = text[at];
    if (c == '\\' && at + 3 < text.size()) {
      std::from_chars(&text[at + 1], &text[at + 1] + 3, c, 8);
      at += 3;
    }
    plain += static_cast<char>(c);
  }
  return plain;
}

// Later mounts cover earlier ones.
inline Result<std::vector<MountLine>> ReadMountInfo() {
  constexpr const char* kPath = "/proc/self/mountinfo";
  std::ifstream file(kPath);
  std::vector<MountLine> mounts;
  for (std::string line; std::getline(file, line);) {
    std::istringstream fields(line);
    MountLine& mount = mounts.emplace_back();
    std::string skipped;
    fields >> skipped >> skipped >> mount.device >> skipped >> mount.path >> mount.options;
    mount.path = UnescapedMountPath(mount.path);
    while (fields >> skipped && skipped != "-") continue;
    fields >> mount.type >> mount.source >> mount.super_options;
  }
  if (!file.eof()) return Fail(Code::kUnavailable, ErrnoError(errno, "read", kPath).message);
  return mounts;
}

}  // namespace picket::posix
