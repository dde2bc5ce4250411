// What one loop of a gateway knew of the master's revisions and tickets at each moment of the last minutes.
// Runs on that loop's executor.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>

#include "client/core/file_system.h"

namespace picket::gateway {

class RevisionHistory {
 public:
  struct Sample {
    Mono time;
    uint64_t revision = 0;
    uint64_t ticket = 0;
    Mono ticket_asked;
  };

  RevisionHistory(Env& env, const FileSystem& client) : env_(env), client_(client) {}

  // Asks the master several times a second while requests are in progress. All loops share their newest revision
  // through `first`, which also asks now and then while it is idle.
  Task<> Run(RevisionHistory* first);
  void Learn(uint64_t revision);
  // The newest sample that is not after `time`; an empty one if there is none.
  Sample At(Mono time);
  // The first ticket that was asked for after `time`; 0 if there is none yet.
  uint64_t TicketAfter(Mono time) const;
  // If this loop was not running at `time`, the moment when it stopped; otherwise `time`.
  Mono BeforePause(Mono time);

  // Of the requests that may change something.
  uint64_t requests_begun = 0;
  uint64_t requests_ended = 0;

 private:
  static constexpr Nanos kPeriod = 125ms;
  static constexpr Nanos kIdlePeriod = 1s;
  static constexpr size_t kMaxSamples = 4096;

  Task<> Poll();
  void TakeSample();

  Env& env_;
  const FileSystem& client_;
  RevisionHistory* first_ = this;
  std::atomic<uint64_t> newest_revision_ = 0;
  Sample present_;
  std::deque<Sample> samples_;
  bool polling_ = false;
  Mono polled_;
  Mono pause_begin_;
  Mono pause_end_;
};

}  // namespace picket::gateway
