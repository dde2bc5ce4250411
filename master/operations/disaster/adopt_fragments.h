// The part of ADOPT that concerns fragments. A backup from before a conversion names only whole replicas, which are
// gone, and has no records of the fragments that replaced them.
//
// 1. The fragments' headers say which chunk they belong to. Its coding is restored only if the headers agree with the
//    chunk's record, and after the fragments have been verified as in a conversion (I381).
// 2. Missing fragments are rebuilt first, because a committed coding has the digest of each. Without room, only their
//    digests are computed, and repair rebuilds them later.
// 3. A fragment is not discarded while its chunk has no other copy (I380).
// Runs on the master's executor.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "master/chunks/servers/lease_table.h"
#include "master/chunks/servers/orders.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/chunk_view.h"
#include "master/metadata/txn/serving.h"
#include "master/operations/disaster/adopt_chunks.h"
#include "master/upkeep/coding/fragment_builder.h"
#include "master/writing/files/session_table.h"
#include "proto/fragments.pb.h"

namespace picket {

class FragmentAdopter {
 public:
  struct Tables {
    MetaStore& store;
    const Serving& serving;
    SessionTable& sessions;
    const ChunkTable& chunks;
    const ServerTable& servers;
    LocationMap& locations;
    LeaseTable& leases;
    const ChunkView& view;
    Orders& orders;
    ChunkAdopter& adopter;
  };
  // By fragment. An error: it may be a fragment, but its header could not be read; kCorrupt if it is damaged.
  using Headers = std::map<ChunkId, Result<proto::CodedChunk>>;

  FragmentAdopter(Env& env, Tables tables, FragmentBuilder& builder) : env_(env), t_(tables), builder_(builder) {}

  // Of those `candidates` that are fragments without a record.
  Task<Result<Headers>> ReadHeaders(std::vector<ChunkId> candidates);
  // Restores the coding, durably. Returns the action for the operator; the error says why it was not adopted.
  Task<Result<std::string>> Adopt(proto::CodedChunk of, const Actor* actor);
  Status CheckMayDiscard(const Result<proto::CodedChunk>& header) const;

  static constexpr size_t kMaxPerRequest = 256;
  static constexpr Nanos kDescribeTimeout = 10s;

 private:
  Task<> Describe(ServerId server, std::vector<ChunkId> ids, Headers* headers);
  // The chunk as it would be committed, without the digests of its fragments.
  Result<ChunkRow> Plan(const proto::CodedChunk& of) const;
  // Takes the digests from the fragments' replicas, and returns a server for each fragment that has none: ID 0
  // if no server has room.
  Result<std::map<uint32_t, ServerId>> FindFragments(ChunkRow* chunk) const;
  Task<Status> Commit(const Actor* actor, proto::CodedChunk of, record::Chunk verified);

  Env& env_;
  const Tables t_;
  FragmentBuilder& builder_;
  std::set<ChunkId> adopting_;
};

}  // namespace picket
