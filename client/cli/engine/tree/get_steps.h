// How get and sync copy files out of the store. A file is durable before it gets its name, and the names are durable
// after PlanSteps::files_done.
#pragma once

#include <cstdint>

#include "client/cli/engine/copy/copy_rules.h"
#include "client/cli/engine/copy/plan.h"
#include "client/cli/engine/copy/salvage_report.h"
#include "picket/client.h"

namespace picket::cli {

struct DownloadOptions {
  bool replace = false;
  CopyRules rules = {};
  uint32_t streams = 1;              // ranges of one file that are read at once
  SalvageReport* salvage = nullptr;  // if set, a file that cannot be read whole is copied with zeros for what is lost
};

// `workers` as for RunPlan. Raises the process's limit of open files, since a batch keeps its files open.
PlanSteps GetSteps(Context& context, client::Client& client, const DownloadOptions& options, uint32_t workers);

}  // namespace picket::cli
