// Adds up the room in quotas that the entries of a restore need, as the master's checks report it.
#pragma once

#include <cstdint>
#include <map>

#include "common/base/error.h"
#include "proto/snapshot.pb.h"

namespace picket::snapshots {

class RestoreNeeds {
 public:
  // `check` is the request that `response` answers.
  void Add(const proto::RestoreEntryRequest& check, const proto::RestoreEntryResponse& response);
  // Takes only the free room from a repeated check.
  void Update(const proto::RestoreEntryResponse& response);
  // A check to repeat, because a quota is too small and may yet get room by itself; otherwise null.
  const proto::RestoreEntryRequest* Unsettled() const;
  // kQuotaExceeded if they do not fit.
  Status Check() const;

 private:
  struct Sum {
    proto::RestoreEntryRequest check;
    proto::RestoreEntryResponse::Need last;
    uint64_t names = 0;
    uint64_t bytes = 0;
    bool fits() const { return names <= last.free_names() && bytes <= last.free_bytes(); }
  };

  std::map<uint64_t, Sum> sums_;  // by the quota's directory
};

// For a restore that a quota refuses. The usual advice, to remove snapshots, would destroy what is to be restored.
inline constexpr char kRoomForRestore[] =
    "keep the snapshot, and have the quota raised (picket quota set), or restore to a directory outside it (--to)";

}  // namespace picket::snapshots
