#include "client/blocking/upkeep.h"

#include "common/base/ids.h"
#include "common/env/net.h"

namespace picket::client {

std::vector<ScrubInfo> Public(const proto::ScrubResponse& from) {
  std::vector<ScrubInfo> servers;
  for (const auto& server : from.servers()) {
    const proto::ScrubStatus& status = server.status();
    ScrubInfo& to = servers.emplace_back();
    to.server = ToHex(server.hop().server());
    to.address = Endpoint(server.hop().host(), static_cast<uint16_t>(server.hop().port())).ToString();
    to.error = server.error();
    to.state = status.state();
    to.pass_began_ns = status.pass_began_ns();
    to.pass_replicas = status.pass_replicas();
    to.pass_bytes = status.pass_bytes();
    to.left_bytes = status.left_bytes();
    to.bytes_per_second = status.bytes_per_second();
    to.next_pass_ns = status.next_pass_ns();
    to.last_began_ns = status.last_began_ns();
    to.last_ended_ns = status.last_ended_ns();
    to.corrupt = status.corrupt();
    to.healed = status.healed();
    for (const auto& finding : status.findings()) {
      to.findings.push_back({.chunk = finding.chunk(),
                             .path = finding.path(),
                             .found_ns = finding.found_ns(),
                             .what = finding.what(),
                             .healed_ns = finding.healed_ns(),
                             .healed_by = finding.healed_by()});
    }
  }
  return servers;
}

std::vector<DiskInfo> Public(const proto::DisksResponse& from) {
  std::vector<DiskInfo> disks;
  for (const auto& disk : from.disks()) {
    disks.push_back({.path = disk.path(),
                     .state = disk.state(),
                     .reason = disk.reason(),
                     .total_bytes = disk.total_bytes(),
                     .free_bytes = disk.free_bytes(),
                     .replica_count = disk.replica_count(),
                     .replica_bytes = disk.replica_bytes(),
                     .encryption = disk.encryption()});
  }
  return disks;
}

}  // namespace picket::client
