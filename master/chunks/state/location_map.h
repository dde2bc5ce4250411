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
// 7. Hints are what servers reported to this master while it was a standby. Only HintsOf shows them (I157). Each is
//    replaced in place by its server's report, so a takeover needs no second map. Or the server confirms all that
//    are left by their digest (I465).
// Runs on the master's executor.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <tuple>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/base/ids.h"
#include "master/chunks/state/attention.h"
#include "master/chunks/state/chunk_set.h"
#include "master/chunks/state/replica_judge.h"
#include "master/chunks/state/replica_table.h"
#include "proto/chunkserver_master.pb.h"

namespace picket {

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
  // A server reports damage only once, so a commit must not replace that report with an earlier answer (I832).
  bool IsReportedCorrupt(ChunkId chunk, ServerId server, Version version) const {
    const std::optional<Replica> replica = Find(chunk, server);
    return replica && replica->state == proto::CORRUPT && replica->version == version;
  }
  // A TOMBSTONE is no replica: it removes.
  void Update(ChunkId chunk, const Replica& replica);
  void Remove(ChunkId chunk, ServerId server);
  // Its deletion was answered; only if it is still that instance.
  void Remove(ChunkId chunk, ServerId server, InstanceId instance);
  // An order to delete exactly that instance leaves, or has ended in that way. No entry of it: nothing.
  void SetLeaving(ChunkId chunk, ServerId server, InstanceId instance, Leaving leaving);
  // The chunks above `after` of which there is a replica or a hint, in the order of ids, at most `limit`.
  std::vector<ChunkId> Next(ChunkId after, size_t limit) const { return table_.Next(after, limit); }
  // Of those, the ones whose replicas differ, or are more than three.
  std::vector<ChunkId> NextIrregular(ChunkId after, size_t limit) const { return table_.NextIrregular(after, limit); }
  // Those above `after` of which that server has a replica or a hint, in the order of ids, at most `limit`.
  std::vector<ChunkId> NextOf(ServerId server, ChunkId after, size_t limit) const;
  // The report of `session` is complete: entries of the server's earlier ones go. Looks at no more than `limit` chunks
  // above `*after`, which moves on. True: that was all.
  bool EndReport(ServerId server, uint64_t session, ChunkId* after, size_t limit);

  // Removes the server's entries, or hints, of the first `limit` chunks that have one. True: none is left.
  bool RemoveServer(ServerId server, size_t limit);

  // Takes over the entries of a standby's map as hints. REQUIRES: this one is empty.
  void AdoptHints(LocationMap standby);
  std::vector<Replica> HintsOf(ChunkId chunk) const { return Collect(chunk, /*hints=*/true); }
  // The standby's session that a server's hints come from. 0 if there are none, or if they come from several.
  uint64_t SessionOfHints(ServerId server) const;
  // Leaves an entry alone that is no hint.
  void DropHint(ChunkId chunk, ServerId server);
  // Makes the server's hints entries of `session`, in constant time. False, and nothing has changed, unless `digest` is
  // the sum of their ReplicaDigest.
  bool ConfirmHints(ServerId server, uint64_t session, uint64_t digest);
  // Drops the hints among the next `limit` chunks of a server that has some.
  void DropHints(size_t limit);

  size_t replica_count() const { return entry_count_ - hint_count_; }
  size_t hint_count() const { return hint_count_; }
  // Rises whenever a replica comes, goes or changes.
  uint64_t changes() const { return changes_; }
  Attention& attention() { return attention_; }
  // Chunks that have replicas and no record, as far as repair has noticed. For the stale collector.
  Attention& orphans() { return orphans_; }

 private:
  // A session of a server, of which there are entries.
  struct Source {
    ServerId server;
    uint64_t session = 0;
    size_t entries = 0;
    uint64_t digest = 0;  // the sum over the entries
    bool hint = false;
    bool confirmed = false;  // they were hints
    auto key() const { return std::tuple(server, hint, session, confirmed); }
  };
  using SourceKey = std::tuple<ServerId, bool, uint64_t, bool>;
  using Entry = ReplicaTable::Entry;
  static constexpr uint32_t kMaxLength = UINT32_MAX;  // which no record has

  Replica Unpacked(const Entry& entry) const;
  Entry Packed(ChunkId chunk, const Replica& replica);
  uint32_t SourceOf(ServerId server, uint64_t session);
  // A hint too.
  std::optional<Entry> EntryOf(ChunkId chunk, ServerId server) const;
  std::vector<Replica> Collect(ChunkId chunk, bool hints) const;
  // The sources of one server, as positions in sources_.
  std::vector<uint32_t> SourcesOf(ServerId server) const;
  void Erase(ChunkId chunk, const Entry& entry);
  // Takes the entry from its source. Sources that have no entry any more are used again.
  void Release(ChunkId chunk, const Entry& entry);

  ReplicaTable table_;
  std::unordered_map<ServerId, ChunkSet> chunks_of_;
  std::vector<Source> sources_;
  std::vector<uint32_t> free_sources_;
  std::map<SourceKey, uint32_t> source_of_;
  uint32_t recent_source_ = 0;
  size_t entry_count_ = 0;
  size_t hint_count_ = 0;
  uint64_t changes_ = 0;
  std::pair<ServerId, ChunkId> dropped_up_to_;  // by DropHints
  // Deleted, and not yet told by their servers: as many as one heartbeat tells.
  std::map<std::pair<ServerId, ChunkId>, InstanceId> deleted_;
  Attention attention_;
  Attention orphans_;
};

}  // namespace picket
