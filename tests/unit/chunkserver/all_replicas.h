// The replicas of a small store, as objects.
#pragma once

#include <vector>

#include "chunkserver/store/replica_store.h"

namespace picket::cs {

// Without tombstones.
inline std::vector<ReplicaPtr> AllReplicas(const ReplicaStore& store) {
  std::vector<ReplicaPtr> replicas;
  ChunkId after;
  for (const ListedReplica& listed : store.List(&after, SIZE_MAX)) replicas.push_back(store.Find(listed.slot.chunk));
  return replicas;
}

// Takes the last disk out of service, and returns what is left on it.
inline std::vector<ReplicaPtr> LeaveLastDisk(ReplicaStore* store) {
  const DiskPtr disk = store->disks().back();
  store->Leave(disk);
  std::vector<ReplicaPtr> left = AllReplicas(*store);
  std::erase_if(left, [&disk](const ReplicaPtr& replica) { return replica->disk != disk; });
  return left;
}

}  // namespace picket::cs
