// Power that is lost at the worst moment: of the master when its answer, or its order, has just arrived, and of all
// chunkservers at each change of their disks in turn.
#include "chunkserver/replica/replica_file.h"
#include "client/core/write/random_writer.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class MasterPower : public Scene {
 protected:
  // Syncs take long, and others wait for one too: what does not wait for its own is seen.
  void SetUp() override {
    world_.mutable_config().sync_latency_min = 50ms;
    world_.mutable_config().sync_latency_max = 60ms;
    world_.mutable_config().sector_survival = 0;
    world_.mutable_config().writeback_chance = 0;
    FileSystemOptions options;
    options.master = cluster_.master_endpoint();
    other_ = std::make_unique<FileSystem>(other_node_, options);
    other_node_.Start();
    for (int i = 0; i < 4; ++i) other_node_.Spawn(KeepChanging(other_.get(), "/other" + std::to_string(i)));
    world_.RunFor(1s);
  }
  void TearDown() override {
    other_node_.Crash(Node::Death::kProcess);
    other_.reset();
  }
  // As soon as the next such message of the master's is there.
  void LosePowerAt(std::function<bool(const Node& to, const proto::RpcHeader&)> is_it) {
    world_.AddFrameObserver([this, is_it, done = false](Node& from, Node& to, const Frame& frame) mutable {
      proto::RpcHeader header;
      if (done || &from != &master() || !header.ParseFromString(frame.header) || !is_it(to, header)) return;
      done = true;
      world_.After(Nanos(0), [this] { master().Crash(Node::Death::kPower); });
    });
  }

 private:
  static Task<> KeepChanging(FileSystem* fs, std::string path) {
    (void)co_await fs->Mkdir(path, false, 0755);
    for (uint32_t n = 0; n < 1000; ++n) (void)co_await fs->SetMode(path, n % 512);
  }
  Node& other_node_ = world_.AddNode("other");
  std::unique_ptr<FileSystem> other_;
};

TEST_F(MasterPower, WhatIsAnsweredIsOnTheDisk) {
  LosePowerAt([this](const Node& to, const proto::RpcHeader& header) { return header.response() && &to == &me(); });
  ASSERT_TRUE(Do(fs_->Mkdir("/d", false, 0755)));
  world_.RunFor(10s);
  EXPECT_TRUE(Do(fs_->Stat("/d")));
}

// A version that a replica has heard of is known to the next master too: else the replica would be of another history.
TEST_F(MasterPower, ANumberIsKeptBeforeItIsSent) {
  Create();
  WriteAndFlush(0, 1000);
  LosePowerAt([](const Node&, const proto::RpcHeader& header) {
    return !header.response() && header.method() == proto::ADVANCE_VERSION;
  });
  BreakConnections(me());
  WriteAndFlush(1000, 500);
  ASSERT_TRUE(Close());
  ExpectFile(1500);
}

// One life of a file, while every chunkserver loses its power at the `at`th change of its disk from now on.
class FileLife : public Scene {
 public:
  void Run(uint64_t at) {
    world_.mutable_config().sector_survival = 0;
    world_.mutable_config().writeback_chance = 0;
    for (Node* server : cluster_.servers()) server->disk().faults.lose_power_at = at;
    const bool went_well = Live();
    for (Node* server : cluster_.servers()) server->disk().faults.lose_power_at.reset();
    EXPECT_TRUE(world_.RunUntil([&] { return cluster_.AllRegistered(); }, 2min));
    writer_.reset();
    if (!went_well && !Do(fs_->RecoverLease("/f", true))) world_.RunFor(1min);
    auto reader = Do(fs_->Open("/f"));
    if (synced_.empty()) return;
    ASSERT_TRUE(reader) << reader.error().ToString();
    auto bytes = Do((*reader)->ReadAt(0, 1 << 20));
    ASSERT_TRUE(bytes) << bytes.error().ToString();
    // What was synced last, but for places that were being replaced.
    ASSERT_GE(bytes->size(), synced_.size());
    const std::string read(bytes->view().substr(0, synced_.size()));
    EXPECT_TRUE(read == synced_ || read == Patched()) << "synced: " << synced_.size();
  }

 private:
  void TestBody() override {}
  std::string Patched() const {
    std::string patched = synced_;
    return patched.size() < 200 ? patched : patched.replace(100, 8, "replaced");
  }
  // Appended, synced, sealed; opened again, replaced in the middle, and sealed again. False: the faults ended it.
  bool Live() {
    CreateFileOptions options;
    options.chunk_size = 1 << 20;
    auto writer = Do(fs_->Create("/f", options));
    if (!writer) return false;
    const std::string bytes(PatternBuffer(1, 0, 150'000).view());
    for (size_t end : {70'000, 150'000}) {
      const std::string_view next = std::string_view(bytes).substr(written_, end - written_);
      if (!Do((*writer)->Write(Buffer::Copy(next))) || !Do((*writer)->Sync())) return false;
      written_ = end;
      synced_ = bytes.substr(0, end);
    }
    if (!Do((*writer)->Close())) return false;
    auto random = Do(fs_->OpenForWrite("/f", {}));
    if (!random || !Do((*random)->WriteAt(100, Buffer::Copy("replaced"))) || !Do((*random)->Sync())) return false;
    synced_ = Patched();
    return Do((*random)->Close()).has_value();
  }

  size_t written_ = 0;
  std::string synced_;  // the content at the last sync
};

TEST(PowerCut, AtEveryChangeOfTheDisks) {
  for (uint64_t at = 1; at <= 60 && !testing::Test::HasFailure(); ++at) {
    SCOPED_TRACE(at);
    FileLife().Run(at);
  }
}

// A writer that syncs every few bytes, then many, while its only chunkserver loses its power at the `at`th change of its disk.
class SmallSyncs : public Scene {
 public:
  explicit SmallSyncs(uint64_t seed) : Scene(1, seed) {}
  // `before`: so many syncs of `size` bytes.
  void Run(size_t before, size_t size, uint64_t at) {
    world_.mutable_config().sector_survival = 0.5;
    world_.mutable_config().writeback_chance = 0;
    CreateFileOptions options;
    options.replication = 1;
    Create(options);
    for (size_t i = 0; i < before; ++i) ASSERT_TRUE(Sync(size));
    server(0).disk().faults.lose_power_at = at;
    if (Sync(3000) && Sync(120'000)) server(0).Crash(Node::Death::kPower);
    server(0).disk().faults.lose_power_at.reset();
    writer_.reset();
    world_.RunFor(10s);
    Recover();
    EXPECT_GE(ReadableBytes(), synced_);
    // The first two changes are those of the append.
    if (before > cs::RedoLog::kMaxTailRecords && at > 2) EXPECT_TRUE(world_.marks().contains("tail_renewed"));
  }
  bool Replayed() { return world_.marks().contains("tail_replayed"); }

 private:
  void TestBody() override {}
  bool Sync(size_t size) {
    Write(synced_, size);
    if (!Do(writer_->Sync())) return false;
    synced_ += size;
    return true;
  }
  size_t synced_ = 0;
};

TEST(PowerCut, WhileSmallSyncsAreInTheRedoFile) {
  for (uint64_t seed = 0; seed < 48 && !testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    SmallSyncs(seed).Run(12, 3000, 1 + seed / 4);
  }
}

TEST(PowerCut, SmallSyncsComeBackFromTheRedoFile) {
  SmallSyncs scene(1);
  scene.Run(10, 3000, 1);
  EXPECT_TRUE(scene.Replayed());
}

TEST(PowerCut, WhileSmallSyncsBeginTheirRedoFileAgain) {
  for (uint64_t seed = 0; seed < 10 && !testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    SmallSyncs(seed).Run(cs::ReplicaFile::kSmallSyncsForTail + cs::RedoLog::kMaxTailRecords, 100, 1 + seed);
  }
}

}  // namespace
}  // namespace picket::sim
