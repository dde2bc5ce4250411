// How cp and sync copy files within the store.
#pragma once

#include "client/cli/engine/copy/copy_rules.h"
#include "client/cli/engine/copy/plan.h"
#include "picket/client.h"

namespace picket::cli {

struct StoreCopyOptions {
  client::CreateOptions create;
  CopyRules rules = {};
  bool reflink = true;  // a copy shares the chunks of its source where it can. REQUIRES: one cluster
};

PlanSteps CpSteps(Context& context, client::Client& client, const StoreCopyOptions& options);

}  // namespace picket::cli
