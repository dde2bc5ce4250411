// Files and directories of the store as the destination of a copy.
#pragma once

#include <optional>
#include <vector>

#include "client/cli/engine/copy/copy_rules.h"
#include "client/cli/engine/copy/plan.h"
#include "picket/client.h"

namespace picket::cli {

// The steps for directories, links and attributes. The caller adds those that copy files. Of `create`, only `overwrite`
// and the conditions are used.
PlanSteps RemoteTargetSteps(Context& context, client::Client& client, const CopyRules& rules,
                            const client::CreateOptions& create);

// For each file, `base` with the attributes that its copy is created with. If base.overwrite is set, it looks at what
// the copies replace. With -p the mode is a safe part of the final one, which finish_file sets.
std::vector<client::Result<client::CreateOptions>> OptionsForCopies(const Context& context, client::Client& client,
                                                                    const CopyRules& rules,
                                                                    const client::CreateOptions& base,
                                                                    const Items& files);

}  // namespace picket::cli
