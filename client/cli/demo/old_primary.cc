#include <fmt/format.h>

#include <thread>

#include "client/cli/demo/scenes.h"
#include "client/cli/output/text.h"
#include "proto/chunkserver_master.pb.h"

namespace picket::cli::demo {
namespace {

constexpr std::chrono::milliseconds kPatience{400};  // with a primary that stands still

// Returns when the server has read the master's revocation, or its lease has ended.
Status AwaitLeaseEnd(Stage& stage, const Endpoint& server, uint64_t chunk) {
  constexpr std::chrono::milliseconds kPoll{20};
  proto::DescribeReplicaRequest request;
  request.set_chunk(chunk);
  for (auto left = kPrimaryLease; left.count() > 0; left -= kPoll) {
    const auto replica =
        stage.wire().Call<proto::DescribeReplicaResponse>(server, proto::DESCRIBE_REPLICA, request, kCallTimeout);
    if (!replica) return Fail(replica.error());
    if (replica->lease_left_ms() == 0) break;
    std::this_thread::sleep_for(kPoll);
  }
  return {};
}

}  // namespace

Status PlayOldPrimary(Play& play) {
  Stage& stage = play.stage;
  Story& story = play.story;
  RawWriter& writer = play.writer;
  story.Begin("The old primary");
  story.Explain(
      "The primary is the chunkserver that orders a chunk's writes. This one pauses during a write. The master "
      "chooses another, and gives the chunk a higher number, its version, which every write must name. Then the old "
      "primary resumes, still believing that it is in charge.");

  play.old_primary = writer.grant().chain(0);
  const proto::WriteToken token = writer.grant().token();
  const Endpoint old_place = EndpointOf(play.old_primary);
  const std::string old_name = stage.NameOf(old_place);
  PICKET_TRY(stage.Pause(old_place));
  story.Tell(old_name, fmt::format("is paused (SIGSTOP) as the primary of version {}", TokenText(token.version())));
  const RawWriter::Packet three{.serial = 3, .offset = 8, .bytes = "three\n"};
  const Status hung = writer.Send(play.old_primary, token, three, kPatience);
  if (hung) return Fail(NotAsTold("a stopped server answered"));
  story.Tell("C", fmt::format("sends packet 3 and gets no response ({}), so the outcome is unknown",
                              CodeName(hung.error().code)));
  PICKET_TRY(writer.GrantWithoutPrimary(three.offset));
  const proto::WriteGrant& grant = writer.grant();
  const proto::Hop primary = grant.chain(0);
  const std::string name = stage.NameOf(EndpointOf(primary));
  if (grant.token().version() <= token.version()) return Fail(NotAsTold("the new version is not above the old one"));
  if (grant.length() != three.offset) return Fail(NotAsTold("the new pipeline does not continue from the last acknowledged byte"));
  story.Tell(
      "The master",
      fmt::format("does not wait for it: the chunk gets version {} on {} servers, the new primary is {}, "
                  "and C continues from byte {}",
                  TokenText(grant.token().version()), grant.chain_size(), name, grant.length()));
  PICKET_TRY(writer.Send(primary, grant.token(), {.serial = 1, .offset = three.offset, .bytes = three.bytes}));
  story.Tell("C",
             fmt::format("sends \"three\" again: the first write after the fail-over is accepted, under version {}",
                         TokenText(grant.token().version())));
  PICKET_TRY(ExpectRefusal(story, "a write of the old version, at the new primary", name,
                           writer.Send(primary, token, {.serial = 4, .offset = 14, .bytes = "late\n"}),
                           Code::kStaleVersion));
  PICKET_TRY(stage.Resume(old_place));
  story.Tell(old_name, "resumes (SIGCONT), and receives packet 3 and the master's notice that it was replaced");
  PICKET_TRY(AwaitLeaseEnd(stage, old_place, token.chunk()));
  PICKET_TRY(ExpectRefusal(story, "a write of the old version, at the old primary", old_name,
                           writer.Send(play.old_primary, token, {.serial = 4, .offset = 14, .bytes = "late\n"}),
                           Code::kNotPrimary));
  const auto content = ReadFile(stage, writer.path());
  if (!content || *content != "one\ntwo\nthree\n") return Fail(NotAsTold("the old primary's writes are in the file"));
  story.End(
      "\"three\" is stored once. The old primary accepts no more writes, and could not pass one on, because the "
      "other servers know the newer version.");
  return {};
}

}  // namespace picket::cli::demo
