#include <fmt/format.h>

#include "client/cli/demo/delayed_order.h"
#include "client/cli/demo/scenes.h"
#include "client/cli/output/text.h"

namespace picket::cli::demo {

Status PlayOldMaster(Play& play) {
  Stage& stage = play.stage;
  Story& story = play.story;
  RawWriter& writer = play.writer;
  story.Begin("The old master");
  story.Explain(
      "A command from a master that has been replaced must not change anything, however late it arrives. So each "
      "start of a master gets a higher number, its epoch, and every command to a chunkserver carries that number.");

  const auto order = DelayedOrder::Make(play);
  if (!order) return Fail(order.error());
  const client::ClusterInfo* const before = &order->master;
  const std::string name = stage.NameOf(order->chunkserver);
  story.Tell(
      "The master",
      fmt::format("of epoch {} sends {} a command to delete its replica of {} at version {}. The network delays the command",
                  before->epoch, name, writer.path(), TokenText(order->request.version())));
  PICKET_TRY(ExpectRefusal(story, "a client's unsigned copy of that command", name, order->Send(stage, ""),
                           Code::kPermissionDenied));
  PICKET_TRY(stage.RestartMaster());
  const auto after = stage.client().Report();
  if (!after) return Fail(Of(after.error()));
  if (after->epoch <= before->epoch) return Fail(NotAsTold("a restarted master serves in its old epoch"));
  PICKET_TRY(order->AwaitMark(stage, after->epoch));
  story.Tell("The master",
             fmt::format(
                 "is restarted in epoch {}, which every chunkserver records on disk",
                 after->epoch));
  PICKET_TRY(ExpectRefusal(story, fmt::format("the command of epoch {}", before->epoch), name,
                           order->Send(stage, order->proof), Code::kStaleEpoch));
  const auto again = writer.Create();
  if (!again) return Fail(again.error());
  story.Tell(
      "C",
      "repeats its very first request, and the restarted master still gives the original response");
  const auto content = ReadFile(stage, writer.path());
  if (!content || *content != "one\ntwo\nthree\n") return Fail(NotAsTold("the file was damaged by the restart"));
  story.End("The replica is intact: a command is checked by its epoch, however late it arrives.");
  return {};
}

}  // namespace picket::cli::demo
