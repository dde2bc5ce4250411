// The size that a volume had when the driver took a snapshot of it, which is the least size of a restore. Picket knows
// only the present size, and a claim that has grown since must not make its older snapshots larger.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "client/csi/base/calls.h"
#include "picket/client.h"

namespace picket::csi {

// Those of one volume. A snapshot is known by its time, because its name can be changed and used again.
class SnapshotSizes {
 public:
  static Outcome<SnapshotSizes> Read(client::Client& picket, const std::string& volume);
  // Gives an existing snapshot the volume's size, unless it has one, and returns its size. It forgets those of deleted
  // snapshots, and the oldest beyond kMaxEntries. Two calls for one volume must not overlap.
  static Outcome<uint64_t> Record(client::Client& picket, const client::Volume& volume, int64_t made_at_ns);

  // 0 if it is not known.
  uint64_t Of(int64_t made_at_ns) const;

 private:
  static constexpr size_t kMaxEntries = 300;  // they take up to 12 KiB, and a directory's attributes may have 16

  std::map<int64_t, uint64_t> by_time_;
};

}  // namespace picket::csi
