// Every replica and tombstone of a server, by chunk. Nearly all are idle, and are kept as a few bytes. A Replica and
// its ReplicaFile are built from those when somebody asks for them, and are put to rest again when nobody holds them.
//
// A replica wakes as it was when it went to rest: it has its marks, and all that this boot knows about it (I464).
// Runs on the chunkserver's executor.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "chunkserver/store/replica.h"
#include "common/base/sorted_blocks.h"

namespace picket::cs {

// A replica as it is at one moment.
struct ListedReplica {
  Slot slot;  // possibly without its cluster
  uint64_t length = 0;
  const Disk* disk = nullptr;  // valid until the next suspension
  bool busy = false;
  bool unconfirmed = false;
  bool may_lack_index = false;  // true for every replica that is Indexable
};

class ReplicaDirectory {
 public:
  // A place in the directory. One that is not in it yet can be made by Logged and Indexed.
  struct Entry {
    using Numbers = std::unique_ptr<char[]>;  // NOLINT(modernize-avoid-c-arrays): their length is not stored
    using Awake = std::unique_ptr<ReplicaPtr>;

    ChunkId chunk;
    [[no_unique_address]] std::variant<PackedPtr, Numbers, Awake> form;
    uint16_t flags = 0;  // unless it is awake
    uint32_t disk = 0;   // in disks_, likewise
    friend ChunkId KeyOf(const Entry& entry) { return entry.chunk; }
  };
  static_assert(sizeof(Entry) <= 32);

  // `before_rest` is called with each replica that is about to go to rest.
  ReplicaDirectory(Env& env, std::string cluster, std::function<void(Replica*)> before_rest)
      : env_(env), cluster_(std::move(cluster)), before_rest_(std::move(before_rest)) {}

  // Null when nothing is known of the chunk.
  ReplicaPtr Find(ChunkId chunk);
  ReplicaPtr FindOrAdd(ChunkId chunk);
  bool Contains(ChunkId chunk) const { return !entries_.Of(chunk).empty(); }
  void Erase(ChunkId chunk);

  // Looks at the next `limit` places after `*after`, which moves on, and returns the replicas and tombstones there.
  // It wakes none. `*after` becomes 0 at the end.
  std::vector<ListedReplica> Scan(ChunkId* after, size_t limit) const;

  // What a start has found in the put log, or in the index of replicas with their own files.
  static Entry Logged(PackedPtr packed);
  static Entry Indexed(const Slot& slot, uint32_t position);
  // REQUIRES: nothing is known of the chunk.
  ListedReplica AddResting(Entry entry, const DiskPtr& disk);
  // REQUIRES: it is not awake.
  std::shared_ptr<ReplicaFile> FileOf(const Entry& entry, const Disk& disk) const;

  size_t awake() const { return awake_.size(); }

 private:
  struct DiskUse {
    DiskPtr disk;  // null when no resting replica is left on it
    size_t replicas = 0;
  };
  // Examined for each replica that wakes. More than one, so that those that cannot rest do not crowd out the others.
  static constexpr int kExaminedPerWake = 3;

  ListedReplica Describe(const Entry& entry) const;
  ReplicaPtr Wake(Entry* entry);
  void NoteAwake(const ReplicaPtr& replica);
  bool TryToRest(const ReplicaPtr& replica);
  uint32_t UseDisk(const DiskPtr& disk);

  Env& env_;
  const std::string cluster_;
  const std::function<void(Replica*)> before_rest_;
  SortedBlocks<Entry> entries_;
  std::vector<DiskUse> disks_;
  std::deque<std::weak_ptr<Replica>> awake_;  // in the order in which they are examined
};

}  // namespace picket::cs
