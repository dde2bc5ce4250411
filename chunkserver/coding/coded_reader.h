// What clients ask about a coded chunk (docs/protocol/erasure-coding.md). Any server answers for the whole chunk, with
// the chunk's original checksums: from its own fragment by sendfile, or with bytes that it has fetched or decoded.
// No chunk lock is held while another server or the master is awaited. Runs on the chunkserver's executor.
#pragma once

#include <cstdint>
#include <optional>

#include "chunkserver/coding/fragment_locator.h"
#include "chunkserver/coding/local_fragments.h"
#include "chunkserver/coding/piece_fetcher.h"
#include "common/rpc/server.h"
#include "proto/data.pb.h"

namespace picket::cs {

// Whether a READ or VERIFY_REPLICA expects this server to have a fragment, and not a whole replica.
bool NamesFragment(const auto& request) { return request.fragment() != 0 && request.fragment() != request.chunk(); }

class CodedReader {
 public:
  static constexpr int kMaxFailedServers = 32;  // of a request; further ones are ignored

  CodedReader(Env& env, const Self& self, const ClusterSecret& secret, ReplicaStore& store, ReplicaSource& source,
              MasterChannel& master, CodingCounters& counters);

  // In all of these, the request outlives the task.
  //
  // The response from `fragment`, which is stored here. Nothing if that is in order, but lacks the piece.
  Task<Result<std::optional<RpcReply>>> ReadOwn(const proto::ReadRequest* request, ChunkId fragment,
                                                ProgressReport progress);
  // The response from wherever the piece is.
  Task<Result<RpcReply>> ReadAnywhere(const proto::ReadRequest* request, Deadline deadline);
  // The same request for the replica of the named fragment: its part of the range, or all of it if the range is the
  // whole chunk.
  Task<Result<proto::VerifyReplicaRequest>> ForOwnFragment(proto::VerifyReplicaRequest request);
  // Searches the chunk's record frames. `refusal` is why no whole replica here serves the request, and is returned if
  // the chunk is not known to be coded.
  Task<Result<proto::LookupRecordResponse>> LookupRecord(proto::LookupRecordRequest request, ProgressReport progress,
                                                         Error refusal);

  ReplicaSource& source() { return source_; }

 private:
  bool Has(ChunkId fragment) const;

  ReplicaStore& store_;
  ReplicaSource& source_;
  ChannelPool channels_;  // of its own, so that a read does not queue behind forwarded writes
  ReplicaReader reader_;
  LocalFragments fragments_;
  FragmentLocator locator_;
  PieceFetcher fetcher_;
};

}  // namespace picket::cs
