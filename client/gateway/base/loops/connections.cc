#include "client/gateway/base/loops/connections.h"

#include <algorithm>

namespace picket::gateway {

void Connections::Serve(std::unique_ptr<FrameConn> conn, const Handler& handler, Counted counted) {
  if (closed_) return;
  const auto stream = streams_.insert(streams_.end(), std::make_shared<ByteStream>(env_, std::move(conn)));
  env_.Spawn(Run(stream, handler(*stream), std::move(counted)));
}

Task<> Connections::Run(Streams::iterator stream, Task<> handling, Counted counted) {
  co_await std::move(handling);
  if ((*stream)->queued() > 0) {
    (*stream)->ExpireAfter(kRequestTimeout);
    co_await (*stream)->Drained(0);
  }
  counted.reset();  // first, so that a client that sees the close finds room
  (*stream)->Close();
  streams_.erase(stream);
}

Task<> Connections::ExpireLoop() {
  constexpr Nanos kPeriod = 1s;
  for (;;) {
    const Mono asleep = env_.Now();
    co_await env_.Sleep(kPeriod);
    const Mono now = env_.Now();
    if (now - asleep > 3 * kPeriod) continue;  // this process was paused: what has arrived meanwhile is read first
    for (const auto& stream : streams_) {
      if (stream->deadline() <= now && stream->busy == 0) stream->Close();
    }
  }
}

ByteStream* Connections::LongestIdle() const {
  const auto oldest = std::ranges::min_element(streams_, {}, &ByteStream::idle_since);
  return oldest == streams_.end() || (*oldest)->idle_since() == Mono::max() ? nullptr : oldest->get();
}

Mono Connections::LongestIdleSince() const {
  const ByteStream* oldest = LongestIdle();
  return oldest == nullptr ? Mono::max() : oldest->idle_since();
}

bool Connections::CloseLongestIdle() {
  ByteStream* oldest = LongestIdle();
  if (oldest == nullptr) return false;
  oldest->Close();
  ++oldest->busy;  // not chosen again while its task ends
  return true;
}

void Connections::CloseIf(const std::function<bool(const PeerIdentity&)>& refused) {
  for (const auto& stream : streams_) {
    if (refused(*stream->conn().Identity())) stream->Close();
  }
}

size_t Connections::Drain() {
  size_t awaited = 0;
  for (const auto& stream : streams_) {
    stream->stopping = true;
    if (stream->at_stop == ByteStream::AtStop::kClose) stream->Close();
    if (stream->at_stop == ByteStream::AtStop::kAwait) ++awaited;
  }
  return awaited;
}

void Connections::CloseAll() {
  closed_ = true;
  for (const auto& stream : streams_) stream->Close();
}

}  // namespace picket::gateway
