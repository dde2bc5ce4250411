// SCRUB: how far the chunkservers are with re-reading their replicas, what they found, and an operator's wish that
// they do it now. Every server is asked at once; one that does not answer is named with the reason.
// Runs on the master's executor.
#pragma once

#include <vector>

#include "common/env/env.h"
#include "common/rpc/server.h"
#include "master/chunks/servers/orders.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/chunk_table.h"
#include "master/metadata/namespace/namespace.h"
#include "proto/scrub.pb.h"

namespace picket {

class ScrubService {
 public:
  // `started` is called for each server whose scrub an operator starts.
  ScrubService(Env& env, Namespace& names, ChunkTable& chunks, ServerTable& servers, Orders& orders,
               std::function<void(ServerId)> started)
      : env_(env), names_(names), chunks_(chunks), servers_(servers), orders_(orders), started_(std::move(started)) {}

  // Before server->Start.
  void Register(RpcServer* server);
  // kNotFound: the named server has not registered.
  Task<Result<proto::ScrubResponse>> Serve(proto::ScrubRequest request);
  // The answers of the live servers that have a problem with their scrub or another background task.
  Task<std::vector<proto::ServerScrub>> Problems();

  static constexpr Nanos kTimeout = 5s;
  static constexpr size_t kMaxFindings = 5000;  // in one answer, shared by its servers

 private:
  static Task<proto::ServerScrub> Ask(ScrubService* self, proto::Hop hop, bool now);
  Status Annotate(proto::ScrubFinding* finding) const;

  Env& env_;
  Namespace& names_;
  ChunkTable& chunks_;
  ServerTable& servers_;
  Orders& orders_;
  const std::function<void(ServerId)> started_;
};

}  // namespace picket
