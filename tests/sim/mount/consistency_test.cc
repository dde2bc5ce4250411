// What a mount's programs see of their own writes and of those of other mounts (I350 to I352, I357).
#include "tests/sim/mount/mount_scene.h"

#include <array>

namespace picket::sim {
namespace {

using MountConsistency = MountScene;

TEST_F(MountConsistency, CloseCommitsAlthoughAnotherDescriptorStaysOpen) {
  const File file = Open(a_, "f", kWrite);
  Must(a_, a_->Write(file, 0, "content"));
  Must(a_, a_.mount().Flush(file.caller, file.opened.handle, kPid));
  EXPECT_EQ(Get(b_, "f"), "content");
  EXPECT_FALSE(Do(fs_->Stat("/m/f"))->open());
}

TEST_F(MountConsistency, ALostBlockFailsOnlyTheReadsThatAskForIt) {
  constexpr uint64_t kLostBlock = 11;
  const std::string bytes = Pattern(1, kMiB);
  Put(a_, "f", bytes);
  const ChunkId chunk(Chunk(0, "/m/f").chunk());
  for (size_t i = 0; i < cluster_.servers().size(); ++i) {
    cluster_.checker().OnDamage(cluster_.server_id(i));
    const DiskReplica replica = cluster_.ReplicasOf(i).at(chunk);
    replica.file->FlipBit(replica.at + (kLostBlock * kBlockSize), 0);
  }
  cluster_.NoteScattered(chunk);
  const File file = Open(b_, "f", {});
  for (uint64_t at = 0; at < kLostBlock * kBlockSize; at += kBlockSize) {
    ASSERT_TRUE(Must(b_, b_->Read(file, at, kBlockSize)) == bytes.substr(at, kBlockSize)) << at;
  }
  EXPECT_NE(Try(b_, b_->Read(file, kLostBlock * kBlockSize, kBlockSize)), "ok");
}

TEST_F(MountConsistency, OpenSeesWhatAnotherMountHasClosed) {
  Put(a_, "f", "first");
  EXPECT_EQ(Get(b_, "f"), "first");
  Put(a_, "f", "other");
  EXPECT_EQ(Get(b_, "f"), "other");
  Put(a_, "f", "much longer");
  EXPECT_EQ(Get(b_, "f"), "much longer");
  Put(a_, "new", "replaced");
  Must(a_, a_->Rename({}, "new", "f"));
  EXPECT_EQ(Get(b_, "f"), "replaced");
  Must(a_, a_->Unlink({}, "f"));
  EXPECT_EQ(Try(b_, b_->Open({}, "f", kRead)), "NOT_FOUND");
}

TEST_F(MountConsistency, AnUnchangedFileIsReadFromThePageCache) {
  Put(a_, "f", "content");
  EXPECT_EQ(Get(b_, "f"), "content");
  EXPECT_EQ(Get(b_, "f"), "content");
  EXPECT_EQ(b_.mount().counters().bytes_read, 7U);
}

TEST_F(MountConsistency, FsyncSurvivesTheMountAndAPowerCut) {
  const std::string content = Pattern(1, kMiB + 70'000);
  const File file = Open(a_, "f", kWrite);
  Must(a_, a_->Write(file, 0, content));
  Must(a_, a_->Fsync(file));
  EXPECT_TRUE(Get(b_, "f") == content);
  a_.node.Crash(Node::Death::kProcess);
  for (Node* server : cluster_.servers()) server->Crash(Node::Death::kPower);
  ASSERT_TRUE(world_.RunUntil([&] { return cluster_.AllRegistered(); }, 1min));
  Mount(a_);
  const File again = Open(a_, "f", {.write = true, .append = true});
  Must(a_, a_->Write(again, 0, "more"));
  Must(a_, a_->Close(again));
  EXPECT_TRUE(Stored("f") == content + "more");
}

TEST_F(MountConsistency, ReadsSeeBufferedAndUnflushedWrites) {
  std::string content = Pattern(1, 3 * kMiB);
  Put(a_, "f", content);
  const File file = Open(a_, "f", kBoth);
  for (const size_t offset : {size_t{100}, 2 * kMiB - 5, 3 * kMiB - 1000, 5 * kMiB}) {
    const std::string bytes = Pattern(offset, offset == 100 ? 3000 : kMiB);
    Must(a_, a_->Write(file, offset, bytes));
    content.resize(std::max(content.size(), offset + bytes.size()));
    content.replace(offset, bytes.size(), bytes);
    // A large write is first in the buffer, then on its way, and then flushed.
    for (const Nanos pause : std::array<Nanos, 5>{0ms, 1ms, 10ms, 100ms, 1s}) {
      world_.RunFor(pause);
      const auto pieces = Must(a_, a_.mount().Read({}, file.opened.handle, offset - 50, 2 * kMiB));
      std::string read;
      for (const Buffer& piece : pieces) read += piece.view();
      EXPECT_TRUE(read == content.substr(offset - 50, 2 * kMiB)) << offset;
    }
  }
  Must(a_, a_->Close(file));
  EXPECT_TRUE(Stored("f") == content);
}

TEST_F(MountConsistency, AWriteOnlyHandleIsSeenByCachedReaders) {
  Put(a_, "f", "old old");
  const File reader = Open(a_, "f", kRead);
  EXPECT_EQ(Must(a_, a_->Read(reader, 0, 7)), "old old");
  const File writer = Open(a_, "f", kWrite);
  ASSERT_TRUE(writer.opened.direct_io);
  Must(a_, a_->Write(writer, 4, "new"));
  EXPECT_EQ(Must(a_, a_->Read(reader, 0, 7)), "old new");
}

TEST_F(MountConsistency, TruncatedBytesDoNotComeBack) {
  const std::string content = Pattern(1, 2 * kMiB);
  Put(a_, "f", content);
  const File file = Open(a_, "f", kBoth);
  EXPECT_TRUE(Must(a_, a_->Read(file, 0, 2 * kMiB)) == content);
  Must(a_, a_->Truncate(file, 1000));
  Must(a_, a_->Truncate(file, 2 * kMiB));
  EXPECT_TRUE(Must(a_, a_->Read(file, 0, 3 * kMiB)) == content.substr(0, 1000) + std::string(2 * kMiB - 1000, '\0'));
  EXPECT_LT(Stat(a_, "f").blocks, 10U);
  Must(a_, a_.mount().Allocate({}, file.opened.handle, 0, 10));
  EXPECT_EQ(Stat(a_, "f").size, 2 * kMiB);
}

TEST_F(MountConsistency, AppendsOfTwoMountsGoToTheRealEnd) {
  Put(a_, "f", "1");
  const File early = Open(a_, "f", {.write = true, .append = true});
  const File other = Open(b_, "f", {.write = true, .append = true});
  Must(b_, b_->Write(other, 0, "22"));
  Must(b_, b_->Close(other));
  Must(a_, a_->Write(early, 0, "333"));
  Must(a_, a_->Close(early));
  EXPECT_EQ(Stored("f"), "122333");
}

TEST_F(MountConsistency, AttributesExpireAfterASecond) {
  Put(a_, "f", "x");
  const mount::NodeId node = Must(b_, b_->Resolve({}, "f"));
  ASSERT_TRUE(Do(fs_->SetMode("/m/f", 0640)));
  world_.RunFor(1s);
  EXPECT_EQ(Must(b_, b_.mount().GetAttributes({}, node)).mode, 0640U);
}

TEST_F(MountConsistency, ATimeSetBeforeTheCloseStays) {
  for (const int64_t time : {int64_t{12345}, int64_t{0}}) {
    const File file = Open(a_, "f", kWrite);
    Must(a_, a_->Write(file, 0, "x"));
    Must(a_, a_.mount().SetAttributes({}, file.node, {.mtime_ns = time}));
    Must(a_, a_->Close(file));
    EXPECT_EQ(Do(fs_->Stat("/m/f"))->mtime_ns(), time);
  }
}

TEST_F(MountConsistency, AnOpenFileOutlivesItsName) {
  for (const bool replaced : {false, true}) {
    Put(a_, "f", "stored");
    Put(a_, "other", "other");
    const File file = Open(a_, "f", kBoth);
    Must(a_, replaced ? a_->Rename({}, "other", "f") : a_->Unlink({}, "f"));
    Must(a_, a_->Write(file, 6, " and more"));
    Must(a_, a_->Fsync(file));
    world_.RunFor(2min);
    EXPECT_EQ(Must(a_, a_->Read(file, 0, 100)), "stored and more");
    EXPECT_EQ(Must(a_, a_.mount().GetAttributes({}, file.node)).links, 0U);
    const uint64_t inodes = Do(fs_->Report())->inode_count();
    Must(a_, a_->Close(file));
    world_.RunFor(1min);
    EXPECT_LT(Do(fs_->Report())->inode_count(), inodes);
  }
}

TEST_F(MountConsistency, AFileThatAnotherClientDeletesIsStale) {
  const File file = Open(a_, "f", kBoth);
  Must(a_, a_->Write(file, 0, "x"));
  Must(b_, b_->Unlink({}, "f"));
  EXPECT_EQ(Try(a_, a_->Fsync(file)), "ESTALE");
  EXPECT_EQ(Try(a_, a_->Close(file)), "ESTALE");
}

TEST_F(MountConsistency, UnlockingCommitsAndLockingRevalidates) {
  Put(a_, "f", "one");
  const File mine = Open(a_, "f", kBoth);
  const File theirs = Open(b_, "f", kBoth);
  EXPECT_EQ(Must(b_, b_->Read(theirs, 0, 3)), "one");
  Must(a_, a_->Lock(mine, LockType::kExclusive));
  Must(a_, a_->Write(mine, 0, "two"));
  EXPECT_EQ(Try(b_, b_->Lock(theirs, LockType::kShared)), Text(std::errc::resource_unavailable_try_again));
  EXPECT_EQ(Must(b_, b_.mount().GetLock({}, theirs.opened.handle, {.type = LockType::kShared})).type,
            LockType::kExclusive);
  const auto waiting = Begin(b_, b_->Lock(theirs, LockType::kShared, /*wait=*/true));
  Must(a_, a_->Lock(mine, LockType::kUnlock));
  EXPECT_EQ(Stored("f"), "two");
  EXPECT_EQ(Outcome(Await(waiting)), "ok");
  EXPECT_EQ(Must(b_, b_->Read(theirs, 0, 3)), "two");
}

TEST_F(MountConsistency, AnyCloseReleasesPosixLocksAndOnlyTheLastAFlock) {
  const File locked = Open(a_, "f", kBoth);
  const File other = Open(b_, "f", kBoth);
  const mount::FileLock whole{.type = LockType::kExclusive, .owner = 5};
  Must(a_, a_->Lock(locked, LockType::kExclusive));
  Must(a_, a_.mount().Flock({}, locked.opened.handle, whole, false));
  Must(a_, a_->Close(Open(a_, "f", kRead)));
  EXPECT_EQ(Try(b_, b_->Lock(other, LockType::kExclusive)), "ok");
  EXPECT_NE(Try(b_, b_.mount().Flock({}, other.opened.handle, whole, false)), "ok");
  Must(a_, a_->Close(locked));
  EXPECT_EQ(Try(b_, b_.mount().Flock({}, other.opened.handle, whole, false)), "ok");
}

TEST_F(MountConsistency, ASecondWriterWaitsAndThenGetsEbusy) {
  const File first = Open(a_, "f", kWrite);
  const File second = Open(b_, "f", kWrite);
  Must(b_, b_->Write(second, 0, "b"));  // the creator has written nothing, and gives way
  const Nanos begun = world_.now();
  EXPECT_EQ(Try(a_, a_->Write(first, 1, "a")), Text(std::errc::device_or_resource_busy));
  EXPECT_GE(world_.now() - begun, 9900ms);
  const auto waiting = Begin(a_, a_->Write(first, 1, "a"));
  Must(b_, b_->Close(second));
  EXPECT_EQ(Outcome(Await(waiting)), "ok");
  Must(a_, a_->Close(first));
  EXPECT_EQ(Stored("f"), "ba");
}

}  // namespace
}  // namespace picket::sim
