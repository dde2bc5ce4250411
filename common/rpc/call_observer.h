// Observes the outgoing RPCs and connection attempts of one Env (Env::set_call_observer). Runs on its executor.
#pragma once

#include "common/base/error.h"
#include "common/env/net.h"
#include "proto/rpc.pb.h"

namespace picket {

class CallObserver {
 public:
  // The method reported for a connection attempt.
  static constexpr proto::Method kConnect = proto::METHOD_UNKNOWN;

  // `call` identifies the call until Ended or Cancelled. It must not be dereferenced.
  virtual void Began(const void* call, const Endpoint& peer, proto::Method method) = 0;
  // `error` is null on success.
  virtual void Ended(const void* call, const Error* error) = 0;
  // The caller no longer wants the answer.
  virtual void Cancelled(const void* call) = 0;
  // A slow transfer has moved some bytes.
  virtual void Progressed() {}

 protected:
  ~CallObserver() = default;
};

}  // namespace picket
