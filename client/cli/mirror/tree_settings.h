// The settings of a tree that no snapshot has, such as guards, quotas and those of buckets: how a mirror lists them,
// and how it stores them at a copy, where they lie dormant.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/blocking/mirror_calls.h"

namespace picket::cli {

using TreeSettings = std::vector<proto::TreeSetting>;

struct DormantState {
  bool superuser = false;                             // the client's user is one
  std::optional<proto::DormantVersion> version = {};  // unset: the directory is not dormant
  bool changing = false;
  bool guarded = false;  // by its mirror's guard
  bool has_public_objects = false;
  uint32_t max_replication = 0;  // of its cluster
  TreeSettings settings = {};

  bool own() const { return version && version->own(); }
  uint32_t count() const { return version ? version->settings() : 0; }
};

client::Result<DormantState> LoadDormant(client::Client& client, const std::string& path);
// Those in force. An empty `snapshot` gives their present paths.
client::Result<TreeSettings> ListSettings(client::Client& client, const std::string& path, const std::string& snapshot);

// A request about a copy, for a client under `lock`.
proto::MirrorRequest MirrorRequestFor(proto::MirrorRequest::Action action, const std::string& path,
                                      const std::string& lock);
// Replaces those of `present`. With `changing`, the copy begins to change its role.
client::Result<> StoreDormant(client::Client& client, const std::string& path, const std::string& lock,
                              const DormantState& present, const TreeSettings& settings, proto::DormantVersion version,
                              bool changing = false);

// In a fixed order, in which a directory comes before those in it. Of two for the same thing, `preferred` has the one
// that stays. Pure, like the rest.
TreeSettings MergeSettings(const TreeSettings& preferred, const TreeSettings& others);
// Those of `settings` that `others` lack, or have with other values.
TreeSettings SettingsNotIn(const TreeSettings& settings, const TreeSettings& others);
TreeSettings GuardsAndVolumes(TreeSettings settings);
// "the guard with the lock /locks/etl"
std::string DescribeSetting(const proto::TreeSetting& setting, const std::string& top);
// `path` is absolute, or relative to `top`.
std::string PathInTree(const std::string& top, const std::string& path);
// The name of the volume whose guarded directory it would be; empty if it can be none's.
std::string VolumeNameOf(const std::string& directory);

}  // namespace picket::cli
