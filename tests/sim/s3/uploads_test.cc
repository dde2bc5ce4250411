// Multipart uploads: their index, their expiry and their completion (I574, I575).
#include "common/base/object_names.h"
#include "common/base/rows_touched.h"
#include "proto/gateways.pb.h"
#include "tests/sim/s3/object_scene.h"

namespace picket::sim {
namespace {

class Uploads : public ObjectScene {
 protected:
  Uploads() : ObjectScene(Limited()) {}
  static Cluster::Shape Limited() {
    Cluster::Shape shape = Servers(3);
    shape.master.max_uploads_per_user = 4;
    shape.master.upload_idle_limit = 4min;
    shape.master.default_chunk_size = kMiB;
    return shape;
  }
  // Each key with its ID, one to a page.
  Names Listed(KeyQuery query = {}) {
    Names found;
    query.limit = 1;
    for (bool more = true; more && found.size() < 10;) {
      const auto page = Must(bucket_.ListUploads(query));
      more = page.more;
      for (const proto::Upload& upload : page.entries) {
        found.push_back(upload.key() + upload.id());
        query.start_after = upload.key();
        query.start_after_id = upload.id();
      }
    }
    return found;
  }
  std::string PathOfPart(const std::string& id, uint32_t number) {
    return bucket_.PathOf(Bucket::PartKey("f", id, number));
  }
};

TEST_F(Uploads, AreListedInOrderAndLimited) {
  const std::string deep = UploadParts("a/x", {10});
  const Names all = {"a-b" + UploadParts("a-b", {}), "a-b" + UploadParts("a-b", {}), "a/x" + deep,
                     "b" + UploadParts("b", {})};
  Reboot(master());
  EXPECT_EQ(Listed(), all);
  EXPECT_EQ(Listed({.prefix = "a", .delimiter = "/"}), (Names{all[0], all[1], "a/"}));
  EXPECT_EQ(Listed({.start_after = "a-b"}), (Names{all[2], all[3]}));
  EXPECT_EQ(DetailOf(Do(bucket_.BeginUpload("c", {}))), ErrorDetail::kTooManyUploads);
  Must(bucket_.AbortUpload("a/x", deep));
  EXPECT_EQ(DetailOf(Do(PutPart("a/x", deep, 2, Buffer::Copy("x")))), ErrorDetail::kNoUpload);
  EXPECT_FALSE(HasPath("a"));
  EXPECT_EQ(Must(bucket_.BeginUpload("c/d", {})).key(), "c/d");
  EXPECT_TRUE(AwaitReplicas(0));
}

TEST_F(Uploads, BelongToTheirKeyAndTheirOwner) {
  Must(fs_->SetMode(kDirectory, 0777));
  const std::string id = UploadParts("f", {10});
  const auto parts = PartsOf("f", id);
  EXPECT_EQ(DetailOf(Do(bucket_.GetUpload("g", id))), ErrorDetail::kNoUpload);
  EXPECT_EQ(DetailOf(Do(bucket_.CompleteUpload({"g"}, parts, Tag("", id)))), ErrorDetail::kNoUpload);
  EXPECT_TRUE(Must(anns_.ListUploads({})).entries.empty());
  EXPECT_EQ(CodeOf(Do(anns_.GetUpload("f", id))), Code::kPermissionDenied);
  EXPECT_EQ(CodeOf(Do(anns_.ListParts("f", id, 0, 9))), Code::kPermissionDenied);
  EXPECT_EQ(CodeOf(Do(anns_.CompleteUpload({"f"}, parts, Tag("", id)))), Code::kPermissionDenied);
  EXPECT_EQ(CodeOf(Do(anns_.Put({"f"}, {}, Tag("", id)))), Code::kPermissionDenied);
  EXPECT_EQ(CodeOf(Do(anns_.AbortUpload("f", id))), Code::kPermissionDenied);
}

TEST_F(Uploads, TheBucketsOwnerListsAndAbortsThoseThatItCanSee) {
  Must(fs_->SetOwner(kDirectory, "ann", "ann"));
  Must(fs_->Mkdir(bucket_.PathOf("private"), false, 0711));
  const std::string hidden = UploadParts("private/f", {});
  const std::string id = UploadParts("f", {10});
  EXPECT_EQ(Must(anns_.ListUploads({})).entries.size(), 1U);
  EXPECT_EQ(CodeOf(Do(anns_.AbortUpload("private/f", hidden))), Code::kPermissionDenied);
  EXPECT_EQ(CodeOf(Do(anns_.CompleteUpload({"f"}, PartsOf("f", id), Tag("", id)))), Code::kPermissionDenied);
  Must(anns_.AbortUpload("f", id));
  EXPECT_EQ(DetailOf(Do(bucket_.GetUpload("f", id))), ErrorDetail::kNoUpload);
}

TEST_F(Uploads, GiveNoRightsToWhatIsMovedIntoThem) {
  Must(fs_->SetMode(kDirectory, 0777));
  const std::string id = Must(anns_.BeginUpload("f", Attribute("type", "text"))).id();
  EXPECT_EQ(Must(anns_.GetUpload("f", id)).attributes_size(), 1);
  Must(fs_->WriteFile(PathOfPart(id, 1), Buffer::Copy("private"), {.mode = 0600}));
  EXPECT_EQ(CodeOf(Do(anns_.CompleteUpload({"f"}, PartsOf("f", id), Tag("", id)))), Code::kPermissionDenied);
  Must(fs_->Mkdir(PathOfPart(id, 2), false, 0700));
  EXPECT_EQ(CodeOf(Do(anns_.AbortUpload("f", id))), Code::kConflict);
}

TEST_F(Uploads, IdleAndDeletedOnesAreRemoved) {
  for (const char* key : {"idle/f", "moved/f", "deleted/f"}) UploadParts(key, {10});
  const std::string id = UploadParts("f", {});
  Must(fs_->Rename("/cold/moved", "/elsewhere", false));
  Delete("/cold/deleted");
  EXPECT_EQ(Listed().size(), 2U);
  world_.RunFor(3min);
  Must(PutPart("f", id, 1, {}));
  world_.RunFor(3min);
  EXPECT_EQ(Listed(), Names{"f" + id});
  EXPECT_FALSE(HasPath("idle"));
  for (int i = 0; i < 3; ++i) UploadParts("again", {});
  EXPECT_TRUE(AwaitReplicas(0));
}

TEST_F(Uploads, CompleteWithoutACopyInAFullQuotaWhileAServerIsDown) {
  constexpr uint64_t kLength = (6 * kMiB) + 5;
  const std::string id = UploadParts("f", {3 * kMiB, 3 * kMiB, 5});
  Must(fs_->SetQuota(kDirectory, {.max = 5}, {.max = 3 * kLength}));
  const uint64_t second = Chunk(0, PathOfPart(id, 2)).chunk();
  Destroy(0);
  world_.RunFor(30s);
  LoseAnswers(proto::COPY_FILE, "");
  ASSERT_TRUE(Complete("f", id));
  EXPECT_EQ(Must(bucket_.Head("f")).content_tag().upload_id(), id);
  EXPECT_EQ(Listed(), Names{});
  EXPECT_TRUE(Eventually([&] { return Usage().names() == 2 && Usage().bytes() == 3 * kLength; }, 1min));
  EXPECT_EQ(Chunk(1, kFile).chunk(), second);
  EXPECT_EQ(Must(fs_->DescribeChunk(ChunkId(second))).path(), kFile);
  ExpectFile(kLength, kFile);
  Revive(0);
  DeleteKey("f");
  EXPECT_TRUE(AwaitReplicas(0));
}

TEST_F(Uploads, UnevenPartsAreLeftToACopyWhoseCloseEndsTheUpload) {
  for (const auto& sizes : std::vector<std::vector<uint64_t>>{{kMiB + 1, 5}, {kMiB, 5, 5}, {kMiB, kMiB + 1}, {0}}) {
    const std::string id = UploadParts("f", sizes);
    ASSERT_FALSE(Complete("f", id));
    for (const ErrorDetail outcome : {ErrorDetail::kNone, ErrorDetail::kNoUpload}) {
      const auto writer = BeginObject({"f"});
      writer->set_content_tag(Tag("copied", id));
      EXPECT_EQ(DetailOf(Do(writer->Close())), outcome);
    }
    EXPECT_FALSE(HasPath(UploadDirectoryName(id)));
  }
}

TEST_F(Uploads, AReplacedPartIsRefused) {
  const std::string id = UploadParts("f", {10});
  const auto parts = PartsOf("f", id);
  EXPECT_EQ(CodeOf(Do(bucket_.CompleteUpload({"f"}, {parts[0], parts[0]}, Tag("", id)))), Code::kInvalidArgument);
  Must(PutPart("f", id, 1, Buffer::Copy("other")));
  EXPECT_EQ(DetailOf(Do(bucket_.CompleteUpload({"f"}, parts, Tag("", id)))), ErrorDetail::kSourceChanged);
}

TEST_F(Uploads, APartThatGoesWhileTheOthersAreReadIsNoticed) {
  std::vector<uint64_t> sizes(600);
  sizes[0] = 10;
  const std::string id = UploadParts("f", sizes);
  const auto parts = PartsOf("f", id);
  const uint64_t before = rows_touched;
  const auto completion = Spawn(bucket_.CompleteUpload({"f"}, parts, Tag("", id)));
  ASSERT_TRUE(world_.RunUntil([&] { return rows_touched > before + 300; }, 1s));  // its first step
  master().Pause();
  const auto removal = Spawn(fs_->Remove(PathOfPart(id, 1), false, true));
  world_.RunFor(100ms);
  master().Resume();
  EXPECT_TRUE(Await(removal));
  EXPECT_EQ(DetailOf(Await(completion)), ErrorDetail::kSourceChanged);
}

TEST_F(Uploads, AChunkSizeMayBeAnyWholeNumberOfMib) {
  EXPECT_TRUE(Complete("f", UploadParts("f", {3 * kMiB, 5})));
  PutFile(4 * kMiB, "/native", 3 * kMiB);
  ExpectFile(4 * kMiB, "/native");
}

}  // namespace
}  // namespace picket::sim
