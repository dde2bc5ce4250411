// Which files follow which policy, and who may set one.
#include <gmock/gmock.h>

#include <set>

#include "client/core/coding_calls.h"
#include "master/metadata/namespace/snapshots/write_search.h"
#include "proto/fsck.pb.h"
#include "proto/links.pb.h"
#include "tests/sim/coding/conversion_scene.h"

namespace picket::sim {
namespace {

class CodingPolicies : public ConversionScene {
 protected:
  void Mkdir(const std::string& path) { ASSERT_TRUE(Do(fs_->Mkdir(path, true, 0755))); }
  proto::CodingResponse Ask(proto::CodingRequest::Action action, const std::string& path) {
    proto::CodingRequest request;
    request.set_action(action);
    request.set_path(path);
    const auto response =
        Do(fs_->ChangeIf<proto::CodingResponse>(action != proto::CodingRequest::GET, proto::CODING, request));
    EXPECT_TRUE(response) << response.error().ToString();
    return response.value_or(proto::CodingResponse());
  }
  ErasureCode CodeAt(const std::string& path) { return ErasureCode::From(Chunk(0, path).coding().code()); }
};

TEST_F(CodingPolicies, TheNearestDecides) {
  Mkdir("/cold/hot/deep");
  PutFile(kSize);
  PutFile(kSize, "/cold/hot/deep/f");
  PutFile(kMiB, "/cold/small");
  ASSERT_TRUE(Do(fs_->WriteFile("/cold/single", PatternBuffer(1, 0, kSize), {.replication = 1})));
  SetPolicy(kNoCode, "/cold/hot");
  SetPolicy(kRs21);
  ASSERT_TRUE(AwaitHealthy());
  EXPECT_EQ(Marks("chunk_converted"), 1U);
  EXPECT_EQ(Ask(proto::CodingRequest::GET, "/cold/hot/deep/f").directory(), "/cold/hot");

  const proto::CodingResponse unset = Ask(proto::CodingRequest::UNSET, "/cold/hot");
  EXPECT_TRUE(unset.inherited());
  EXPECT_EQ(unset.directory(), kDirectory);
  EXPECT_TRUE(AwaitCoded("/cold/hot/deep/f", 0, 3s));

  proto::SummaryRequest request;
  request.set_path(kDirectory);
  request.set_with_coding(true);
  const auto summary = Do(fs_->Ask<proto::SummaryResponse>(proto::SUMMARY, request));
  ASSERT_TRUE(summary);
  EXPECT_EQ(ErasureCode::From(summary->code()), kRs21);
  EXPECT_EQ(summary->coded().chunks(), 2U);
  EXPECT_EQ(summary->coded().replicated_bytes(), 6 * kSize);
  EXPECT_EQ(summary->coded().fragment_bytes(), 2 * FragmentLayout(kRs21, kSize).StoredBytes());
}

// The master stands still for longer than one attempt may take, in several pauses.
TEST_F(CodingPolicies, ALongCountIsNotBegunAgain) {
  constexpr int kDirectories = 2000;
  for (int i = 0; i < kDirectories; ++i) Mkdir("/cold/" + std::to_string(i));
  Capture(proto::SUMMARY);
  const auto counting = Spawn(fs_->Summary(kDirectory));
  ASSERT_TRUE(Arrives(proto::SUMMARY, 1s));
  for (int pause = 0; pause < 10; ++pause) {
    int steps = 0;
    world_.RunUntil([&steps] { return ++steps > 150; });
    master().Pause();
    world_.RunFor(4s);
    master().Resume();
  }
  ASSERT_FALSE(counting->value.has_value());
  EXPECT_EQ(Await(counting).value().directories(), kDirectories + 1);
  EXPECT_EQ(TakeCaptured(proto::SUMMARY).size(), 1U);
}

TEST_F(CodingPolicies, ARepeatedRemovalHasTheFirstOutcome) {
  SetPolicy(kRs21);
  LoseAnswers(proto::CODING, "");
  EXPECT_TRUE(Do(RemoveCodingPolicy(fs_.get(), kDirectory)));
  EXPECT_EQ(CodeOf(Do(RemoveCodingPolicy(fs_.get(), kDirectory))), Code::kConflict);
}

TEST_F(CodingPolicies, AWithdrawnWaiverIsNotKeptByTheChunkOrItsCopies) {
  PutFile(kSize);
  proto::CodingPolicy lax = PolicyOf(kRs21);
  lax.set_ignore_racks(true);
  ASSERT_TRUE(TrySetPolicy(lax));
  ASSERT_TRUE(AwaitHealthy());
  Mkdir("/strict");
  SetPolicy(kRs21, "/strict");
  EXPECT_FALSE(Reflinks(kFile, "/strict/f"));
  SetPolicy(kRs21);
  EXPECT_TRUE(Eventually([&] { return IsCoded() && !Chunk(0, kFile).coding().ignore_racks(); }));
  EXPECT_TRUE(Reflinks(kFile, "/strict/f"));
  ExpectFile(kSize, "/strict/f");
}

TEST_F(CodingPolicies, AReportSaysWhyADueChunkIsNotConverted) {
  PutFile(kSize);
  LoseRequests(proto::BUILD_FRAGMENT, "", 1'000'000);
  SetPolicy(kRs21);
  ASSERT_TRUE(Eventually([&] { return Marks("conversion_failed") > 0; }));
  const auto report = Do(fs_->admin().FsckPage(kDirectory, ""));
  EXPECT_THAT(report.value().totals().coding().waiting_for(),
              testing::HasSubstr("the last attempt failed: DEADLINE_EXCEEDED"));
}

TEST_F(CodingPolicies, AResponseAboutAnotherFragmentFailsTheConversion) {
  PutFile(kSize);
  AlterAnswers<proto::CloneReplicaResponse>(proto::BUILD_FRAGMENT, [](auto& response, Message&) {
    if (response.has_replica()) response.mutable_replica()->set_chunk(response.replica().chunk() + 1);
  });
  SetPolicy(kRs21);
  EXPECT_FALSE(AwaitCoded(kFile, 0, 30s));
  EXPECT_GT(Marks("conversion_failed"), 0U);
}

TEST_F(CodingPolicies, ADecodingDoesNotCommitInSafeMode) {
  CodedFile(kRs21, kSize);
  bool held = false;
  AlterAnswers<proto::CloneReplicaResponse>(proto::BUILD_FRAGMENT, [&held](auto&, Message& message) {
    held = true;
    message.PutOff();
  });
  SetPolicy(kNoCode);
  ASSERT_TRUE(world_.RunUntil([&held] { return held; }, 1min));
  ASSERT_TRUE(Do(fs_->admin().SetSafeMode(proto::SafeModeRequest::ENTER)));
  NothingIsLostAnyMore();
  world_.RunFor(1min);
  EXPECT_TRUE(IsCoded());
  ASSERT_TRUE(Do(fs_->admin().SetSafeMode(proto::SafeModeRequest::LEAVE)));
  EXPECT_TRUE(Eventually([&] { return !IsCoded(); }));
}

TEST_F(CodingPolicies, AFileWaitsUntilItIsOldEnough) {
  proto::CodingPolicy policy = PolicyOf(kRs21);
  policy.clear_after_ms();
  EXPECT_EQ(TrySetPolicy(policy)->policy().after_ms(), 3'600'000U);
  policy.set_after_ms(180'000);
  ASSERT_TRUE(TrySetPolicy(policy));
  PutFile(kSize);
  world_.RunFor(170s);
  EXPECT_FALSE(IsCoded());
  EXPECT_TRUE(AwaitCoded(kFile, 0, 30s));
}

TEST_F(CodingPolicies, AnotherCodeRecodesAndNoneConvertsBackUnderAReader) {
  CodedFile(kRs21, 3 * kMiB);
  const auto reader = Do(fs_->Open(kFile));
  ASSERT_TRUE(reader && Do((*reader)->ReadAt(0, 10)));
  SetPolicy(kRs32);
  ASSERT_TRUE(Eventually([&] { return CodeAt(kFile) == kRs32; }));
  EXPECT_TRUE(AwaitReplicas(5));
  ChangeSnapshot(proto::SnapshotRequest::CREATE);
  SetPolicy(kNoCode);
  ASSERT_TRUE(Eventually([&] { return !IsCoded(); }));
  world_.RunFor(1min);
  EXPECT_EQ(Replicas(), 8U);
  for (const char* path : {kFile, "/cold/.snapshot/s/f"}) ExpectFile(3 * kMiB, path);
  const auto bytes = Do((*reader)->ReadAt(0, 3 * kMiB));
  ASSERT_TRUE(bytes) << bytes.error().ToString();
  EXPECT_FALSE(PatternDiffers(1, 0, bytes->span()));
}

// A mirror would take it for somebody's change of its destination.
TEST_F(CodingPolicies, AConversionIsNoChangeInASnapshotDiff) {
  CodedFile(kRs21, 3 * kMiB);
  ChangeSnapshot(proto::SnapshotRequest::CREATE);
  SetPolicy(kNoCode);
  ASSERT_TRUE(Eventually([&] { return !IsCoded(); }));
  proto::SnapshotRequest request;
  request.set_action(proto::SnapshotRequest::DIFF);
  request.set_path(kDirectory);
  request.set_name("s");
  request.set_exact(true);
  const auto diff = Do(fs_->Snapshot(request));
  ASSERT_TRUE(diff) << diff.error().ToString();
  for (const proto::SnapshotChange& change : diff->changes()) EXPECT_TRUE(change.directory()) << change.path();

  // Nor is it in a file whose inode was touched. A write that leaves the same bytes is one.
  const auto is_reported = [&] {
    request.set_exact(false);
    return std::ranges::any_of(Do(fs_->Snapshot(request)).value().changes(),
                               [](const proto::SnapshotChange& change) { return !change.directory(); });
  };
  const uint32_t mode = Do(fs_->Stat(kFile)).value().mode();
  ASSERT_TRUE(Do(fs_->SetMode(kFile, 0600, {})) && Do(fs_->SetMode(kFile, mode, {})));
  EXPECT_FALSE(is_reported());
  const auto writer = Do(fs_->OpenForWrite(kFile, {}));
  ASSERT_TRUE(writer && Do((*writer)->WriteAt(0, PatternBuffer(1, 0, 100))) && Do((*writer)->Close()));
  EXPECT_TRUE(is_reported());
}

TEST_F(CodingPolicies, ASnapshotDiffExaminesEveryConvertedChunkOfAFile) {
  constexpr uint64_t kChunks = WriteSearch::kImagesPerStep + 2;
  constexpr uint64_t kChunk = 2 * kMiB;
  CodedFile(kRs21, kChunks * kChunk, kFile, kChunk);
  for (uint64_t index = 0; index < kChunks; ++index) ASSERT_TRUE(AwaitCoded(kFile, index));
  ChangeSnapshot(proto::SnapshotRequest::CREATE);
  SetPolicy(kNoCode);
  ASSERT_TRUE(Eventually([&] { return Marks("coded_chunk_decoded") == kChunks; }));
  const auto is_reported = [&] {
    proto::SnapshotRequest request;
    request.set_action(proto::SnapshotRequest::DIFF);
    request.set_path(kDirectory);
    request.set_name("s");
    return std::ranges::any_of(Do(fs_->Snapshot(request)).value().changes(),
                               [](const proto::SnapshotChange& change) { return !change.directory(); });
  };
  const uint32_t mode = Do(fs_->Stat(kFile)).value().mode();
  ASSERT_TRUE(Do(fs_->SetMode(kFile, 0600, {})) && Do(fs_->SetMode(kFile, mode, {})));
  EXPECT_FALSE(is_reported());
  const auto writer = Do(fs_->OpenForWrite(kFile, {}));
  ASSERT_TRUE(writer && Do((*writer)->WriteAt((kChunks - 1) * kChunk, Buffer::Zeros(100))) && Do((*writer)->Close()));
  EXPECT_TRUE(is_reported());
}

TEST_F(CodingPolicies, AChunkStaysCodedUntilItsReplicasAreAsSafe) {
  CodedFile(kRs32, 3 * kMiB);
  for (size_t i = 2; i < cluster_.servers().size(); ++i) {
    server(i).disk().foreign_bytes = world_.config().disk_capacity_bytes - (16 * kMiB);
  }
  world_.RunFor(30s);
  SetPolicy(kNoCode);
  world_.RunFor(2min);
  EXPECT_TRUE(IsCoded());
  server(2).disk().foreign_bytes = 0;
  EXPECT_TRUE(Eventually([&] { return !IsCoded(); }, 30min));
}

TEST_F(CodingPolicies, ASmallClusterWarnsAndChangesNothing) {
  CodedFile(kRs21, 6 * kMiB, kFile, 8 * kMiB);
  const auto set = TrySetPolicy(PolicyOf(kRs63));
  ASSERT_TRUE(set);
  EXPECT_THAT(set->warning(), testing::HasSubstr("9"));
  world_.RunFor(1min);
  EXPECT_EQ(CodeAt(kFile), kRs21);
}

TEST_F(CodingPolicies, ThePolicyFollowsItsDirectoryAndRestsInTheTrash) {
  proto::CodingPolicy policy = PolicyOf(kRs21);
  policy.set_after_ms(60'000);
  ASSERT_TRUE(TrySetPolicy(policy));
  ASSERT_TRUE(TrySetPolicy(policy, "/"));
  PutFile(kSize);
  const auto trashed = Do(fs_->Remove(kDirectory, true, false));
  ASSERT_TRUE(trashed);
  world_.RunFor(2min);
  EXPECT_FALSE(IsCoded(*trashed + "/f"));
  Ask(proto::CodingRequest::UNSET, "/");
  ASSERT_TRUE(Do(fs_->Rename(*trashed, "/moved", false)));
  EXPECT_TRUE(AwaitCoded("/moved/f"));
}

TEST_F(CodingPolicies, AParentThatIsRestoredGetsItsPolicyBack) {
  proto::CodingPolicy policy = PolicyOf(kRs21);
  policy.set_after_ms(60'000);
  ASSERT_TRUE(TrySetPolicy(policy));
  PutFile(kSize);
  const auto trashed = Do(fs_->Remove(kFile, false, false));
  ASSERT_TRUE(trashed);
  Delete(kDirectory);
  world_.RunFor(2min);
  ASSERT_TRUE(Do(fs_->Rename(*trashed, kFile, RenameOptions{.restore_parents = true})));
  EXPECT_TRUE(AwaitCoded());
}

TEST_F(CodingPolicies, TheFirstNameOfAFileDecides) {
  PutFile(kSize, "/f");
  proto::LinkRequest link;
  link.set_existing("/f");
  link.set_path(kFile);
  ASSERT_TRUE(Do(fs_->Change<proto::NewNameResponse>(proto::LINK, link)));
  SetPolicy(kRs21);
  world_.RunFor(2min);
  EXPECT_FALSE(IsCoded());
  Delete("/f");
  EXPECT_TRUE(AwaitCoded());
}

TEST_F(CodingPolicies, AServerTakesPartInTwoConversionsAtMost) {
  PutFile(12 * kMiB, kFile, 2 * kMiB);
  Capture(proto::BUILD_FRAGMENT);
  ConvertUntil(Stage::kBuild);
  world_.RunFor(2s);
  std::map<std::string, std::set<uint64_t>> chunks_at;
  for (const Captured& captured : TakeCaptured(proto::BUILD_FRAGMENT)) {
    proto::BuildFragmentRequest request;
    ASSERT_TRUE(request.ParseFromString(captured.body));
    chunks_at[captured.to].insert(request.of().chunk());
  }
  size_t most = 0;
  for (const auto& [name, chunks] : chunks_at) most = std::max(most, chunks.size());
  EXPECT_EQ(most, 2U);
  FinishHeldConversion();
  EXPECT_TRUE(Eventually([&] { return Marks("chunk_converted") == 6; }, 5s));
}

TEST_F(CodingPolicies, BadPoliciesAreRefused) {
  PutFile(10);
  proto::CodingPolicy late = PolicyOf(kRs32);
  late.set_after_ms(UINT64_MAX);
  for (const proto::CodingPolicy& bad : {proto::CodingPolicy(), PolicyOf({4, 4}), PolicyOf({0, 1}), late}) {
    EXPECT_EQ(CodeOf(TrySetPolicy(bad)), Code::kInvalidArgument) << bad.DebugString();
  }
  EXPECT_EQ(CodeOf(TrySetPolicy(PolicyOf(kRs32), kFile)), Code::kNotDirectory);
  EXPECT_EQ(CodeOf(TrySetPolicy(PolicyOf(kRs32), "/missing")), Code::kNotFound);
  EXPECT_FALSE(Ask(proto::CodingRequest::GET, kFile).has_policy());
}

TEST_F(CodingPolicies, OnlyASuperuserMayWeakenDurability) {
  ASSERT_TRUE(Do(fs_->SetOwner(kDirectory, "ann", "")));
  const auto as = [this](const std::string& user, const proto::CodingPolicy& policy) {
    proto::CodingRequest request;
    request.set_action(proto::CodingRequest::SET);
    request.set_path(kDirectory);
    *request.mutable_policy() = policy;
    FileSystem fs = fs_->As({.user = user, .group = "staff", .groups = {"staff"}});
    return CodeOf(Do(fs.Change<proto::CodingResponse>(proto::CODING, request)));
  };
  proto::CodingPolicy shared_hosts = PolicyOf(kRs32);
  shared_hosts.set_share_hosts(true);
  proto::CodingPolicy any_racks = PolicyOf(kRs32);
  any_racks.set_ignore_racks(true);
  for (const proto::CodingPolicy& weak : {PolicyOf(kRs21), shared_hosts, any_racks}) {
    EXPECT_EQ(as("ann", weak), Code::kPermissionDenied) << weak.DebugString();
  }
  EXPECT_EQ(as("otto", PolicyOf(kRs32)), Code::kPermissionDenied);
  EXPECT_EQ(as("ann", PolicyOf(kRs32)), Code::kOk);
}

}  // namespace
}  // namespace picket::sim
