// A path in a request may begin at an inode instead of the root: "inode:4294967298" or "inode:4294967298/a/b".
// The ID is decimal.
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace picket {

inline constexpr std::string_view kInodePathPrefix = "inode:";

struct InodePath {
  uint64_t inode = 0;
  std::string_view below;  // empty, or begins with '/'
};

// Nothing if `path` does not have that form.
inline std::optional<InodePath> ParseInodePath(std::string_view path, std::string_view prefix = kInodePathPrefix) {
  if (!path.starts_with(prefix)) return std::nullopt;
  InodePath parsed;
  const char* const end = path.data() + path.size();
  const auto [rest, error] = std::from_chars(path.data() + prefix.size(), end, parsed.inode);
  if (error != std::errc() || (rest != end && *rest != '/')) return std::nullopt;
  parsed.below = {rest, end};
  return parsed;
}

// As the directory descriptor of openat(2): "at:4294967298" or "at:4294967298/a/b". The caller needs no right to list
// the directories above, because no answer names them.
inline constexpr std::string_view kAtPathPrefix = "at:";

inline std::string PathAt(uint64_t inode, std::string_view relative = {}) {
  std::string path = std::string(kAtPathPrefix) + std::to_string(inode);
  if (!relative.empty()) path.append("/").append(relative);
  return path;
}

}  // namespace picket
