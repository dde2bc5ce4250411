#include "client/gateway/base/waiting_client.h"

#include <algorithm>

#include "common/base/mutation.h"

namespace picket::gateway {

Task<Status> WaitingClient::Serve(Context* context, std::shared_ptr<ByteStream> stream, Task<Status> handler) {
  const auto client = std::make_shared<WaitingClient>(*context, stream, std::nullopt);
  stream->on_input = [client] { client->Update(); };
  Status done = co_await client->Run(std::move(handler));
  stream->on_input = nullptr;
  co_return done;
}

Task<Status> WaitingClient::ServeCall(Context* context, std::shared_ptr<ByteStream> stream, Mono arrived,
                                      Task<Status> handler) {
  // The kernel tells only when the last of the calls arrived that have waited for a paused gateway.
  const auto client = std::make_shared<WaitingClient>(*context, stream, context->history.BeforePause(arrived));
  co_return co_await client->Run(std::move(handler));
}

WaitingClient::WaitingClient(Context& context, const std::shared_ptr<ByteStream>& stream,
                             std::optional<Mono> call_arrived)
    : context_(context),
      stream_(stream),
      call_arrived_(call_arrived),
      started_(context.env.Now()),
      at_arrival_(context.history.At(call_arrived.value_or(stream->waiting_since()))) {}

Task<Status> WaitingClient::Run(Task<Status> handler) {
  ++context_.history.requests_begun;
  Status done = co_await std::move(handler).OnBehalfOf(this);
  ++context_.history.requests_ended;
  stream_.reset();
  co_return done;
}

bool WaitingClient::Connected() const {
  const auto stream = stream_.lock();
  return stream && (!stream->conn().PeerClosed() || PICKET_MUTANT(client_connected));
}

Mono WaitingClient::Expiry() const {
  const auto stream = stream_.lock();
  if (!stream) return started_;
  if (PICKET_MUTANT(client_patience)) return context_.env.Now() + 1s;
  return call_arrived_.value_or(stream->waiting_since()) + context_.options.client_patience;
}

// Not at once, because some clients close their sending side after the request and still read the response.
bool WaitingClient::HasLeft() { return context_.env.Now() >= Expiry() && !Connected(); }

Nanos WaitingClient::Patience() { return Connected() ? std::max(Expiry() - context_.env.Now(), 0ns) : 0ns; }

void WaitingClient::Update() {
  if (arrival_ticket_ == 0) arrival_ticket_ = context_.history.TicketAfter(started_);
  if (!at_expiry_ && context_.env.Now() > Expiry()) at_expiry_ = context_.history.At(Expiry());
}

void WaitingClient::Describe(proto::MutationId* order) {
  Update();
  RevisionHistory::Sample known = at_expiry_ ? *at_expiry_ : context_.history.At(Expiry());
  if (known.time != at_arrival_.time && !Connected()) known = at_arrival_;
  order->set_known_revision(known.revision);
  order->set_known_ticket(known.ticket);
  order->set_arrival_ticket(arrival_ticket_);
  order->set_own_revision(own_revision_);
}

void WaitingClient::NoteChange(uint64_t revision) {
  own_revision_ = revision;
  context_.history.Learn(revision);
}

}  // namespace picket::gateway
