// The words of EXPLAIN: why a replica counts or does not, and the lines of a page. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "common/base/ids.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/replica_judge.h"
#include "proto/explain.pb.h"

namespace picket {

struct ReplicaStanding {
  Worth worth = Worth::kStale;
  proto::ReplicaState state = proto::REPLICA_STATE_UNKNOWN;
  Version version;
  uint64_t length = 0;
  Liveness server = Liveness::kLive;
  int64_t silent_s = 0;    // of its server
  bool registered = true;  // its server, with this master
};
// `record`: of its chunk, which exists.
std::string WhyReplica(const record::Chunk& record, const ReplicaStanding& replica);

void AddFact(proto::ExplainResponse* page, std::string name, std::string value);
void AddStep(proto::ExplainResponse* page, std::string command, std::string effect);

}  // namespace picket
