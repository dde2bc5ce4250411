#include "common/env/posix/io_threads.h"

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <ctime>
#include <string_view>
#include <system_error>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/env/posix/process/fork_gate.h"
#include "common/env/posix/process/resource_limits.h"

namespace picket::posix {
namespace {

constexpr size_t kMaxDefaultIoThreads = 16;
constexpr size_t kMinForcedIoThreads = 2;
// With so many, each thread has its next job waiting, and the loop does further steps itself. Otherwise a small pool
// would be the limit while the loop's own core is idle.
constexpr size_t kJobsPerThread = 2;

Nanos ProcessCpuTime() {
  timespec time{};
  ::clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + Nanos(time.tv_nsec);
}

}  // namespace

size_t DefaultIoThreads() { return std::min(UsableCores() - 1, kMaxDefaultIoThreads); }

Result<Offload> ReadOffloadVariable() {
  const char* const set = std::getenv("PICKET_FORCE_IO_THREADS");  // NOLINT(concurrency-mt-unsafe): nothing sets it
  const std::string_view value = set != nullptr ? set : "";
  if (value.empty()) return Offload::kWhenBusy;
  if (value == "large") return Offload::kLargeSteps;
  if (value == "1") return Offload::kEveryStep;
  return Fail(Code::kInvalidArgument, "PICKET_FORCE_IO_THREADS is '" + Printable(Abbreviated(value)) +
                                          "'; set it to 'large' or '1', or unset it");
}

struct IoThreads::Job {
  // Any thread. Does the work, unless another thread has taken it.
  bool Run() {
    if (taken.exchange(true)) return false;
    work();
    worked = true;
    worked.notify_one();
    return true;
  }

  Fn work;
  std::atomic<bool> taken = false;
  std::atomic<bool> worked = false;
  // Of the loop:
  Fn done;  // empty once the job has ended
  std::list<std::shared_ptr<Job>>::iterator place;
};

IoThreads::IoThreads(Env& env, Loop& loop, size_t threads, Offload when)
    : loop_(loop),
      when_(when),
      threads_(forced() ? std::max(threads, kMinForcedIoThreads) : threads),
      pool_(env, loop, "picket-io", threads_) {
  if (threads_ > 0 && !PICKET_MUTANT(io_jobs_before_deadlines)) loop.BeforeLateTimers(kPause, [this] { CatchUp(); });
}

bool IoThreads::Offloads() {
  if (catching_up_ || loop_.dead()) return false;
  if (when_ != Offload::kWhenBusy) return true;
  if (const Mono now = Loop::Now(); policy_.PeriodEnded(now)) policy_.BeginPeriod(now, ProcessCpuTime());
  return policy_.offloads() && jobs_.size() < kJobsPerThread * threads_;
}

std::shared_ptr<IoThreads::Job> IoThreads::Start(Fn work, Fn done) {
  auto job = std::make_shared<Job>();
  job->work = std::move(work);
  job->done = std::move(done);
  job->place = jobs_.insert(jobs_.end(), job);
  ++jobs_started_;
  try {
    if (threads_ > 0) {
      pool_.Submit([this, job] {
        const ForkGate::Pass pass(ForkGate::Holder::kWorker);
        if (job->Run()) loop_.Post([this, job] { Finish(job); });
      });
      return job;
    }
  } catch (const std::system_error&) {
    threads_ = 0;  // the process may start no more threads
  }
  loop_.Post([this, job] { Finish(job); });
  return job;
}

void IoThreads::Finish(const std::shared_ptr<Job>& job) {
  if (!job->done) return;
  if (!job->Run()) job->worked.wait(false);
  job->work = nullptr;
  Fn done = std::exchange(job->done, nullptr);
  jobs_.erase(job->place);
  done();
}

// I313. A response that arrived during the pause is handled before its deadline, as it is without threads.
void IoThreads::CatchUp() {
  catching_up_ = true;
  for (const auto& job : std::vector(jobs_.begin(), jobs_.end())) {
    Finish(job);
    loop_.RunReady();
  }
  catching_up_ = false;
}

void IoThreads::Abandon() {
  for (const auto& job : std::exchange(jobs_, {})) {
    job->work = nullptr;
    const Fn dropped = std::exchange(job->done, nullptr);
  }
}

}  // namespace picket::posix
