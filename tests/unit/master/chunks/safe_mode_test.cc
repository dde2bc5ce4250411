// What safe mode waits for, what it keeps from happening, and how it ends.
#include "master/chunks/state/safe_mode.h"

#include <gmock/gmock.h>

#include "proto/cluster_status.pb.h"
#include "proto/quarantine.pb.h"
#include "tests/unit/master/cluster_half.h"

namespace picket::test {
namespace {

using testing::HasSubstr;
using Mode = proto::SafeModeResponse;

TEST(EnoughChunks, IsTheLeastNumberThatReachesTheThreshold) {
  EXPECT_EQ(EnoughChunks(0, 0.999), 0u);
  EXPECT_EQ(EnoughChunks(1, 0.999), 1u);
  EXPECT_EQ(EnoughChunks(10, 0.999), 10u);
  EXPECT_EQ(EnoughChunks(1000, 0.999), 999u);
  EXPECT_EQ(EnoughChunks(1001, 0.999), 1000u);
  EXPECT_EQ(EnoughChunks(10'000'000, 0.999), 9'990'000u);
  EXPECT_EQ(EnoughChunks(7, 1), 7u);
  EXPECT_EQ(EnoughChunks(7, 0), 0u);
}

MasterOptions Quick() {
  MasterOptions o;
  o.gc_settle = 5s;
  o.stale_interval = 1s;
  o.stale_settle = 2s;
  return o;
}

class SafeModeTest : public ClusterTest {
 protected:
  explicit SafeModeTest(size_t servers = 3) : ClusterTest(servers, Quick()) {}
  // A closed file of one chunk, on every server of three.
  uint64_t Write1(const std::string& path, uint32_t replication = 3) {
    const OpenFile file = Create(path, replication);
    auto added = AddChunk(file);
    EXPECT_TRUE(added) << added.error().ToString();
    if (!added) return 0;
    Write(*added, "bytes of " + path);
    proto::CommitSealRequest seal = Seal(file, *added);
    seal.set_close(true);
    EXPECT_TRUE(CommitSeal(seal));
    return added->token().chunk();
  }
  Result<Mode> Ask(proto::SafeModeRequest::Action action = proto::SafeModeRequest::GET) {
    proto::SafeModeRequest r;
    r.set_action(action);
    if (action != proto::SafeModeRequest::GET) Identify(r.mutable_mutation());
    return Call<Mode>(proto::SAFE_MODE, r);
  }
  Mode Get() {
    auto got = Ask();
    EXPECT_TRUE(got) << got.error().ToString();
    return got ? *got : Mode();
  }
  bool EndsWithin(Nanos limit) {
    return world.RunUntil([&] { return Get().mode() == Mode::OFF; }, limit);
  }
  void Stop(size_t i) { server_node(i).Crash(sim::Node::Death::kProcess); }
  void StopAll() {
    for (size_t i = 0; i < disks.size(); ++i) Stop(i);
  }
  Result<proto::DeleteResponse> Delete(const std::string& path) {
    proto::DeleteRequest r;
    Identify(r.mutable_mutation());
    r.set_path(path);
    r.set_skip_trash(true);
    return Call<proto::DeleteResponse>(proto::DELETE, r);
  }
  Result<proto::MkdirResponse> Mkdir(const std::string& path) {
    proto::MkdirRequest r;
    Identify(r.mutable_mutation());
    r.set_path(path);
    r.set_mode(0755);
    r.set_owner("ann");
    r.set_group("staff");
    return Call<proto::MkdirResponse>(proto::MKDIR, r);
  }
  size_t ReplicasOf(uint64_t chunk) const {
    size_t n = 0;
    for (const auto& d : disks) n += d->replicas.count(chunk);
    return n;
  }
};
class SafeModeTest4 : public SafeModeTest {
 protected:
  SafeModeTest4() : SafeModeTest(4) {}
};

TEST_F(SafeModeTest, AClusterWithoutAChunkNeverWaits) {
  EXPECT_EQ(Get().mode(), Mode::OFF);
  EXPECT_EQ(Get().reason(), "off");
  StopAll();
  RestartMaster();
  EXPECT_EQ(Get().mode(), Mode::OFF);
}

TEST_F(SafeModeTest, AHealthyClusterWaitsForItsReportsOnly) {
  Write1("/f");
  RestartMaster();
  EXPECT_EQ(Get().mode(), Mode::STARTING);
  ASSERT_TRUE(AwaitLive(3));
  EXPECT_TRUE(EndsWithin(2s));
}

TEST_F(SafeModeTest, ACountFromBeforeTheReportsIsNoReasonToForceAnExit) {
  Write1("/f");
  RestartMaster();
  for (int i = 0; i < 3000 && Get().mode() == Mode::STARTING; ++i) {
    const auto status = Call<proto::ClusterStatusResponse>(proto::CLUSTER_STATUS, proto::ClusterStatusRequest());
    ASSERT_FALSE(status.value().ShortDebugString().contains("chunks are still missing"));
    world.RunFor(10ms);
  }
  EXPECT_EQ(Get().mode(), Mode::OFF);
}

TEST_F(SafeModeTest, NothingIsDeletedWhileChunksAreMissing) {
  const uint64_t kept = Write1("/kept", 1);
  const uint64_t gone = Write1("/gone");
  size_t holder = 0;
  while (!disk(holder).replicas.contains(kept)) ++holder;
  ASSERT_TRUE(Delete("/gone"));
  Stop(holder);
  RestartMaster();
  world.RunFor(5min);
  Mode state = Get();
  EXPECT_EQ(state.mode(), Mode::STARTING);
  EXPECT_EQ(state.chunks(), 1u);
  EXPECT_EQ(state.reported(), 0u);
  EXPECT_EQ(state.needed(), 1u);
  ASSERT_EQ(state.missing_size(), 1);
  EXPECT_EQ(state.missing(0).chunk(), kept);
  EXPECT_EQ(state.missing(0).path(), "/kept");
  ASSERT_EQ(state.absent_servers_size(), 1);
  EXPECT_EQ(state.absent_servers(0).hop().server(), disk(holder).id.value);
  EXPECT_EQ(state.absent_servers(0).hop().host(), disk(holder).host);
  EXPECT_EQ(state.absent_servers(0).state(), "not registered");
  EXPECT_THAT(state.reason(), HasSubstr("1 chunks are missing, in /kept"));
  EXPECT_THAT(state.reason(), HasSubstr("unavailable chunkservers: " + ToHex(disk(holder).id.value)));
  EXPECT_THAT(Report().state(), HasSubstr("safe mode: starting; 0 of 1 chunks are reported, 1 are needed"));
  // Every replica of the deleted file that a live server had, it has still; reading and changing names goes on.
  EXPECT_GE(ReplicasOf(gone), 2u);
  EXPECT_TRUE(Mkdir("/d"));
  EXPECT_TRUE(GetFile("/kept"));
  StartServer(holder);
  EXPECT_TRUE(EndsWithin(10s));
  EXPECT_TRUE(world.RunUntil([&] { return ReplicasOf(gone) == 0; }, 2min));
  EXPECT_EQ(ReplicasOf(kept), 1u);
}

// Of a chunk with three replicas one is enough, but the others are waited for a while.
TEST_F(SafeModeTest, TheExtensionGivesTheOthersTime) {
  Write1("/f");
  Stop(2);
  RestartMaster();
  ASSERT_TRUE(AwaitLive(2));
  ASSERT_TRUE(world.RunUntil([&] { return Get().extension_left_ms() > 0; }, 10s));
  world.RunFor(25s);
  EXPECT_EQ(Get().mode(), Mode::STARTING);
  EXPECT_THAT(Get().reason(), HasSubstr("it ends in"));
  world.RunFor(10s);
  EXPECT_EQ(Get().mode(), Mode::OFF);
}

TEST_F(SafeModeTest, TheExtensionIsCutShortWhenNothingIsLeftToWaitFor) {
  Write1("/f");
  Stop(2);
  RestartMaster();
  ASSERT_TRUE(world.RunUntil([&] { return Get().extension_left_ms() > 0; }, 30s));
  StartServer(2);
  EXPECT_TRUE(EndsWithin(10s));
}

TEST_F(SafeModeTest, TheExtensionDoesNotRunOutWhileTheChunksAreMissingAgain) {
  Write1("/f");
  for (size_t i = 1; i < 3; ++i) Stop(i);
  RestartMaster();
  ASSERT_TRUE(world.RunUntil([&] { return Get().extension_left_ms() > 0; }, 30s));
  disk(0).report = false;
  Stop(0);
  StartServer(0);
  EXPECT_FALSE(EndsWithin(1min));
  EXPECT_EQ(Get().extension_left_ms(), 0);
  EXPECT_TRUE(world.marks().contains("safe_mode_lost_ground"));
}

TEST_F(SafeModeTest, ThereIsNoExtensionWhenEveryKnownServerHasReported) {
  Write1("/f");
  Stop(2);
  disks[2]->replicas.clear();
  RestartMaster();
  StartServer(2);
  EXPECT_TRUE(EndsWithin(10s));
}

// HDFS-6094, 2815, 5283: what counts, and what must exist.
TEST_F(SafeModeTest, OpenFilesAndGarbageAreNotWaitedForAndEachChunkCountsOnce) {
  Write1("/f");
  Write1("/gone");
  ASSERT_TRUE(Delete("/gone"));
  const OpenFile open = Create("/open");
  ASSERT_TRUE(AddChunk(open));
  for (size_t i = 1; i < 3; ++i) Stop(i);
  RestartMaster();
  ASSERT_TRUE(world.RunUntil([&] { return Get().reported() == 1; }, 30s));
  EXPECT_EQ(Get().chunks(), 1u);
  EXPECT_EQ(Get().missing_count(), 0u);
}

// What a server said in an earlier session it may not have any more.
TEST_F(SafeModeTest, WhoHasNotReportedInItsPresentSessionCountsForNothing) {
  Write1("/lost", 1);
  const uint64_t chunk = Write1("/f", 1);
  size_t holder = 0;
  while (!disk(holder).replicas.contains(chunk)) ++holder;
  for (auto& d : disks) std::erase_if(d->replicas, [&](const auto& r) { return r.first != chunk; });
  RestartMaster();
  ASSERT_TRUE(world.RunUntil([&] { return Get().reported() == 1; }, 30s));
  disk(holder).report = false;
  Stop(holder);
  StartServer(holder);
  EXPECT_TRUE(world.RunUntil([&] { return Get().reported() == 0; }, 20s));
  EXPECT_EQ(Get().mode(), Mode::STARTING);
}

TEST_F(SafeModeTest, AReportIsWaitedForAsLongAsItGetsOn) {
  Write1("/f");
  disk(0).report = false;
  RestartMaster();
  world.RunFor(10s);
  proto::ChunkReportRequest page;
  page.set_server(disk(0).id.value);
  page.set_session(fake(0).session());
  for (; page.page() < 20; page.set_page(page.page() + 1)) {
    ASSERT_TRUE(Call<proto::ChunkReportResponse>(proto::CHUNK_REPORT, page));
    world.RunFor(10s);
  }
  EXPECT_EQ(Get().mode(), Mode::STARTING);
  EXPECT_THAT(Get().reason(), HasSubstr("1 chunkservers are still reporting"));
  world.RunFor(ReportProgress::kPatience);
  EXPECT_EQ(Get().mode(), Mode::OFF);
}

TEST_F(SafeModeTest, LeaveNamesWhatIsMissingAndForceExitEndsIt) {
  const uint64_t chunk = Write1("/f");
  StopAll();
  RestartMaster();
  world.RunFor(1s);
  auto refused = Ask(proto::SafeModeRequest::LEAVE);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Code::kConflict);
  EXPECT_THAT(refused.error().message, HasSubstr(ToHex(chunk)));
  EXPECT_THAT(refused.error().next_step, HasSubstr("force-exit"));
  auto forced = Ask(proto::SafeModeRequest::FORCE_EXIT);
  ASSERT_TRUE(forced) << forced.error().ToString();
  EXPECT_EQ(forced->mode(), Mode::OFF);
  EXPECT_EQ(Get().mode(), Mode::OFF);
}

TEST_F(SafeModeTest, LeaveEndsAStartInWhichNothingIsMissing) {
  Write1("/f");
  Stop(2);
  RestartMaster();
  ASSERT_TRUE(world.RunUntil([&] { return Get().extension_left_ms() > 0; }, 30s));
  auto left = Ask(proto::SafeModeRequest::LEAVE);
  ASSERT_TRUE(left) << left.error().ToString();
  EXPECT_EQ(left->mode(), Mode::OFF);
}

TEST_F(SafeModeTest, AnOperatorsQuietRefusesChangesAlsoOfTheNextMaster) {
  const OpenFile file = Create("/f");
  auto grant = AddChunk(file);
  ASSERT_TRUE(grant);
  Write(*grant, "bytes");
  ASSERT_TRUE(Mkdir("/before"));
  proto::SafeModeRequest enter;
  enter.set_action(proto::SafeModeRequest::ENTER);
  Identify(enter.mutable_mutation());
  auto entered = Call<Mode>(proto::SAFE_MODE, enter);
  ASSERT_TRUE(entered) << entered.error().ToString();
  EXPECT_EQ(entered->mode(), Mode::MANUAL);
  auto again = Call<Mode>(proto::SAFE_MODE, enter);
  ASSERT_TRUE(again);
  EXPECT_EQ(again->SerializeAsString(), entered->SerializeAsString());
  for (int master = 0; master < 2; ++master) {
    auto refused = Mkdir("/d");
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code, Code::kSafeMode);
    EXPECT_THAT(refused.error().next_step, HasSubstr("safemode leave"));
    EXPECT_FALSE(Delete("/before"));
    EXPECT_FALSE(AddChunk(file, 1));
    EXPECT_TRUE(GetFile("/f"));
    if (master == 0) RestartMaster();
    ASSERT_TRUE(AwaitLive(3));
    EXPECT_EQ(Get().mode(), Mode::MANUAL);
  }
  // The end of a running session is no beginning.
  proto::CommitSealRequest seal = Seal(file, *grant);
  seal.set_close(true);
  auto sealed = CommitSeal(seal);
  EXPECT_TRUE(sealed) << sealed.error().ToString();
  auto left = Ask(proto::SafeModeRequest::LEAVE);
  ASSERT_TRUE(left) << left.error().ToString();
  EXPECT_TRUE(EndsWithin(5s));
  EXPECT_TRUE(Mkdir("/d"));
}

// A refusal because of safe mode is not the last word about a mutation.
TEST_F(SafeModeTest, TheSameMutationIsDoneAfterIt) {
  ASSERT_TRUE(Ask(proto::SafeModeRequest::ENTER));
  proto::MkdirRequest r;
  Identify(r.mutable_mutation());
  r.set_path("/d");
  r.set_mode(0755);
  r.set_owner("ann");
  r.set_group("staff");
  ASSERT_FALSE(Call<proto::MkdirResponse>(proto::MKDIR, r));
  proto::SafeModeRequest leave;
  leave.set_action(proto::SafeModeRequest::LEAVE);
  leave.mutable_mutation()->set_client(kWriter + 1);
  leave.mutable_mutation()->set_sequence(1);
  leave.mutable_mutation()->set_first_unacked(1);
  ASSERT_TRUE(Call<Mode>(proto::SAFE_MODE, leave));
  EXPECT_TRUE(Call<proto::MkdirResponse>(proto::MKDIR, r));
}

TEST_F(SafeModeTest, NoRecoveryIsBegunInAnOperatorsQuiet) {
  const OpenFile file = Create("/f");
  ASSERT_TRUE(AddChunk(file));
  ASSERT_TRUE(Ask(proto::SafeModeRequest::ENTER));
  events.clear();
  world.RunFor(30min);  // past the hard limit
  for (const ProtocolEvent& e : events) EXPECT_NE(e.kind, ProtocolEvent::Kind::kRecoveryBegun);
  ASSERT_TRUE(Ask(proto::SafeModeRequest::LEAVE));
  EXPECT_TRUE(world.RunUntil([&] {
    return std::ranges::any_of(events, [](const auto& e) { return e.kind == ProtocolEvent::Kind::kRecoveryBegun; });
  }, 2min));
}

TEST_F(SafeModeTest4, AnOperatorsQuietKeepsReplicasAndQuarantine) {
  const uint64_t chunk = Write1("/f");
  const uint64_t gone = Write1("/gone");
  size_t spare = 0;
  while (disk(spare).replicas.contains(chunk)) ++spare;
  ASSERT_TRUE(Delete("/gone"));
  ASSERT_TRUE(Ask(proto::SafeModeRequest::ENTER));
  disk(spare).quarantine["x"] = {chunk, FakeReplica()};
  proto::QuarantineRequest purge;
  Identify(purge.mutable_mutation());
  purge.set_server(disk(spare).id.value);
  purge.set_action(proto::QuarantineRequest::PURGE);
  purge.set_force(true);
  auto refused = Call<proto::QuarantineResponse>(proto::QUARANTINE, purge);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Code::kSafeMode);
  world.RunFor(3min);
  EXPECT_EQ(ReplicasOf(gone), 3u);
  EXPECT_EQ(disk(spare).quarantine.size(), 1u);
  ASSERT_TRUE(Ask(proto::SafeModeRequest::LEAVE));
  EXPECT_TRUE(world.RunUntil([&] { return ReplicasOf(gone) == 0; }, 3min));
}

// A member that was granted before this master started is no reason to let a copy go.
TEST_F(SafeModeTest4, APurgeCountsOnlyWhatIsReported) {
  const OpenFile file = Create("/f");
  auto grant = AddChunk(file);
  ASSERT_TRUE(grant);
  Write(*grant, "bytes");
  const size_t member = index_of(ServersOf(*grant)[0]);
  size_t spare = 0;
  while (disk(spare).replicas.contains(grant->token().chunk())) ++spare;
  disk(member).report = false;
  RestartMaster();
  ASSERT_TRUE(AwaitLive(4));
  world.RunFor(5s);
  disk(spare).quarantine["x"] = {grant->token().chunk(), FakeReplica()};
  proto::QuarantineRequest purge;
  Identify(purge.mutable_mutation());
  purge.set_server(disk(spare).id.value);
  purge.set_action(proto::QuarantineRequest::PURGE);
  auto purged = Call<proto::QuarantineResponse>(proto::QUARANTINE, purge);
  ASSERT_TRUE(purged) << purged.error().ToString();
  EXPECT_THAT(purged->entries(0).refused(), HasSubstr("fewer than its replication factor"));
  EXPECT_EQ(disk(spare).quarantine.size(), 1u);
}

}  // namespace
}  // namespace picket::test
