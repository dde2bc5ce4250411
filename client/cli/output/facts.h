// The JSON form of what commands print: UTC times, bytes, ids in hex; the keys are stable.
#pragma once

#include "client/cli/output/output.h"
#include "picket/client.h"

namespace picket::cli {

Json FactsOf(const client::FileStatus& status);
Json FactsOf(const client::ChunkInfo& chunk);
Json FactsOf(const client::ServerInfo& server);
Json FactsOf(const client::ClusterInfo& cluster);
Json FactsOf(const client::RepairInfo& repair);
Json FactsOf(const client::SafeModeInfo& info);
Json FactsOf(const client::ServerDutyInfo& server);
Json FactsOf(const client::BalanceInfo& balance);
Json FactsOf(const client::Summary& summary);
Json FactsOf(const client::Quota& quota);
Json FactsOf(const client::Snapshot& snapshot);
Json FactsOf(const client::LeaseInfo& lease);
Json FactsOf(const client::QuarantineEntry& entry);
Json FactsOf(const client::ScrubInfo& server);
Json FactsOf(const client::DiskInfo& disk);
Json FactsOf(const client::AdoptReport& report);

template <class T>
Json FactsOfEach(const std::vector<T>& items) {
  return JsonOfEach(items, [](const T& item) { return FactsOf(item); });
}

}  // namespace picket::cli
