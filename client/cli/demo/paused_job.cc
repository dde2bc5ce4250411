#include <fmt/format.h>

#include "client/cli/demo/scenes.h"

namespace picket::cli::demo {
namespace {

constexpr std::string_view kJobLock = "/demo/job.lock";
constexpr std::string_view kJobOutput = "/demo/out";
constexpr std::string_view kJobResult = "/demo/out/result";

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
Status ExpectFenced(Story& story, std::string_view who, Code code, const client::Result<T>& answer) {
  if (answer || answer.error().kind != client::ErrorKind::kFenced || answer.error().code != CodeName(code)) {
    return Fail(NotAsTold(fmt::format("{} should have been refused with {}, got: {}", who, CodeName(code),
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
      "A job takes a lock, as `picket lock` does, and then publishes its result in a guarded directory. Its machine is "
      "paused, the lock expires, and a second job takes over. Then the first one wakes up, unaware that any time has "
      "passed. Every change that it sends names the lock, with a number that grows with each holder: its generation, "
      "or token. The guard makes the directory demand that token, so leaving it out does not help.");

  client::Client& unlocked = play.stage.client();
  if (const auto made = unlocked.Mkdir(kJobOutput, /*parents=*/true); !made) return Fail(Of(made.error()));
  if (const auto guard = unlocked.SetGuard(kJobOutput, kJobLock); !guard) return Fail(Of(guard.error()));
  story.Tell("The owner", fmt::format("guards the output: picket guard set --lock {} {}", kJobLock, kJobOutput));
  PICKET_ASSIGN(a, StartJob(play.stage));
  story.Tell("Job A", fmt::format("takes the lock {} and begins to compute", kJobLock));
  a.lock.reset();
  story.Tell("Job A", "is paused, so nothing renews its lock");
  PICKET_ASSIGN(b, StartJob(play.stage));
  if (const auto put = b.files->WriteFile(kJobResult, "result of B\n"); !put) return Fail(Of(put.error()));
  if (const auto released = b.lock->Release(); !released) return Fail(Of(released.error()));
  story.Tell("Job B", fmt::format("gets the expired lock, writes {}, and releases the lock", kJobResult));

  story.Tell("Job A", "wakes up, and goes on as if it still held the lock");
  PICKET_TRY(ExpectFenced(story, "A's overwrite", Code::kStaleLock,
                          a.files->WriteFile(kJobResult, "result of A\n", {.overwrite = true})));
  PICKET_TRY(ExpectFenced(story, "A's delete", Code::kStaleLock, a.files->Remove(kJobResult, /*recursive=*/false)));
  story.Tell("Job A", "tries again with a tool that knows nothing of the lock");
  PICKET_TRY(ExpectFenced(story, "A's overwrite without a token", Code::kPermissionDenied,
                          unlocked.WriteFile(kJobResult, "result of A\n", {.overwrite = true})));
  const auto content = ReadFile(play.stage, std::string(kJobResult));
  if (!content || *content != "result of B\n") return Fail(NotAsTold("the result of B is gone"));
  story.End(
      "B's result is intact. The master checked the guard and the lock in the same step in which it would have made "
      "each change.");
  return {};
}

}  // namespace picket::cli::demo
