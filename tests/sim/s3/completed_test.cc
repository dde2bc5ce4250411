// A completed upload is a file like any other, although its chunks were written with other capacities (I576).
#include "client/core/metadata_backup.h"
#include "client/core/records/record_appender.h"
#include "client/core/records/record_reader.h"
#include "master/tools/restore.h"
#include "proto/quarantine.pb.h"
#include "tests/sim/s3/object_scene.h"

namespace picket::sim {
namespace {

// Its chunk size is 3 MiB. The first chunk has a capacity of 4 MiB, and the second fills its capacity of 2 MiB.
class CompletedUpload : public ObjectScene {
 protected:
  static constexpr uint64_t kLength = 5 * kMiB;

  static Cluster::Shape SmallChunks() {
    Cluster::Shape shape = Servers(4);
    shape.master.default_chunk_size = kMiB;
    return shape;
  }
  CompletedUpload() : ObjectScene(SmallChunks()) { EXPECT_TRUE(Complete("f", UploadParts("f", {3 * kMiB, 2 * kMiB}))); }

  void Encode() {
    SetPolicy(kRs21);
    ASSERT_TRUE(AwaitHealthy(kFile, 0) && AwaitHealthy(kFile, 1));
  }
  void ExpectToWriteAt(const std::vector<uint64_t>& offsets) {
    std::string expected(PatternBuffer(1, 0, kLength).view());
    const auto writer = Must(fs_->OpenForWrite(kFile, {}));
    for (const uint64_t offset : offsets) {
      Must(writer->WriteAt(offset, Buffer::Copy("abcd")));
      expected.resize(std::max<size_t>(expected.size(), offset + 4));
      expected.replace(offset, 4, "abcd");
    }
    Must(writer->Close());
    EXPECT_TRUE(Must(fs_->ReadFile(kFile, 20 * kMiB)).view() == expected);
  }

  template <class T>
  void OnMaster(Task<Result<T>> task) {
    const auto result = RunTask(world_, master(), std::move(task));
    ASSERT_TRUE(result && *result);
  }
  void BackUp() {
    world_.RunFor(5s);
    OnMaster(BackupMetadata(&master(), fs_->options(), "/backup", false));
  }
  void RestoreAndAdopt() {
    OnMaster(SaveClusterSecret(&master().fs(), "/secret", cluster_.secret()));
    OnMaster(RestoreMaster(&master(), {"/backup", "/restored", "/secret"}));
    MasterOptions options = SmallChunks().master;
    options.dir = "/restored";
    options.listen = cluster_.master_endpoint();
    options.cache_bytes = kMiB;
    options.superuser = fs_->call().user;
    for (const bool history : {true, false}) {  // and then the replicas
      master().Crash(Node::Death::kProcess);
      master().Start([options](Env& env) { return std::make_unique<Running<Master>>(env, options); });
      OnMaster(master().As<Master>()->Start());
      world_.RunFor(30s);
      EXPECT_EQ(Must(fs_->admin().Adopt({})).history_lost(), history);
    }
  }
};

TEST_F(CompletedUpload, TakesAppendsAndSurvivesRestarts) {
  AppendBytes(kLength, 2 * kMiB);
  for (size_t i = 0; i < 4; ++i) Reboot(server(i));
  ExpectFile(7 * kMiB, kFile);
  EXPECT_EQ(ETagOf("f"), "");
}

TEST_F(CompletedUpload, TakesRandomWrites) { ExpectToWriteAt({(3 * kMiB) - 2, (6 * kMiB) - 2, 10 * kMiB}); }

TEST_F(CompletedUpload, IsTruncatedAndGrowsAgain) {
  Must(fs_->Truncate(kFile, kMiB + 7, {}));
  ExpectFile(kMiB + 7, kFile);
  AppendBytes(kMiB + 7, 3 * kMiB);
  ExpectFile((4 * kMiB) + 7, kFile);
}

TEST_F(CompletedUpload, TakesRecordsIfItConsistsOfRecords) {
  const Buffer record = PatternBuffer(2, 0, 700'000);
  const auto append = [&](const std::string& path) {
    const auto appender = Must(fs_->AppendRecords(path, {.made = {.chunk_size = 3 * kMiB}}));
    for (int i = 0; i < 5; ++i) Must(appender->Append(record, true));
    Must(appender->Close());
  };
  append("/records");
  const Buffer bytes = Must(fs_->ReadFile("/records", 20 * kMiB));
  const std::string id = UploadParts("log", {});
  Must(PutPart("log", id, 1, bytes.Slice(0, 3 * kMiB)));
  Must(PutPart("log", id, 2, bytes.Slice(3 * kMiB, bytes.size() - (3 * kMiB))));
  ASSERT_TRUE(Complete("log", id));
  append("/cold/log");
  const auto reader = Must(fs_->ReadRecords("/cold/log"));
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(Must(reader->Next())) << i;
  EXPECT_FALSE(Must(reader->Next()));
  EXPECT_EQ(Chunk(1, "/cold/log").length(), 3 * kMiB);
}

TEST_F(CompletedUpload, ItsSnapshotsAndCopiesKeepTheirContent) {
  const std::string id = UploadParts("g", {kMiB, 5});
  ChangeSnapshot(proto::SnapshotRequest::CREATE);
  ASSERT_TRUE(Complete("g", id));
  ASSERT_TRUE(Reflinks(kFile, "/copy"));
  ExpectToWriteAt({0, kLength});
  DeleteKey("f");
  world_.RunFor(1min);
  ExpectFile(kLength, "/cold/.snapshot/s/f");
  EXPECT_EQ(ETagOf(".snapshot/s/f"), "whole");
  ExpectFile(kMiB, "/cold/.snapshot/s/" + Bucket::PartKey("g", id, 1));
  ChangeSnapshot(proto::SnapshotRequest::REMOVE);
  EXPECT_TRUE(AwaitReplicas(12));
  ExpectFile(kLength, "/copy");
  ExpectFile(kMiB + 5, "/cold/g");
  Delete("/copy");
  DeleteKey("g");
  EXPECT_TRUE(AwaitReplicas(0));
}

TEST_F(CompletedUpload, FollowsANewReplicationFactor) {
  SetGoal(4, kFile);
  EXPECT_TRUE(AwaitReplicas(8));
  ExpectFile(kLength, kFile);
  EXPECT_EQ(ETagOf("f"), "whole");
}

TEST_F(CompletedUpload, IsCodedAndDecodedForAnAppend) {
  Encode();
  EXPECT_EQ(ETagOf("f"), "whole");
  Destroy(HolderOf(0));
  ExpectFile(kLength, kFile);
  AppendBytes(kLength, 2 * kMiB);
  ExpectFile(7 * kMiB, kFile);
}

TEST_F(CompletedUpload, MayConsistOfCodedParts) {
  SetPolicy(kRs21);
  const std::string id = UploadParts("f", {3 * kMiB, 2 * kMiB});
  ASSERT_TRUE(AwaitHealthy(bucket_.PathOf(Bucket::PartKey("f", id, 1))));
  ASSERT_TRUE(Complete("f", id));
  world_.RunFor(1min);
  ExpectToWriteAt({(3 * kMiB) - 2});
}

TEST_F(CompletedUpload, ARestoreAdoptsALaterAppend) {
  ASSERT_TRUE(Reflinks(kFile, "/copy"));
  BackUp();
  AppendBytes(kLength, 1000);
  world_.RunFor(1min);
  RestoreAndAdopt();
  ExpectFile(kLength + 1000, kFile);
  EXPECT_EQ(ETagOf("f"), "");
}

TEST_F(CompletedUpload, ARestoreAdoptsALaterCodingAndReopensALaterUpload) {
  const std::string id = UploadParts("g", {kMiB, 5});
  BackUp();
  ASSERT_TRUE(Complete("g", id));
  Encode();
  RestoreAndAdopt();
  ExpectFile(kLength, kFile);
  EXPECT_EQ(ETagOf("f"), "whole");
  world_.RunFor(1min);
  ASSERT_TRUE(Complete("g", id));
  ExpectFile(kMiB + 5, "/cold/g");
}

}  // namespace
}  // namespace picket::sim
