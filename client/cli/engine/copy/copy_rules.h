// Which attributes a command gives to its copies. put, get and cp follow cp(1), and sync follows rsync(1).
#pragma once

#include <atomic>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "client/cli/engine/copy/attributes.h"
#include "client/cli/shell/context.h"

namespace picket::cli {

struct CopyRules {
  Preserved preserved = {};
  // sync: new entries may be read-only, read-only ones are updated, and an owner that cannot be set is no error.
  bool mirror = false;
  // A file that is replaced passes its attributes on, unless they are preserved from the source.
  bool keep_existing = true;
  // Optional: where a target is after PlanSteps::files_done. nullopt: it is gone.
  std::function<std::optional<std::string>(const std::string& target)> final_path = {};
  bool sparse = false;                    // runs of zeros become holes in local files
  std::string writer_id = {};             // of files that are streamed into the store
  client::Client* source = nullptr;       // of a copy within the store, unless that is the destination's client
  uint32_t max_replication = UINT32_MAX;  // for a factor that such a copy takes from its source
};

// The mode of a new copy without -p, before the umask.
uint32_t NewCopyMode(const GlobalOptions& options, const Attributes& source, bool mirror = false);
uint32_t WithoutUmask(uint32_t mode);

// Warns if the target has taken another time than `wanted_ns`.
void WarnOfSubstitutedTime(Context& context, const AttributeTarget& target, const std::string& path, int64_t wanted_ns);

// ApplyAttributes for a whole command. Where a user cannot be expected to set an owner or group, it warns once instead
// of failing for each file. Thread-safe.
class Preserver {
 public:
  Preserver(Context& context, CopyRules rules, std::string store_user)
      : context_(context), rules_(std::move(rules)), store_user_(std::move(store_user)) {}

  client::Result<> Apply(AttributeTarget& target, const std::string& path, const Attributes& source);
  const CopyRules& rules() const { return rules_; }
  uint32_t NewMode(const Attributes& source) const { return NewCopyMode(context_.options, source, rules_.mirror); }

 private:
  Context& context_;
  const CopyRules rules_;
  const std::string store_user_;
  std::atomic<bool> warned_ = false;
};

}  // namespace picket::cli
