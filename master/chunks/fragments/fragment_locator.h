// LOCATE_FRAGMENTS: tells a chunkserver that must decode where the fragments of a chunk are. The answer is a hint, like
// that of GET_FILE, so it is also given in safe mode and to a server that has not registered with this master yet.
// For a salvage it names the copies of any sealed chunk. Runs on the master's executor.
#pragma once

#include <functional>
#include <utility>

#include "common/rpc/server.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/chunk_view.h"
#include "proto/fragments.pb.h"

namespace picket {

class FragmentLocator {
 public:
  FragmentLocator(MetaStore& store, const ChunkTable& chunks, const ChunkView& view)
      : store_(store), chunks_(chunks), view_(view) {}

  // Before server->Start.
  void Register(RpcServer* server);
  // Adds what a standby learned before it became active (HotLocations).
  using LocationHook = std::function<Status(const ChunkRow&, proto::ChunkLocation*)>;
  void SetLocationHook(LocationHook hook) { location_hook_ = std::move(hook); }

 private:
  // kNotFound: the chunk is not coded at this version. kWaitingFor: too few fragments are reported yet.
  Task<Result<proto::LocateFragmentsResponse>> Serve(proto::LocateFragmentsRequest request);
  Result<proto::LocateFragmentsResponse> LocateCopies(ChunkId chunk, Version version) const;
  Result<proto::LocateFragmentsResponse> Locate(ChunkId chunk, Version version) const;

  MetaStore& store_;
  const ChunkTable& chunks_;
  const ChunkView& view_;
  LocationHook location_hook_;
};

}  // namespace picket
