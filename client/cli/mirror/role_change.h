// Puts the dormant settings of a copy in force, or makes those of a former source dormant.
//
// 1. The mirror's guard covers the tree from before the first change until after the last. Guards below it have no
// effect,
//    and the master replaces or removes it in the step that ends the dormancy. So no part is ever unguarded (I1051).
// 2. A setting is stored before it is withdrawn, and stays stored until all are in force. Each step can be repeated.
#pragma once

#include <string>
#include <utility>

#include "client/cli/mirror/carried_locks.h"
#include "client/cli/mirror/tree_settings.h"
#include "client/cli/shell/cluster_pair.h"

namespace picket::cli {

// Finds what would stop RoleChange::Wake, and creates the lock files outside the tree. It needs no lock.
client::Result<> PrepareWaking(Context& context, client::Client& client, const std::string& path,
                               const DormantState& dormant);

class RoleChange {
 public:
  // The client of `side` is under the mirror's lock. `dormant` was loaded under it.
  RoleChange(Context& context, ClusterSide side, std::string path, std::string lock, DormantState dormant)
      : context_(context),
        side_(std::move(side)),
        path_(std::move(path)),
        lock_(std::move(lock)),
        dormant_(std::move(dormant)) {}

  // `force` fences writers, and the holders of volumes.
  client::Result<> Sleep(bool force);
  // Sets the mirror's guard, if Wake needs it. After a refusal, nothing has changed.
  client::Result<> BeginWaking();
  // With `only_guards`, all but guards and marks stays dormant. Returns those that are in force now.
  client::Result<TreeSettings> Wake(bool only_guards);

 private:
  client::Client& cluster() const { return *side_.client; }
  client::Result<> Send(proto::MirrorRequest::Action action, const std::string& path,
                        const proto::TreeSetting& setting = {}) const;
  client::Result<> SetChanging(bool changing) const;
  client::Result<> SetGuard(const std::string& directory, const std::string& lock, bool force) const;
  // Adds the settings in force to the stored ones, and returns them.
  client::Result<TreeSettings> StoreSettingsInForce(bool prefer_stored);
  client::Result<> Store(const TreeSettings& settings, bool changing);
  client::Result<> FreeVolume(const std::string& directory, bool force) const;
  client::Result<> Cover(bool force, bool prefer_stored);
  client::Result<> Withdraw(const proto::TreeSetting& setting) const;
  // Into the volume, or out of it if that is empty.
  client::Result<> MoveTree(const std::string& directory, const std::string& volume) const;

  // False: it was left out, with a warning.
  client::Result<bool> WakeOne(const proto::TreeSetting& setting, const CarriedLocks& locks) const;
  client::Result<> WakeGuard(const proto::TreeSetting& setting, const CarriedLocks& locks) const;
  client::Result<> WakeVolume(const proto::TreeSetting& setting, const CarriedLocks& locks) const;
  client::Result<> WakeQuota(const proto::TreeSetting& setting) const;
  client::Result<> WakeSchedule(const proto::TreeSetting& setting) const;

  Context& context_;
  const ClusterSide side_;
  const std::string path_;
  const std::string lock_;
  DormantState dormant_;
};

}  // namespace picket::cli
