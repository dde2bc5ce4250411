// The master's figures and its state, for whoever asks. Reads the tables; knows nothing of how it was asked.
// Runs on the master's executor.
#pragma once

#include "common/obs/metrics.h"
#include "common/rpc/server.h"
#include "master/chunks/servers/lease_table.h"
#include "master/chunks/state/safe_mode.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/tasks/metadata_scrubber.h"
#include "master/metadata/txn/metadata_room.h"
#include "master/metadata/txn/serving.h"
#include "master/operations/health/chunk_census.h"
#include "master/upkeep/coding/conversion_status.h"
#include "master/upkeep/replication/excess_remover.h"
#include "master/upkeep/replication/repairer.h"
#include "master/writing/files/session_table.h"

namespace picket {

class MasterMetrics {
 public:
  MasterMetrics(Env& env, const MetaStore& store, const MetadataRoom& room, const MetadataScrubber& scrubber,
                const Namespace& names, const SessionTable& sessions,
                const LeaseTable& leases, const ServerTable& servers, const SafeMode& safe_mode, const Serving& serving,
                const Repairer& repairer, const CloneOrders& clones, const ExcessRemover& excess, ChunkCensus& census,
                const RpcServer& server, const ConversionStatus& conversion)
      : env_(env),
        store_(store),
        room_(room),
        scrubber_(scrubber),
        names_(names),
        sessions_(sessions),
        leases_(leases),
        servers_(servers),
        safe_mode_(safe_mode),
        serving_(serving),
        repairer_(repairer),
        clones_(clones),
        excess_(excess),
        census_(census),
        server_(server),
        conversion_(conversion) {}

  Task<> Measure(MetricsPage* page);
  // It takes changes. Else why not: the metadata store has failed, the history is lost, safe mode.
  Result<std::string> Health() const;

  static constexpr Nanos kCensusPatience = 2s;  // for the first count of chunks

 private:
  void MeasureMetadata(MetricsPage* page) const;
  void MeasureServers(MetricsPage* page) const;
  void MeasureRepair(MetricsPage* page) const;
  void MeasureConversion(MetricsPage* page) const;

  Env& env_;
  const MetaStore& store_;
  const MetadataRoom& room_;
  const MetadataScrubber& scrubber_;
  const Namespace& names_;
  const SessionTable& sessions_;
  const LeaseTable& leases_;
  const ServerTable& servers_;
  const SafeMode& safe_mode_;
  const Serving& serving_;
  const Repairer& repairer_;
  const CloneOrders& clones_;
  const ExcessRemover& excess_;
  ChunkCensus& census_;
  const RpcServer& server_;
  const ConversionStatus& conversion_;
};

}  // namespace picket
