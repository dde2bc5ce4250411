// Clients take turns with one lock. Under it they replace a file, write to a stream and append records, and may be
// paused at any point. No job ever asks whether it still has the lock before it writes.
//
//   a new holder    finds the files closed, and they do not change while it only looks at them
//   an old holder   succeeds with nothing that it begins after a later one has got the lock
#include <fmt/format.h>

#include <array>

#include "client/core/records/record_appender.h"
#include "common/identity/sequencer_text.h"
#include "tests/sim/workloads/workload.h"

namespace picket::sim {
namespace {

class FencedJobs final : public Workload {
 public:
  explicit FencedJobs(const Surroundings& s) : in_(s), rng_(s.world->Stream("fenced_jobs")) {}

  Task<> Work(Env* env, FileSystem* fs, size_t client) override;
  Task<> Verify(Env*, FileSystem*) override { co_return; }  // every turn checks those before it
  std::string Summary() const override {
    return fmt::format("jobs={} job-checks={} job-changes={} job-late={}", turns_, checks_, changes_, late_);
  }

 private:
  static constexpr uint64_t kMaxTurns = 150;
  static constexpr const char* kResult = "/jobs/result";
  static constexpr const char* kStream = "/jobs/stream";
  static constexpr const char* kRecords = "/jobs/records";

  struct Job {
    std::unique_ptr<FileSystem> fs;
    std::unique_ptr<FileWriter> stream = {};
    std::unique_ptr<RecordAppender> records = {};
  };

  Task<> RunJob(Env* env, FileSystem* fs, std::shared_ptr<LockSession> lock);
  // Of the three files. Nothing if the master did not answer.
  static Task<std::optional<std::string>> Describe(FileSystem* fs);
  Task<> CheckQuiet(Env* env, FileSystem* fs, std::string sequencer);
  Task<Status> Change(Job* job);

  const Surroundings in_;
  Rng rng_;
  uint64_t newest_ = 0;  // the highest generation with which a client has got the lock
  uint64_t turns_ = 0;
  uint64_t checks_ = 0;
  uint64_t changes_ = 0;
  uint64_t late_ = 0;
};

Task<> FencedJobs::Work(Env* env, FileSystem* fs, size_t client) {
  while (!stopping() && turns_ < kMaxTurns) {
    LockOptions options{
        .wait = 1s, .writer_id = rng_.Chance(0.3) ? fmt::format("job-{}", client) : "", .lock_delay_ms = 1};
    options.limits.set_soft_ms(2000);
    const auto lock = co_await fs->Lock("/jobs/lock", options);
    if (lock) co_await RunJob(env, fs, *lock);
    co_await env->Sleep(std::chrono::milliseconds(rng_.Range(20, 700)));
  }
}

Task<> FencedJobs::RunJob(Env* env, FileSystem* fs, std::shared_ptr<LockSession> lock) {
  const uint64_t generation = lock->sequencer().generation();
  const std::string sequencer = SequencerText(lock->sequencer());
  newest_ = std::max(newest_, generation);
  ++turns_;
  auto view = co_await fs->UnderLock(sequencer);
  if (!view) co_return lock->Detach();
  Job job{std::move(*view)};
  co_await CheckQuiet(env, fs, sequencer);
  for (uint64_t steps = rng_.Range(1, 6); steps > 0 && !stopping(); --steps) {
    const bool late = newest_ > generation;
    const Status changed = co_await Change(&job);
    if (late && changed) in_.world->Fail("job-late-change", "a change succeeded under a lock that had been taken over");
    late_ += late ? 1 : 0;
    changes_ += changed ? 1 : 0;
    // Some give the lock up in one way or another, and go on all the same.
    if (rng_.Chance(0.05)) lock->Detach();
    if (rng_.Chance(0.05)) (void)co_await LockSession::Release(lock, 10s);
    if (rng_.Chance(0.03)) (void)co_await job.fs->Remove("/jobs/lock", false, true);
    co_await env->Sleep(std::chrono::milliseconds(rng_.Below(lock->left() > 0s ? 300 : 3000)));
  }
  if (job.stream && rng_.Chance(0.7)) (void)co_await job.stream->Close();
  if (job.records && rng_.Chance(0.7)) (void)co_await job.records->Close();
  (void)co_await LockSession::Release(lock, 10s);
}

Task<std::optional<std::string>> FencedJobs::Describe(FileSystem* fs) {
  std::string text;
  for (const char* path : std::array{kResult, kStream, kRecords}) {
    const auto status = co_await fs->Stat(path);
    if (!status && status.error().code != Code::kNotFound) co_return std::nullopt;
    if (!status) continue;
    text += fmt::format("{} {}: {} bytes of generation {}{}; ", path, status->inode(), status->length(),
                        status->generation(), status->open() ? ", OPEN" : "");
  }
  co_return text;
}

Task<> FencedJobs::CheckQuiet(Env* env, FileSystem* fs, std::string sequencer) {
  const auto before = co_await Describe(fs);
  co_await env->Sleep(std::chrono::milliseconds(rng_.Below(500)));
  const auto after = co_await Describe(fs);
  const auto state = co_await fs->CheckSequencer(std::move(sequencer));
  if (!before || !after || !state || state->verdict() != proto::CheckSequencerResponse::VALID) co_return;
  ++checks_;
  if (*before != *after || before->contains("OPEN")) {
    in_.world->Fail("job-not-alone", fmt::format("a new holder found {}and then {}", *before, *after));
  }
}

Task<Status> FencedJobs::Change(Job* job) {
  const Buffer bytes = Buffer::Copy(std::string(rng_.Range(1, 5000), 'x'));
  const uint64_t kind = rng_.Below(10);
  if (kind < 2) {
    PICKET_CO_TRY(co_await job->fs->WriteFile(kResult, bytes, {.overwrite = true}));
  } else if (kind < 3) {
    PICKET_CO_TRY(co_await job->fs->Remove(kResult, false, true));
  } else if (kind < 7) {
    if (!job->stream) {
      auto opened = co_await job->fs->OpenForAppend(kStream, {.create = true});
      if (!opened) co_return Fail(opened.error());
      job->stream = std::move(*opened);
    }
    PICKET_CO_TRY(co_await job->stream->Write(bytes));
    PICKET_CO_TRY(co_await job->stream->Flush());
  } else {
    if (!job->records) {
      auto opened = co_await job->fs->AppendRecords(kRecords, {});
      if (!opened) co_return Fail(opened.error());
      job->records = std::move(*opened);
    }
    PICKET_CO_TRY(co_await job->records->Append(bytes, false));
  }
  co_return Status();
}

}  // namespace

std::unique_ptr<Workload> MakeFencedJobs(const Surroundings& surroundings) {
  return std::make_unique<FencedJobs>(surroundings);
}

}  // namespace picket::sim
