// Tells the master how much of an open file is synced, for the clients that trust a listed length (I614).
//
// A sync must neither fail with the master nor cost a metadata write each time. So lengths are sent in the background,
// at most once per period. Runs on the executor of its FileSystem.
#pragma once

#include <memory>

#include "client/core/file_system.h"
#include "common/env/sync.h"
#include "proto/streams.pb.h"

namespace picket {

class LengthPublisher {
 public:
  // `opened`: the status with which `fs` began its exclusive session. Destroy the publisher before closing that.
  LengthPublisher(const FileSystem& fs, const proto::FileStatus& opened);
  ~LengthPublisher();
  LengthPublisher(const LengthPublisher&) = delete;

  // Sends the length and waits up to one period for the answer. Within a period of the previous length it returns at
  // once and leaves it to the background, unless it is `urgent`.
  Task<> Publish(uint64_t length, bool urgent = false) { return Raise(state_, length, urgent); }

 private:
  static constexpr Nanos kPeriod = 1s;

  struct State {
    explicit State(FileSystem client) : fs(std::move(client)) {}
    FileSystem fs;
    proto::StreamName name;
    uint64_t wanted = 0;
    uint64_t answered = 0;
    bool sending = false;
    bool urgent = false;
    bool stopped = false;
    Signal wake{fs.env()};
    Signal answer{fs.env()};
  };

  static Task<> Raise(std::shared_ptr<State> state, uint64_t length, bool urgent);
  static Task<> Send(std::shared_ptr<State> state);

  const std::shared_ptr<State> state_;
};

}  // namespace picket
