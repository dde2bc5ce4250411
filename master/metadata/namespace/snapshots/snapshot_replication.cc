#include "master/metadata/namespace/snapshots/snapshot_replication.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "master/metadata/store/keys.h"

namespace picket {

Result<std::vector<SnapshotReplication::Period>> SnapshotReplication::Above(uint32_t floor, std::string_view key,
                                                                            uint64_t from, uint64_t until) const {
  const InodeId file(key.starts_with(keys::kInodes) ? keys::LastNumber(key) : keys::NumberBeforeLast(key));
  const auto& all = snapshots_.all();
  std::vector<Period> periods;
  for (auto it = all.lower_bound(from); it != all.end() && it->first < until;) {
    PICKET_ASSIGN(row, GetAt(store_, keys::Inode(file), it->first));
    record::Inode inode;
    if (row.value && !inode.ParseFromString(*row.value)) return Fail(Code::kCorrupt, "an inode does not parse");
    const Period period{it->first, std::min(until, row.until), inode.replication()};
    it = all.lower_bound(period.until);
    if (period.factor <= floor) continue;
    PICKET_ASSIGN(shown, snapshots_.Shows(key, period.from, period.until));
    if (shown) periods.push_back(period);
  }
  return periods;
}

Result<uint32_t> SnapshotReplication::Highest(uint32_t floor, std::string_view key, uint64_t from,
                                              uint64_t until) const {
  PICKET_ASSIGN(periods, Above(floor, key, from, until));
  return periods.empty() ? floor : std::ranges::max(periods, {}, &Period::factor).factor;
}

Result<uint32_t> SnapshotReplication::OfChunk(InodeId file, uint64_t index, uint32_t file_factor) const {
  if (snapshots_.all().empty() || PICKET_MUTANT(snapshot_replication)) return file_factor;
  const std::string key = keys::FileChunk(file, index);
  PICKET_ASSIGN(since, snapshots_.NewestImage(key));
  return Highest(file_factor, key, since, kNoEnd);
}

}  // namespace picket
