// What the three servers of a gateway share. Runs on one executor.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string_view>

#include "client/core/file_system.h"
#include "client/gateway/base/admission.h"
#include "client/gateway/base/options.h"
#include "client/gateway/base/roster.h"
#include "client/gateway/base/users.h"

namespace picket::gateway {

class Authenticator;
class BlockWriter;
class PendingPeers;

struct Counters {
  struct Requests {
    uint64_t total = 0;
    uint64_t failed = 0;
  };
  // By protocol and operation. Both are literals, so a client cannot add labels.
  std::map<std::pair<std::string_view, std::string_view>, Requests> requests;
  uint64_t bytes_read = 0;
  uint64_t bytes_relayed = 0;  // of those
  uint64_t bytes_written = 0;
  uint64_t fenced_writes = 0;
  std::map<std::string_view, uint64_t> failed_authentications;  // by protocol
  size_t streams = 0;

  void Count(std::string_view protocol, std::string_view operation, bool succeeded) {
    Requests& counted = requests[{protocol, operation}];
    ++counted.total;
    counted.failed += succeeded ? 0 : 1;
  }
};

struct Context {
  Context(Env& environment, Options settings) : env(environment), options(std::move(settings)) {}

  // A transfer of file content counts against max_streams for as long as this is held.
  struct StreamEnd {
    void operator()(Counters* counted) const { --counted->streams; }
  };
  using StreamSlot = std::unique_ptr<Counters, StreamEnd>;
  Result<StreamSlot> BeginStream() {
    if (counters.streams >= options.max_streams) {
      return Fail(Error(Code::kWaitingFor, "the gateway is transferring " + std::to_string(counters.streams) +
                                               " streams already (max_streams)")
                      .WithNextStep("try again, or raise max_streams"));
    }
    ++counters.streams;
    return StreamSlot(&counters);
  }

  // A user whom an unauthenticated Hadoop client names, in a connection context or in a block's pool.
  Task<Result<CallContext>> HadoopUser(std::string name) {
    PICKET_CO_TRY(admission.CheckHadoopUser(name));
    co_return co_await users.Get(std::move(name));
  }

  Env& env;
  const Options options;
  AuditLog audit{env, options.audit};
  Admission admission{env, options};
  // Used only through As. A restart of the master is waited out, also by the first call.
  const FileSystem client{env,
                          {.master = options.master,
                           .connect_timeout = options.operation_timeout,
                           .operation_timeout = options.operation_timeout,
                           .local_host = options.host}};
  Users users{env, options};
  Roster roster{env, options};
  // Both are set by Gateway.
  std::shared_ptr<Authenticator> authenticator;
  std::shared_ptr<PendingPeers> pending_peers;
  Counters counters;
  std::map<ClientId, Mono> renewed;                                 // when renewLease was last passed on, by holder
  std::map<std::string, std::weak_ptr<BlockWriter>> block_writers;  // of the blocks that are being received
  // Relayed reads, by client and block, that the client has not confirmed. It may have found a bad checksum.
  std::set<uint64_t> unconfirmed;
  bool verifying = false;  // replicas that a client has reported
};

}  // namespace picket::gateway
