// Runs MIT's GSS-API for an event loop. Tickets and large messages go to separate worker threads, so neither a flood of
// tickets nor a slow keytab delays established connections. Destroyed after the teardown of its Env.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "common/env/gss.h"
#include "common/env/posix/gss/mit_context.h"
#include "common/env/posix/worker_pool.h"
#include "common/env/sync.h"

namespace picket::posix {

class MitAcceptor final : public GssAcceptor {
 public:
  static constexpr size_t kMaxWaitingTickets = 1024;
  static constexpr size_t kMaxWaitingTicketsPerAddress = 256;

  MitAcceptor(Env& env, Loop& loop, GssSettings settings);

  // Fails unless the replay cache can be written; every ticket would be refused then. Blocks.
  Status CheckReplayCache() const;

  std::unique_ptr<GssContext> NewContext(Service service, const std::string& address) override;
  const KerberosPrincipal& principal() const override { return settings_.principal; }

 private:
  class Context;
  // Each address has at most one ticket with the workers.
  Task<Result<GssClient>> AcceptInTurn(std::string address, std::move_only_function<Result<GssClient>()> accept);

  Env& env_;
  const GssSettings settings_;
  std::map<std::string, FifoLock> turns_;  // by address
  size_t waiting_tickets_ = 0;
  bool keytab_usable_ = true;  // at the last ticket
  WorkerPool ticket_workers_;
  WorkerPool message_workers_;
};

}  // namespace picket::posix
