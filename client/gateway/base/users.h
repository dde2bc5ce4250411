// The users on whose behalf the gateway acts, and their groups. Runs on one executor.
#pragma once

#include <map>
#include <string>

#include "client/core/caller.h"
#include "client/gateway/base/options.h"
#include "common/env/env.h"

namespace picket::gateway {

class Users {
 public:
  static constexpr size_t kMaxCached = 4096;
  static constexpr size_t kMaxNameBytes = 255;
  static constexpr Nanos kGroupsValid = 5min;

  Users(Env& env, const Options& options) : env_(env), options_(options) {}

  // kPermissionDenied for a name that no user can have.
  static Status CheckName(const std::string& name);
  // Checks the name. A user whom the operating system does not know is the only member of a group of the same name.
  Task<Result<CallContext>> Get(std::string name);

 private:
  Env& env_;
  const Options& options_;
  std::map<std::string, CallContext> cached_;
  Mono cached_until_;
};

}  // namespace picket::gateway
