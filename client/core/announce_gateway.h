// A gateway's entry in the master's list of gateways.
#pragma once

#include "client/core/session/master_client.h"
#include "proto/gateways.pb.h"

namespace picket {

// Renews the entry, or removes it if `leaving`. The response has the list unless that is still at `known_version`.
// `request` has what else the gateway reports.
inline Task<Result<proto::GatewaysResponse>> AnnounceGateway(MasterClient& master, const proto::GatewayInfo& self,
                                                             uint64_t known_version, int64_t clock_offset_ms,
                                                             bool leaving, Mono deadline, const std::string& load = {},
                                                             uint64_t limits_digest = 0,
                                                             proto::GatewaysRequest request = {}) {
  *request.mutable_self() = self;
  request.set_known_version(known_version);
  request.set_software(PICKET_VERSION);
  request.set_clock_offset_ms(clock_offset_ms);
  request.set_leaving(leaving);
  request.set_load(load);
  request.set_limits_digest(limits_digest);
  return master.Read<proto::GatewaysResponse>(proto::GATEWAYS, request, deadline);
}

}  // namespace picket
