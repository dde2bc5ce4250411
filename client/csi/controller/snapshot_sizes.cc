#include "client/csi/controller/snapshot_sizes.h"

#include <fmt/format.h>

#include <algorithm>
#include <sstream>

#include "client/csi/controller/attributes.h"

namespace picket::csi {
namespace {

// A line for each snapshot: TIME SIZE.
constexpr std::string_view kSizesAttribute = "user.csi.snapshot-sizes";

}  // namespace

Outcome<SnapshotSizes> SnapshotSizes::Read(client::Client& picket, const std::string& volume) {
  PICKET_ASSIGN(text, ReadAttribute(picket, volume, kSizesAttribute));
  SnapshotSizes sizes;
  std::istringstream lines(text.value_or(""));
  for (std::pair<int64_t, uint64_t> entry; lines >> entry.first >> entry.second;) sizes.by_time_.insert(entry);
  return sizes;
}

Outcome<uint64_t> SnapshotSizes::Record(client::Client& picket, const client::Volume& volume, int64_t made_at_ns) {
  PICKET_ASSIGN(sizes, Read(picket, volume.name));
  if (const uint64_t known = sizes.Of(made_at_ns); known != 0) return known;
  PICKET_ASSIGN(present, picket.Snapshots(volume.path));
  std::map<int64_t, uint64_t>& by_time = sizes.by_time_;
  std::erase_if(by_time, [&](const auto& entry) {
    return std::ranges::find(present, entry.first, &client::Snapshot::made_at_ns) == present.end();
  });
  while (by_time.size() >= kMaxEntries) by_time.erase(by_time.begin());
  by_time[made_at_ns] = volume.size;
  std::string text;
  for (const auto& [time, size] : by_time) text += fmt::format("{} {}\n", time, size);
  PICKET_TRY(WriteAttribute(picket, volume.name, kSizesAttribute, std::move(text)));
  return volume.size;
}

uint64_t SnapshotSizes::Of(int64_t made_at_ns) const {
  const auto found = by_time_.find(made_at_ns);
  return found == by_time_.end() ? 0 : found->second;
}

}  // namespace picket::csi
