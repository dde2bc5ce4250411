// Where the fragments of coded chunks are, from LOCATE_FRAGMENTS.
//
// 1. An answer is kept until the master gives another one, so reads go on while there is no master.
// 2. The master is asked about one chunk at most once in kAskEvery, and about at most kMaxLookups chunks at a time.
//    That includes chunks which turn out not to be coded.
// Runs on the chunkserver's executor.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "chunkserver/coding/range_decoder.h"
#include "chunkserver/fence/recent_cache.h"
#include "common/identity/cluster_secret.h"
#include "common/rpc/master_channel.h"

namespace picket::cs {

// Sends LOCATE_FRAGMENTS in the name of this server.
Task<Result<RpcReply>> AskForLocations(MasterChannel* master, ServerId self, const ClusterSecret* secret,
                                       proto::LocateFragmentsRequest request);

struct FragmentLocations {
  FragmentLocations(ReplicaReader& reader, CodedChunk of, proto::LocateFragmentsResponse from_master);
  const CodedChunk& of() const { return decoder.of(); }

  const proto::LocateFragmentsResponse answer;
  RangeDecoder decoder;
};
using FragmentLocationsPtr = std::shared_ptr<FragmentLocations>;

class FragmentLocator {
 public:
  static constexpr size_t kMaxChunks = 1024;
  static constexpr size_t kMaxLookups = 32;
  static constexpr Nanos kAskEvery = 1s;
  static constexpr Nanos kFreshFor = 30s;  // then a use of the answer asks again, without waiting
  static constexpr Nanos kShortWait = 300ms;

  FragmentLocator(Env& env, const Self& self, const ClusterSecret& secret, MasterChannel& master, ReplicaReader& reader)
      : env_(env), self_(self), secret_(secret), master_(master), reader_(reader), entries_(kMaxChunks) {}

  // kNotFound: the chunk is not coded at that version. kWaitingFor: the master has not said.
  Task<Result<FragmentLocationsPtr>> Find(ChunkId chunk, Version version);
  // For a request that is most likely about an ordinary chunk, whose refusal must not wait for the master. Waits for
  // at most kShortWait, and not at all while the master is not answering. Null instead of an error.
  Task<FragmentLocationsPtr> Probe(ChunkId chunk, Version version);
  // These locations have failed in part. Asks the master again, without waiting.
  void Doubt(const FragmentLocations& used);
  // The same, and waits briefly. Null unless there are other locations now.
  Task<FragmentLocationsPtr> Newer(FragmentLocationsPtr used);

 private:
  struct Entry {
    Entry(Env& env, ChunkId c, Version v) : chunk(c), version(v), answered(env) {}
    const ChunkId chunk;
    const Version version;
    FragmentLocationsPtr locations;
    std::optional<Error> error;  // of the last lookup
    std::optional<Mono> asked_at;
    bool asking = false;
    Signal answered;
  };
  using EntryPtr = std::shared_ptr<Entry>;

  EntryPtr EntryFor(ChunkId chunk, Version version);
  // Starts a lookup, unless the last one is younger than `age` or a bound forbids it.
  void AskIfOlder(const EntryPtr& entry, Nanos age);
  Task<> Ask(EntryPtr entry);
  Status Learn(Entry* entry, const Result<RpcReply>& reply);
  Task<> AwaitBriefly(EntryPtr entry);

  Env& env_;
  const Self& self_;
  const ClusterSecret& secret_;
  MasterChannel& master_;
  ReplicaReader& reader_;
  RecentCache<std::pair<ChunkId, Version>, EntryPtr> entries_;
  size_t lookups_ = 0;
  bool master_silent_ = false;
};

}  // namespace picket::cs
