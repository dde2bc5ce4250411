// picket snapshot schedule.
#pragma once

#include <string>

#include "client/cli/shell/arguments.h"

namespace picket::cli {

class ScheduleOptions {
 public:
  void AddTo(Arguments& arguments);
  bool changes() const { return !every_.empty() || keep_ != 0 || off_ || prune_ || !name_.empty(); }
  // Sets or ends the directory's schedule, or without options lists those at and below the path.
  int Run(Context& context, const std::string& path) const;

 private:
  std::string every_;
  uint32_t keep_ = 0;
  bool off_ = false;
  std::string name_;
  bool prune_ = false;
};

}  // namespace picket::cli
