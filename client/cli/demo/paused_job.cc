#include <fmt/format.h>

#include "client/cli/demo/scenes.h"

namespace picket::cli::demo {
namespace {

constexpr std::string_view kJobLock = "/demo/job.lock";
constexpr std::string_view kJobResult = "/demo/result";

// A job that holds the lock, and its view of the cluster under that lock.
struct LockedJob {
  std::unique_ptr<client::Lock> lock;
  std::unique_ptr<client::Client> files;
};

Result<LockedJob> StartJob(Stage& stage) {
  auto lock = stage.client().TakeLock(kJobLock, {.wait_ms = 10'000, .ttl_ms = 2000, .lock_delay_ms = 1});
  if (!lock) return Fail(Of(lock.error()));
  auto files = stage.client().UnderLock((*lock)->sequencer());
  if (!files) return Fail(Of(files.error()));
  return LockedJob{std::move(*lock), std::move(*files)};
}

template <class T>
Status ExpectStaleLock(Story& story, std::string_view who, const client::Result<T>& answer) {
  if (answer || answer.error().code != CodeName(Code::kStaleLock)) {
    return Fail(NotAsTold(fmt::format("{} should have been refused with STALE_LOCK, got: {}", who,
                                      answer ? "success" : answer.error().ToString())));
  }
  story.Refused(who, "the master", answer.error().code, answer.error().ToString());
  return {};
}

}  // namespace

Status PlayPausedJob(Play& play) {
  Story& story = play.story;
  story.Begin("The paused job");
  story.Explain(
      "A job takes a lock, as `picket lock` does, and then publishes its result in another file. Its machine is "
      "paused, the lock expires, and a second job takes over. Then the first one wakes up, unaware that any time has "
      "passed. Every change that it sends names the lock, with a number that grows with each holder: its generation, "
      "or token.");

  auto a = StartJob(play.stage);
  if (!a) return Fail(a.error());
  story.Tell("Job A", fmt::format("takes the lock {} and begins to compute", kJobLock));
  a->lock.reset();
  story.Tell("Job A", "is paused, so nothing renews its lock");
  const auto b = StartJob(play.stage);
  if (!b) return Fail(b.error());
  if (const auto put = b->files->WriteFile(kJobResult, "result of B\n"); !put) return Fail(Of(put.error()));
  if (const auto released = b->lock->Release(); !released) return Fail(Of(released.error()));
  story.Tell("Job B", fmt::format("gets the expired lock, writes {}, and releases the lock", kJobResult));

  story.Tell("Job A", "wakes up, and goes on as if it still held the lock");
  PICKET_TRY(
      ExpectStaleLock(story, "A's overwrite", a->files->WriteFile(kJobResult, "result of A\n", {.overwrite = true})));
  PICKET_TRY(ExpectStaleLock(story, "A's delete", a->files->Remove(kJobResult, /*recursive=*/false)));
  const auto content = ReadFile(play.stage, std::string(kJobResult));
  if (!content || *content != "result of B\n") return Fail(NotAsTold("the result of B is gone"));
  story.End(
      "B's result is intact. The master checked the lock in the same step in which it would have made the change.");
  return {};
}

}  // namespace picket::cli::demo
