#include "client/blocking/text_checks.h"

#include <fmt/format.h>

#include "common/base/utf8.h"

namespace picket::client {

picket::Status CheckText(std::string_view what, std::string_view text, size_t max_bytes) {
  if (text.size() > max_bytes) {
    return Fail(Code::kInvalidArgument,
                fmt::format("the {} has {} bytes; the limit is {}", what, text.size(), max_bytes));
  }
  if (!IsUtf8(text)) return Fail(Code::kInvalidArgument, fmt::format("the {} is not valid UTF-8", what));
  return {};
}

picket::Status CheckWriterId(std::string_view writer_id) {
  return CheckText("writer id", writer_id, kMaxWriterIdBytes);
}

picket::Status CheckIdentity(FileSystemOptions* options) {
  std::erase_if(options->groups, [](const std::string& group) { return !IsUtf8(group); });
  PICKET_TRY(CheckText("user name", options->user, kMaxPrincipalBytes));
  return CheckText("group name", options->group, kMaxPrincipalBytes);
}

}  // namespace picket::client
