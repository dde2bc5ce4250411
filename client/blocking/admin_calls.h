// The part of the blocking client that operators use: reports, leases, servers, disks and fsck.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/blocking/name_calls.h"

namespace picket::client {

class AdminCalls : public NameCalls {
 public:
  explicit AdminCalls(std::shared_ptr<ClientLoop> loop)
      : NameCalls(std::move(loop)), master_(loop_->thread()->options().master.ToString()) {}

  Result<ChunkInfo> DescribeChunk(uint64_t id) final;
  Result<ClusterInfo> Report() final;
  Result<ClusterInfo> ReportServers() final;
  Result<std::vector<client::LeaseInfo>> Leases(std::string_view under) final;
  Result<LeaseState> ShowLease(std::string_view path) final;
  Result<Recovered> RecoverLease(std::string_view path, bool wait) final;
  Result<SafeModeInfo> SafeMode(SafeModeAction action) final;
  Result<RepairInfo> Repair() final;
  Result<std::vector<ServerDutyInfo>> Duties(std::string_view server) final;
  Result<ServerDutyInfo> SetDuty(std::string_view server, ServerAction action, uint64_t maintenance_ms) final;
  Result<BalanceInfo> Balance(BalanceAction action, double threshold, uint64_t bytes_per_second) final;
  Result<std::vector<QuarantineEntry>> ListQuarantine(std::string_view server) final;
  Result<std::vector<QuarantineEntry>> RestoreQuarantine(std::string_view server,
                                                         const std::vector<std::string>& names) final;
  Result<std::vector<QuarantineEntry>> PurgeQuarantine(std::string_view server, const std::vector<std::string>& names,
                                                       bool force) final;
  Result<std::vector<ScrubInfo>> Scrub(std::string_view server, bool now) final;
  Result<std::vector<DiskInfo>> Disks(std::string_view server, DiskAction action, std::string_view path,
                                      bool force) final;
  Result<std::vector<GatewayInfo>> Gateways() final;
  Result<AdoptReport> Adopt(bool discard, bool dry_run, const std::vector<uint64_t>& chunks) final;
  Result<FsckPage> Fsck(std::string_view path, const FsckOptions& options, std::string_view cursor) final;
  Result<SetAsideReplicas> FindSetAside(const std::vector<uint64_t>& chunks) final;
  Result<std::string> GiveUp(std::string_view path, uint64_t inode, uint64_t chunk,
                             const std::vector<std::string>& gone) final;
  Result<Explanation> Explain(std::string_view subject) final;
  const std::string& master() const final { return master_; }

 private:
  Result<ClusterInfo> ReportBy(decltype(&FileSystem::Report) ask);
  Result<std::vector<QuarantineEntry>> Quarantine(proto::QuarantineRequest::Action action, std::string_view server,
                                                  const std::vector<std::string>& names, bool force);

  const std::string master_;
};

}  // namespace picket::client
