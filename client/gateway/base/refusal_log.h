// Logs the requests that one event loop refuses, because many clients hide the cause or just try again.
//
// Each operation and error code has a limit of its own, so that routine refusals, such as NOT_FOUND for a status,
// cannot hide another. Failed authentications are logged by Authenticator instead. Runs on one executor.
#pragma once

#include <map>
#include <string_view>
#include <tuple>

#include "client/core/request_info.h"
#include "common/env/env.h"

namespace picket::gateway {

class RefusalLog {
 public:
  static constexpr size_t kMaxPerMinute = 10;

  explicit RefusalLog(Env& env) : env_(env) {}

  // `protocol` is a literal, like the request's operation, which bounds the table. Any other text may be a client's.
  void Add(std::string_view protocol, const RequestInfo& request, const Error& error);

 private:
  struct Minute {
    Mono end;
    size_t refusals = 0;
  };

  Env& env_;
  std::map<std::tuple<std::string_view, std::string_view, Code>, Minute> minutes_;
};

}  // namespace picket::gateway
