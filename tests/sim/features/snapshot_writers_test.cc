// Snapshots under writers (I125, I255, I256).
#include <fmt/format.h>

#include "client/core/records/record_appender.h"
#include "client/core/snapshot_calls.h"
#include "client/core/write/random_writer.h"
#include "proto/data.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class SnapshotUnderWriter : public Scene {
 protected:
  void Take(const std::string& name = "s") {
    const auto taken = Do(snapshots::Take(*fs_, "/", name));
    ASSERT_TRUE(taken) << taken.error().ToString();
  }
  void ExpectWritesOn(size_t from) {
    WriteAndFlush(from, 500);
    ASSERT_TRUE(Close());
    ExpectFile(from + 500);
  }
  std::string Read(const std::string& path) {
    const auto bytes = Do(fs_->ReadFile(path, UINT64_MAX));
    return bytes ? std::string(bytes->view()) : bytes.error().ToString();
  }
  const std::string kept_ = "/.snapshot/s/f";
};

TEST_F(SnapshotUnderWriter, AStreamGoesOnAlsoAfterARestartOfTheMaster) {
  OpenFile(1000);
  Take();
  WriteAndFlush(1000, 1000);
  EXPECT_EQ(ReadableBytes(), 2000U);
  Take("t");
  Reboot(master(), Node::Death::kPower);
  ExpectWritesOn(2000);
  ExpectFile(1000, kept_);
  ExpectFile(2000, "/.snapshot/t/f");
}

TEST_F(SnapshotUnderWriter, SnapshotsWithoutAPauseDoNotStarveAWriter) {
  OpenFile(1000);
  for (size_t i = 0; i < 10; ++i) {
    Take(fmt::format("{}", i));
    Write(1000 + i, 1);
    const auto flushed = Spawn(writer_->Flush());
    for (int j = 0; j < 8; ++j) Take(fmt::format("{}.{}", i, j));
    ExpectFile(1001 + i, fmt::format("/.snapshot/{}.7/f", i));
    ASSERT_TRUE(Await(flushed));
  }
}

TEST_F(SnapshotUnderWriter, ASealThatWasOvertakenIsRepeated) {
  OpenFile(1000);
  LoseRequests(proto::COMMIT_SEAL, "");
  const auto closed = Spawn(writer_->Close());
  world_.RunFor(500ms);
  Take();
  EXPECT_EQ(CodeOf(Await(closed)), Code::kOk);
  ExpectFile(1000);
  ExpectFile(1000, kept_);
}

TEST_F(SnapshotUnderWriter, ARandomWriterKeepsSeveralChunks) {
  constexpr size_t kSize = 2'200'000;
  Create();
  Write(0, kSize);
  ASSERT_TRUE(Close());
  std::string expected = Read("/f");
  const auto writer = Do(fs_->OpenForWrite("/f", {}));
  ASSERT_TRUE(writer);
  const auto write = [&](char byte) {
    for (const size_t offset : {5, 1'100'000, 2'100'000}) {
      ASSERT_TRUE(Do((*writer)->WriteAt(offset, Buffer::Copy(std::string(1, byte)))));
      expected[offset] = byte;
    }
    ASSERT_TRUE(Do((*writer)->Flush()));
  };
  write('a');
  const std::string before = expected;
  Take();
  write('b');
  ASSERT_TRUE(Do((*writer)->Close()));
  EXPECT_TRUE(Read(kept_) == before);
  EXPECT_TRUE(Read("/f") == expected);
}

TEST_F(SnapshotUnderWriter, AnEmptyChunkStaysInItsFileAndOutOfTheSnapshot) {
  const auto appender = Do(fs_->AppendRecords("/f", {}));
  ASSERT_TRUE(appender);
  LoseRequests(proto::APPEND_RECORD, "");
  const auto appended = Spawn((*appender)->Append(PatternBuffer(1, 0, 100), false));
  world_.RunFor(300ms);
  const uint64_t chunk = Chunk().chunk();
  Take();
  ASSERT_TRUE(Await(appended));
  Take("t");
  ASSERT_TRUE(Do((*appender)->Close()));
  EXPECT_EQ(Chunk().chunk(), chunk);
  EXPECT_GT(Read("/f").size(), 100U);
  EXPECT_EQ(Read("/.snapshot/t/f"), Read("/f"));
  EXPECT_EQ(Read(kept_), "");
  proto::GetFileRequest request;
  request.set_path(kept_);
  const auto shown = Do(fs_->master().Read<proto::GetFileResponse>(proto::GET_FILE, request, me().Now() + 10s));
  ASSERT_TRUE(shown);
  EXPECT_EQ(shown->chunks_size(), 0);
}

TEST_F(SnapshotUnderWriter, AnAppenderThatOnlyFlushesKeepsNobodyFromTheNextChunk) {
  const auto appender = Do(fs_->AppendRecords("/f", {}));
  ASSERT_TRUE(appender);
  ASSERT_TRUE(Do((*appender)->Append(PatternBuffer(1, 0, 100), false)));
  Take();
  const uint64_t length = Chunk().length();
  ASSERT_TRUE(Do((*appender)->Flush()));
  ASSERT_FALSE(Chunk().sealed());

  // The request of an appender that looked at the chunk before the flush.
  const proto::FileStatus file = Do(fs_->Stat("/f")).value();
  proto::AddChunkRequest next;
  next.set_inode(file.inode());
  next.set_generation(file.generation());
  next.set_holder(fs_->master().client().value);
  next.set_index(1);
  ASSERT_EQ(CodeOf(Do(fs_->master().Mutate<proto::WriteGrant>(proto::ADD_CHUNK, next, me().Now() + 10s))), Code::kOk);
  EXPECT_EQ(Chunk().length(), length);
  EXPECT_EQ(Do((*appender)->Append(PatternBuffer(1, 0, 100), false)).value(), file.chunk_size());
  EXPECT_TRUE(Do((*appender)->Close()));
}

TEST_F(SnapshotUnderWriter, WritersWaitUntilASlowSnapshotFails) {
  OpenFile(1000);
  LoseAnswers(proto::SEAL, "", 1000);
  const auto taken = Spawn(snapshots::Take(*fs_, "/", "s"));
  world_.RunFor(500ms);
  Write(1000, 1000);
  const auto flushed = Spawn(writer_->Flush());
  world_.RunFor(2s);
  EXPECT_FALSE(flushed->value.has_value());
  EXPECT_EQ(CodeOf(Await(taken)), Code::kNotEnoughReplicas);
  NothingIsLostAnyMore();
  EXPECT_TRUE(Await(flushed));
  ExpectWritesOn(2000);
  EXPECT_EQ(CodeOf(Do(fs_->Stat(kept_))), Code::kNotFound);
}

TEST_F(SnapshotUnderWriter, AWriterSurvivesARestartOfAllItsServers) {
  OpenFile(1000);
  for (size_t i = 0; i < 3; ++i) Reboot(server(i));
  Take();
  ExpectWritesOn(1000);
  ExpectFile(1000, kept_);
}

TEST_F(SnapshotUnderWriter, AWriterIsFencedIfAllItsServersLostPower) {
  OpenFile(1000);
  for (size_t i = 0; i < 3; ++i) Reboot(server(i), Node::Death::kPower);
  Take();
  EXPECT_FALSE(Do(fs_->Stat("/f"))->open());
  EXPECT_EQ(CodeOf(Close()), Code::kStaleGeneration);
}

}  // namespace
}  // namespace picket::sim
