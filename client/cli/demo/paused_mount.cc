#include <fmt/format.h>

#include <cerrno>
#include <cstring>

#include "client/cli/demo/mount_process.h"
#include "client/cli/demo/scenes.h"

namespace picket::cli::demo {
namespace {

Status ExpectErrno(std::string_view what, const Result<int>& got, int expected) {
  if (!got) return Fail(got.error());
  if (*got == expected) return {};
  return Fail(NotAsTold(fmt::format("{}: expected \"{}\", got \"{}\"", what, strerror(expected), strerror(*got))));
}

}  // namespace

Status PlayPausedMount(Play& play) {
  Story& story = play.story;
  constexpr std::string_view kTitle = "The paused mount";
  if (const std::string missing = WhyNoMounts(); !missing.empty()) {
    story.LeaveOut(kTitle, missing);
    return {};
  }
  story.Begin(kTitle);
  story.Explain(
      "Two ordinary programs share a file through two mounts, and take turns with flock. They know nothing of leases. "
      "The first one's mount pauses while the program holds the lock.");
  const std::string path = "/demo/account";
  PICKET_ASSIGN(a, MountProcess::Start(play.stage, "mount-a"));
  PICKET_ASSIGN(b, MountProcess::Start(play.stage, "mount-b"));

  PICKET_TRY(ExpectErrno("A's first write", a->LockAndWrite(path, "A: balance 100\n", "A: balance 150\n"), 0));
  story.Tell("A", fmt::format("locks {}, writes \"A: balance 100\" and calls fsync", path));
  PICKET_TRY(a->Pause());
  story.Tell("A's mount", "is paused (SIGSTOP)");
  PICKET_TRY(ExpectErrno("B's first write", b->LockAndWrite(path, "B: balance 70\n", "B: balance 60\n"), 0));
  story.Tell("The master",
             "has ended the first mount's lease after the soft limit, recovered its file, and then freed its lock");
  story.Tell("B", "gets the lock, and writes \"B: balance 70\"");

  a->Resume();
  story.Tell("A's mount", "resumes (SIGCONT). A still believes that it has the lock, and writes \"A: balance 150\"");
  PICKET_TRY(ExpectErrno("A's late write", a->WriteAndClose(), ESTALE));
  story.Refused("A", "its mount", "ESTALE", fmt::format("{}: {}", path, strerror(ESTALE)));
  PICKET_TRY(ExpectErrno("B's second write", b->WriteAndClose(), 0));
  PICKET_ASSIGN(content, ReadFile(play.stage, path));
  if (content != "A: balance 100\nB: balance 70\nB: balance 60\n") return Fail(NotAsTold("the file holds: " + content));
  story.Tell("B", "writes once more and closes the file: it holds no byte of A's late write");
  story.End("A program that only used flock was fenced like any other writer.");
  return {};
}

}  // namespace picket::cli::demo
