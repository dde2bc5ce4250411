// Says on standard error what a command is waiting for: after 5 s, then every 30 s, or every 5 s while the text
// changes. For the waits of the command itself; waits inside a library call are reported through
// client::Options::on_wait.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <string>
#include <thread>

#include "client/cli/shell/context.h"

namespace picket::cli {

class WaitNotice {
 public:
  // `what` continues "waiting for ". While it is empty, nothing is said.
  WaitNotice(Context& context, std::string what);
  ~WaitNotice();
  WaitNotice(const WaitNotice&) = delete;
  WaitNotice& operator=(const WaitNotice&) = delete;

  void Set(std::string what);
  // The command has made progress: the 5 s begin again.
  void Restart();

 private:
  using Clock = std::chrono::steady_clock;
  void Run();

  Context& context_;
  std::mutex mutex_;
  std::condition_variable stop_requested_;
  bool stop_ = false;
  std::string what_;
  Clock::time_point since_ = Clock::now();
  std::thread thread_;  // last: it uses the members above
};

}  // namespace picket::cli
