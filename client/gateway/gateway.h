// The HDFS gateway: Hadoop RPC, data transfer and WebHDFS in front of a Picket cluster. It keeps no durable state. Used
// by the program and, unchanged, by the simulator. Its functions run on the first of its event loops.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "client/gateway/auth/first_loop_acceptor.h"
#include "client/gateway/base/context.h"
#include "client/gateway/base/ports.h"
#include "client/gateway/hdfs/hdfs_context.h"
#include "common/obs/metrics.h"

namespace picket::gateway {

class Gateway {
 public:
  // `extra_loops` share the data transfer and HTTP connections with `env`. Their Post must be thread-safe. They must
  // not run before the gateway has started, and are torn down after Stop and before `env`.
  Gateway(Env& env, Options options, const std::vector<Env*>& extra_loops = {});

  // Listens. The master need not be running yet.
  Status Start();
  // Instead of Start, with Options::credentials. kPermissionDenied if they are unusable.
  Task<Status> StartSecure();
  // Lets running transfers finish, for Options::drain_timeout at most (I641), and then closes every connection. Clients
  // with fail-over go on at another gateway.
  Task<> Stop();

  // For the cluster's status and the metrics.
  void ReportS3Certificate(proto::S3Certificate report) { context_.roster.set_s3_certificate(std::move(report)); }

  Task<> Measure(MetricsPage* page);
  // A short text if the master answers and chunkservers can be reached, else why not.
  Result<std::string> Health() const;
  const proto::GatewayInfo& self() const { return context_.roster.self(); }
  const Roster& roster() const { return context_.roster; }
  // Of the first loop.
  const Counters& counters() const { return context_.counters; }

 private:
  void AddLoop(Env& env);
  // Passes each new list of masters on to the other loops, for ever.
  Task<> ShareKnownMasters();
  Task<Counters> SumCounters();
  // Closes the HTTP connections that have become idle, and returns whether a transfer is still running.
  Task<bool> DrainLoops();
  Task<> AwaitTransfers();

  Context context_;  // of the first loop
  std::deque<FirstLoopAcceptor> extra_acceptors_;
  std::deque<Context> extra_contexts_;
  std::deque<HdfsContext> hdfs_;  // one for each loop
  Ports ports_;
  bool stopping_ = false;
};

}  // namespace picket::gateway
