// What repair looks at, gathered from the tables: the cases for its pure plan. Nothing of it is kept across a wait.
// Runs on the master's executor.
#pragma once

#include <string>
#include <vector>

#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/chunk_view.h"
#include "master/metadata/namespace/namespace.h"
#include "master/upkeep/replication/repair_plan.h"

namespace picket {

class RepairView {
 public:
  RepairView(ChunkTable& chunks, const Namespace& names, const ServerTable& servers, const ChunkView& view)
      : chunks_(chunks), names_(names), servers_(servers), view_(view) {}

  Result<std::optional<record::Chunk>> Record(ChunkId chunk) const { return chunks_.Get(chunk); }
  // The records above `after`, at most `limit`.
  Result<std::vector<ChunkRow>> Records(ChunkId after, size_t limit) const { return chunks_.Scan(after, limit); }
  const ChunkTable& table() const { return chunks_; }
  const Namespace& names() const { return names_; }
  // Every server that is registered or not in service, without what it copies.
  RepairServers Servers() const;
  // How many times one step may do work that walks all servers, such as Servers() or a plan. At least 4.
  size_t PlansPerStep() const;
  const ChunkView& chunks() const { return view_; }
  // Empty: it has no name (any more).
  std::string PathOf(const record::Chunk& record) const;
  bool IsInTrash(ChunkId chunk, const record::Chunk& record) const;

 private:
  ChunkTable& chunks_;
  const Namespace& names_;
  const ServerTable& servers_;
  const ChunkView& view_;
};

}  // namespace picket
