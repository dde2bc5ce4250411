// The quarantines of all data directories, as one: an entry stays on the disk where its replica was.
// Runs on the chunkserver's executor. Whoever removes or restores an entry holds its chunk's lock.
#pragma once

#include <string>
#include <vector>

#include "chunkserver/store/disk.h"
#include "chunkserver/store/inventory.h"
#include "chunkserver/store/master_ages.h"

namespace picket::cs {

class Quarantines {
 public:
  struct Page {
    std::vector<Quarantined> entries;  // in the order of names
    std::string next;                  // `after` for the next page; empty on the last
  };
  // At most kMaxListed entries. The page ends early at `until`, but not before its first entry.
  Task<Result<Page>> List(QuarantineQuery query = {}, Mono until = Mono::max());
  static constexpr size_t kMaxListed = 20000;

  // As those of one (quarantine.h); a directory that has gone is left out.
  Task<Result<uint64_t>> Count();
  Task<Result<Quarantine::Meta>> ReadMeta(std::string name);
  Task<Result<uint64_t>> Remove(std::string name);
  Task<Status> Look();
  // About `limit` of all disks together, each by the space that it had when it was last asked.
  std::vector<Leaver> Offer(size_t limit);

  // Where the entry is; kNotFound.
  Task<Result<DiskPtr>> DiskOf(std::string name);

 private:
  friend class ReplicaStore;
  Quarantines(Env& env, const MasterAges& ages, const std::vector<DiskPtr>& disks, const Inventory& inventory,
              uint64_t reserve_bytes, uint64_t capacity_bytes)
      : env_(env),
        ages_(ages),
        disks_(disks),
        inventory_(inventory),
        reserve_bytes_(reserve_bytes),
        capacity_bytes_(capacity_bytes) {}

  // By how much replicas and entries together exceed the server's capacity.
  uint64_t BytesOverCapacity() const;

  Env& env_;
  const MasterAges& ages_;
  const std::vector<DiskPtr>& disks_;  // the store's
  const Inventory& inventory_;         // likewise
  const uint64_t reserve_bytes_;
  const uint64_t capacity_bytes_;  // 0: no limit
};

}  // namespace picket::cs
