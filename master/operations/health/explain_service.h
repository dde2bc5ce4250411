// EXPLAIN: one page that says why a file, a chunk or a chunkserver is in its state, and what would change it. Pure
// reading. Runs on the master's executor.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>

#include "common/env/env.h"
#include "common/rpc/server.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/safe_mode.h"
#include "master/metadata/namespace/namespace.h"
#include "master/operations/health/health_view.h"
#include "master/writing/files/session_table.h"
#include "master/writing/recovery/recovery.h"
#include "proto/explain.pb.h"

namespace picket {

class ExplainService {
 public:
  ExplainService(Env& env, MetaStore& store, const Namespace& names, const SessionTable& sessions,
                 const ChunkTable& chunks, const ServerTable& servers, const LocationMap& locations,
                 const LeaseTable& leases, const KnownServers& known, const Recoverer& recoverer, const ChunkView& view,
                 const HealthView& health, const SafeMode& safe_mode)
      : env_(env),
        store_(store),
        names_(names),
        sessions_(sessions),
        chunks_(chunks),
        servers_(servers),
        locations_(locations),
        leases_(leases),
        known_(known),
        recoverer_(recoverer),
        view_(view),
        health_(health),
        safe_mode_(safe_mode) {}

  // Before server->Start.
  void Register(RpcServer* server);

  static constexpr size_t kStep = 256;       // chunks looked at between two turns
  static constexpr size_t kMaxReasons = 20;  // chunks of a file that are named

 private:
  using Page = proto::ExplainResponse;
  Task<Result<Page>> Serve(proto::ExplainRequest request, Mono deadline);
  Task<Result<Page>> Explain(std::string subject, proto::Caller caller, Mono deadline);
  Task<Result<Page>> ExplainFragment(ChunkId id, record::Chunk fragment, proto::Caller caller, Mono deadline);
  Task<Result<Page>> ExplainPath(Resolved at, proto::Caller caller, Mono deadline);
  Task<Result<Page>> ExplainFile(Path path, Entry entry, proto::Caller caller, Mono deadline);
  // `path`: of its file, or where a snapshot shows it.
  Result<Page> ExplainChunk(ChunkId id, const record::Chunk& record, std::string path,
                            const proto::Caller& caller) const;
  Task<Result<Page>> ExplainServer(ServerId id, Mono deadline);
  // Who writes the file, and what its lease recovery waits for.
  void AddSession(const Path& path, const SessionTable::Session& session, Page* page) const;
  void AddReplicas(const ChunkRow& chunk, Page* page) const;
  void AddSteps(const ChunkRow& chunk, const ChunkFinding& finding, const std::string& path, Page* page) const;
  std::string PathOf(const record::Chunk& record) const;

  // explain_coding.cc
  // Of the chunks of one file.
  struct FileCoding {
    proto::CodingTotals totals;
    std::set<std::string> codes;
    std::map<std::string, std::pair<uint64_t, uint64_t>> plans;  // the first chunk and the count, by DescribePlan
    bool pending = false;

    Status Add(CodingView& view, const ChunkRow& chunk);
    void AddTo(const Path& path, Page* page) const;
  };
  // "stays replicated: ..."; empty if the chunk is as its policy asks.
  static std::string DescribePlan(const CodingPlan& plan, bool coded);
  Status AddPolicy(const Entry& entry, const proto::Caller& caller, Page* page) const;
  Status AddChunkCoding(const ChunkRow& chunk, const ChunkFinding& finding, Page* page) const;

  Env& env_;
  MetaStore& store_;
  const Namespace& names_;
  const SessionTable& sessions_;
  const ChunkTable& chunks_;
  const ServerTable& servers_;
  const LocationMap& locations_;
  const LeaseTable& leases_;
  const KnownServers& known_;
  const Recoverer& recoverer_;
  const ChunkView& view_;
  const HealthView& health_;
  const SafeMode& safe_mode_;
};

}  // namespace picket
