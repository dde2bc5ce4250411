// The users on whose behalf a gateway or a Hadoop session acts, and their groups. Runs on one executor.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "client/core/caller.h"
#include "common/env/env.h"

namespace picket {

class Users {
 public:
  static constexpr size_t kMaxCached = 4096;
  static constexpr size_t kMaxNameBytes = 255;
  static constexpr Nanos kGroupsValid = 5min;

  // Asks the operating system, and may block. It may be empty, and is not used on a secure cluster.
  using GroupsOf = std::function<std::vector<std::string>(const std::string& user)>;

  Users(Env& env, bool secure, GroupsOf groups_of) : env_(env), secure_(secure), groups_of_(std::move(groups_of)) {}

  // kPermissionDenied for a name that no user can have.
  static Status CheckName(const std::string& name);
  // Checks the name. A user whom the operating system does not know is the only member of a group of the same name.
  Task<Result<CallContext>> Get(std::string name);

 private:
  Env& env_;
  const bool secure_;
  const GroupsOf groups_of_;
  std::map<std::string, CallContext> cached_;
  Mono cached_until_;
};

}  // namespace picket
