// A connection that fails because this process lacks descriptors or memory. No server is to blame for it. Pure.
#pragma once

#include <cerrno>
#include <system_error>

#include "common/base/error.h"
#include "common/env/net.h"

namespace picket {

inline bool IsLocalShortage(const Error& error) {
  return error.code == Code::kUnavailable && IsLocalShortage(error.os_error);
}

// What to tell the caller. REQUIRES: IsLocalShortage(cause).
inline Error ExplainShortage(const Error& cause) {
  Error error(Code::kUnavailable,
              "this process cannot open a connection: " + std::generic_category().message(cause.os_error));
  error.os_error = cause.os_error;
  error.next_step = cause.os_error == EMFILE
                        ? "close some files, or raise its limit on open files (ulimit -n, LimitNOFILE)"
                        : "this machine is short of memory or open files; try again";
  return error;
}

}  // namespace picket
