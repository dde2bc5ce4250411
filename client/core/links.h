// Special files, hard links and holes at the end of a file (links.proto). A change is durable on return.
// Runs on one executor.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "client/core/file_system.h"

namespace picket::links {

struct NodeOptions {  // see MakeNodeRequest
  uint32_t mode = 0777;
  uint32_t umasked_bits = 0;
  int64_t mtime_ns = 0;
  bool overwrite = false;
  bool parents = false;
};

inline bool IsSymlink(const proto::FileStatus& status) {
  return status.special().kind() == proto::SpecialFile::SYMLINK;
}

Task<Result<proto::FileStatus>> MakeNode(FileSystem* files, std::string path, proto::SpecialFile special,
                                         NodeOptions options);
Task<Result<proto::FileStatus>> Link(FileSystem* files, std::string existing, std::string path, bool overwrite);
// As FileSystem::Truncate, but a greater length adds a hole.
Task<Result<proto::FileStatus>> Resize(FileSystem* files, std::string path, uint64_t length, TruncateOptions options);

// For a caller that was asked for the target of something else.
Error NotASymlink(std::string_view path);

}  // namespace picket::links
