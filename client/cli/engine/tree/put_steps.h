// How put and sync copy local files into the store.
#pragma once

#include "client/cli/engine/copy/copy_rules.h"
#include "client/cli/engine/copy/plan.h"
#include "picket/client.h"

namespace picket::cli {

struct UploadOptions {
  client::CreateOptions create;
  CopyRules rules = {};
};

PlanSteps PutSteps(Context& context, client::Client& client, const UploadOptions& options);

}  // namespace picket::cli
