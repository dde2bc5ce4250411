// What the connections of Hadoop RPC and data transfer share on one event loop.
//
// Hadoop RPC is served by the first loop, and data transfer by all.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/gateway/base/context.h"
#include "client/gateway/hdfs/unconfirmed_reads.h"
#include "common/base/mutation.h"

namespace picket::gateway {

class BlockWriter;

struct HdfsContext {
  explicit HdfsContext(Context& shared) : context(shared) {}

  UnconfirmedReads& unconfirmed() {
    return PICKET_MUTANT(gateway_unconfirmed_of_all_loops) ? unconfirmed_reads : loops.front()->unconfirmed_reads;
  }

  Context& context;
  std::vector<HdfsContext*> loops{this};                            // as Context::loops
  std::map<std::string, std::weak_ptr<BlockWriter>> block_writers;  // of the blocks that this loop is receiving

  // Used only on the first loop.
  UnconfirmedReads unconfirmed_reads{context.env};
  std::map<ClientId, Mono> renewed;  // when renewLease was last passed on, by holder
  bool verifying = false;            // replicas that a client has reported
};

}  // namespace picket::gateway
