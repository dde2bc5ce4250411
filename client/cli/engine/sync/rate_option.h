// The option --bwlimit.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "client/cli/engine/sync/rate_limit.h"
#include "client/cli/shell/arguments.h"

namespace picket::cli {

class RateOption {
 public:
  void AddTo(Arguments& arguments) {
    arguments.Text("--bwlimit", text_, "RATE", "Transfer at most RATE per second: KiB, or with a unit such as 1.5M");
  }

  // After the arguments are parsed. Returns the exit code of a mistake.
  std::optional<int> Take(Context& context, uint64_t* bytes_per_second) const {
    const auto rate = ParseRate(text_);
    if (!rate) return context.UsageError('"' + text_ + "\" is not a rate such as 500 (KiB) or 1.5M, from 1K up");
    *bytes_per_second = *rate;
    return std::nullopt;
  }

 private:
  std::string text_ = "0";
};

}  // namespace picket::cli
