// Checks of the strings that callers pass to the library. A Protobuf string field cannot carry invalid UTF-8.
#pragma once

#include <string_view>

#include "client/core/file_system.h"
#include "common/base/error.h"

namespace picket::client {

// Limit of any string. The master has lower ones for paths and names.
inline constexpr size_t kMaxTextBytes = 64 << 10;
inline constexpr size_t kMaxWriterIdBytes = 256;  // the master's limit
inline constexpr size_t kMaxPrincipalBytes = 4096;

// kInvalidArgument if `text` is too long or not UTF-8. The message calls it `what` and does not repeat it.
picket::Status CheckText(std::string_view what, std::string_view text, size_t max_bytes = kMaxTextBytes);
picket::Status CheckWriterId(std::string_view writer_id);
// Checks the user and the primary group. Drops supplementary groups that are not UTF-8: no file can belong to one.
picket::Status CheckIdentity(FileSystemOptions* options);

}  // namespace picket::client
