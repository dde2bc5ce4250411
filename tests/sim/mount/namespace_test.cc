// Names, listings, snapshots and users on a mount, and its bounds (I358, I359).
#include <fmt/format.h>

#include "client/mount/state/extents.h"
#include "tests/sim/mount/mount_scene.h"

namespace picket::sim {
namespace {

using mount::kRootNode;

class MountNames : public MountScene {
 protected:
  std::vector<mount::DirectoryEntry> List(mount::HandleId handle, uint64_t offset, size_t most) {
    return Must(a_,
                a_.mount().ReadDirectory({}, handle, offset, true, [&most](const std::string&) { return most-- > 0; }));
  }
  static mount::Caller As(const std::string& user) { return {std::make_shared<mount::User>(user, user)}; }
};

TEST_F(MountNames, LinksAndSpecialFiles) {
  Put(a_, "f", "content");
  const mount::NodeId node = Must(a_, a_->Resolve({}, "f"));
  const mount::Entry linked = Must(a_, a_.mount().Link({}, node, kRootNode, "g"));
  EXPECT_EQ(linked.node, node);
  EXPECT_EQ(linked.attributes.links, 2U);
  Must(a_, a_->Unlink({}, "f"));
  EXPECT_EQ(Stat(a_, "g").links, 1U);
  EXPECT_EQ(Get(a_, "g"), "content");

  Must(a_, a_.mount().Symlink({}, kRootNode, "s", "../target"));
  EXPECT_EQ(Must(b_, b_.mount().ReadLink({}, Must(b_, b_->Resolve({}, "s")))), "../target");
  EXPECT_EQ(Stat(b_, "s").size, 9U);
  Must(a_, a_.mount().Mknod({}, kRootNode, "p", {.kind = mount::Kind::kFifo, .mode = 0666, .umask = 027}));
  EXPECT_EQ(Stat(b_, "p").kind, mount::Kind::kFifo);
  EXPECT_EQ(Stat(b_, "p").mode, 0640U);
  EXPECT_EQ(Try(a_, a_.mount().Rename({}, kRootNode, "p", kRootNode, "s", /*no_replace=*/true)), "ALREADY_EXISTS");
  EXPECT_EQ(Try(a_, a_.mount().Rmdir({}, kRootNode, "p")), "NOT_DIRECTORY");
  EXPECT_EQ(Try(a_, a_.mount().Mkdir({}, kRootNode, "\xff", {})), Text(std::errc::illegal_byte_sequence));
  EXPECT_EQ(Try(a_, a_.mount().Lookup({}, kRootNode, std::string(256, 'x'))), Text(std::errc::filename_too_long));
  EXPECT_GT(Must(a_, a_.mount().StatFileSystem({})).free_bytes, 0U);
}

TEST_F(MountNames, ExtendedAttributes) {
  Must(a_, a_.mount().SetXattr({}, kRootNode, "user.a", "1", mount::XattrMode::kCreate));
  EXPECT_EQ(Try(a_, a_.mount().SetXattr({}, kRootNode, "user.a", "2", mount::XattrMode::kCreate)), "ALREADY_EXISTS");
  EXPECT_EQ(Must(b_, b_.mount().GetXattr({}, kRootNode, "user.a")), "1");
  EXPECT_THAT(Must(b_, b_.mount().ListXattrs({}, kRootNode)), testing::ElementsAre("user.a"));
  Must(a_, a_.mount().RemoveXattr({}, kRootNode, "user.a"));
  EXPECT_EQ(On(b_, b_.mount().GetXattr({}, kRootNode, "user.a")).error().detail, ErrorDetail::kNoXattr);
}

TEST_F(MountNames, AFileWithoutExtendedAttributesIsListedFromTheCache) {
  Put(a_, "f", "content");
  Put(a_, "g", "content");
  const mount::NodeId f = Must(b_, b_->Resolve({}, "f"));
  const mount::NodeId g = Must(b_, b_->Resolve({}, "g"));
  Capture(proto::XATTR);
  EXPECT_THAT(Must(b_, b_.mount().ListXattrs({}, f)), testing::IsEmpty());
  EXPECT_EQ(TakeCaptured(proto::XATTR).size(), 0U);

  Must(b_, b_.mount().SetXattr({}, f, "user.own", "1", mount::XattrMode::kCreate));
  EXPECT_THAT(Must(b_, b_.mount().ListXattrs({}, f)), testing::ElementsAre("user.own"));
  Must(a_, a_.mount().SetXattr({}, Must(a_, a_->Resolve({}, "g")), "user.other", "1", mount::XattrMode::kCreate));
  world_.RunFor(mount::Options().cache_timeout);
  EXPECT_THAT(Must(b_, b_.mount().ListXattrs({}, g)), testing::ElementsAre("user.other"));
}

TEST_F(MountNames, ALongListingKeepsFewNodesAndCanSeekBack) {
  Mount(a_, {.max_nodes = 100});
  std::vector<std::string> paths;
  paths.reserve(1500);
  for (int i = 0; i < 1500; ++i) paths.push_back(fmt::format("/m/d{:04}", i));
  ASSERT_TRUE(RunTask(world_, me(), fs_->MkdirMany(paths, false, 0755, [](size_t, const auto&) {})));
  const mount::HandleId handle = Must(a_, a_.mount().OpenDirectory({}, kRootNode));
  uint64_t offset = List(handle, 0, 2).back().next_offset;
  for (auto entries = List(handle, offset, 30); !entries.empty(); entries = List(handle, offset, 30)) {
    for (const mount::DirectoryEntry& entry : entries) {
      ASSERT_EQ("/m/" + entry.name, paths.at(offset - 2));
      offset = entry.next_offset;
      if (entry.entry.node != 0) a_->Remember(kRootNode, entry.name, entry.entry);
    }
    world_.RunFor(1ms);  // for the kernel to forget
    ASSERT_LE(a_.mount().counters().nodes, 140U);
  }
  EXPECT_EQ(offset, 1502U);
  EXPECT_EQ(List(handle, 302, 1).at(0).name, "d0300");
}

TEST_F(MountNames, AListingDoesNotBringARemovedNameBack) {
  Put(a_, "f", "");
  Put(a_, "g", "");
  const mount::HandleId handle = Must(a_, a_.mount().OpenDirectory({}, kRootNode));
  Must(a_, a_.mount().Lookup({}, kRootNode, "f"));  // the listing then brings its files
  EXPECT_NE(List(handle, 0, 3).at(2).entry.node, 0U);
  Must(a_, a_->Unlink({}, "g"));
  for (const mount::DirectoryEntry& entry : List(handle, 3, 9)) EXPECT_EQ(entry.entry.node, 0U);
  EXPECT_EQ(List(handle, 0, 9).size(), 3U);
}

TEST_F(MountNames, ASnapshotIsAnotherReadOnlyFileAndKeepsTheWriter) {
  const File file = Open(a_, "f", kBoth);
  Must(a_, a_->Write(file, 0, "ol"));
  Must(a_, a_->Fsync(file));
  Must(a_, a_->Write(file, 2, "d"));
  Must(a_, a_->Fsync(file));
  proto::SnapshotRequest request;
  request.set_action(proto::SnapshotRequest::CREATE);
  request.set_path("/m");
  request.set_name("s");
  ASSERT_TRUE(Do(fs_->Snapshot(request)));
  Must(a_, a_->Write(file, 0, "new"));
  Must(a_, a_->Close(file));
  EXPECT_EQ(Get(a_, "f"), "new");
  EXPECT_EQ(Get(a_, ".snapshot/s/f"), "old");
  const std::set<uint64_t> numbers = {Stat(a_, "").inode, Stat(a_, ".snapshot").inode, Stat(a_, ".snapshot/s").inode,
                                      Stat(a_, "f").inode, Stat(a_, ".snapshot/s/f").inode};
  EXPECT_EQ(numbers.size(), 5U);
  EXPECT_EQ(Try(a_, a_->Open({}, ".snapshot/s/f", kWrite)), Text(std::errc::read_only_file_system));
}

TEST_F(MountNames, AReadOnlyMountAttachesOnlyForALock) {
  Put(b_, "f", "content");
  Mount(a_, {.read_only = true});
  EXPECT_EQ(Get(a_, "f"), "content");
  EXPECT_EQ(Try(a_, a_->Open({}, "f", kWrite)), Text(std::errc::read_only_file_system));
  EXPECT_EQ(Try(a_, a_->Unlink({}, "f")), Text(std::errc::read_only_file_system));
  EXPECT_FALSE(a_.mount().counters().attached);
  Must(a_, a_->Lock(Open(a_, "f", kRead), LockType::kShared));
  EXPECT_NE(Try(b_, b_->Lock(Open(b_, "f", kBoth), LockType::kExclusive)), "ok");
}

TEST_F(MountNames, OnlyTheTrashOptionKeepsDeletedFiles) {
  Mount(a_, {.trash = true});
  Put(b_, "f", "gone");
  Must(b_, b_->Unlink({}, "f"));
  EXPECT_FALSE(Do(fs_->Stat("/.Trash/ann")));
  Put(a_, "f", "kept");
  Must(a_, a_->Unlink({}, "f"));
  EXPECT_EQ(Do(fs_->Summary("/.Trash/ann")).value().files(), 1U);
}

TEST_F(MountNames, EveryOpenAsksTheMasterAsItsUser) {
  Mount(a_, {.several_users = true});
  const File created = Must(a_, a_->Open(As("bob"), "f", kBoth, 0400));
  Must(a_, a_->Write(created, 0, "secret"));
  Must(a_, a_->Truncate(created, 3));
  Must(a_, a_->Write(created, 3, "ret"));
  Must(a_, a_->Close(created));
  EXPECT_EQ(Must(a_, a_->ReadFile(As("bob"), "f")), "secret");
  EXPECT_EQ(Try(a_, a_->Open(As("eve"), "f", kRead)), "PERMISSION_DENIED");
  EXPECT_EQ(Try(a_, a_->Open(As("eve"), "f", kWrite)), "PERMISSION_DENIED");
  EXPECT_EQ(Try(a_, a_->Open(As("bob"), "f", kWrite)), "PERMISSION_DENIED");
  EXPECT_EQ(Try(a_, a_.mount().SetAttributes(As("bob"), created.node, {.size = 0})), "PERMISSION_DENIED");
  const mount::Entry directory = Must(a_, a_.mount().Mkdir(As("bob"), kRootNode, "d", {.mode = 0700}));
  EXPECT_EQ(Try(a_, a_.mount().OpenDirectory(As("bob"), directory.node)), "ok");
  EXPECT_EQ(Try(a_, a_.mount().OpenDirectory(As("eve"), directory.node)), "PERMISSION_DENIED");
}

TEST_F(MountNames, ARefusedWriteLeavesNothingInThePageCache) {
  Mount(a_, {.several_users = true});
  Put(a_, "f", "aaaaaaaa");
  ASSERT_TRUE(Do(fs_->SetMode("/m/f", 0666)));
  const File file = Must(a_, a_->Open(As("bob"), "f", kBoth));
  EXPECT_EQ(Must(a_, a_->Read(file, 0, 8)), "aaaaaaaa");
  ASSERT_TRUE(Do(fs_->SetMode("/m/f", 0600)));
  EXPECT_EQ(Try(a_, a_->Write(file, 0, "EVIL")), "PERMISSION_DENIED");
  EXPECT_EQ(Get(a_, "f"), "aaaaaaaa");
  const File owners = Open(a_, "f", kBoth);
  Must(a_, a_->Store(owners, 7, "!"));
  Must(a_, a_->Close(owners));
  EXPECT_EQ(Stored("f"), "aaaaaaa!");
}

TEST_F(MountNames, BuffersStayWithinTheirBounds) {
  Mount(a_, {.max_buffered_bytes = kMiB, .max_read_ahead_bytes = 2 * kMiB});
  std::vector<File> files;
  for (int i = 0; i < 8; ++i) {
    files.push_back(Open(a_, fmt::format("f{}", i), kWrite));
    Must(a_, a_->Write(files.back(), 0, Pattern(1, 400'000)));
    EXPECT_LT(a_.mount().counters().buffered_bytes, kMiB + 410'000);
  }
  for (const File& file : files) Must(a_, a_->Close(file));
  EXPECT_EQ(a_.mount().counters().buffered_bytes, 0U);
  EXPECT_TRUE(Stored("f0") == Pattern(1, 400'000));

  Put(b_, "large", Pattern(2, 6 * kMiB));
  const File large = Open(a_, "large", kRead);
  EXPECT_TRUE(Must(a_, a_->Read(large, 0, 3 * kMiB)) == Pattern(2, 3 * kMiB));
  EXPECT_THAT(a_.mount().counters().read_ahead_bytes, testing::AllOf(testing::Gt(0U), testing::Le(2 * kMiB)));
}

TEST_F(MountNames, ASmallFileTakesFewRequests) {
  world_.RunFor(1s);
  std::vector<std::string> sent;
  world_.AddSendObserver([&sent, this](Node& from, Node&, uint64_t, const Frame& frame) {
    proto::RpcHeader header;
    if (&from != &a_.node || !header.ParseFromString(frame.header)) return;
    const proto::Method method = header.method();
    if (method == proto::HELLO || method == proto::RENEW_ATTACHMENT || method == proto::OPEN_FILE_REPORT) return;
    if (method == proto::NAME_LEASE) return;
    sent.push_back(proto::Method_Name(method));
  });
  Put(a_, "f", Pattern(1, 50'000));
  EXPECT_THAT(std::exchange(sent, {}), testing::ElementsAre("STAT", "CREATE", "PUT_CHUNK", "COMMIT_SEAL"));
  Get(a_, "f");
  EXPECT_THAT(std::exchange(sent, {}), testing::ElementsAre("GET_FILE", "READ"));

  const File unpacked = Open(a_, "g", {.write = true});
  Must(a_, a_->Write(unpacked, 0, "as tar does it"));
  const mount::Attributes made = Must(a_, a_.mount().SetAttributes({}, unpacked.node, {.mtime_ns = 7}));
  Must(a_, a_.mount().SetAttributes({}, unpacked.node, {.owner = made.owner, .group = made.group}));
  Must(a_, a_.mount().SetAttributes({}, unpacked.node, {.mode = 0640}));
  Must(a_, a_->Close(unpacked));
  EXPECT_THAT(sent, testing::ElementsAre("STAT", "CREATE", "PUT_CHUNK", "COMMIT_SEAL", "SET_ATTRIBUTES"));
  const proto::FileStatus stored = Do(fs_->Stat("/m/g")).value();
  EXPECT_EQ(std::pair(stored.mtime_ns(), stored.mode()), std::pair(int64_t{7}, 0640U));
  a_.node.Crash(Node::Death::kProcess);
}

TEST(MountExtents, MatchAPlainString) {
  World world({}, 1);
  Node& node = world.AddNode("n");
  Rng rng(1);
  mount::Extents extents;
  std::string model(3 << 20, '\0');
  std::string taken = model;
  uint64_t offset = 0;
  for (uint64_t i = 1; i <= 400; ++i) {
    const uint64_t size = rng.Range(1, rng.Chance(0.05) ? 700'000 : 9'000);
    if (rng.Chance(0.2) || offset + size > model.size()) offset = rng.Below(model.size() - size);
    const Buffer bytes = PatternBuffer(i, 0, size);
    model.replace(offset, size, bytes.view());
    extents.Add(node, offset, bytes);
    offset += size;
    if (!rng.Chance(0.2)) continue;
    const Extent extent = extents.TakeNext();
    taken.replace(extent.offset, extent.bytes.size(), extent.bytes.view());
    ASSERT_GE(extents.memory(), extents.bytes());
  }
  EXPECT_TRUE(mount::Overlay(node, 0, model.size(), {Buffer::Copy(taken)}, extents.Within(0, model.size())).view() ==
              model);
}

}  // namespace
}  // namespace picket::sim
