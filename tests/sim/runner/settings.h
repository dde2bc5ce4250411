// The numbers of a run: the cluster's size, its timers, how slow and how bad its network and disks are, how much goes
// wrong. A scenario gives each a value or a range from which every seed picks.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "tests/sim/cluster/cluster.h"
#include "tests/sim/world/config.h"
#include "tests/sim/world/world.h"

namespace picket::sim {

struct Settings {
  int64_t seconds = 0;
  int64_t servers = 0;
  int64_t clients = 0;
  int64_t chunk_mib = 0;
  int64_t lease_s = 0;
  int64_t dead_after_s = 0;
  int64_t latency_us = 0;
  int64_t tail_percent = 0;
  int64_t loss_per_mille = 0;
  int64_t corrupt_per_mille = 0;
  int64_t disk_us = 0;
  int64_t sync_us = 0;
  int64_t gap_ms = 0;
  int64_t shortest_ms = 0;
  int64_t longest_s = 0;
  int64_t away = 0;
  int64_t master_percent = 0;
  int64_t client_percent = 0;
  int64_t late_percent = 0;
  int64_t buggify_percent = 0;
  int64_t settle_percent = 0;
  int64_t masters = 0;
  int64_t trim_kib = 0;
  int64_t strict_reads = 0;
  int64_t day_s = 0;
  int64_t local = 0;
  bool operator==(const Settings&) const = default;
};

struct SettingRange {
  int64_t low = 0;
  int64_t high = 0;
};
using SettingRanges = std::map<std::string, SettingRange, std::less<>>;

struct SettingRow {
  std::string_view name;
  int64_t Settings::*value;
  SettingRange range;        // of a scenario that does not say it
  SettingRange bounds;       // of what may be said
  std::string_view meaning;
};
std::span<const SettingRow> SettingRows();
// Null when there is no such setting.
const SettingRow* FindSetting(std::string_view name);

// Each from a stream of its own, so that one range does not move what others come to. Small values as often as
// large ones; where 0 turns something off, half of the seeds have it off.
Settings DrawSettings(const SettingRanges& ranges, const World& streams);

Config ToConfig(const Settings& settings);
Cluster::Shape ToShape(const Settings& settings);

}  // namespace picket::sim
