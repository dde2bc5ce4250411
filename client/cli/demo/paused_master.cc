#include <fmt/format.h>

#include <fstream>

#include "client/cli/demo/delayed_order.h"
#include "client/cli/demo/scenes.h"
#include "client/cli/launch/etcd_program.h"
#include "client/cli/output/text.h"

namespace picket::cli::demo {
namespace {

// The line in which the master of `epoch` logged that the journal refused it; "" if there is none yet.
std::string JournalRefusal(const std::string& log, uint32_t epoch) {
  std::ifstream file(log);
  for (std::string line; std::getline(file, line) && !file.eof();) {
    if (line.contains(fmt::format("the journal refused a write of epoch {}:", epoch)) &&
        line.contains("has taken over"))
      return line;
  }
  return "";
}

}  // namespace

Status PlayPausedMaster(Play& play) {
  Stage& stage = play.stage;
  Story& story = play.story;
  constexpr std::string_view kTitle = "The paused master";
  if (const auto etcd = dev::FindEtcdProgram(); !etcd) {
    story.LeaveOut(kTitle, Of(etcd.error()).message);
    return {};
  }
  story.Begin(kTitle);
  story.Explain(
      "Several masters can form a group. One is active, and writes every change to a shared log in etcd, the journal."
      " If it falls silent, another takes over with a higher epoch. But the old one may only have been paused. When "
      "it wakes, it must change neither the journal nor a chunkserver.");
  PICKET_TRY(stage.FormGroup());
  story.Tell("The cluster", "is started again with etcd and two masters");

  PICKET_ASSIGN(order, DelayedOrder::Make(play));
  PICKET_ASSIGN(old_master, ParseEndpoint(order.master.master));
  const uint32_t old_epoch = order.master.epoch;
  const std::string name = stage.NameOf(old_master);
  const std::string chunkserver = stage.NameOf(order.chunkserver);
  story.Tell(name,
             fmt::format("is active in epoch {}. In its name the demo signs a command for {}, and holds it back as a "
                         "slow network would: delete the replica of {} at version {}",
                         old_epoch, chunkserver, play.writer.path(), TokenText(order.request.version())));
  PICKET_TRY(stage.Pause(old_master));
  story.Tell(name, "is paused with SIGSTOP");

  if (const auto made = stage.client().Mkdir("/demo/after", /*parents=*/false); !made) return Fail(Of(made.error()));
  const auto after = stage.client().Report();
  if (!after) return Fail(Of(after.error()));
  PICKET_ASSIGN(successor, ParseEndpoint(after->master));
  if (after->epoch <= old_epoch) return Fail(NotAsTold("the successor serves in the old epoch"));
  story.Tell(stage.NameOf(successor),
             fmt::format("has taken over in epoch {}, and a client's mkdir of /demo/after succeeds", after->epoch));
  PICKET_TRY(order.AwaitMark(stage, after->epoch));

  PICKET_TRY(stage.Resume(old_master));
  story.Tell(name, "wakes and tries to renew its lease in the journal");
  std::string refusal;
  PICKET_TRY(Until("the old master logs the journal's refusal", [&] {
    refusal = JournalRefusal(stage.log(name), old_epoch);
    return !refusal.empty();
  }));
  story.Refused(fmt::format("{} of epoch {}", name, old_epoch), "the journal", CodeName(Code::kStaleEpoch), refusal);
  PICKET_TRY(ExpectRefusal(story, fmt::format("the command of epoch {}", old_epoch), chunkserver,
                           order.Send(stage, order.proof), Code::kStaleEpoch));

  const auto content = ReadFile(stage, play.writer.path());
  if (!content || *content != "one\ntwo\nthree\n") return Fail(NotAsTold("the file was damaged by the fail-over"));
  if (const auto kept = stage.client().Stat("/demo/after"); !kept) return Fail(Of(kept.error()));
  story.End("The file and the new directory are intact: the journal and the chunkserver each refused the old epoch.");
  return {};
}

}  // namespace picket::cli::demo
