// Conversion against writers, copies, snapshots, deletion and crashes (I376 to I378).
#include "tests/sim/coding/conversion_scene.h"

namespace picket::sim {
namespace {

class Converting : public ConversionScene {
 protected:
  Converting() { PutFile(kSize); }
};

TEST_F(Converting, LosesToAnAppendThatHasEnded) {
  ConvertUntil(Stage::kVerify);
  const Nanos begun = world_.now();
  AppendBytes(kSize, 100);
  EXPECT_LT(world_.now() - begun, 500ms);
  FinishHeldConversion();
  EXPECT_FALSE(IsCoded());
  EXPECT_EQ(Marks("conversion_outdated"), 1U);
  ASSERT_TRUE(AwaitHealthy());
  EXPECT_TRUE(AwaitReplicas(3, 40s));  // sooner than orphans go
  ExpectFile(kSize + 100, kFile);
}

TEST_F(Converting, LosesToASessionThatHasNotWrittenYet) {
  ConvertUntil(Stage::kVerify);
  Append({}, kFile);
  FinishHeldConversion();
  world_.RunFor(30s);
  ASSERT_FALSE(IsCoded());
  Write(kSize, 100);
  ASSERT_TRUE(Close());
  ASSERT_TRUE(AwaitHealthy());
  ExpectFile(kSize + 100, kFile);
}

TEST_F(Converting, LosesToACopy) {
  ConvertUntil(Stage::kVerify);
  ASSERT_TRUE(Reflinks(kFile, "/copy"));
  FinishHeldConversion();
  world_.RunFor(1min);
  EXPECT_FALSE(IsCoded("/copy"));
  EXPECT_EQ(Replicas(), 3U);
}

TEST_F(Converting, TheLastOfSeveralCopiesIsConverted) {
  ASSERT_TRUE(Reflinks(kFile, "/cold/copy"));
  SetPolicy(kRs21);
  Delete(kFile);
  ASSERT_TRUE(AwaitHealthy("/cold/copy"));
  ExpectFile(kSize, "/cold/copy");
  Delete("/cold/copy");
  EXPECT_TRUE(AwaitReplicas(0));
}

TEST_F(Converting, ASnapshotTakenMeanwhileShowsTheCodedChunk) {
  ConvertUntil(Stage::kBuild);
  ChangeSnapshot(proto::SnapshotRequest::CREATE);
  FinishHeldConversion();
  ASSERT_TRUE(AwaitHealthy("/cold/.snapshot/s/f"));
  EXPECT_EQ(Marks("conversion_outdated"), 0U);
  ExpectFile(kSize, "/cold/.snapshot/s/f");
}

TEST_F(Converting, ADeletionCancelsItAndLeavesNothing) {
  Capture(proto::CANCEL_CLONE);
  ConvertUntil(Stage::kBuild);
  Delete(kFile);
  EXPECT_TRUE(Arrives(proto::CANCEL_CLONE, 3s));
  EXPECT_TRUE(AwaitReplicas(0, 30s));
  EXPECT_EQ(Marks("chunk_converted"), 0U);
}

TEST_F(Converting, NothingIsCommittedUnlessTheParityIsVerified) {
  AlterAnswers<proto::CloneReplicaResponse>(proto::BUILD_FRAGMENT, [](auto& response, Message& message) {
    if (!response.has_replica()) message.header.mutable_error()->set_code(static_cast<uint32_t>(Code::kCorrupt));
  });
  SetPolicy(kRs21);
  ASSERT_TRUE(Eventually([&] { return Marks("conversion_failed") >= 2; }, 3min));
  EXPECT_FALSE(IsCoded());
  world_.RunFor(3min);
  EXPECT_LE(Marks("conversion_failed"), 10U);  // it backs off
  NothingIsLostAnyMore();
  ASSERT_TRUE(AwaitHealthy());
  EXPECT_TRUE(AwaitReplicas(3, 40s));
}

TEST_F(Converting, APausedEncoderIsReplacedAndItsLateFragmentCollected) {
  Node* encoder = nullptr;
  AlterRequests<proto::BuildFragmentRequest>(proto::BUILD_FRAGMENT, [&](auto& request, Message& message) {
    if (encoder != nullptr || request.index() != 2) return;
    encoder = &message.to;
    world_.After(1ms, [encoder] { encoder->Pause(); });
  });
  SetPolicy(kRs21);
  ASSERT_TRUE(AwaitCoded());
  EXPECT_GE(Marks("conversion_failed"), 1U);
  encoder->Resume();
  ASSERT_TRUE(AwaitHealthy());
  EXPECT_TRUE(AwaitReplicas(3));
  ExpectFile(kSize, kFile);
}

TEST_F(Converting, StopsInSafeMode) {
  ConvertUntil(Stage::kVerify);
  ASSERT_TRUE(Do(fs_->admin().SetSafeMode(proto::SafeModeRequest::ENTER)));
  FinishHeldConversion();
  world_.RunFor(1min);
  EXPECT_FALSE(IsCoded());
  ASSERT_TRUE(Do(fs_->admin().SetSafeMode(proto::SafeModeRequest::LEAVE)));
  EXPECT_TRUE(AwaitHealthy());
}

TEST_F(Converting, SurvivesAPowerCutAtEachStep) {
  const auto cut_power = [this] {
    for (Node* node : cluster_.servers()) node->Crash(Node::Death::kPower);
    NothingIsLostAnyMore();
    Reboot(master(), Node::Death::kPower);
    ExpectFile(kSize, kFile);
  };
  for (const Stage stage : {Stage::kBuild, Stage::kVerify}) {
    ConvertUntil(stage);
    cut_power();
    EXPECT_FALSE(IsCoded());
  }
  ASSERT_TRUE(world_.RunUntil([&] { return Marks("chunk_converted") == 1; }, 5min));
  cut_power();
  EXPECT_TRUE(IsCoded());
  ASSERT_TRUE(AwaitHealthy());
  cut_power();
  EXPECT_TRUE(AwaitReplicas(3));
}

class ConvertingInAGroup : public ConversionScene {
 protected:
  static Cluster::Shape Group() {
    Cluster::Shape shape = Servers(4);
    shape.masters = 2;
    return shape;
  }
  ConvertingInAGroup() : ConversionScene(Group()) {}
};

TEST_F(ConvertingInAGroup, TheNextMasterBeginsAgain) {
  PutFile(kSize);
  ConvertUntil(Stage::kVerify);
  Node& old = master();
  old.Pause();
  NothingIsLostAnyMore();
  ASSERT_TRUE(world_.RunUntil([&] { return Marks("chunk_converted") == 1; }, 5min));
  old.Resume();
  ASSERT_TRUE(AwaitHealthy());
  EXPECT_TRUE(AwaitReplicas(3));
  EXPECT_EQ(Marks("chunk_converted"), 1U);
  ExpectFile(kSize, kFile);
}

}  // namespace
}  // namespace picket::sim
