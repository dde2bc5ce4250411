// The directories of a copy's destination. While they are filled, their owner can write to them, and nobody else has
// more rights than at the end.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/cli/engine/copy/copy_rules.h"
#include "client/cli/engine/copy/plan.h"

namespace picket::cli {

// Local directories, or those of the store.
struct DirectoryAccess {
  // Applies the umask to `mode`. False: the directory exists already.
  std::function<std::vector<client::Result<bool>>(const std::vector<std::string>& paths, uint32_t mode)> make;
  std::function<client::Result<std::unique_ptr<AttributeTarget>>(const std::string& path)> open;
  std::string user;
  // What the mode of a new directory is derived from.
  std::function<Attributes(const PlannedItem&)> model = &PlannedItem::attributes;
};

// Has make_directories, enter_directory, finish_directory and end.
PlanSteps DirectorySteps(Context& context, DirectoryAccess access, const std::shared_ptr<Preserver>& preserver);

}  // namespace picket::cli
