#include "client/gateway/base/request_info.h"

#include <algorithm>
#include <cctype>

namespace picket::gateway {

bool RequestInfo::IsOneOf(std::string_view operations) const {
  const auto lower = [](unsigned char c) { return std::tolower(c); };
  while (!operations.empty()) {
    const std::string_view name = operations.substr(0, operations.find(' '));
    if (std::ranges::equal(operation, name, {}, lower)) return true;
    operations.remove_prefix(std::min(name.size() + 1, operations.size()));
  }
  return false;
}

}  // namespace picket::gateway
