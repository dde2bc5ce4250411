// What one user cannot do to another, and what quotas bound (I224 to I229).
#include <fmt/format.h>
#include <gmock/gmock.h>

#include <memory>
#include <string>
#include <vector>

#include "client/core/session/lock_session.h"
#include "client/core/write/random_writer.h"
#include "proto/streams.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class Isolation : public Scene {
 protected:
  static constexpr Code kOk = Code::kOk;
  static constexpr Code kDenied = Code::kPermissionDenied;
  static constexpr Code kFull = Code::kQuotaExceeded;
  static constexpr uint64_t kMiB = 1 << 20;

  static MasterOptions WithReadGrace() {
    MasterOptions options;
    options.read_grace = 5min;
    options.max_snapshots = 1000;
    return options;
  }

  Isolation()
      : Scene(3, 11, WithReadGrace()),
        ann_(me(), {.master = cluster_.master_endpoint(), .user = "ann", .group = "anns"}),
        bob_(me(), {.master = cluster_.master_endpoint(), .user = "bob", .group = "bobs"}) {
    EXPECT_TRUE(Do(fs_->SetMode("/", 0777)));
    EXPECT_TRUE(Do(ann_.Mkdir("/q", false, 0755)));
  }

  // Files have one replica, so that their sizes are what a quota counts.
  static CreateFileOptions Overwrite() {
    return {.overwrite = true, .parents = true, .replication = 1, .chunk_size = kMiB};
  }
  Code Put(const std::string& path, size_t size) {
    return CodeOf(Do(ann_.WriteFile(path, PatternBuffer(1, 0, size), Overwrite())));
  }
  // Of unknown size, and left open.
  std::unique_ptr<FileWriter> Stream(const std::string& path, size_t size) {
    std::unique_ptr<FileWriter> writer = Do(ann_.Create(path, Overwrite())).value();
    EXPECT_TRUE(Do(writer->Write(PatternBuffer(1, 0, size))));
    EXPECT_TRUE(Do(writer->Flush()));
    return writer;
  }
  Code WriteInPlace(const std::string& path) {
    auto writer = Do(ann_.OpenForWrite(path, {}));
    if (!writer) return CodeOf(writer);
    const Status written = Do((*writer)->WriteAt(0, PatternBuffer(1, 0, 10)));
    return written ? CodeOf(Do((*writer)->Close())) : CodeOf(written);
  }
  void Purge(const std::string& path) { EXPECT_TRUE(Do(ann_.Remove(path, true, true))); }
  void Limit(const std::string& path, uint64_t names, uint64_t bytes) {
    proto::QuotaRequest request;
    request.set_action(proto::QuotaRequest::SET);
    request.set_path(path);
    request.set_max_names(names);
    request.set_max_bytes(bytes);
    EXPECT_TRUE(Do(fs_->Quota(request)));
  }
  uint64_t BytesUsed(const std::string& path) {
    proto::QuotaRequest request;
    request.set_path(path);
    return Do(fs_->Quota(request)).value().quotas(0).bytes();
  }
  Code Snapshot(FileSystem& who, const std::string& path, const std::string& name = "s",
                proto::SnapshotRequest::Action action = proto::SnapshotRequest::CREATE) {
    proto::SnapshotRequest request;
    request.set_action(action);
    request.set_path(path);
    request.set_name(name);
    return CodeOf(Do(who.Snapshot(request)));
  }
  Code SetReplication(FileSystem& who, const std::string& path, uint32_t replication) {
    proto::SetAttributesRequest request;
    request.set_path(path);
    request.set_replication(replication);
    return CodeOf(Do(who.SetAttributes(request)));
  }
  proto::FileStatus Stat(const std::string& path) { return Do(fs_->Stat(path)).value(); }
  Code Restore(FileSystem& who, const std::string& from, const std::string& to) {
    return CodeOf(Do(who.Rename(from, to, false, {}, true)));
  }

  FileSystem ann_;
  FileSystem bob_;
};

TEST_F(Isolation, OnlyItsOwnerConfiguresASharedDirectory) {
  ASSERT_TRUE(Do(ann_.SetMode("/q", 01777)));
  EXPECT_EQ(SetReplication(bob_, "/q", 1), kDenied);
  EXPECT_EQ(SetReplication(ann_, "/q", 1), kOk);
  proto::XattrRequest xattr;
  xattr.set_action(proto::XattrRequest::SET);
  xattr.set_path("/q");
  xattr.mutable_xattr()->set_name("user.a");
  EXPECT_EQ(CodeOf(Do(bob_.Xattr(xattr))), kDenied);
  EXPECT_EQ(CodeOf(Do(ann_.Xattr(xattr))), kOk);
}

TEST_F(Isolation, AnUnrelatedSnapshotDoesNotShowAReplacedFile) {
  ASSERT_TRUE(Do(ann_.SetMode("/q", 0700)));
  ASSERT_EQ(Put("/q/f", 1), kOk);
  ASSERT_TRUE(Do(bob_.Mkdir("/bob", false, 0755)));
  ASSERT_EQ(Snapshot(bob_, "/bob"), kOk);
  proto::GetFileRequest request;
  request.set_inode(Stat("/q/f").inode());
  request.set_as_of(Stat("/bob/.snapshot/s").as_of());
  ASSERT_EQ(Put("/q/f", 2), kOk);
  EXPECT_EQ(CodeOf(Do(bob_.master().Read<proto::GetFileResponse>(proto::GET_FILE, request, me().Now() + 10s))),
            Code::kNotFound);
}

TEST_F(Isolation, TheTrashGivesWayOnlyToAFinishedFile) {
  Limit("/q", 100, 2 * kMiB);
  ASSERT_EQ(Put("/q/old", kMiB + 1), kOk);
  const std::string trashed = Do(ann_.Remove("/q/old", false, false)).value();
  const auto writer = Stream("/q/new", kMiB + 1);
  ASSERT_TRUE(Do(ann_.Mkdir("/q/fits", false, 0755)));
  world_.RunFor(1s);
  EXPECT_EQ(CodeOf(Do(ann_.Stat(trashed))), kOk);
  ASSERT_TRUE(Do(writer->Close()));
  world_.RunFor(1s);
  EXPECT_EQ(CodeOf(Do(ann_.Stat(trashed))), Code::kNotFound);
}

TEST_F(Isolation, AFileIdRevealsNoHiddenName) {
  ASSERT_EQ(Put("/q/secret", 1), kOk);
  const std::string by_id = fmt::format("inode:{}", Stat("/q/secret").inode());
  EXPECT_EQ(CodeOf(Do(bob_.Stat(by_id))), kOk);
  ASSERT_TRUE(Do(ann_.SetMode("/q", 0711)));
  EXPECT_EQ(CodeOf(Do(bob_.Stat(by_id))), kDenied);
}

TEST_F(Isolation, TrustedAttributesAreForSuperusersAndOneOfTwoCreatorsWins) {
  EXPECT_EQ(CodeOf(Do(ann_.SetXattr("/q", "trusted.a", "1", std::nullopt, {}))), kDenied);
  EXPECT_EQ(CodeOf(Do(fs_->SetXattr("/q", "trusted.a", "1", std::nullopt, {}))), kOk);
  const auto first = Spawn(ann_.SetXattr("/q", "user.a", "1", false, {}));
  const auto second = Spawn(ann_.SetXattr("/q", "user.a", "2", false, {}));
  const std::vector codes = {CodeOf(Await(first)), CodeOf(Await(second))};
  EXPECT_THAT(codes, testing::UnorderedElementsAre(kOk, Code::kAlreadyExists));
}

TEST_F(Isolation, AnotherUsersDirectoryGetsNoNewParent) {
  ASSERT_TRUE(Do(bob_.Mkdir("/bob", false, 0777)));
  EXPECT_EQ(CodeOf(Do(bob_.Rename("/q", "/bob/q", false))), kDenied);
  EXPECT_EQ(CodeOf(Do(bob_.Rename("/q", "/r", false))), kOk);
  EXPECT_EQ(CodeOf(Do(ann_.Rename("/r", "/bob/q", false))), kOk);
}

TEST_F(Isolation, SetIdBitsSurviveNeitherANewOwnerNorAWrite) {
  const auto mode_after = [&](auto change) {
    EXPECT_EQ(Put("/f", kMiB), kOk);
    EXPECT_EQ(Do(ann_.SetMode("/f", 06777)).value().mode(), 06777U);
    EXPECT_TRUE(Do(std::move(change)));
    return Stat("/f").mode();
  };
  ASSERT_EQ(Put("/g", 1), kOk);
  EXPECT_EQ(mode_after(fs_->SetOwner("/f", "bob", "")), 0777U);
  EXPECT_EQ(mode_after(fs_->SetOwner("/f", "", "bobs")), 0777U);
  EXPECT_EQ(Do(ann_.SetMode("/f", 06777)).value().mode(), 04777U) << "she is not in its group";
  EXPECT_EQ(mode_after(bob_.Truncate("/f", 1, {})), 0777U);
  EXPECT_EQ(mode_after(bob_.Concat("/f", {"/g"}, {})), 0777U);
  EXPECT_EQ(mode_after(fs_->Truncate("/f", 1, {})), 06777U);
  EXPECT_EQ(mode_after(bob_.OpenForAppend("/f", {})), 0777U);
}

TEST_F(Isolation, ARestoreKeepsOutOfAnotherUsersDirectory) {
  ASSERT_TRUE(Do(ann_.SetMode("/q", 0700)));
  ASSERT_EQ(Put("/q/f", 1), kOk);
  const std::string trashed = Do(ann_.Remove("/q/f", false, false)).value();
  Purge("/q");
  ASSERT_TRUE(Do(bob_.Mkdir("/q", false, 0777)));
  ASSERT_EQ(Restore(ann_, trashed, "/q/f"), Code::kConflict);
  EXPECT_EQ(Restore(ann_, trashed, "/other/f"), Code::kInvalidArgument);
  EXPECT_EQ(Restore(bob_, trashed, "/q/f"), kDenied);
  ASSERT_TRUE(Do(bob_.Remove("/q", true, true)));
  ASSERT_EQ(Restore(ann_, trashed, "/q/f"), kOk);
  EXPECT_EQ(Stat("/q").mode(), 0700U);
}

TEST_F(Isolation, RestoredParentsNeedQuotaAndGetNoForeignGroup) {
  ASSERT_EQ(Put("/q/a/b/f", 1), kOk);
  ASSERT_TRUE(Do(fs_->SetOwner("/q/a", "", "bobs")));
  ASSERT_TRUE(Do(fs_->SetMode("/q/a", 0771)));
  Limit("/q", 3, 1);
  const std::string trashed = Do(ann_.Remove("/q/a", true, false)).value();
  EXPECT_EQ(Restore(ann_, trashed + "/b/f", "/q/a/b/f"), kFull);
  Limit("/q", 4, 1);
  ASSERT_EQ(Restore(ann_, trashed + "/b/f", "/q/a/b/f"), kOk);
  EXPECT_EQ(Stat("/q/a").group(), "anns");
  EXPECT_EQ(Stat("/q/a").mode(), 0711U);
}

TEST_F(Isolation, ARestoredParentIsNoWiderThanItsLastMode) {
  const auto restored_mode = [&](const std::string& top, uint32_t last, bool skip_trash) {
    EXPECT_EQ(Put(top + "/f", 1), kOk);
    const std::string trashed = Do(ann_.Remove(top + "/f", false, false)).value();
    EXPECT_TRUE(Do(ann_.SetMode(top, last)));
    EXPECT_TRUE(Do(ann_.Remove(top, true, skip_trash)));
    world_.RunFor(2s);
    EXPECT_EQ(Restore(ann_, trashed, top + "/f"), kOk);
    return Stat(top).mode();
  };
  EXPECT_EQ(restored_mode("/q/private", 0700, false), 0700U);
  EXPECT_EQ(restored_mode("/q/group", 0770, false), 0750U);
  EXPECT_EQ(restored_mode("/q/same", 0755, false), 0755U);
  EXPECT_EQ(restored_mode("/q/purged", 0700, true), 0700U);
}

TEST_F(Isolation, MovingADirectoryBelowOnesOwnGivesNoRightToItsSnapshots) {
  ASSERT_TRUE(Do(fs_->Mkdir("/project", false, 0777)));
  ASSERT_TRUE(Do(bob_.Mkdir("/bob", false, 0755)));
  ASSERT_EQ(Put("/project/f", 1), kOk);
  ASSERT_EQ(Snapshot(ann_, "/project/f"), kOk);
  ASSERT_EQ(CodeOf(Do(bob_.Rename("/project", "/bob/project", false))), kOk);
  EXPECT_EQ(Snapshot(bob_, "/bob/project/f", "s", proto::SnapshotRequest::REMOVE), kDenied);
  const auto refused = Do(bob_.Remove("/bob", true, true));
  ASSERT_EQ(CodeOf(refused), Code::kConflict);
  EXPECT_THAT(refused.error().ToString(), testing::HasSubstr("picket snapshot rm /bob/project/f s"));
}

TEST_F(Isolation, ReplacingAFileNeedsWhatSettingItsReplicationDoes) {
  ASSERT_TRUE(Do(ann_.WriteFile("/f", Buffer::Copy("old"), {.replication = 2})));
  EXPECT_EQ(SetReplication(bob_, "/f", 1), kDenied);
  EXPECT_EQ(CodeOf(Do(bob_.WriteFile("/f", Buffer::Copy("new"), Overwrite()))), kDenied);
  ASSERT_TRUE(Do(ann_.SetMode("/f", 0666)));
  ASSERT_EQ(SetReplication(*fs_, "/", 1), kOk);
  ASSERT_TRUE(
      Do(bob_.WriteFile("/f", Buffer::Copy("new"), {.overwrite = true, .mode = 0666, .keep_attributes = true})));
  EXPECT_EQ(Stat("/f").replication(), 2U) << "he did not ask for another one";
  EXPECT_EQ(SetReplication(bob_, "/f", 1), kOk);
}

TEST_F(Isolation, OpenChunksThatMoveInOrGetMoreReplicasAreBounded) {
  Limit("/q", 100, kMiB);
  std::vector<std::unique_ptr<FileWriter>> writers;
  for (const char* path : {"/d/a", "/d/b"}) {
    writers.push_back(Do(ann_.Create(path, {.parents = true, .replication = 1, .chunk_size = 1024 * kMiB})).value());
    ASSERT_TRUE(Do(writers.back()->Write(PatternBuffer(1, 0, 1))));
    ASSERT_TRUE(Do(writers.back()->Flush()));
  }
  ASSERT_EQ(SetReplication(ann_, "/d/a", 16), kOk);
  ASSERT_EQ(CodeOf(Do(ann_.Rename("/d", "/q/d", false))), kFull);
  ASSERT_EQ(SetReplication(ann_, "/d/a", 1), kOk);
  ASSERT_EQ(CodeOf(Do(ann_.Rename("/d", "/q/d", false))), kOk);
  EXPECT_EQ(SetReplication(ann_, "/q/d/a", 16), kFull);
}

TEST_F(Isolation, UnsharingNeedsRoomForWhatASnapshotRetains) {
  Limit("/q", 100, 1500);
  ASSERT_EQ(Put("/original", 1000), kOk);
  ASSERT_TRUE(Do(ann_.Reflink({"/original", "/q/f"})).value());
  ASSERT_EQ(Snapshot(ann_, "/q"), kOk);
  EXPECT_EQ(WriteInPlace("/q/f"), kFull);
  EXPECT_EQ(BytesUsed("/q"), 1000U);
}

TEST_F(Isolation, AnAdmittedBlockIsWrittenWhateverTheUsageBecomes) {
  Limit("/q", 100, 700);
  const auto writer = Do(ann_.Create("/q/f", Overwrite())).value();
  const proto::FileStatus file = Stat("/q/f");
  proto::FindStreamRequest request;
  request.mutable_name()->set_holder(ann_.id().value);
  request.mutable_name()->set_inode(file.inode());
  request.mutable_name()->set_generation(file.generation());
  request.mutable_caller()->set_user("ann");
  request.set_to_grow(true);
  ASSERT_TRUE(SendAgain({proto::FIND_STREAM, request.SerializeAsString(), "", master().name()}));
  ASSERT_EQ(Put("/q/g", 700), kOk);
  ASSERT_TRUE(Do(writer->Write(PatternBuffer(1, 0, 10))));
  EXPECT_TRUE(Do(writer->Flush()));
}

TEST_F(Isolation, WhatSnapshotsRetainCounts) {
  Limit("/q", 100, 700);
  ASSERT_EQ(Put("/q/f", 600), kOk);
  ASSERT_EQ(Snapshot(ann_, "/q"), kOk);
  EXPECT_EQ(Put("/q/f", 600), kFull);
  EXPECT_EQ(CodeOf(Do(ann_.Truncate("/q/f", 599, {}))), kFull);
  EXPECT_EQ(CodeOf(Do(ann_.OpenForAppend("/q/f", {}))), kFull);
  ASSERT_TRUE(Do(ann_.Truncate("/q/f", 100, {})));
  EXPECT_EQ(BytesUsed("/q"), 700U);
  Purge("/q/f");
  EXPECT_EQ(Put("/q/f", 600), kFull);
  Reboot(master());
  EXPECT_EQ(BytesUsed("/q"), 600U);
  ASSERT_EQ(Snapshot(ann_, "/q", "s", proto::SnapshotRequest::REMOVE), kOk);
  EXPECT_EQ(Put("/q/f", 700), kOk);
  ASSERT_EQ(Snapshot(ann_, "/q/f"), kOk);
  EXPECT_EQ(WriteInPlace("/q/f"), kFull);
}

TEST_F(Isolation, RetainedDataCountsWhereTheSnapshotShowsIt) {
  ASSERT_EQ(Put("/q/d/f", 600), kOk);
  ASSERT_TRUE(Do(ann_.Mkdir("/r", false, 0755)));
  Limit("/r", 100, 600);
  ASSERT_EQ(Snapshot(ann_, "/q/d"), kOk);
  ASSERT_TRUE(Do(ann_.Rename("/q/d/f", "/r/f", false)));
  Purge("/r/f");
  EXPECT_EQ(Put("/r/f", 1), kOk);
  Limit("/q", 100, 700);
  EXPECT_EQ(BytesUsed("/q"), 600U);
  EXPECT_EQ(CodeOf(Do(ann_.Rename("/q/d", "/r/d", false))), kFull);
  Purge("/r/f");
  ASSERT_TRUE(Do(ann_.Rename("/q/d", "/r/d", false)));
  EXPECT_EQ(BytesUsed("/q"), 0U);
  EXPECT_EQ(BytesUsed("/r"), 600U);
}

TEST_F(Isolation, RemovingASnapshotRaisesNoUsage) {
  ASSERT_EQ(Put("/out/f", 600), kOk);
  Limit("/q", 100, 700);
  Limit("/out", 100, 700);
  ASSERT_EQ(Snapshot(ann_, "/out"), kOk);
  ASSERT_TRUE(Do(ann_.Rename("/out/f", "/q/f", false)));
  ASSERT_EQ(Snapshot(ann_, "/q"), kOk);
  ASSERT_EQ(Snapshot(ann_, "/q/f", "again"), kOk);
  ASSERT_TRUE(Do(ann_.Rename("/q/f", "/f", false)));
  ASSERT_EQ(BytesUsed("/q"), 600U);
  Purge("/f");
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(Put("/q/g", 600), kFull);
    EXPECT_EQ(BytesUsed("/q"), 600U);
    EXPECT_EQ(BytesUsed("/out"), 600U);
    Reboot(master());
  }
  ASSERT_EQ(Snapshot(ann_, "/out", "s", proto::SnapshotRequest::REMOVE), kOk);
  EXPECT_EQ(BytesUsed("/q"), 600U);
  EXPECT_EQ(BytesUsed("/out"), 0U);
}

TEST_F(Isolation, WhatMovedOutGetsNoReplicasBeyondTheQuotaItLeft) {
  Limit("/q", 100, 700);
  ASSERT_EQ(Put("/q/d/f", 300), kOk);
  ASSERT_EQ(Snapshot(ann_, "/q"), kOk);
  ASSERT_TRUE(Do(ann_.Rename("/q/d", "/d", false)));
  ASSERT_EQ(BytesUsed("/q"), 300U);
  ASSERT_EQ(SetReplication(ann_, "/d/f", 3), kFull);
  EXPECT_EQ(SetReplication(ann_, "/d/f", 2), kOk);
  EXPECT_EQ(BytesUsed("/q"), 600U);
  EXPECT_TRUE(Do(ann_.Rename("/d", "/q/d", false))) << "it is counted there already";
  EXPECT_EQ(BytesUsed("/q"), 600U);
}

TEST_F(Isolation, ADirectoryBringsWhatItsSnapshotShows) {
  Limit("/q", 100, 700);
  ASSERT_EQ(Put("/d/f", 701), kOk);
  ASSERT_EQ(Snapshot(ann_, "/d"), kOk);
  ASSERT_TRUE(Do(ann_.Rename("/d/f", "/f", false)));
  ASSERT_EQ(CodeOf(Do(ann_.Rename("/d", "/q/d", false))), kFull);
  Limit("/q", 100, 701);
  EXPECT_TRUE(Do(ann_.Rename("/d", "/q/d", false)));
  EXPECT_EQ(BytesUsed("/q"), 701U);
}

TEST_F(Isolation, AChangeThatEndsWithinTheQuotaIsAccepted) {
  Limit("/q", 4, 4 * kMiB);
  for (const char* path : {"/q/d/f", "/q/d/g", "/outside"}) ASSERT_EQ(Put(path, 2 * kMiB), kOk);
  ASSERT_EQ(CodeOf(Do(ann_.Rename("/outside", "/q/d/f", true))), kOk);
  EXPECT_EQ(WriteInPlace("/q/d/f"), kOk);
  const auto first = Stream("/q/d/f", 2 * kMiB);
  const auto second = Stream("/q/d/g", 2 * kMiB);
  EXPECT_TRUE(Do(first->Close()));
  EXPECT_TRUE(Do(second->Close()));
  Purge("/q/d");
  EXPECT_EQ(Put("/q/d/f", 4 * kMiB), kOk);
  Limit("/q", 1, 1);
  EXPECT_EQ(Put("/q/d/f", 2 * kMiB), kOk) << "above the limit, but less than before";
}

TEST_F(Isolation, ANewFileMustFitWhenItCloses) {
  Limit("/q", 3, 700);
  const auto first = Stream("/q/f", 400);
  const auto second = Stream("/q/g", 400);
  EXPECT_TRUE(Do(first->Close()));
  ASSERT_EQ(CodeOf(Do(second->Close())), kFull);
  EXPECT_TRUE(Do(second->Abandon()));
  Limit("/q", 2, 700);
  const auto overwrite = Stream("/q/f", 1);
  const auto another = Stream("/q/f", 1);
  EXPECT_EQ(CodeOf(Do(ann_.Create("/q/f", Overwrite()))), kFull) << "pending overwrites are bounded";
  ASSERT_TRUE(Do(ann_.Rename("/q/f", "/q/g", false)));
  EXPECT_EQ(CodeOf(Do(overwrite->Close())), kFull) << "it no longer replaces anything";
}

TEST_F(Isolation, AFileInTheTrashGetsNoReplicasBeyondItsQuota) {
  Limit("/q", 100, 700);
  ASSERT_EQ(Put("/q/f", 600), kOk);
  EXPECT_EQ(SetReplication(ann_, Do(ann_.Remove("/q/f", false, false)).value(), 3), kFull);
}

TEST_F(Isolation, TrashThatASnapshotShowsCountsOnce) {
  Limit("/q", 100, 700);
  ASSERT_EQ(Put("/q/d/f", 600), kOk);
  ASSERT_EQ(Snapshot(ann_, "/q"), kOk);
  const std::string trashed = Do(ann_.Remove("/q/d", true, false)).value();
  EXPECT_EQ(Put("/q/g", 101), kFull);
  Reboot(master());
  EXPECT_EQ(BytesUsed("/q"), 600U);
  EXPECT_EQ(Put("/q/g", 100), kOk);
  world_.RunFor(1min);
  EXPECT_EQ(Restore(ann_, trashed, "/q/d"), kOk);
  EXPECT_EQ(BytesUsed("/q"), 700U);
}

TEST_F(Isolation, OpenChunksAreBounded) {
  Limit("/q", 1000, 700);
  std::vector<std::unique_ptr<FileWriter>> writers;
  Status flushed;
  while (flushed && writers.size() < 20) {
    const std::string path = "/q/" + std::to_string(writers.size());
    writers.push_back(Do(ann_.Create(path, {.replication = 16, .chunk_size = 64 * kMiB})).value());
    flushed = Do(writers.back()->Write(PatternBuffer(1, 0, 1)));
    if (flushed) flushed = Do(writers.back()->Flush());
  }
  EXPECT_EQ(CodeOf(flushed), kFull);
  EXPECT_EQ(writers.size(), 18U) << "17 GiB exceed the free space by more than 16 GiB";
}

TEST_F(Isolation, ARestoredParentIsNoWiderThanThePlaceThatItMovedTo) {
  const auto restored_mode = [&](const std::string& top, uint32_t place, bool deleted) {
    EXPECT_EQ(Put(top + "/d/f", 1), kOk);
    const std::string trashed = Do(ann_.Remove(top + "/d/f", false, false)).value();
    EXPECT_TRUE(Do(ann_.Mkdir(top + "-place/below", true, 0755)));
    EXPECT_TRUE(Do(ann_.SetMode(top + "-place", place)));
    EXPECT_TRUE(Do(ann_.Rename(top, top + "-place/below/moved", false)));
    if (deleted) EXPECT_TRUE(Do(ann_.Remove(top + "-place/below", true, false)));
    EXPECT_EQ(Restore(ann_, trashed, top + "/d/f"), kOk);
    EXPECT_EQ(Stat(top + "/d").mode(), 0755U) << "its parent protects it";
    return Stat(top).mode();
  };
  EXPECT_EQ(restored_mode("/q/private", 0700, false), 0700U);
  EXPECT_EQ(restored_mode("/q/group", 0710, false), 0750U);
  EXPECT_EQ(restored_mode("/q/deleted", 0700, true), 0700U);
  ASSERT_TRUE(Do(ann_.SetMode("/q", 0700)));
  EXPECT_EQ(restored_mode("/q/public", 0755, false), 0755U);
  EXPECT_EQ(restored_mode("/q/public-deleted", 0755, true), 0755U);
}

TEST_F(Isolation, ADeleteThatASnapshotBlocksNamesItsOwnerAndTheWaysOut) {
  ASSERT_TRUE(Do(ann_.SetMode("/q", 01777)));
  ASSERT_TRUE(Do(bob_.Mkdir("/q/d", false, 0700)));
  ASSERT_TRUE(Do(bob_.WriteFile("/q/f", Buffer::Copy("x"), {})));
  ASSERT_EQ(Snapshot(bob_, "/q/d"), kOk);
  ASSERT_EQ(Snapshot(bob_, "/q/f"), kOk);
  const auto refusal = [&](const std::string& path) {
    const auto removed = Do(ann_.Remove(path, true, true));
    return removed ? "" : removed.error().ToString();
  };
  EXPECT_THAT(refusal("/q/d"), testing::AllOf(testing::HasSubstr("snapshot 's', which belongs to user 'bob'"),
                                              testing::HasSubstr("picket mv /q/d /q/d.old")));
  ASSERT_TRUE(Do(ann_.Rename("/q/d", "/q/d.old", false)));
  ASSERT_EQ(Snapshot(bob_, "/q/d.old", "s", proto::SnapshotRequest::REMOVE), kOk);
  EXPECT_THAT(refusal("/q"), testing::HasSubstr("belongs to user 'bob'"));
  Purge("/q/f");
  EXPECT_THAT(refusal("/q"), testing::HasSubstr("belongs to user 'ann'"));
  ASSERT_EQ(Snapshot(ann_, "/q/f", "s", proto::SnapshotRequest::REMOVE), kOk);
  EXPECT_EQ(refusal("/q"), "");
}

TEST_F(Isolation, DeadOverwritesGiveWayWhenTheirRoomIsNeeded) {
  Limit("/q", 2, kMiB);
  ASSERT_EQ(Put("/q/f", 1), kOk);
  const auto first = Stream("/q/f", 10);
  const auto second = Stream("/q/f", 10);
  world_.RunFor(90s);
  const auto refused = Do(ann_.Create("/q/f", Overwrite()));
  ASSERT_EQ(CodeOf(refused), kFull) << "their writers are alive";
  EXPECT_EQ(refused.error().detail, ErrorDetail::kNameQuota);
  LoseRequests(proto::RENEW, "", 1000);
  world_.RunFor(90s);
  auto third = Do(fs_->Create("/q/f", Overwrite()));
  NothingIsLostAnyMore();
  ASSERT_EQ(CodeOf(third), kOk);
  const auto closed = Do(first->Close());
  ASSERT_FALSE(closed);
  EXPECT_THAT(closed.error().message, testing::HasSubstr("needed its quota"));
  EXPECT_EQ(Stat("/q/f").length(), 1U);
  EXPECT_TRUE(Do((*third)->Close()));
}

TEST_F(Isolation, LeaseRefusalsNameTheOtherUserAndHost) {
  const auto writer = Stream("/f", 10);
  ASSERT_TRUE(Do(ann_.SetMode("/f", 0666)));
  const auto refused = Do(bob_.OpenForAppend("/f", {}));
  ASSERT_EQ(CodeOf(refused), Code::kLeaseConflict);
  EXPECT_THAT(refused.error().message, testing::HasSubstr("'/f' is being written by user 'ann' on host "));
  LoseRequests(proto::RENEW, "", 1000);
  world_.RunFor(90s);
  const auto claimed = Do(bob_.OpenForAppend("/f", {}));
  ASSERT_TRUE(claimed);
  NothingIsLostAnyMore();
  const auto closed = Do(writer->Close());
  ASSERT_FALSE(closed);
  EXPECT_THAT(closed.error().message, testing::HasSubstr("user 'bob' on host "));
}

TEST_F(Isolation, ASnapshotElsewhereTakesNoRoomFromAFileThatMovedIn) {
  for (const char* name : {"replaced", "streamed", "written", "cut"})
    ASSERT_EQ(Put(std::string("/o/d/") + name, 1000), kOk);
  ASSERT_EQ(Snapshot(ann_, "/o"), kOk);
  Limit("/q", 6, 4000);
  ASSERT_TRUE(Do(ann_.Rename("/o/d", "/q/d", false)));
  EXPECT_EQ(Put("/q/d/replaced", 1000), kOk);
  EXPECT_TRUE(Do(Stream("/q/d/streamed", 1000)->Close()));
  EXPECT_EQ(WriteInPlace("/q/d/written"), kOk);
  EXPECT_EQ(BytesUsed("/q"), 4000U);
  Limit("/", 100, 7000);
  EXPECT_EQ(CodeOf(Do(ann_.Truncate("/q/d/cut", 500, {}))), kFull) << "this quota covers the snapshot too";
  Limit("/", 100, 7500);
  EXPECT_EQ(CodeOf(Do(ann_.Truncate("/q/d/cut", 500, {}))), kOk);
}

TEST_F(Isolation, ChunksThatWaitForANewMasterToReopenAreBounded) {
  std::vector<std::unique_ptr<FileWriter>> writers;
  for (const char* path : {"/q/a", "/q/b", "/q/c", "/q/d"}) {
    ASSERT_TRUE(Do(ann_.WriteFile(path, PatternBuffer(1, 0, 1), {.replication = 16, .chunk_size = 1024 * kMiB})));
    writers.push_back(Do(ann_.OpenForAppend(path, {})).value());
  }
  Limit("/q", 100, kMiB);
  master().Restart(Node::Death::kProcess);
  const auto append = [](FileWriter* writer) -> Task<Status> {
    PICKET_CO_TRY(co_await writer->Write(PatternBuffer(1, 1, 1)));
    co_return co_await writer->Flush();
  };
  std::vector<Task<Status>> appends;
  appends.reserve(writers.size());
  for (const auto& writer : writers) appends.push_back(append(writer.get()));
  std::vector<Code> codes;
  for (const Status& appended : Do(WhenAll(&me(), std::move(appends)))) codes.push_back(CodeOf(appended));
  EXPECT_THAT(codes, testing::UnorderedElementsAre(kOk, kOk, kFull, kFull)) << "each can grow to 16 GiB";
}

TEST_F(Isolation, NoUserTakesAllSnapshots) {
  int taken = 0;
  while (taken < 460 && Snapshot(ann_, "/q", std::to_string(taken)) == kOk) ++taken;
  EXPECT_EQ(taken, 450);
  EXPECT_EQ(Snapshot(ann_, "/q"), kFull);
  ASSERT_TRUE(Do(bob_.WriteFile("/f", Buffer::Copy("x"), {})));
  EXPECT_EQ(Snapshot(bob_, "/f"), kOk);
  EXPECT_EQ(Snapshot(*fs_, "/q"), kOk);
  ASSERT_TRUE(Do(bob_.Remove("/f", false, true)));
  EXPECT_EQ(Snapshot(ann_, "/f", "s", proto::SnapshotRequest::REMOVE), kDenied);
  EXPECT_EQ(Snapshot(bob_, "/f", "s", proto::SnapshotRequest::REMOVE), kOk);
}

TEST_F(Isolation, ARefusedRenewalLosesTheLock) {
  const auto lock = Do(ann_.Lock("/lock", {.renew_period = 500ms})).value();
  AlterRequests<proto::RenewRequest>(proto::RENEW, [](auto& r, Message&) { r.mutable_caller()->set_user("bob"); });
  world_.RunFor(1s);
  ASSERT_TRUE(lock->lost());
  EXPECT_THAT(lock->lost()->message, testing::HasSubstr("refuses to renew"));
  EXPECT_EQ(lock->left(), Nanos(0));
}

}  // namespace
}  // namespace picket::sim
