// The client of one request that may change something: until when is it known to have been waiting? (I603)
//
// A proxy can keep the connection open after its client has timed out. So an open connection counts only until the
// gateway first keeps the client waiting for `client_patience`. The time that the client takes to send does not count.
// Runs on one executor.
#pragma once

#include <memory>
#include <optional>

#include "client/core/session/requester.h"
#include "client/gateway/base/byte_stream.h"
#include "client/gateway/base/context.h"

namespace picket::gateway {

class WaitingClient final : public Requester {
 public:
  // Runs the handler of the stream's present request, which may read more of the stream.
  static Task<Status> Serve(Context* context, std::shared_ptr<ByteStream> stream, Task<Status> handler);
  // The same for a call that arrived whole, on a connection that others share.
  static Task<Status> ServeCall(Context* context, std::shared_ptr<ByteStream> stream, Mono arrived,
                                Task<Status> handler);

  WaitingClient(Context& context, const std::shared_ptr<ByteStream>& stream, std::optional<Mono> call_arrived);

  bool HasLeft() override;
  Nanos Patience() override;
  void Describe(proto::MutationId* order) override;
  void NoteChange(uint64_t revision) override;

 private:
  Task<Status> Run(Task<Status> handler);
  bool Connected() const;
  // Copies what is needed of the history, which a long upload outlasts.
  void Update();
  // From then on the client may have timed out.
  Mono Expiry() const;

  Context& context_;
  std::weak_ptr<ByteStream> stream_;  // empty once the handler has ended
  const std::optional<Mono> call_arrived_;
  const Mono started_;
  const RevisionHistory::Sample at_arrival_;
  std::optional<RevisionHistory::Sample> at_expiry_;
  uint64_t arrival_ticket_ = 0;
  uint64_t own_revision_ = 0;
};

}  // namespace picket::gateway
