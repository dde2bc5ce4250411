#include "client/core/users.h"

#include <fmt/format.h>

#include "common/base/printable.h"

namespace picket {

Status Users::CheckName(const std::string& name) {
  if (!name.empty() && name.size() <= kMaxNameBytes && !name.contains('/') && IsPrintable(name)) return {};
  return Fail(Error(Code::kPermissionDenied, fmt::format("'{}' is not a valid user name", Printable(Abbreviated(name))))
                  .WithNextStep("set HADOOP_USER_NAME or user.name to 1 to 255 printable bytes without '/'"));
}

Task<Result<CallContext>> Users::Get(std::string name) {
  if (env_.Now() >= cached_until_ || cached_.size() >= kMaxCached) {
    cached_.clear();
    cached_until_ = env_.Now() + kGroupsValid;
  }
  if (const auto it = cached_.find(name); it != cached_.end()) co_return it->second;
  PICKET_CO_TRY(CheckName(name));
  std::vector<std::string> groups;
  if (secure_) {
    groups.emplace_back();  // the master knows them
  } else if (groups_of_) {
    co_await env_.Offload([&] { groups = groups_of_(name); });
  }
  if (groups.empty()) groups.push_back(name);
  co_return cached_[name] = CallContext{.user = name, .group = groups.front(), .groups = groups, .from_hadoop = true};
}

}  // namespace picket
