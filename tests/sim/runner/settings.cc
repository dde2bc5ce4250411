#include "tests/sim/runner/settings.h"

#include <algorithm>
#include <array>
#include <bit>

#include "tests/sim/cluster/age_checker.h"

namespace picket::sim {
namespace {

constexpr std::array<SettingRow, 26> kRows = {{
    {"seconds", &Settings::seconds, {60, 60}, {1, 100'000}, "virtual seconds with faults"},
    {"servers", &Settings::servers, {3, 6}, {1, 20}, "chunkservers"},
    {"clients", &Settings::clients, {1, 3}, {1, 10}, "machines that work"},
    {"chunk-mib", &Settings::chunk_mib, {1, 4}, {1, 64}, "size of chunks, rounded down to a power of two"},
    {"lease-s", &Settings::lease_s, {10, 60}, {5, 600}, "primary leases"},
    {"dead-after-s", &Settings::dead_after_s, {20, 60}, {16, 600}, "a silent server's replicas are made again after it"},
    {"latency-us", &Settings::latency_us, {100, 20'000}, {60, 1'000'000}, "of a frame, at most, but for the tail"},
    {"tail-percent", &Settings::tail_percent, {0, 5}, {0, 100}, "frames that take up to 50 ms more"},
    {"loss-per-mille", &Settings::loss_per_mille, {0, 5}, {0, 500}, "packets sent again"},
    {"corrupt-per-mille", &Settings::corrupt_per_mille, {0, 3}, {0, 100}, "payloads that arrive with a bit flipped"},
    {"disk-us", &Settings::disk_us, {50, 5'000}, {10, 1'000'000}, "of a read or write, at most"},
    {"sync-us", &Settings::sync_us, {200, 50'000}, {100, 5'000'000}, "of a sync, at most"},
    {"gap-ms", &Settings::gap_ms, {400, 6'000}, {10, 600'000}, "between two faults, on average"},
    {"shortest-ms", &Settings::shortest_ms, {100, 100}, {1, 600'000}, "a fault lasts at least"},
    {"longest-s", &Settings::longest_s, {10, 70}, {1, 3'600}, "a fault lasts at most"},
    {"away", &Settings::away, {1, 6}, {0, 20}, "chunkservers that are harmed at one time, at most"},
    {"master-percent", &Settings::master_percent, {10, 40}, {0, 80}, "faults that hit the master"},
    {"client-percent", &Settings::client_percent, {5, 20}, {0, 80}, "faults that hit a client"},
    {"late-percent", &Settings::late_percent, {0, 60}, {0, 100}, "steps of the protocol that bring old requests back"},
    {"buggify-percent", &Settings::buggify_percent, {0, 50}, {0, 100}, "rare paths of the product that are made frequent"},
    {"settle-percent", &Settings::settle_percent, {100, 100}, {20, 100}, "of the usual waits for clean-up; less makes a run cheaper"},
    {"masters", &Settings::masters, {1, 1}, {1, 5}, "more than one: a group on a simulated etcd"},
    {"trim-kib", &Settings::trim_kib, {0, 0}, {0, 1 << 20}, "a group trims so often, and waits 3 s for a silent member; 0: defaults"},
    {"strict-reads", &Settings::strict_reads, {0, 0}, {0, 1}, "1: a group confirms every response with etcd"},
    {"day-s", &Settings::day_s, {0, 0}, {0, 3'600}, "not 0: days are so short, and the deletion by age is checked"},
    {"local", &Settings::local, {0, 0}, {0, 1}, "1: the clients run on the chunkservers' machines"},
}};

int64_t DrawOne(Rng rng, SettingRange range) {
  if (range.low == range.high) return range.low;
  if (range.low == 0 && rng.Chance(0.5)) return 0;
  const int64_t low = std::max<int64_t>(range.low, 1);
  // Which power of two first, then within it.
  const int octaves = std::bit_width(static_cast<uint64_t>(range.high / low));
  if (octaves <= 3) return rng.Range(low, range.high);
  const int64_t from = low << rng.Below(static_cast<uint64_t>(octaves));
  return std::min(range.high, rng.Range(from, 2 * from - 1));
}

}  // namespace

std::span<const SettingRow> SettingRows() { return kRows; }

const SettingRow* FindSetting(std::string_view name) {
  const auto row = std::ranges::find(kRows, name, &SettingRow::name);
  return row == kRows.end() ? nullptr : &*row;
}

Settings DrawSettings(const SettingRanges& ranges, const World& streams) {
  Settings settings;
  for (const SettingRow& row : kRows) {
    const auto said = ranges.find(row.name);
    settings.*row.value = DrawOne(streams.Stream(row.name), said == ranges.end() ? row.range : said->second);
  }
  return settings;
}

Config ToConfig(const Settings& s) {
  Config config;
  config.latency_max = std::chrono::microseconds(s.latency_us);
  config.tail_chance = static_cast<double>(s.tail_percent) / 100;
  config.loss = static_cast<double>(s.loss_per_mille) / 1000;
  config.payload_corruption = static_cast<double>(s.corrupt_per_mille) / 1000;
  config.disk_latency_max = std::chrono::microseconds(s.disk_us);
  config.sync_latency_max = std::chrono::microseconds(s.sync_us);
  config.buggify_site = static_cast<double>(s.buggify_percent) / 100;
  return config;
}

Cluster::Shape ToShape(const Settings& s) {
  Cluster::Shape shape;
  shape.chunkservers = static_cast<size_t>(s.servers);
  shape.clients = static_cast<size_t>(s.clients);
  shape.local = s.local != 0;
  shape.master.lease = std::chrono::seconds(s.lease_s);
  shape.master.dead_after = std::chrono::seconds(s.dead_after_s);
  // Short enough that a run sees their ends: copies are made and given up, sessions of the dead are recovered, what
  // counts for nothing is deleted.
  shape.master.watch_retention = 24h * 365;  // beyond all jumps of the wall clock
  shape.master.repair_grace = 1s;
  shape.master.read_grace = 5s;
  shape.master.archive_copies = 3;
  shape.master.write_probe_interval = 30s;
  shape.master.excess_settle = 5s;
  shape.master.stale_settle = 30s * s.settle_percent / 100;
  shape.master.orphan_grace = 120s * s.settle_percent / 100;
  shape.master.gc_settle = shape.master.gc_settle * s.settle_percent / 100;
  shape.master.hard_limit = 360s * s.settle_percent / 100;
  shape.masters = static_cast<size_t>(s.masters);
  shape.master.group.strict_reads = s.strict_reads != 0;
  if (s.day_s > 0) AgeChecker::ShortenDays(std::chrono::seconds(s.day_s), &shape);
  if (s.trim_kib > 0) {
    shape.master.group.trim_bytes = static_cast<uint64_t>(s.trim_kib) << 10;
    shape.master.group.member_patience = 3s;
  }
  return shape;
}

}  // namespace picket::sim
