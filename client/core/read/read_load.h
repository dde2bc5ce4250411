// The reads that one client has outstanding at each chunkserver, and how long each server takes for a large one.
// A reader uses it to send the next piece where it will be served soonest. Pure: the caller passes the time.
#pragma once

#include <cstddef>
#include <map>

#include "common/base/ids.h"
#include "common/env/task.h"

namespace picket {

class ReadLoad {
 public:
  // A reader changes servers only to save this much. Staying keeps the disk's reads sequential.
  static constexpr Nanos kWorthChanging = 20ms;
  static constexpr Nanos kForget = 30s;
  static constexpr size_t kMaxIdleServers = 1024;

  void Began(ServerId server, bool large, Mono now);
  // Nobody waits for one of the server's reads any more. Returns whether that is true of all of them.
  bool Abandon(ServerId server);
  struct Outcome {
    bool served = false;
    bool abandoned = false;
  };
  void Ended(ServerId server, bool large, Outcome outcome, Mono now);

  // The expected latency of one more large read from that server.
  Nanos Expected(ServerId server, Mono now) const;
  // The time that all outstanding large reads need, at the rate at which this client has been receiving them.
  Nanos Backlog() const { return all_.service_time * static_cast<int64_t>(all_.reads); }

 private:
  // Large reads that share a link.
  struct Queue {
    size_t reads = 0;
    Mono head_since;       // when the oldest one began to be served
    Nanos service_time{};  // smoothed; excludes the wait behind other reads
    Mono measured;

    bool Known(Mono now) const { return measured != Mono() && now - measured < kForget; }
    void Push(Mono now);
    void Pop(bool served, Mono now);
  };
  struct Server {
    Queue large;
    size_t outstanding = 0;  // of any size
    size_t abandoned = 0;
  };

  std::map<ServerId, Server> servers_;
  Queue all_;
};

}  // namespace picket
