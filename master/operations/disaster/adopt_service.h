// ADOPT: an operator decides what becomes of another history that chunkservers have seen (design §7, F12, D14).
// `restore-cluster` is such a decision too.
//
// 1. A master that stopped with HISTORY_LOST is told to serve all the same: durably, its next activation gets
//    an epoch above every mark that servers have shown to this process. It serves when it is started again; the
//    old epoch is over then at every server that registers. A server with a higher mark that shows up later
//    stops it again.
// 2. Of a master that serves, replicas ahead of its history are taken over as adopt_plan says, or discarded:
//    quarantined by exact version and instance. Those that can't be taken over say why, and stay as they are:
//    served to nobody, deleted by nobody.
// 3. dry_run says the same and does nothing.
// 4. Fragments are adopted together, as the coding of their chunk (adopt_fragments.h). A decoded copy restores the
//    chunk that it was made from (adopt_copies.h).
// 5. The last page also deals with chunks that are missing or have no record (adopt_leftovers.h).
// Runs on the master's executor.
#pragma once

#include <map>
#include <vector>

#include "common/env/env.h"
#include "common/rpc/server.h"
#include "master/chunks/servers/lease_table.h"
#include "master/chunks/servers/registration.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/location_map.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/change.h"
#include "master/metadata/txn/serving.h"
#include "master/operations/disaster/adopt_copies.h"
#include "master/operations/disaster/adopt_fragments.h"
#include "master/operations/disaster/adopt_leftovers.h"
#include "master/upkeep/gc/delete_orders.h"
#include "master/writing/leases/fenced_orders.h"
#include "master/writing/recovery/recovery.h"
#include "proto/client_master.pb.h"
#include "proto/quarantine.pb.h"

namespace picket {

class AdoptService {
 public:
  AdoptService(FencedOrders& fenced, Env& env, Changes changes, MetaStore& store, Namespace& names, ChunkTable& chunks,
               LocationMap& locations, DeleteOrders& deletes, Recoverer& recoverer, const Registration& registration,
               const Serving& serving, FragmentAdopter& fragments, CopyAdopter& copies, ChunkAdopter& adopter,
               LeftoverAdopter& leftovers)
      : fenced_(fenced),
        env_(env),
        changes_(changes),
        store_(store),
        names_(names),
        chunks_(chunks),
        locations_(locations),
        deletes_(deletes),
        recoverer_(recoverer),
        registration_(registration),
        serving_(serving),
        fragments_(fragments),
        copies_(copies),
        adopter_(adopter),
        leftovers_(leftovers) {}

  // Before server->Start.
  void Register(RpcServer* server);
  Task<Result<proto::AdoptResponse>> Serve(proto::AdoptRequest request, ProgressReport progress);
  // All pages, for a restore. Adds its counts to the report.
  Task<Status> AdoptAll(DutyHandle duty, proto::RestoreReport* report);

  static constexpr size_t kStep = 256;               // chunks looked at between two turns
  static constexpr size_t kMaxChunksPerCall = 5000;  // with replicas ahead, for a client that sends no cursor
  static constexpr size_t kPageChunks = 500;
  static constexpr Nanos kPageTime = 5s;  // of discarding, or of verifying fragments
  static constexpr size_t kCodingsAtOnce = 4;

 private:
  // One page of the chunks that have replicas ahead, of those asked for. Sets the response's cursor.
  Task<Result<std::vector<ChunkId>>> FindAhead(proto::AdoptRequest request, proto::AdoptResponse* response);

  Task<Result<proto::AdoptResponse>> AdoptHistory(proto::AdoptRequest request);
  uint32_t EpochAboveMarks() const;
  // Of a master that serves. What it changes is staged.
  Task<Result<proto::AdoptResponse>> Page(const Actor* actor, proto::AdoptRequest request, ProgressReport progress,
                                          proto::RestoreReport* report);
  Task<Result<proto::AdoptResponse>> MakePage(const Actor* actor, proto::AdoptRequest request, ProgressReport progress,
                                              proto::RestoreReport* report);
  // A fragment or a decoded copy is also asked for by the ID of its chunk.
  Status KeepRequested(const proto::AdoptRequest& request, const FragmentAdopter::Headers& headers,
                       std::vector<ChunkId>* chunks) const;
  // Adopts the fragments and decoded copies among `chunks`, which keeps the others. If that takes longer than
  // kPageTime, the page ends early and the cursor is set.
  Task<Status> AdoptCoded(const Actor* actor, proto::AdoptRequest request, const FragmentAdopter::Headers* headers,
                          std::vector<ChunkId>* chunks, proto::AdoptResponse* response, ProgressReport progress);
  Status CheckMayDiscard(ChunkId chunk, const Result<proto::CodedChunk>* header) const;
  // `header`: null unless it is a fragment.
  Task<Status> DiscardChunk(ChunkId chunk, const Result<proto::CodedChunk>* header, const Actor* actor,
                            proto::AdoptResponse* response);
  // Of a chunk that was stopped (INTEGRITY): its file is recovered at the most that is left. Any other: nothing.
  Status AcceptLoss(ChunkId chunk, const Actor* actor, proto::AdoptResponse* response);

  FencedOrders& fenced_;
  Env& env_;
  Changes changes_;
  MetaStore& store_;
  Namespace& names_;
  ChunkTable& chunks_;
  LocationMap& locations_;
  DeleteOrders& deletes_;
  Recoverer& recoverer_;
  const Registration& registration_;
  const Serving& serving_;
  FragmentAdopter& fragments_;
  CopyAdopter& copies_;
  ChunkAdopter& adopter_;
  LeftoverAdopter& leftovers_;
  size_t pages_under_way_ = 0;
};

}  // namespace picket
