// The part of a round that carries settings.
#pragma once

#include <string>
#include <utility>

#include "client/cli/mirror/object_steps.h"
#include "client/cli/mirror/round.h"
#include "client/cli/mirror/tree_settings.h"

namespace picket::cli {

class SettingsCarrier {
 public:
  // `target` is under the mirror's lock. `site` is put before its paths in warnings.
  SettingsCarrier(Context& context, client::Client& source, client::Client& target, const MirrorOptions& options,
                  std::string site)
      : context_(context), source_(source), target_(target), options_(options), site_(std::move(site)) {}

  // First of all. Refuses a directory that is in the middle of a promotion or a demotion.
  client::Result<> Load();
  // Whether entries that have not changed since the round `base` may lack their settings or their factor.
  bool needs_full_round(const std::string& base) const;
  const EntryRules& rules() const { return rules_; }

  // Before any change. Files get more replicas when they return from a smaller site, so they may not fit their quota.
  // That refuses the first round of a fail-back, if the quota can still be raised, and is a warning otherwise.
  client::Result<> CheckQuotas() const;

  // Before the round's first change: lists the settings for its snapshot, and makes the destination dormant.
  client::Result<> Begin(const std::string& snapshot);
  // Before the destination's snapshot is taken. They count once it exists (I1054).
  client::Result<> Store(const std::string& snapshot);
  // Both, for a round that has no snapshot of its own.
  client::Result<> Update(const std::string& base);

 private:
  client::Result<> LoadRules();
  // What the live files of a directory of the source will count in a quota at the destination.
  client::Result<uint64_t> UsageAtTarget(const std::string& directory) const;
  client::Result<> List(const std::string& snapshot);
  client::Result<> FollowVolumes();
  void NameWhatIsLost() const;

  Context& context_;
  client::Client& source_;
  client::Client& target_;
  const MirrorOptions& options_;
  const std::string site_;
  DormantState at_source_;
  DormantState at_target_;
  EntryRules rules_;
  TreeSettings settings_;
};

}  // namespace picket::cli
