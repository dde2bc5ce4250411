// Snapshots are read while their files are appended to, overwritten, cut, moved and deleted, with the real roles; by
// hand, and at random while servers and the master die.
#include "client/core/write/random_writer.h"
#include "common/base/crc32c.h"
#include "common/base/rng.h"
#include "proto/snapshot.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class SnapshotScene : public Scene {
 protected:
  explicit SnapshotScene(size_t chunkservers = 3, uint64_t seed = 11) : Scene(chunkservers, seed) {}
  Status Ask(proto::SnapshotRequest::Action action, const std::string& path = "/f", const std::string& name = "s") {
    proto::SnapshotRequest request;
    request.set_action(action);
    request.set_path(path);
    request.set_name(name);
    auto answer = Do(fs_->Snapshot(std::move(request)));
    if (!answer) return Fail(answer.error());
    return {};
  }
  void Overwrite(uint64_t offset, size_t size) {
    auto writer = Do(fs_->OpenForWrite("/f", {}));
    ASSERT_TRUE(writer) << writer.error().ToString();
    ASSERT_TRUE(Do((*writer)->WriteAt(offset, PatternBuffer(2, offset, size))));
    auto closed = Do((*writer)->Close());
    ASSERT_TRUE(closed) << closed.error().ToString();
  }
  // A reader that was there before knows old places of the chunks.
  void ExpectSame(FileReader& reader) {
    auto bytes = Do(reader.ReadAt(0, kSize + 1));
    ASSERT_TRUE(bytes) << bytes.error().ToString();
    EXPECT_EQ(bytes->size(), kSize);
    EXPECT_FALSE(PatternDiffers(1, 0, bytes->span()));
    ExpectFile(kSize, kKept);
  }
  static constexpr size_t kSize = 1'300'000;  // a full chunk and a part of one
  const std::string kKept = "/.snapshot/s/f";
};

TEST_F(SnapshotScene, ShowsAFileThatEarlierOnesDidNot) {
  ASSERT_TRUE(Do(fs_->Mkdir("/other", false, 0755)));
  ASSERT_TRUE(Ask(proto::SnapshotRequest::CREATE, "/other"));
  ASSERT_TRUE(Do(fs_->WriteFile("/f", PatternBuffer(1, 0, kSize), {})));
  ASSERT_TRUE(Ask(proto::SnapshotRequest::CREATE));
  Overwrite(0, 10);
  ExpectFile(kSize, kKept);
}

TEST_F(SnapshotScene, KeepsItsFileAfterAChangeOfAnotherInTheDirectory) {
  ASSERT_TRUE(Do(fs_->WriteFile("/f", PatternBuffer(1, 0, kSize), {})));
  ASSERT_TRUE(Ask(proto::SnapshotRequest::CREATE));
  ASSERT_TRUE(Do(fs_->Mkdir("/other", false, 0755)));
  ASSERT_TRUE(Do(fs_->Remove("/f", false, true)));
  ExpectFile(kSize, kKept);
}

TEST_F(SnapshotScene, StaysTheSameWhateverBecomesOfTheFile) {
  Create();
  WriteAndFlush(0, kSize);
  ASSERT_TRUE(Close());
  auto taken = Ask(proto::SnapshotRequest::CREATE);
  ASSERT_TRUE(taken) << taken.error().ToString();
  auto reader = Do(fs_->Open(kKept));
  ASSERT_TRUE(reader) << reader.error().ToString();
  ExpectSame(**reader);
  Append();
  WriteAndFlush(kSize, 200'000);
  ExpectSame(**reader);
  ASSERT_TRUE(Close());
  ExpectFile(kSize + 200'000);
  ExpectSame(**reader);
  Overwrite(1000, 100'000);
  for (size_t i = 0; i < 3; ++i) server(i).Crash(Node::Death::kProcess);
  ASSERT_TRUE(world_.RunUntil([&] { return cluster_.AllRegistered(); }, 2min));
  ExpectSame(**reader);
  ASSERT_TRUE(Do(fs_->Truncate("/f", 5000, {})));
  ExpectSame(**reader);
  ASSERT_TRUE(Do(fs_->Rename("/f", "/g", false)));
  ASSERT_TRUE(Do(fs_->Remove("/g", false, true)));
  world_.RunFor(3min);
  ExpectSame(**reader);
  master().Crash(Node::Death::kPower);
  ASSERT_TRUE(world_.RunUntil([&] { return cluster_.AllRegistered(); }, 2min));
  ExpectSame(**reader);
  const ChunkId chunk(Chunk(1, kKept).chunk());
  EXPECT_FALSE(Bytes(0, chunk).empty());
  ASSERT_TRUE(Ask(proto::SnapshotRequest::REMOVE));
  EXPECT_EQ(Do(fs_->Open(kKept)).error().code, Code::kNotFound);
  const auto gone = [&] { return Bytes(0, chunk).empty() && Bytes(1, chunk).empty() && Bytes(2, chunk).empty(); };
  EXPECT_TRUE(world_.RunUntil(gone, 10min));
}

class SnapshotStorm : public SnapshotScene, public testing::WithParamInterface<uint64_t> {
 protected:
  SnapshotStorm() : SnapshotScene(4, GetParam()), rng_(GetParam()) {}
  struct Writing {
    bool stop = false;
    bool ended = false;
  };
  // Appends to a file without a pause, whatever becomes of that.
  static Task<> KeepWriting(SnapshotStorm* self, std::shared_ptr<Writing> writing) {
    for (uint64_t at = 0; !writing->stop;) {
      auto writer = co_await self->fs_->OpenForAppend("/f0", {});
      for (int i = 0; i < 20 && writer && !writing->stop; ++i, at += 10'000) {
        if (!co_await (*writer)->Write(PatternBuffer(3, at, 10'000))) break;
        if (!co_await (*writer)->Flush()) break;
        co_await self->me().Sleep(50ms);
      }
      if (writer) (void)co_await (*writer)->Close();
      co_await self->me().Sleep(100ms);
    }
    writing->ended = true;
  }
  // Length and checksum; nothing: it cannot be read now.
  std::optional<std::string> Content(const std::string& path) {
    auto reader = Do(fs_->Open(path));
    if (!reader) return std::nullopt;
    auto bytes = Do((*reader)->ReadAt(0, 8 << 20));
    if (!bytes) return std::nullopt;
    return std::to_string(bytes->size()) + " " + std::to_string(Crc32c(bytes->view()));
  }
  // What others do meanwhile or the faults undo is no failure.
  void Change(const std::string& file) {
    if (rng_.Chance(0.3)) {
      (void)Do(fs_->Truncate(file, rng_.Below(600'000), {}));
      return;
    }
    auto writer = Do(fs_->OpenForWrite(file, {}));
    if (!writer) return;
    const uint64_t offset = rng_.Below(1'500'000);
    (void)Do((*writer)->WriteAt(offset, PatternBuffer(rng_.Next(), offset, 1 + rng_.Below(300'000))));
    (void)Do((*writer)->Close());
  }
  void Harm() {
    const std::string node = rng_.Chance(0.4) ? "m0" : "s" + std::to_string(rng_.Below(4));
    cluster_.Apply({.kind = rng_.Chance(0.5) ? FaultKind::kKill : FaultKind::kPower, .node = node, .lasts = 3s});
  }
  Rng rng_;
};

// What a snapshot shows when it has been taken, it shows at the end too.
TEST_P(SnapshotStorm, ShowsTheSameAtTheEnd) {
  for (int i = 0; i < 3; ++i) {
    Create({}, "/f" + std::to_string(i));
    WriteAndFlush(0, 600'000);
    ASSERT_TRUE(Close());
  }
  const auto writing = std::make_shared<Writing>();
  me().Spawn(KeepWriting(this, writing));
  std::map<std::string, std::string> shown;
  for (int step = 0; step < 40; ++step) {
    const std::string name = "s" + std::to_string(step);
    if (rng_.Chance(0.2)) {
      Harm();
    } else if (rng_.Chance(0.3) && Ask(proto::SnapshotRequest::CREATE, "/", name)) {
      for (int i = 0; i < 3; ++i) {
        const std::string path = "/.snapshot/" + name + "/f" + std::to_string(i);
        if (auto content = Content(path)) shown[path] = *content;
      }
    } else {
      Change("/f" + std::to_string(rng_.Below(3)));
    }
    world_.RunFor(Nanos(rng_.Range(0, 3'000'000'000)));
  }
  writing->stop = true;
  cluster_.HealAll();
  ASSERT_TRUE(world_.RunUntil([&] { return writing->ended && cluster_.AllRegistered(); }, 10min));
  world_.RunFor(1min);
  EXPECT_GE(shown.size(), 6u);
  for (const auto& [path, content] : shown) EXPECT_EQ(Content(path), content) << path;
}

INSTANTIATE_TEST_SUITE_P(Seeds, SnapshotStorm, testing::Range<uint64_t>(1, 5));

class SnapshotRace : public Scene {
 protected:
  Task<Result<proto::SnapshotResponse>> Ask(proto::SnapshotRequest::Action action, const std::string& name) {
    proto::SnapshotRequest request;
    request.set_action(action);
    request.set_path("/");
    request.set_name(name);
    return fs_->Snapshot(request);
  }
};

// Before the copy for a snapshot is answered, that snapshot is removed, the chunk grows, and another one is taken.
TEST_F(SnapshotRace, ACopyOfWhatHasChangedSinceIsNotShown) {
  ClosedFile(1000);
  ASSERT_TRUE(Do(Ask(proto::SnapshotRequest::CREATE, "old")));
  AlterAnswers<proto::CloneReplicaResponse>(proto::CLONE_REPLICA, [](auto&, Message& answer) { answer.PutOff(); });
  Append();
  BeginFlush(1000, 1);
  ASSERT_TRUE(Arrives(proto::CLONE_REPLICA, 1s));
  const auto fenced = std::move(writer_);
  ASSERT_TRUE(Do(Ask(proto::SnapshotRequest::REMOVE, "old")));
  Recover();
  Append();
  Write(1000, 500);
  ASSERT_TRUE(Close());
  ASSERT_TRUE(Do(Ask(proto::SnapshotRequest::CREATE, "new")));
  NothingIsLostAnyMore();
  EXPECT_FALSE(FlushResult());
  world_.RunFor(1s);
  ExpectFile(1500, "/.snapshot/new/f");
}

}  // namespace
}  // namespace picket::sim
