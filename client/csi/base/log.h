// The driver's log, on standard error. The container runtime adds the time.
#pragma once

#include <fmt/format.h>

#include <cstdio>
#include <string>
#include <utility>

#include "common/base/printable.h"

namespace picket::csi {

template <class... Args>
void Log(fmt::format_string<Args...> format, Args&&... args) {
  std::fputs((Printable(fmt::format(format, std::forward<Args>(args)...)) + "\n").c_str(), stderr);
}

// The cause and the next step of an error of either library.
template <class AnyError>
std::string Describe(const AnyError& error) {
  return error.next_step.empty() ? error.message : error.message + "; " + error.next_step;
}

}  // namespace picket::csi
