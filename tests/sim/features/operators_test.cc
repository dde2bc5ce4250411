// What operators do with a whole cluster, and what keeps them from losing something by it: servers out of service, safe
// mode, disks, and files that are given up.
#include <gmock/gmock.h>

#include "chunkserver/chunkserver.h"
#include "proto/disks.pb.h"
#include "proto/fsck.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;
using Admin = proto::ServerAdminRequest;

class Operators : public Scene {
 protected:
  explicit Operators(size_t servers = 5) : Scene(servers) {}

  std::string Id(size_t i) const { return ToString(cluster_.server_id(i)); }
  Result<proto::ServerAdminResponse::State> Ask(Admin::Action action, const std::string& server,
                                                Nanos maintenance = Nanos(0)) {
    Admin request;
    request.set_action(action);
    request.set_server(server);
    request.set_maintenance_ms(static_cast<uint64_t>(maintenance / 1ms));
    auto answer = Do(fs_->admin().ServerAdmin(request));
    if (!answer) return Fail(answer.error());
    return answer->servers(0);
  }
  bool MayStop(size_t i, Nanos limit = 5min) {
    const Nanos end = world_.now() + limit;
    for (; world_.now() < end; world_.RunFor(1s)) {
      auto state = Ask(Admin::SHOW, Id(i));
      if (state && state->may_stop()) return true;
    }
    return false;
  }
  // A file with one chunk; the servers that have it.
  std::vector<size_t> Put(const std::string& path, uint32_t replication, bool close = true) {
    CreateFileOptions options;
    options.replication = replication;
    Create(options, path);
    WriteAndFlush(0, 1000);
    if (close) EXPECT_TRUE(Close());
    const Set set = SetOf(Chunk(0, path));
    std::vector<size_t> holders = set.others;
    if (close) {
      holders.clear();
      const proto::ChunkLocation chunk = Chunk(0, path);
      for (size_t i = 0; i < cluster_.servers().size(); ++i) {
        if (Counted(chunk, i)) holders.push_back(i);
      }
    } else {
      holders.insert(holders.begin(), set.primary);
    }
    return holders;
  }
  Result<proto::SafeModeResponse> SafeMode(proto::SafeModeRequest::Action action) {
    proto::SafeModeRequest request;
    request.set_action(action);
    return Do(fs_->admin().SafeMode(request));
  }
  // Whose bytes are gone for good, with its disk.
  Code GiveUp(const std::string& path) {
    proto::FsckRequest request;
    request.set_path(path);
    request.mutable_give_up()->set_inode(Do(fs_->Stat(path))->inode());
    request.mutable_give_up()->set_chunk(Chunk(0, path).chunk());
    return CodeOf(Do(fs_->admin().Fsck(request)));
  }
};

// May it stop, then everything is elsewhere; and until it is taken in again nothing new comes there.
TEST_F(Operators, AServerThatLeavesIsNotMissed) {
  const std::vector<size_t> holders = Put("/sealed", 3);
  const size_t victim = holders[0];
  ASSERT_TRUE(Ask(Admin::DECOMMISSION, Id(victim)));
  ASSERT_TRUE(MayStop(victim));
  size_t elsewhere = 0;
  const proto::ChunkLocation chunk = Chunk(0, "/sealed");
  for (size_t i = 0; i < 5; ++i) elsewhere += i != victim && Counted(chunk, i) ? 1 : 0;
  EXPECT_EQ(elsewhere, 3u);
  EXPECT_TRUE(std::ranges::any_of(chunk.replicas(), [&](const auto& r) {
    return r.hop().server() == cluster_.server_id(victim).value && r.last_choice();
  }));
  for (int i = 0; i < 4; ++i) {
    const std::string path = "/new" + std::to_string(i);
    for (size_t holder : Put(path, 3)) EXPECT_NE(holder, victim) << path;
  }
}

// The primary of a file that is being written leaves: the writer goes on without it.
TEST_F(Operators, AServerThatLeavesAnOpenChunk) {
  const size_t victim = Put("/f", 3, false)[0];
  AlterAnswers<proto::AdvanceVersionResponse>(proto::ADVANCE_VERSION, [](auto&, Message& answer) { answer.PutOff(); });
  ASSERT_TRUE(Ask(Admin::DECOMMISSION, Id(victim)));
  EXPECT_FALSE(MayStop(victim, 20s)) << "there is no set without it yet";
  NothingIsLostAnyMore();
  ASSERT_TRUE(MayStop(victim));
  EXPECT_TRUE(world_.marks().contains("open_chunk_moved") && world_.marks().contains("server_let_go"));
  EXPECT_FALSE(Counted(Chunk(), victim));
  Away(victim, 1h);
  WriteAndFlush(1000, 500);
  ASSERT_TRUE(Close());
  ExpectFile(1500);
}

TEST_F(Operators, AServerLeavesTheChunkOfAWriterThatNeverPauses) {
  constexpr size_t kRecord = 100;
  size_t size = kMaxFramePayload + kRecord;
  Create({.replication = 3, .chunk_size = 8 << 20});
  WriteAndFlush(0, size);
  const size_t victim = SetOf(Chunk()).others.at(0);
  world_.mutable_config().latency_min = world_.mutable_config().latency_max = 10ms;
  ASSERT_TRUE(Ask(Admin::DECOMMISSION, Id(victim)));
  for (const Nanos end = world_.now() + 40s; world_.now() < end; size += kRecord) WriteAndFlush(size, kRecord);
  EXPECT_FALSE(Counted(Chunk(), victim));
  EXPECT_EQ(SetOf(Chunk()).others.size(), 2U);
  ASSERT_TRUE(Close());
  ExpectFile(size);
}

// It has not reported since it was started, and may have what nobody else has.
TEST_F(Operators, AServerThatIsAwayMayBeNeeded) {
  const size_t holder = Put("/f", 1)[0];
  Away(holder, 1h);
  world_.RunFor(90s);
  master().Crash(Node::Death::kProcess);
  world_.RunFor(20s);
  ASSERT_TRUE(Ask(Admin::DECOMMISSION, Id(holder)));
  EXPECT_FALSE(MayStop(holder, 20s));
}

// A disk that takes nothing, and one that is very slow: new chunks go elsewhere, without trying it each time.
TEST_F(Operators, ServersOfNoUseAreNotAsked) {
  const auto asked = [&](const std::string& prefix) {
    Capture(proto::CREATE_REPLICA);
    for (int i = 0; i < 30; ++i) Put(prefix + std::to_string(i), 3);
    return std::ranges::count(TakeCaptured(proto::CREATE_REPLICA), server(0).name(), &Captured::to);
  };
  server(0).disk().faults.fail_writes = true;
  EXPECT_LE(asked("/broken"), 2);
  server(0).disk().faults.fail_writes = false;
  server(0).Crash(Node::Death::kProcess);
  world_.RunFor(2min);
  server(0).disk().faults.extra_latency = 400ms;
  EXPECT_LE(asked("/slow"), 2);
}

TEST_F(Operators, AServerThatLeavesIsOfferedNoChunk) {
  ASSERT_TRUE(Ask(Admin::DECOMMISSION, Id(0)));
  Capture(proto::CREATE_REPLICA);
  ClosedFile(1000, 5);
  EXPECT_FALSE(Arrives(proto::CREATE_REPLICA, 1s, server(0).name()));
}

TEST_F(Operators, AServerThatLeavesWhileAChunkIsMadeThereGetsNoBytes) {
  Create({.replication = 1});
  Capture(proto::WRITE_PACKET);
  BeginFlush(0, 1000);
  ASSERT_TRUE(Arrives(proto::CREATE_REPLICA, 1s));
  const size_t victim = IndexOf(TakeCaptured(proto::CREATE_REPLICA).at(0).to);
  server(victim).Pause();
  ASSERT_TRUE(Ask(Admin::DECOMMISSION, Id(victim)));
  server(victim).Resume();
  AwaitFlush();
  EXPECT_FALSE(Arrives(proto::WRITE_PACKET, 1s, server(victim).name()));
}

// A new master does not know what the server in maintenance has. That it may have the chunk lets nobody go.
TEST_F(Operators, AServerLeavesWhileAnotherIsInMaintenance) {
  ASSERT_TRUE(Ask(Admin::MAINTAIN, Id(0), 1h));
  Away(0, 1h);
  const size_t victim = Put("/f", 3)[0];
  master().Restart();
  world_.RunFor(20s);
  ASSERT_TRUE(Ask(Admin::DECOMMISSION, Id(victim)));
  EXPECT_TRUE(MayStop(victim));
}

TEST_F(Operators, AServerInServiceIsNotForgottenByAMasterThatNeverSawIt) {
  world_.RunFor(10s);
  Away(0, 1h);
  master().Restart();
  world_.RunFor(2min);
  EXPECT_EQ(CodeOf(Ask(Admin::FORGET, Id(0))), Code::kConflict);
}

// A machine gets a new disk, and so a new id. The master has seen neither since its start.
TEST_F(Operators, AnAddressMeansTheServerThatWasNotLetGo) {
  const size_t old = std::ranges::min({0uz, 1uz, 2uz, 3uz, 4uz}, {}, [&](size_t i) { return cluster_.server_id(i); });
  Node& machine = server(old);
  ASSERT_TRUE(Ask(Admin::DECOMMISSION, Id(old)));
  ASSERT_TRUE(MayStop(old));
  world_.RunFor(10s);
  machine.Crash(Node::Death::kProcess);
  ServerId id;
  for (int i = 0; i < 100 && id < cluster_.server_id(old); ++i) {  // so that the old one is found first
    machine.disk().Wipe();
    id = RunTask(world_, machine, InitChunkserver(&machine, "/picket", cluster_.secret()))->value();
    machine.Crash(Node::Death::kProcess);
  }
  world_.RunFor(20s);
  Away(old, 1h);
  master().Restart();
  EXPECT_EQ(Ask(Admin::SHOW, Endpoint(machine.host(), Cluster::kChunkserverPort).ToString())->hop().server(), id.value);
}

TEST_F(Operators, AStartDoesNotCountWhatAServerHadBeforeItRestarted) {
  Away(Put("/missing", 1)[0], 1h);
  const size_t holder = Put("/f", 1)[0];
  master().Restart();
  world_.RunFor(20s);
  ASSERT_EQ(SafeMode(proto::SafeModeRequest::GET)->reported(), 1u);
  WithholdReports(holder);
  server(holder).Restart();
  world_.RunFor(20s);
  EXPECT_EQ(SafeMode(proto::SafeModeRequest::GET)->reported(), 0u);
}

TEST_F(Operators, TheLastServersStay) {
  for (size_t i = 0; i < 3; ++i) ASSERT_TRUE(Ask(Admin::DECOMMISSION, Id(i)));
  EXPECT_EQ(CodeOf(Ask(Admin::DECOMMISSION, Id(3))), Code::kConflict);
  EXPECT_EQ(CodeOf(Ask(Admin::MAINTAIN, Id(4), 1min)), Code::kConflict);
}

TEST_F(Operators, NothingChangesInSafeMode) {
  Put("/f", 3);
  writer_.reset();
  ASSERT_TRUE(SafeMode(proto::SafeModeRequest::ENTER));
  EXPECT_EQ(CodeOf(Do(fs_->Mkdir("/d", false, 0755))), Code::kSafeMode);
  EXPECT_EQ(GiveUp("/f"), Code::kSafeMode);
  ASSERT_TRUE(SafeMode(proto::SafeModeRequest::LEAVE));
  EXPECT_EQ(CodeOf(Do(fs_->Mkdir("/d", false, 0755))), Code::kOk);
}

// The writer is gone for longer than the hard limit, and the master lets it be, the next one too.
TEST_F(Operators, NothingIsRecoveredInSafeMode) {
  CreateFileOptions options;
  options.session.limits.set_soft_ms(2000);
  options.session.limits.set_hard_ms(10'000);
  Create(options);
  WriteAndFlush(0, 1000);
  ASSERT_TRUE(SafeMode(proto::SafeModeRequest::ENTER));
  writer_.reset();
  master().Crash(Node::Death::kProcess);
  world_.RunFor(1min);
  EXPECT_TRUE(world_.marks().contains("safe_mode_manual_loaded"));
  EXPECT_TRUE(Do(fs_->Stat("/f"))->open());
  ASSERT_TRUE(SafeMode(proto::SafeModeRequest::LEAVE));
  world_.RunFor(1min);
  EXPECT_FALSE(Do(fs_->Stat("/f"))->open());
}

// The master starts while the only holder of a chunk is away. It waits, deletes nothing, and gives up nothing.
TEST_F(Operators, AStartWaitsForEveryChunk) {
  const size_t holder = Put("/one", 1)[0];
  Put("/gone", 3);
  const ChunkId gone(Chunk(0, "/gone").chunk());
  Away(holder, 10min);
  ASSERT_TRUE(Do(fs_->Remove("/gone", false, true)));
  master().Crash(Node::Death::kProcess);
  world_.RunFor(3min);
  auto state = SafeMode(proto::SafeModeRequest::GET);
  ASSERT_TRUE(state) << state.error().ToString();
  EXPECT_EQ(state->mode(), proto::SafeModeResponse::STARTING);
  EXPECT_EQ(state->missing_count(), 1u);
  EXPECT_EQ(CodeOf(SafeMode(proto::SafeModeRequest::LEAVE)), Code::kConflict);
  EXPECT_EQ(GiveUp("/one"), Code::kSafeMode);
  size_t still_there = 0;
  for (size_t i = 0; i < 5; ++i) still_there += i != holder && !Bytes(i, gone).empty() ? 1 : 0;
  EXPECT_GE(still_there, 2u);
  EXPECT_TRUE(world_.marks().contains("safe_mode_refused_delete"));
  world_.RunFor(12min);
  EXPECT_EQ(SafeMode(proto::SafeModeRequest::GET)->mode(), proto::SafeModeResponse::OFF);
  ExpectFile(1000, "/one");
}

// Every chunk is there, but one holder of it is late: it gets some time, in which nothing is copied or deleted.
TEST_F(Operators, AStartGivesLateServersTime) {
  Away(Put("/f", 3)[0], 5min);
  master().Crash(Node::Death::kProcess);
  world_.RunFor(20s);
  EXPECT_EQ(SafeMode(proto::SafeModeRequest::GET)->mode(), proto::SafeModeResponse::STARTING);
  world_.RunFor(1min);
  EXPECT_EQ(SafeMode(proto::SafeModeRequest::GET)->mode(), proto::SafeModeResponse::OFF);
}

// What was being written may be there or not.
TEST_F(Operators, AStartWaitsForNoOpenChunk) {
  const size_t holder = Put("/f", 1, false)[0];
  writer_.reset();
  Away(holder, 10min);
  master().Crash(Node::Death::kProcess);
  world_.RunFor(90s);
  EXPECT_EQ(SafeMode(proto::SafeModeRequest::GET)->mode(), proto::SafeModeResponse::OFF);
}

TEST_F(Operators, OnlyWhatIsLostIsGivenUp) {
  const size_t holder = Put("/f", 1)[0];
  EXPECT_EQ(GiveUp("/f"), Code::kConflict) << "it is well";
  Away(holder, 2min);
  world_.RunFor(90s);
  EXPECT_EQ(GiveUp("/f"), Code::kConflict) << "it may come back";
  world_.RunFor(2min);
  ExpectFile(1000);
}

// Only a server that nothing needs and that is gone is forgotten, and none while something may be on it.
TEST_F(Operators, WhoMayComeBackIsNotForgotten) {
  const size_t holder = Put("/one", 1)[0];
  const size_t victim = (holder + 1) % 5;
  const auto forget = [&] { return CodeOf(Ask(Admin::FORGET, Id(victim))); };
  ASSERT_TRUE(Ask(Admin::DECOMMISSION, Id(victim)));
  ASSERT_TRUE(MayStop(victim));
  EXPECT_EQ(forget(), Code::kConflict) << "it is here";
  ASSERT_TRUE(Ask(Admin::RECOMMISSION, Id(victim)));
  Away(victim, 1h);
  world_.RunFor(90s);
  EXPECT_EQ(forget(), Code::kConflict) << "it is in service";
  ASSERT_TRUE(Ask(Admin::DECOMMISSION, Id(victim)));
  ASSERT_TRUE(MayStop(victim));
  Away(holder, 3min);
  world_.RunFor(90s);
  EXPECT_EQ(forget(), Code::kConflict) << "a chunk is missing";
  ASSERT_TRUE(world_.RunUntil([&] { return server(holder).alive(); }, 5min));
  world_.RunFor(10s);
  EXPECT_EQ(forget(), Code::kOk);
  ExpectFile(1000, "/one");
}

TEST_F(Operators, ADiskWithTheOnlyReplicaStays) {
  const size_t holder = Put("/f", 1)[0];
  DiskCommand request{.server = cluster_.server_id(holder).value};
  auto disks = Do(fs_->admin().Disks(request));
  ASSERT_TRUE(disks) << disks.error().ToString();
  ASSERT_EQ(disks->disks_size(), 1);
  request.action = DiskCommand::Action::kRemove;
  request.path = disks->disks(0).path();
  auto refused = Do(fs_->admin().Disks(request));
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, HasSubstr("/f"));
}

}  // namespace
}  // namespace picket::sim
