// Has chunkservers build and verify the fragments of a coding that is not committed yet (BUILD_FRAGMENT).
//
// 1. The commands of one call run at once. The first failure ends the call and cancels the others.
// 2. A command's deadline follows its progress. A busy server is asked again.
// 3. A call also ends when the caller no longer wants its result, or when one of its servers stops responding.
// Runs on the master's executor.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "master/chunks/servers/orders.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/chunk_view.h"
#include "master/chunks/state/location_map.h"
#include "proto/fragments.pb.h"

namespace picket {

class FragmentBuilder {
 public:
  // Polled while commands run. Its error ends the call.
  using StillWanted = std::function<Status()>;

  // `bytes_per_second`: of one command's input; 0: no limit.
  FragmentBuilder(Env& env, ServerTable& servers, LocationMap& locations, const ChunkView& view, Orders& orders,
                  uint64_t bytes_per_second)
      : env_(env),
        servers_(servers),
        locations_(locations),
        view_(view),
        orders_(orders),
        bytes_per_second_(bytes_per_second) {}

  // Builds the fragment of each index on its target, durably, and puts its digest into the coding of `chunk`.
  Task<Status> Build(ChunkRow* chunk, std::map<uint32_t, ServerId> targets, StillWanted wanted);
  // Has one server decode from all of the stored parity and compare the result with the chunk's checksums (I378).
  Task<Status> Verify(ChunkRow chunk, StillWanted wanted);
  // In place of both, where there is no room to build: puts the digests of the missing fragments into the coding, and
  // stores nothing. Each stored fragment is computed from the others, or if none is spare, is an input of a checked
  // decoding.
  Task<Status> ComputeDigests(ChunkRow* chunk, StillWanted wanted);
  // kUnavailable unless every fragment is on a live server.
  Result<Redundancy> CheckAvailable(const ChunkRow& chunk) const;
  // Tells the checkers and metrics that the coding is committed.
  void TraceCommitted(const ChunkRow& chunk) const;

  static constexpr Nanos kPollInterval = 1s;

 private:
  struct Command {
    ServerId server;
    proto::BuildFragmentRequest request;
    Incarnation incarnation = {};
    AttemptId attempt = {};
    bool ended = false;
    Result<proto::CloneReplicaResponse> response = {};
  };
  struct Round {
    explicit Round(Env& env) : changed(env) {}
    std::vector<Command> commands;
    bool over = false;
    Signal changed;
  };

  Task<Status> Run(std::shared_ptr<Round> round, StillWanted wanted);
  // False while commands are running.
  Result<bool> IsDone(const Round& round) const;
  Task<> Send(std::shared_ptr<Round> round, size_t index);
  Status Accept(const Command& command, ChunkRow* chunk);

  Env& env_;
  ServerTable& servers_;
  LocationMap& locations_;
  const ChunkView& view_;
  Orders& orders_;
  const uint64_t bytes_per_second_;
};

}  // namespace picket
