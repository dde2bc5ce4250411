// Which server has which replica, as the servers say: soft state, never persisted. Who is counted is
// replica_judge's matter.
//
// 1. An entry is what its server reported last in its session, or what an order's answer showed.
// 2. Entries of an earlier session stay (for readers) until the report of the new one is complete; then
//    what it did not name is gone. For deletes only entries of the present session count (F13).
// 3. Within one session an instance's version and seal do not go back: an older message that arrives late
//    changes nothing.
// 4. A sealed replica that is gone, or is not what it was, is told to `attention`, for repair.
// 5. From the moment a delete order may have left, its victim counts as gone, until the order was refused or
//    a later report shows the replica (F13).
// 6. An instance whose deletion was answered does not come back by a report that was on its way then.
// 7. A replica takes 48 bytes, and 8 more in the index of its server's chunks: there may be tens of millions.
// Runs on the master's executor.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/base/ids.h"
#include "master/chunks/attention.h"
#include "master/chunks/replica_judge.h"
#include "master/chunks/sorted_blocks.h"
#include "proto/chunkserver_master.pb.h"

namespace picket {

// Whether an order to delete a replica may have left.
enum class Leaving : uint8_t {
  kNo,
  kOrdered,     // the order is under way: no report says what becomes of it
  kUnanswered,  // it failed, and may have been done
};

struct Replica {
  ServerId server;
  uint64_t session = 0;  // of the server's registration
  Version version;
  Generation generation;
  proto::ReplicaState state = proto::REPLICA_STATE_UNKNOWN;
  uint64_t length = 0;
  uint32_t digest = 0;
  InstanceId instance;   // 0: not reported yet
  Leaving leaving = Leaving::kNo;
};
Replica FromReport(ServerId server, uint64_t session, const proto::ReplicaReport& report);
// What the judge looks at; `incarnation` is the server's, at its present registration.
ReplicaFacts FactsOf(const Replica& replica, Incarnation incarnation);

class LocationMap {
 public:
  // Sorted by server.
  std::vector<Replica> Of(ChunkId chunk) const;
  // A replica with that version or a later one is marked corrupt, and may have blocks that are intact nowhere else.
  bool AnyCorrupt(ChunkId chunk, Version at_least) const;
  std::optional<Replica> Find(ChunkId chunk, ServerId server) const;
  // A TOMBSTONE is no replica: it removes.
  void Update(ChunkId chunk, const Replica& replica);
  void Remove(ChunkId chunk, ServerId server);
  // Its deletion was answered; only if it is still that instance.
  void Remove(ChunkId chunk, ServerId server, InstanceId instance);
  // An order to delete exactly that instance leaves, or has ended in that way. No entry of it: nothing.
  void SetLeaving(ChunkId chunk, ServerId server, InstanceId instance, Leaving leaving);
  // The chunks above `after` of which there is a replica, in the order of ids, at most `limit`.
  std::vector<ChunkId> Next(ChunkId after, size_t limit) const;
  // Those above `after` of which that server has a replica, in the order of ids, at most `limit`.
  std::vector<ChunkId> NextOf(ServerId server, ChunkId after, size_t limit) const;
  // The report of `session` is complete: entries of the server's earlier ones go. Looks at no more than `limit` chunks
  // above `*after`, which moves on. True: that was all.
  bool EndReport(ServerId server, uint64_t session, ChunkId* after, size_t limit);

  size_t replica_count() const { return replicas_.size(); }
  Attention& attention() { return attention_; }

 private:
  // A session of a server, of which there are entries.
  struct Source {
    ServerId server;
    uint64_t session = 0;
    size_t entries = 0;
  };
  // A Replica, small.
  struct Entry {
    ChunkId chunk;
    Version version;
    Generation generation;
    InstanceId instance;
    uint32_t source = 0;  // in sources_
    uint32_t length = 0;  // none is longer than kMaxLength, which no record has
    uint32_t digest = 0;
    uint8_t state = 0;
    Leaving leaving = Leaving::kNo;
    friend ChunkId KeyOf(const Entry& entry) { return entry.chunk; }
  };
  static constexpr uint32_t kMaxLength = UINT32_MAX;

  Replica Unpacked(const Entry& entry) const;
  Entry Packed(ChunkId chunk, const Replica& replica);
  uint32_t SourceOf(ServerId server, uint64_t session);
  Entry* EntryOf(ChunkId chunk, ServerId server);
  // Those that have no entry any more are used again.
  void Release(uint32_t source);

  SortedBlocks<Entry> replicas_;
  std::unordered_map<ServerId, SortedBlocks<ChunkId>> chunks_of_;
  std::vector<Source> sources_;
  std::vector<uint32_t> free_sources_;
  std::map<std::pair<ServerId, uint64_t>, uint32_t> source_of_;
  // Deleted, and not yet told by their servers: as many as one heartbeat tells.
  std::map<std::pair<ServerId, ChunkId>, InstanceId> deleted_;
  Attention attention_;
};

}  // namespace picket
