// picket user limit
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/cli/shell/arguments.h"
#include "client/cli/shell/context.h"
#include "picket/user_load.h"

namespace picket::cli {

class UserLimitCommand {
 public:
  // Adds its options. This object must stay in place until they are parsed.
  void AddTo(Arguments& arguments);
  // Without options it shows the limits of that user, or of all.
  int Run(Context& context, const std::optional<std::string>& user) const;

 private:
  static constexpr uint32_t kNotGiven = UINT32_MAX;

  std::vector<std::string> weights_;
  uint32_t requests_ = kNotGiven;
  uint32_t disk_percent_ = kNotGiven;
  uint32_t streams_ = kNotGiven;
  bool clear_ = false;
};

Json UserLimitsAsJson(const std::vector<client::UserLimit>& limits);
void PrintUserLimits(Output& out, const std::vector<client::UserLimit>& limits);

}  // namespace picket::cli
