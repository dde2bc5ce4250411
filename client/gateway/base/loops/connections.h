// The client connections of one event loop, and when they expire. Runs on that loop.
#pragma once

#include <atomic>
#include <functional>
#include <list>
#include <memory>

#include "client/gateway/base/byte_stream.h"

namespace picket::gateway {

class Connections {
 public:
  using Handler = std::function<Task<>(std::shared_ptr<ByteStream>)>;
  // Counts a connection from when it is accepted until this is destroyed, on any loop.
  struct Uncount {
    void operator()(std::atomic<size_t>* count) const { --*count; }
  };
  using Counted = std::unique_ptr<std::atomic<size_t>, Uncount>;

  explicit Connections(Env& env) : env_(env) {}

  // Runs `handler`, and closes the connection afterwards. `counted` may be null.
  void Serve(std::unique_ptr<FrameConn> conn, const Handler& handler, Counted counted = nullptr);
  // Runs for ever.
  Task<> ExpireLoop();

  // Since when the connection that has been idle longest is so; Mono::max() if none is idle.
  Mono LongestIdleSince() const;
  // False if none is idle.
  bool CloseLongestIdle();
  void CloseIf(const std::function<bool(const PeerIdentity&)>& refused);
  // One round of a stop: applies each connection's `at_stop`, and returns how many are to be waited for.
  size_t Drain();
  // Also closes those that come later.
  void CloseAll();

  Env& env() const { return env_; }

 private:
  using Streams = std::list<std::shared_ptr<ByteStream>>;
  Task<> Run(Streams::iterator stream, Task<> handling, Counted counted);
  // Null if none is idle.
  ByteStream* LongestIdle() const;

  Env& env_;
  Streams streams_;
  bool closed_ = false;
};

}  // namespace picket::gateway
