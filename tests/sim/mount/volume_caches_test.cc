// What the sole writer of a volume caches stays true, or its mount ends (I1007, I1008).
#include "tests/sim/mount/volume_scene.h"

namespace picket::sim {
namespace {

using mount::kRootNode;
using testing::Contains;
using testing::Pair;

class VolumeCaches : public VolumeMountScene {
 protected:
  void ExpectDead(const mount::Created& file) {
    EXPECT_TRUE(mounted().volume_lost());
    EXPECT_THAT(host().dropped_nodes, testing::IsSupersetOf({kRootNode, file.entry.node}));
    EXPECT_EQ(Try(holder_, host().Lookup("f")), "ESTALE");
    EXPECT_EQ(Try(holder_, mounted().GetAttributes({}, file.entry.node)), "ESTALE");
    EXPECT_EQ(Try(holder_, host().Read(file.opened.handle, 0, 1)), "ESTALE");
    EXPECT_EQ(Try(holder_, mounted().Mkdir({}, kRootNode, "late", {.mode = 0755})), "ESTALE");
    world_.RunFor(kSoftLimit);
    EXPECT_EQ(Ask(proto::VolumeRequest::GET).mounts_size(), 0);
  }
  // The file's idle session is due to end while the answer to the next such change is missing.
  void CrossTheClose(proto::Method method) {
    world_.RunFor(4s);
    LoseAnswers(method, "");
  }
};

TEST_F(VolumeCaches, AMountThatHasLostItsVolumeStaysDead) {
  const mount::Created file = Create("f");
  Must(holder_, WriteAt(file, 0, "old"));
  Ask(proto::VolumeRequest::REVOKE);
  world_.RunFor(kSoftLimit);
  ExpectDead(file);
}

TEST_F(VolumeCaches, TheLossOfOneSessionEndsTheMount) {
  const mount::Created other = Create("f");
  const mount::Created file = Create("lost");
  Must(holder_, WriteAt(file, 0, "bytes"));
  AlterRequests<proto::CommitSealRequest>(
      proto::COMMIT_SEAL, [](auto& request, Message&) { request.set_generation(request.generation() - 1); });
  EXPECT_EQ(Try(holder_, Sync(file)), "ESTALE");
  ExpectDead(other);
}

TEST_F(VolumeCaches, ADirectoryAnswersForMissingNamesUntilItForgetsAnEntry) {
  MakeDirectory("d");
  WriteAndClose("d/f", "bytes");
  world_.RunFor(kBeyondIdle);
  Capture(proto::STAT);
  EXPECT_EQ(Try(holder_, host().Lookup("d/missing")), "NOT_FOUND");
  EXPECT_THAT(TakeCaptured(proto::STAT), testing::IsEmpty());
  Forget(/*directories=*/false);
  EXPECT_EQ(Try(holder_, host().Lookup("d/f")), "ok");
}

TEST_F(VolumeCaches, AnOldListingDoesNotUndoTheChangeOfAForgottenFile) {
  const mount::NodeId node = WriteAndClose("f", "bytes");
  world_.RunFor(kBeyondIdle);
  const auto list = [&](uint64_t offset, size_t most) {
    const auto fits = [most](const std::string&) mutable { return most-- > 0; };
    return Must(holder_, mounted().ReadSharedDirectory({}, kRootNode, offset, /*plus=*/true, fits));
  };
  const uint64_t after_dots = list(0, 2).back().next_offset;
  Must(holder_, mounted().SetAttributes({}, node, {.mode = 0600}));
  Forget(/*directories=*/false);

  const mount::Entry listed = list(after_dots, 1).at(0).entry;
  ASSERT_NE(listed.node, 0U);
  EXPECT_TRUE(listed.attributes.mode == 0600 || listed.attributes.valid_for == 0ns);
  EXPECT_EQ(AttributesAt("f").mode, 0600U);
}

TEST_F(VolumeCaches, TheKernelDropsANameWhoseChangeWasInterrupted) {
  const auto interrupt = std::make_shared<mount::Interrupt>();
  LoseAnswers(proto::MKDIR, "");
  const auto making = Begin(holder_, mounted().Mkdir({.interrupt = interrupt}, kRootNode, "d", {.mode = 0755}));
  world_.RunFor(1s);
  master().Pause();
  holder_.node.Post([interrupt] { interrupt->Raise(); });
  ASSERT_EQ(Outcome(Await(making)), Text(std::errc::interrupted));
  master().Resume();
  world_.RunFor(1min);
  ASSERT_TRUE(Do(fs_->Stat(VolumeDataPath("v") + "/d")));
  EXPECT_THAT(host().dropped_names, Contains(Pair(kRootNode, "d")));
  EXPECT_THAT(host().dropped_nodes, Contains(kRootNode));
  EXPECT_EQ(Try(holder_, host().Lookup("d")), "ok");
}

TEST_F(VolumeCaches, ALinkIsCountedOnceWhileASessionEnds) {
  const mount::Created file = Create("f");
  Must(holder_, WriteAt(file, 0, "bytes"));
  Must(holder_, Sync(file));
  CrossTheClose(proto::LINK);
  Must(holder_, mounted().Link({}, file.entry.node, kRootNode, "g"));
  world_.RunFor(kBeyondIdle);
  EXPECT_EQ(AttributesAt("f").links, 2U);
}

TEST_F(VolumeCaches, AnUnlinkIsCountedOnceWhileASessionEnds) {
  const mount::Created file = Create("f");
  Must(holder_, mounted().Link({}, file.entry.node, kRootNode, "g"));
  Must(holder_, mounted().Link({}, file.entry.node, kRootNode, "h"));
  Must(holder_, WriteAt(file, 0, "bytes"));
  CrossTheClose(proto::DELETE);
  Must(holder_, mounted().Unlink({}, kRootNode, "g"));
  world_.RunFor(kBeyondIdle);
  EXPECT_EQ(AttributesAt("f").links, 2U);
  Must(holder_, host().Close(file.opened.handle));
  Must(holder_, mounted().Unlink({}, kRootNode, "h"));
  EXPECT_EQ(Content("f"), "bytes");
}

}  // namespace
}  // namespace picket::sim
