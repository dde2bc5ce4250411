// One test write: takes a probe chunk through a write pipeline and reads it back (PROBE_WRITE). It changes no metadata.
// The steps wait in the disks' queues and have the timeouts of a client's write, which restart with each progress. Runs
// on the master's executor.
#pragma once

#include <optional>
#include <string>

#include "master/chunks/servers/orders.h"
#include "master/chunks/servers/token_keys.h"
#include "proto/cluster_status.pb.h"

namespace picket {

class TestChunk {
 public:
  TestChunk(Env& env, Orders& orders, const TokenKeys& keys);

  // At most once. An error says what `primary` cannot do, such as "create a replica: ...", and names the server at
  // fault, or none if the result means nothing. A `second` that cannot create its replica is left to its own test.
  Task<Status> Try(proto::Hop primary, std::optional<proto::Hop> second);

 private:
  // The references are into the frame of Try.
  Task<Status> WriteAndRead(const proto::Hop& primary, const std::optional<proto::Hop>& second);
  Task<Status> Send(const proto::Hop& to, proto::ProbeWriteRequest::Step step, Nanos timeout, std::string what = "");

  Env& env_;
  Orders& orders_;
  proto::ProbeWriteRequest request_;
};

}  // namespace picket
