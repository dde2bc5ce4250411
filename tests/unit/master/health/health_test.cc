// What is said of chunks and replicas: the pure judges.
#include "master/operations/health/health.h"

#include <gmock/gmock.h>

#include "master/operations/health/explanation.h"

namespace picket {
namespace {

using proto::Health;
using testing::HasSubstr;

TEST(Health, OfAChunk) {
  struct ChunkStanding {
    bool sealed = true;
    bool stopped = false;
    size_t goal = 0;
    size_t readable = 0;
    size_t unclean = 0;
    bool may_return = false;
  };
  struct Case {
    const char* what;
    ChunkStanding chunk;
    Health::State state;
  };
  const Case cases[] = {
      {"all there", {.goal = 3, .readable = 3}, Health::HEALTHY},
      {"one too many", {.goal = 3, .readable = 4}, Health::HEALTHY},
      {"one is lacking", {.goal = 3, .readable = 2}, Health::UNDER_GOAL},
      {"the last one", {.goal = 3, .readable = 1, .may_return = true}, Health::UNDER_GOAL},
      {"open, all there", {.sealed = false, .goal = 3, .readable = 3}, Health::BEING_WRITTEN},
      {"open, one is lacking", {.sealed = false, .goal = 3, .readable = 2}, Health::UNDER_GOAL},
      {"open, all restarted", {.sealed = false, .goal = 3, .unclean = 2, .may_return = true}, Health::STUCK},
      {"open, nobody there", {.sealed = false, .goal = 3}, Health::MISSING},
      {"somebody is merely away", {.goal = 3, .may_return = true}, Health::MISSING},
      {"gone for good", {.goal = 3}, Health::LOST},
      {"stopped", {.stopped = true, .goal = 3, .readable = 3}, Health::CONTRADICTORY},
  };
  for (const Case& c : cases) {
    record::Chunk record;
    record.set_sealed(c.chunk.sealed);
    record.set_integrity(c.chunk.stopped);
    const Redundancy redundancy{.factor = c.chunk.goal, .readable = c.chunk.readable, .unclean = c.chunk.unclean};
    EXPECT_EQ(JudgeHealth(record, redundancy, c.chunk.may_return), c.state) << c.what;
  }
}

TEST(Health, EveryStateHasAName) {
  for (int i = 0; i < kHealthStates; ++i) EXPECT_NE(HealthName(static_cast<Health::State>(i)), "?") << i;
}

TEST(Explanation, SaysWhyAReplicaDoesNotCount) {
  record::Chunk chunk;
  chunk.set_inode(1);
  chunk.set_sealed(true);
  chunk.set_current(Version(3, 5).value);
  chunk.set_length(100);
  const ReplicaStanding good{.worth = Worth::kCounted, .state = proto::SEALED, .version = Version(3, 5), .length = 100};
  struct Case {
    ReplicaStanding replica;
    const char* why;
  };
  std::vector<Case> cases;
  const auto add = [&](auto change, const char* why) {
    ReplicaStanding r = good;
    change(r);
    cases.push_back({r, why});
  };
  add([](auto&) {}, "sealed, with the chunk's version");
  add([](auto& r) { r.registered = false; }, "has not registered");
  add([](auto& r) { r.server = Liveness::kDead, r.silent_s = 70; },
      "(no heartbeat for 70 s); usable again if the server");
  add([](auto& r) { r.server = Liveness::kDead, r.worth = Worth::kStale; }, "its server is dead");
  add([](auto& r) { r.server = Liveness::kSuspect, r.silent_s = 20; }, "its server has sent no heartbeat for 20 s");
  add([](auto& r) { r.worth = Worth::kStale, r.state = proto::CORRUPT; }, "does not match its checksums");
  add([](auto& r) { r.worth = Worth::kStale, r.state = proto::CREATING; }, "the copy has not finished");
  add([](auto& r) { r.worth = Worth::kStale, r.version = Version(3, 4); }, "version 3.4, but the chunk has 3.5");
  add([](auto& r) { r.worth = Worth::kStale, r.length = 99; }, "has 99 bytes, but the chunk has 100");
  add([](auto& r) { r.worth = Worth::kStale, r.state = proto::OPEN; }, "still open");
  add([](auto& r) { r.worth = Worth::kStale; }, "its digest differs");
  add([](auto& r) { r.worth = Worth::kUnclean; }, "has restarted during the write");
  add([](auto& r) { r.worth = Worth::kAhead; }, "newer than the master's metadata");
  for (const Case& c : cases) EXPECT_THAT(WhyReplica(chunk, c.replica), HasSubstr(c.why));
}

}  // namespace
}  // namespace picket
