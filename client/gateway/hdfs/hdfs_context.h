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

  // The transfer of a file takes several connections and calls, and the gateway does not know which is the last. A
  // stopping gateway therefore waits for the steps that are running, and a little for the next one.
  static constexpr Nanos kWaitForNextStep = 2s;
  void ExpectNextStep() { next_step_until = context.env.Now() + kWaitForNextStep; }
  bool ExpectsStep() const { return writer_calls > 0 || context.env.Now() < next_step_until; }

  Context& context;
  std::vector<HdfsContext*> loops{this};                            // as Context::loops
  std::map<std::string, std::weak_ptr<BlockWriter>> block_writers;  // of the blocks that this loop is receiving
  size_t writer_calls = 0;                                          // in progress
  Mono next_step_until;

  // Used only on the first loop.
  UnconfirmedReads unconfirmed_reads{context.env};
  std::map<ClientId, Mono> renewed;  // when renewLease was last passed on, by holder
  bool verifying = false;            // replicas that a client has reported
};

}  // namespace picket::gateway
