// Background work beyond its page and batch sizes: it keeps up, and what must wait delays nothing else.
#include <fmt/format.h>

#include "chunkserver/control/heartbeat.h"
#include "master/writing/files/goal_changes.h"
#include "proto/explain.pb.h"
#include "proto/fsck.pb.h"
#include "proto/quarantine.pb.h"
#include "proto/snapshot.pb.h"
#include "tests/sim/cluster/fence_scene.h"

namespace picket::sim {
namespace {

class Backlog : public FenceScene {
 protected:
  explicit Backlog(size_t servers = 3, MasterOptions options = {}) : FenceScene(servers, 11, std::move(options)) {
    world_.RunFor(2min);  // safe mode is over, and repair runs
  }

  static std::string PathOf(const std::string& dir, size_t i) { return fmt::format("{}/{}", dir, i); }
  void PutFiles(const std::string& dir, size_t count, uint32_t replication) {
    ASSERT_TRUE(Do(fs_->Mkdir(dir, false, 0777)));
    size_t written = 0;
    const auto give = [&](size_t i) -> Result<WholeFile> {
      return WholeFile{PathOf(dir, i), PatternBuffer(1, 0, kBytes), {.replication = replication}};
    };
    me().Spawn(fs_->WriteFiles(count, give, [&](size_t, const auto& status, const auto&) {
      EXPECT_TRUE(status) << status.error().ToString();
      ++written;
    }));
    ASSERT_TRUE(world_.RunUntil([&] { return written == count; }, 10min));
  }
  // With one replica, on that server.
  void PutFilesOn(size_t only, const std::string& dir, size_t count) {
    SetFull(true);
    server(only).disk().faults.full = false;
    world_.RunFor(5min);  // reservations on other servers have expired
    PutFiles(dir, count, 1);
    SetFull(false);
  }
  void SetFull(bool full) {
    for (Node* node : cluster_.servers()) node->disk().faults.full = full;
    world_.RunFor(4s);
  }
  void Copy(const std::string& from, const std::string& to) { ASSERT_TRUE(Do(fs_->Reflink({from, to, {}})).value()); }
  void Delete(const std::string& path) { ASSERT_TRUE(Do(fs_->Remove(path, true, /*skip_trash=*/true))); }
  int Replicas(const std::string& path) { return Chunk(0, path).replicas_size(); }
  proto::QuarantineResponse Quarantined(size_t i, proto::QuarantineRequest request = {}) {
    request.set_server(cluster_.server_id(i).value);
    return Do(fs_->admin().Quarantine(request)).value();
  }
  // Virtual time until `done`, which is asked every `step`.
  Nanos TimeUntil(const std::function<bool()>& done, Nanos step = 1s) {
    const Nanos begun = world_.now();
    for (int i = 0; !done(); ++i) {
      if (i == 200) return Nanos::max();
      world_.RunFor(step);
    }
    return world_.now() - begun;
  }

  static constexpr size_t kBytes = 10;
};

TEST_F(Backlog, CopiesThatAllGetALowerFactorFreeFullDisks) {
  PutFiles("/d", 2, 3);
  Copy("/d/0", "/deleted");
  Delete("/deleted");
  const size_t copies = GoalChanges::kMaxFilesPerStep + 2;
  for (size_t i = 2; i < copies; ++i) Copy("/d/1", PathOf("/d", i));
  SetFull(true);
  for (size_t i = 0; i < copies; ++i) SetGoal(1, PathOf("/d", i));
  EXPECT_LT(TimeUntil([&] { return Replicas("/d/0") == 1 && Replicas("/d/1") == 1; }, 5s), 5min);
  for (size_t i = 0; i < copies; ++i) ExpectFile(kBytes, PathOf("/d", i));
}

TEST_F(Backlog, ASharedChunkKeepsTheHighestFactorOfItsFiles) {
  PutFiles("/d", 1, 3);
  Copy("/d/0", "/copy");
  SetFull(true);
  SetGoal(1, "/copy");
  world_.RunFor(4min);
  ASSERT_EQ(Replicas("/d/0"), 3);
  const auto explained = Do(fs_->admin().Explain("/copy")).value();
  ASSERT_EQ(explained.reasons_size(), 2);
  EXPECT_TRUE(explained.reasons(1).contains("shared with copies"));
  Reboot(master());
  SetGoal(2, "/d/0");
  world_.RunFor(6min);
  EXPECT_EQ(Replicas("/d/0"), 2);
  Delete("/d/0");
  world_.RunFor(4min);
  EXPECT_EQ(Replicas("/copy"), 1);
  EXPECT_EQ(Do(fs_->admin().Explain("/copy"))->reasons_size(), 0);
  ExpectFile(kBytes, "/copy");
}

TEST_F(Backlog, ACopyOnAFullServerGetsMoreReplicasElsewhere) {
  PutFilesOn(0, "/d", 1);
  Copy("/d/0", "/copy");
  server(0).disk().faults.full = true;
  SetGoal(2, "/copy");
  EXPECT_LT(TimeUntil([&] { return Replicas("/copy") == 2; }), 1min);
  ExpectFile(kBytes, "/copy");
}

TEST_F(Backlog, CopiesThatWaitForTheirServerDelayNoOtherFactor) {
  PutFilesOn(0, "/d", 1);
  const size_t copies = GoalChanges::kMaxFilesPerStep + 5;
  for (size_t i = 1; i <= copies; ++i) Copy("/d/0", PathOf("/d", i));
  PutFilesOn(1, "/other", 1);
  cluster_.Stop(server(0));
  for (size_t i = 1; i <= copies; ++i) SetGoal(2, PathOf("/d", i));
  proto::FsckRequest fsck;
  fsck.set_path("/d");
  EXPECT_EQ(Do(fs_->admin().Fsck(fsck))->totals().files(proto::Health::UNDER_GOAL), copies);
  world_.RunFor(20s);
  SetGoal(2, "/other/0");
  ASSERT_LT(TimeUntil([&] { return Replicas("/other/0") == 2; }), 5s);
  cluster_.Boot(&server(0));
  EXPECT_LT(TimeUntil([&] { return Do(fs_->admin().Fsck(fsck))->files().empty(); }, 10s), 2min);
}

TEST_F(Backlog, AServerThatDeletesNothingDelaysNoOther) {
  PutFiles("/d", 600, 3);
  world_.RunFor(4s);
  LoseRequests(proto::DELETE_REPLICA, "s0", SIZE_MAX);
  Delete("/d");
  world_.RunFor(8s);
  EXPECT_EQ(Quarantined(1).entries_size(), 600);
}

class LongQuarantine : public Backlog {
 protected:
  LongQuarantine() : Backlog(1) {}
};

TEST_F(LongQuarantine, IsListedAndSearchedBeyond20000Entries) {
  constexpr int kFiles = 20'100;
  PutFiles("/d", kFiles, 1);
  proto::FsckRequest find;
  find.add_find(Chunk(0, PathOf("/d", kFiles - 1)).chunk());
  Delete("/d");
  ASSERT_LT(TimeUntil([&] { return Quarantined(0).entries_size() == kFiles; }, 30s), Nanos::max());
  const auto found = Do(fs_->admin().Fsck(find)).value();
  EXPECT_EQ(found.set_aside_size(), 1);
  EXPECT_EQ(found.not_searched(), 0U);
}

class RepairBacklog : public Backlog {
 protected:
  RepairBacklog() : Backlog(4) {}
};

TEST_F(RepairBacklog, ChunksThatWaitForABusySourceDelayNoOtherRepair) {
  PutFilesOn(0, "/d", 700);
  PutFilesOn(1, "/other", 1);
  server(0).disk().faults.full = true;
  world_.RunFor(4s);
  server(0).disk().faults.extra_latency = 3s;
  for (size_t i = 0; i < 700; ++i) SetGoal(2, PathOf("/d", i));
  world_.RunFor(3s);
  SetGoal(2, "/other/0");
  EXPECT_LT(TimeUntil([&] { return Replicas("/other/0") == 2; }), 5s);
}

TEST_F(Backlog, ManyOpenFilesDelayNoFactorAndNoSnapshot) {
  ASSERT_TRUE(Do(fs_->Mkdir("/d", false, 0777)));
  std::vector<std::unique_ptr<FileWriter>> writers;
  for (size_t i = 0; i < 260; ++i) {  // more than a page of sessions
    OpenFile(kBytes, 1, PathOf("/d", i));
    writers.push_back(std::move(writer_));
    SetGoal(2, PathOf("/d", i));
  }
  PutFiles("/other", 1, 1);
  SetGoal(3, "/other/0");
  EXPECT_LT(TimeUntil([&] { return Replicas("/other/0") == 3; }), 5s);
  proto::SnapshotRequest snapshot;
  snapshot.set_action(proto::SnapshotRequest::CREATE);
  snapshot.set_path("/d");
  snapshot.set_name("s");
  ASSERT_TRUE(Do(fs_->Snapshot(snapshot)));
  ExpectFile(kBytes, "/d/.snapshot/s/259");
}

TEST_F(Backlog, SmallFilesArePackedAgainAfterNoSpace) {
  PutFiles("/before", 1, 3);
  server(0).disk().faults.full_overwrites = true;
  PutFiles("/during", 1, 3);
  server(0).disk().faults.full_overwrites = false;
  world_.RunFor(5min);
  PutFiles("/after", 1, 3);
  ASSERT_EQ(Replicas("/after/0"), 3);
  EXPECT_FALSE(server(0).disk().Exists(FileOf(ChunkId(Chunk(0, "/after/0").chunk()), "meta")));
}

// One chunkserver with the syncs of a rotating disk.
class SlowDiskBacklog : public Backlog {
 protected:
  SlowDiskBacklog() : Backlog(1, QuickKeys()) {
    world_.mutable_config().sync_latency_min = world_.mutable_config().sync_latency_max = 20ms;
    AlterRequests<proto::HeartbeatRequest>(proto::HEARTBEAT, [this](const proto::HeartbeatRequest& beat, Message&) {
      longest_gap_ = std::max(longest_gap_, world_.now() - std::exchange(last_beat_, world_.now()));
      if (!beat.tombstones().empty() && !tombstones_offered_) tombstones_offered_ = world_.now();
      purge_offered_ = purge_offered_ || !beat.expired_quarantine().empty();
    });
  }
  static MasterOptions QuickKeys() {
    MasterOptions options;
    options.token_key_rotation = 2min;
    return options;
  }

  Nanos last_beat_ = world_.now();
  Nanos longest_gap_{};
  std::optional<Nanos> tombstones_offered_;
  bool purge_offered_ = false;
};

TEST_F(SlowDiskBacklog, PurgesAndTombstonesKeepUpWithClients) {
  constexpr size_t kFiles = cs::Heartbeat::kMaxChanges + 100;
  const Nanos begun = world_.now();
  PutFiles("/d", kFiles, 1);
  const Nanos writing = world_.now() - begun;
  const ChunkId last(Chunk(0, PathOf("/d", kFiles - 1)).chunk());
  world_.RunFor(4s);
  proto::FsckRequest find;
  find.add_find(last.value);
  Delete("/d");
  const Nanos deleting = TimeUntil([&] { return Do(fs_->admin().Fsck(find))->set_aside_size() == 1; }, 100ms);
  ASSERT_LT(deleting, 6s);
  world_.RunFor(4s);
  ASSERT_EQ(Quarantined(0).entries_size(), kFiles);

  server(0).disk().faults.full = true;
  ASSERT_TRUE(world_.RunUntil([&] { return purge_offered_; }, 4s));
  world_.RunFor(writing + deleting);
  EXPECT_EQ(Quarantined(0).entries_size(), 0);
  server(0).disk().faults.full = false;

  ASSERT_TRUE(world_.RunUntil([&] { return tombstones_offered_.has_value(); }, 1h));
  world_.RunFor(cs::Tombstones::kOrdersEnd - 2s);
  EXPECT_EQ(cluster_.ReplicasOf(0).size(), kFiles);
  world_.RunFor(2s + MasterOptions().heartbeat + writing + deleting);
  EXPECT_EQ(cluster_.ReplicasOf(0).size(), 0U);
  EXPECT_LT(longest_gap_, 3300ms);
  RecordProperty("writing_ms", static_cast<int>(writing / 1ms));
  RecordProperty("deleting_ms", static_cast<int>(deleting / 1ms));
}

TEST_F(SlowDiskBacklog, HeartbeatsWaitOnlyForADiskThatHangs) {
  server(0).disk().faults.extra_latency = 8s;
  world_.RunFor(1min);
  EXPECT_LT(longest_gap_, 3300ms);
  server(0).disk().faults.extra_latency = 1h;
  world_.RunFor(1min);
  EXPECT_GT(world_.now() - last_beat_, 30s);
}

TEST_F(SlowDiskBacklog, ConsentToAPurgeExpires) {
  PutFiles("/d", 200, 1);
  Delete("/d");
  world_.RunFor(10s);
  server(0).disk().faults.full = true;
  ASSERT_TRUE(world_.RunUntil([&] { return purge_offered_; }, 4s));
  server(0).disk().faults.extra_latency = 200ms;
  AlterAnswers<proto::HeartbeatResponse>(proto::HEARTBEAT, [first = true](auto& answer, Message&) mutable {
    if (!std::exchange(first, false)) answer.clear_purge_quarantine();
  });
  world_.RunFor(3min);
  const int left = Quarantined(0).entries_size();
  EXPECT_GT(left, 100);
  EXPECT_LT(left, 200);
}

}  // namespace
}  // namespace picket::sim
