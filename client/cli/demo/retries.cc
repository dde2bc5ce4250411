#include <fmt/format.h>

#include "client/cli/demo/scenes.h"

namespace picket::cli::demo {

Status PlayRetries(Play& play) {
  Stage& stage = play.stage;
  Story& story = play.story;
  RawWriter& writer = play.writer;
  story.Begin("Retries and late duplicates");
  story.Explain(
      "A response can be lost, and a message can arrive twice or late. So each request to the master has an ID, and "
      "each packet of data has a serial number. A retry is then harmless, and a late duplicate is refused. C is a client, and its tokens here are those serial numbers.");

  const auto first = writer.Create();
  if (!first) return Fail(first.error());
  const auto second = writer.Create();
  if (!second) return Fail(second.error());
  if (first->generation() != second->generation() || first->status().inode() != second->status().inode()) {
    return Fail(NotAsTold("the repeated creation made another file"));
  }
  story.Tell(
      "C",
      fmt::format("creates {}, retries with the same request ID as if the response had been lost, and gets the original "
                  "response, not an error that the file exists",
                  writer.path()));
  PICKET_TRY(writer.AddChunk());
  const proto::WriteToken token = writer.grant().token();
  const proto::Hop primary = writer.grant().chain(0);
  const std::string where = fmt::format("the primary, {}", stage.NameOf(EndpointOf(primary)));
  story.Tell("C", fmt::format("gets the file's first piece, called a chunk. Three servers store it, and all writes go "
                              "through one of them, the primary: {}",
                              stage.NameOf(EndpointOf(primary))));
  const RawWriter::Packet one{.serial = 1, .offset = 0, .bytes = "one\n"};
  PICKET_TRY(writer.Send(primary, token, one));
  PICKET_TRY(writer.Send(primary, token, {.serial = 2, .offset = 4, .bytes = "two\n"}));
  story.Tell(
      "C",
      "sends packets 1 and 2, \"one\" and \"two\"");
  PICKET_TRY(
      ExpectRefusal(story, "packet 1, delivered again", where, writer.Send(primary, token, one), Code::kOutOfOrder));
  const auto content = ReadFile(stage, writer.path());
  if (!content || *content != "one\ntwo\n") return Fail(NotAsTold("the duplicate left a trace"));
  story.End("Each request has one effect: \"one\", \"two\", once each, in this order.");
  return {};
}

}  // namespace picket::cli::demo
