// The frames of one Hadoop RPC connection, through its SASL security layer if it has one.
//
// I287  Once a layer is agreed, a frame that is unwrapped, changed, repeated or reordered ends the connection.
// Runs on one executor.
#pragma once

#include <memory>
#include <string>

#include "client/gateway/auth/sasl_mechanism.h"
#include "client/gateway/base/byte_stream.h"
#include "client/gateway/hdfs/wire.h"
#include "common/env/sync.h"

namespace picket::gateway {

class RpcTransport {
 public:
  RpcTransport(Env& env, ByteStream& stream) : stream_(stream), layer_lock_(env) {}

  // Applies to all later frames. With `clear_requests`, only to responses and to requests that come wrapped.
  void Protect(std::unique_ptr<SaslMechanism> layer, bool clear_requests);

  // The next frame, without its length. kInvalidArgument above `max_size`; kPermissionDenied for a breach of I287.
  Task<Result<Buffer>> Read(size_t max_size) { return layer_ ? ReadProtected(max_size) : ReadPlain(max_size); }
  // A token has brought bytes that Read has not returned yet.
  bool has_input() const { return taken_ < unwrapped_.size(); }
  // `frame` includes its length. It becomes one token, because Go's client cannot join several.
  Task<> Send(std::string frame);

 private:
  Task<Result<Buffer>> ReadPlain(size_t max_size);
  Task<Result<Buffer>> ReadProtected(size_t max_size);
  Task<Status> Unwrap(std::string_view sasl_message);

  ByteStream& stream_;
  std::unique_ptr<SaslMechanism> layer_;
  FifoLock layer_lock_;
  bool clear_requests_ = false;
  std::string unwrapped_;  // tokens may end anywhere in a frame
  size_t taken_ = 0;
};

}  // namespace picket::gateway
