// The threads that take bulk work from a loop: socket I/O with its TLS, and Env::Compute (bench/tuning.md).
// A job waits for neither a peer nor a disk, so the loop may wait for a job. Runs on the loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>

#include "common/base/error.h"
#include "common/env/posix/offload_policy.h"
#include "common/env/posix/worker_pool.h"

namespace picket::posix {

inline constexpr size_t kMaxIoThreads = 64;
// The cores that this process may use, less one for the loop; at most 16.
size_t DefaultIoThreads();

enum class Offload : uint8_t {
  kWhenBusy,    // see OffloadPolicy
  kLargeSteps,  // always, for measurements
  kEveryStep,   // small ones too, and even with io_threads = 0, for tests
};
// From PICKET_FORCE_IO_THREADS: "large", or "1" for every step. kInvalidArgument for any other value that is not empty.
Result<Offload> ReadOffloadVariable();
// The same for a program that has refused a bad value at its start.
inline Offload OffloadFromEnvironment() { return ReadOffloadVariable().value_or(Offload::kWhenBusy); }

class IoThreads {
 public:
  // A smaller step costs the loop less than handing it over.
  static constexpr size_t kMinJobBytes = 128 << 10;
  // A loop whose timers are so late has been paused.
  static constexpr Nanos kPause = 20ms;
  struct Job;

  IoThreads(Env& env, Loop& loop, size_t threads, Offload when);

  size_t threads() const { return threads_; }
  bool forced() const { return when_ == Offload::kEveryStep; }
  uint64_t jobs_started() const { return jobs_started_; }
  // A single thread, the default on two cores, pays only for encryption: plain streams cost more CPU and get no faster.
  void NoteStep(const void* stream, OffloadPolicy::Direction direction, bool encrypted) {
    if (encrypted || threads_ > 1) policy_.NoteStep(stream, direction);
  }
  // Whether a step of so many bytes is to be a job now.
  bool Takes(size_t bytes) { return threads_ > 0 && bytes >= (forced() ? 1 : kMinJobBytes) && Offloads(); }

  // Runs `work` on a thread, and then `done` on the loop, never inside this call. Both are destroyed on the loop. The
  // callers bound the queue: a connection or a task has one job at a time.
  std::shared_ptr<Job> Start(Fn work, Fn done);
  // Ends the job now: waits for its work, or does it if no thread has begun, and runs `done`. Idempotent.
  void Finish(const std::shared_ptr<Job>& job);

  // Waits for the work that runs. No other begins.
  void Stop() { pool_.Stop(); }
  // Destroys the jobs that are left, without running them. REQUIRES: Stop.
  void Abandon();

 private:
  bool Offloads();
  void CatchUp();

  Loop& loop_;
  const Offload when_;
  size_t threads_;
  OffloadPolicy policy_;
  std::list<std::shared_ptr<Job>> jobs_;  // whose `done` has not run, oldest first
  uint64_t jobs_started_ = 0;
  bool catching_up_ = false;
  WorkerPool pool_;
};

}  // namespace picket::posix
