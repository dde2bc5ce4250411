// Snapshots in the metadata: whatever happens to a tree, and whenever the master dies, each shows it as it was; and
// what was kept for one goes when it is removed.
#include <gmock/gmock.h>

#include "common/base/rng.h"
#include "tests/support/test_duty.h"
#include "tests/unit/master/metadata_check.h"
#include "tests/unit/master/metadata_half.h"

namespace picket::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class SnapshotTest : public MetadataTest {
 protected:
  proto::SnapshotRequest RequestFor(proto::SnapshotRequest::Action action, const std::string& path,
                                    const std::string& name = "") {
    proto::SnapshotRequest r;
    r.set_action(action);
    if (action != proto::SnapshotRequest::LIST) Identify(r.mutable_mutation());
    r.set_path(path);
    r.set_name(name);
    return r;
  }
  Result<proto::SnapshotResponse> Take(const std::string& path, const std::string& name = "") {
    return Call<proto::SnapshotResponse>(proto::SNAPSHOT, RequestFor(proto::SnapshotRequest::CREATE, path, name));
  }
  Result<proto::SnapshotResponse> Remove(const std::string& path, const std::string& name) {
    return Call<proto::SnapshotResponse>(proto::SNAPSHOT, RequestFor(proto::SnapshotRequest::REMOVE, path, name));
  }
  // The paths that they are read at.
  std::vector<std::string> Taken(const std::string& path = "/") {
    std::vector<std::string> contents;
    auto listed = Call<proto::SnapshotResponse>(proto::SNAPSHOT, RequestFor(proto::SnapshotRequest::LIST, path));
    EXPECT_TRUE(listed) << listed.error().ToString();
    for (const auto& info : listed->snapshots()) contents.push_back(info.content());
    return contents;
  }
  // Everything that a tree shows: names, inodes, attributes, and which chunks are where.
  std::string Picture(const std::string& path) {
    auto top = half().names.Resolve(*Path::Parse(path));
    EXPECT_TRUE(top) << path << ": " << top.error().ToString();
    std::string picture;
    if (top) Draw(*top, "", &picture);
    return picture;
  }
  void Draw(Entry entry, const std::string& at, std::string* picture) {
    MetadataHalf& m = half();
    record::Inode inode = entry.inode;
    if (at.empty()) {
      inode.clear_name();
      inode.clear_parent();
    }
    *picture += at + " " + ToString(entry.id) + " " + inode.ShortDebugString() + "\n";
    auto xattrs = GetAs<record::Xattrs>(m.store, keys::Xattrs(entry.id), entry.as_of);
    ASSERT_TRUE(xattrs);
    if (*xattrs) *picture += "  " + (*xattrs)->ShortDebugString() + "\n";
    if (entry.is_file()) {
      auto chunks = m.chunks.OfFile(entry.id, 0, 1000, entry.as_of);
      ASSERT_TRUE(chunks) << chunks.error().ToString();
      for (const ChunkRow& chunk : *chunks) {
        EXPECT_TRUE(chunk.record.sealed());
        *picture += "  " + std::to_string(chunk.record.index()) + ": " + ToString(chunk.id) + "\n";
      }
      return;
    }
    // In small pages.
    std::string last;
    for (;;) {
      auto page = m.names.List(entry, last, 2);
      ASSERT_TRUE(page) << page.error().ToString();
      for (const Entry& child : *page) Draw(child, at + "/" + child.inode.name(), picture);
      if (page->size() < 2) return;
      last = page->back().inode.name();
    }
  }
  void WriteFile(const std::string& path, int chunks) {
    auto created = Create(path, true);
    if (!created) return;
    for (int i = 0; i < chunks; ++i) AddChunk(InodeId(created->status().inode()), true);
    (void)Close(*created);
  }
  void SetAttributes(const std::string& path, uint32_t mode) {
    proto::SetAttributesRequest r;
    Identify(r.mutable_mutation());
    r.set_path(path);
    r.set_mode(mode);
    (void)Call<proto::SetAttributesResponse>(proto::SET_ATTRIBUTES, r);
  }
  void SetXattr(const std::string& path, const std::string& value) {
    proto::XattrRequest r;
    r.set_action(value.empty() ? proto::XattrRequest::REMOVE : proto::XattrRequest::SET);
    Identify(r.mutable_mutation());
    r.set_path(path);
    r.mutable_xattr()->set_name("user.a");
    r.mutable_xattr()->set_value(value);
    (void)Call<proto::XattrResponse>(proto::XATTR, r);
  }
  size_t Rows(std::string_view table) { return AllRows(half().store, table).size(); }
  bool AwaitSwept() {
    return world.RunUntil([&] { return !*half().store.Get(keys::Counter(keys::kSnapshotSweep)); }, 60s);
  }
};

TEST_F(SnapshotTest, IsReadBelowItsDirectory) {
  EXPECT_TRUE(Mkdir("/d/sub"));
  WriteFile("/d/f", 2);
  auto taken = Take("/d", "monday");
  ASSERT_TRUE(taken) << taken.error().ToString();
  EXPECT_EQ(taken->snapshots(0).content(), "/d/.snapshot/monday");
  const proto::FileStatus before = *Stat("/d/f");
  WriteFile("/d/f", 1);
  ASSERT_TRUE(Delete("/d/sub", true));
  EXPECT_THAT(Names("/d"), ElementsAre("f"));
  EXPECT_THAT(Names("/d/.snapshot"), ElementsAre("monday"));
  EXPECT_THAT(Names("/d/.snapshot/monday"), ElementsAre("f", "sub"));
  const proto::FileStatus then = *Stat("/d/.snapshot/monday/f");
  EXPECT_EQ(then.length(), before.length());
  EXPECT_EQ(then.mtime_ns(), before.mtime_ns());
  EXPECT_EQ(then.owner(), "ann");
  EXPECT_NE(then.as_of(), 0u);
  EXPECT_FALSE(then.open());
  EXPECT_EQ(CodeOf(Stat("/d/.snapshot/tuesday")), Code::kNotFound);
  EXPECT_EQ(CodeOf(Take("/d", "monday")), Code::kAlreadyExists);
  EXPECT_THAT(Taken(), ElementsAre("/d/.snapshot/monday"));
}

TEST_F(SnapshotTest, OfAFileStandsBesideIt) {
  EXPECT_TRUE(Mkdir("/d"));
  WriteFile("/d/f", 2);
  WriteFile("/d/g", 1);
  const std::string before = Picture("/d/f");
  ASSERT_TRUE(Take("/d/f", "s"));
  WriteFile("/d/f", 1);
  EXPECT_EQ(Picture("/d/.snapshot/s/f"), before);
  EXPECT_THAT(Names("/d/.snapshot/s"), ElementsAre("f"));
  EXPECT_EQ(CodeOf(Stat("/d/.snapshot/s/g")), Code::kNotFound);
  // Nothing is kept of its neighbour.
  const size_t images = Rows(keys::kImages);
  SetAttributes("/d/g", 0600);
  EXPECT_EQ(Rows(keys::kImages), images);
  ASSERT_TRUE(Delete("/d/f"));
  EXPECT_EQ(CodeOf(Remove("/d/g", "s")), Code::kNotFound);
  ASSERT_TRUE(Remove("/d/f", "s"));
}

// Whoever may write in a directory can put a file of his own in the place of another's.
TEST_F(SnapshotTest, OfAFileThatWasReplacedItsDirectorysOwnerDecides) {
  EXPECT_TRUE(Mkdir("/d"));
  WriteFile("/d/f", 1);
  ASSERT_TRUE(Take("/d/f", "s"));
  const auto remove_as = [&](const std::string& user) {
    auto request = RequestFor(proto::SnapshotRequest::REMOVE, "/d/f", "s");
    request.mutable_caller()->set_user(user);
    return CodeOf(Call<proto::SnapshotResponse>(proto::SNAPSHOT, request));
  };
  EXPECT_EQ(remove_as("bob"), Code::kPermissionDenied);
  ASSERT_TRUE(Rename("/d/f", "/d/g"));
  EXPECT_EQ(remove_as("bob"), Code::kPermissionDenied);
  WriteFile("/d/f", 1);
  proto::SetAttributesRequest give;
  Identify(give.mutable_mutation());
  give.set_path("/d/f");
  give.set_owner("bob");
  ASSERT_TRUE(Call<proto::SetAttributesResponse>(proto::SET_ATTRIBUTES, give));
  EXPECT_EQ(remove_as("bob"), Code::kPermissionDenied);
  EXPECT_EQ(remove_as("ann"), Code::kOk);
}

TEST_F(SnapshotTest, IsListedOnlyForThoseWhoMayListItsDirectory) {
  EXPECT_TRUE(Mkdir("/d"));
  ASSERT_TRUE(Take("/d", "secret"));
  const auto seen_by = [&](const std::string& user) {
    auto request = RequestFor(proto::SnapshotRequest::LIST, "/");
    request.mutable_caller()->set_user(user);
    return Call<proto::SnapshotResponse>(proto::SNAPSHOT, request).value().snapshots_size();
  };
  EXPECT_EQ(seen_by("bob"), 1);
  proto::SetAttributesRequest hide;
  Identify(hide.mutable_mutation());
  hide.set_path("/d");
  hide.set_mode(0700);
  ASSERT_TRUE(Call<proto::SetAttributesResponse>(proto::SET_ATTRIBUTES, hide));
  EXPECT_EQ(seen_by("bob"), 0);
  EXPECT_EQ(seen_by("ann"), 1);
}

TEST_F(SnapshotTest, NothingInItIsChanged) {
  EXPECT_TRUE(Mkdir("/d"));
  WriteFile("/d/f", 1);
  ASSERT_TRUE(Take("/d", "s"));
  const std::string in = "/d/.snapshot/s";
  const uint64_t revision = half().store.revision();
  EXPECT_EQ(CodeOf(Mkdir(in + "/new")), Code::kPermissionDenied);
  EXPECT_EQ(CodeOf(Mkdir("/d/.snapshot")), Code::kPermissionDenied);
  EXPECT_EQ(CodeOf(Create(in + "/new")), Code::kPermissionDenied);
  EXPECT_EQ(CodeOf(Create("/d/.snapshot")), Code::kPermissionDenied);
  EXPECT_EQ(CodeOf(Create(in + "/f", true)), Code::kPermissionDenied);
  EXPECT_EQ(CodeOf(Delete(in + "/f")), Code::kPermissionDenied);
  EXPECT_EQ(CodeOf(Delete(in, true, true)), Code::kPermissionDenied);
  EXPECT_EQ(CodeOf(Rename(in + "/f", "/d/g")), Code::kPermissionDenied);
  EXPECT_EQ(CodeOf(Rename("/d/f", in + "/g")), Code::kPermissionDenied);
  EXPECT_EQ(CodeOf(Rename("/d/f", "/d/.snapshot")), Code::kPermissionDenied);
  EXPECT_EQ(CodeOf(Open(OpenRequestFor(in + "/f"))), Code::kPermissionDenied);
  auto made = OpenRequestFor("/d/.snapshot", proto::RECORD_APPEND);
  made.set_create(true);
  EXPECT_EQ(CodeOf(Open(made)), Code::kPermissionDenied);
  EXPECT_EQ(CodeOf(Take(in, "again")), Code::kPermissionDenied);
  proto::TruncateRequest truncate;
  Identify(truncate.mutable_mutation());
  truncate.set_path(in + "/f");
  truncate.set_holder(kClient);
  EXPECT_EQ(CodeOf(Call<proto::TruncateResponse>(proto::TRUNCATE, truncate)), Code::kPermissionDenied);
  proto::SetAttributesRequest mode;
  Identify(mode.mutable_mutation());
  mode.set_path(in + "/f");
  mode.set_mode(0);
  auto refused = Call<proto::SetAttributesResponse>(proto::SET_ATTRIBUTES, mode);
  ASSERT_EQ(CodeOf(refused), Code::kPermissionDenied);
  EXPECT_THAT(refused.error().next_step, HasSubstr("picket cp"));
  EXPECT_EQ(half().store.revision(), revision);
}

TEST_F(SnapshotTest, ADirectoryStaysAsLongAsThereAreSnapshotsInIt) {
  EXPECT_TRUE(Mkdir("/a/b/c"));
  ASSERT_TRUE(Take("/a/b", "s"));
  auto refused = Delete("/a", true);
  ASSERT_EQ(CodeOf(refused), Code::kConflict);
  EXPECT_THAT(refused.error().message, HasSubstr("'/a/b'"));
  EXPECT_EQ(CodeOf(Delete("/a/b", true, true)), Code::kConflict);
  EXPECT_TRUE(Delete("/a/b/c"));
  ASSERT_TRUE(Rename("/a/b", "/x"));  // they go with it
  EXPECT_THAT(Taken(), ElementsAre("/x/.snapshot/s"));
  EXPECT_THAT(Names("/x/.snapshot/s"), ElementsAre("c"));
  EXPECT_TRUE(Delete("/a", true));
  ASSERT_TRUE(Remove("/x", "s"));
  EXPECT_TRUE(Delete("/x", true));
}

TEST_F(SnapshotTest, ARenameThatFailsToCommitLeavesTheSnapshotsInTheirTree) {
  EXPECT_TRUE(Mkdir("/a/b/c"));
  EXPECT_TRUE(Mkdir("/x"));
  ASSERT_TRUE(Take("/a/b/c", "s"));
  node.disk().faults.fail_syncs = true;
  EXPECT_EQ(CodeOf(Rename("/a/b", "/x/b")), Code::kUnavailable);
  const auto within = [&](const std::string& path) {
    return half().names.snapshots().FindWithin(InodeId(Stat(path)->inode())).value();
  };
  EXPECT_EQ(within("/a"), InodeId(Stat("/a/b/c")->inode()));
  EXPECT_EQ(within("/x"), InodeId());
  node.disk().faults.fail_syncs = false;
  Restart();
}

// Of a chunk that leaves its file the snapshot keeps hold; it goes with the last snapshot that shows it.
TEST_F(SnapshotTest, ChunksStayAsLongAsASnapshotShowsThem) {
  EXPECT_TRUE(Mkdir("/d"));
  WriteFile("/d/f", 2);
  ASSERT_TRUE(Take("/d", "one"));
  ASSERT_TRUE(Take("/d", "two"));
  const std::string before = Picture("/d/.snapshot/one");
  ASSERT_TRUE(Delete("/d/f", false, true));
  WaitForReclaim();
  EXPECT_EQ(Rows(keys::kGarbage), 0u);
  EXPECT_EQ(half().chunks.OfFile(kKeptInode, 0, 10)->size(), 2u);
  EXPECT_EQ(Picture("/d/.snapshot/one"), before);
  ASSERT_TRUE(Remove("/d", "one"));
  ASSERT_TRUE(AwaitSwept());
  EXPECT_EQ(Rows(keys::kGarbage), 0u);
  EXPECT_EQ(Picture("/d/.snapshot/two"), before);
  ASSERT_TRUE(Remove("/d", "two"));
  ASSERT_TRUE(AwaitSwept());
  EXPECT_EQ(Rows(keys::kGarbage), 2u);
  EXPECT_EQ(Rows(keys::kImages), 0u);
  EXPECT_THAT(*half().chunks.OfFile(kKeptInode, 0, 10), IsEmpty());
}

TEST_F(SnapshotTest, ChunksOfASnapshotStayInTheirFile) {
  WriteFile("/f", 1);
  WriteFile("/g", 1);
  ASSERT_TRUE(Take("/g", "s"));
  const std::string before = Picture("/.snapshot/s");
  proto::ConcatRequest r;
  Identify(r.mutable_mutation());
  r.set_target("/f");
  r.add_sources("/g");
  // A target that ends with a full chunk, as CONCAT wants it.
  MetadataHalf& m = half();
  auto target = m.names.Resolve(*Path::Parse("/f"));
  ASSERT_TRUE(target);
  target->inode.set_length(target->inode.chunk_size());
  Batch batch;
  m.names.PutInode(&batch, &*target);
  ASSERT_TRUE(sim::RunTask(world, node, TestDuty::Of(m.store).Commit(std::move(batch))));
  auto refused = Call<proto::ConcatResponse>(proto::CONCAT, r);
  EXPECT_EQ(CodeOf(refused), Code::kConflict) << refused.error().ToString();
  EXPECT_EQ(Picture("/.snapshot/s"), before);
}

// At the newer snapshot's revision, what the older one shows has its old place, and the rest its present one: `a` seems to
// be in `c`, that in `b`, and that in `a`.
TEST_F(SnapshotTest, DirectoriesThatChangedPlacesAreNoRing) {
  EXPECT_TRUE(Mkdir("/a/b/c/d"));
  EXPECT_TRUE(Mkdir("/z"));
  ASSERT_TRUE(Take("/a", "s"));
  const std::string before = Picture("/a/.snapshot/s");
  ASSERT_TRUE(Rename("/a/b", "/b"));
  ASSERT_TRUE(Rename("/a", "/b/c/d/a"));  // which changes d, and not c
  ASSERT_TRUE(Take("/z", "t"));
  ASSERT_TRUE(Rename("/b/c", "/c"));
  ASSERT_TRUE(Rename("/b", "/c/d/a/b"));
  SetAttributes("/c/d/a", 0700);
  EXPECT_EQ(Stat("/c/d/a")->mode(), 0700u);
  Restart();
  SetAttributes("/c/d/a", 0711);
  SetAttributes("/c/d/a/b", 0711);
  EXPECT_EQ(Stat("/c/d/a/b")->mode(), 0711u);
  EXPECT_EQ(Picture("/c/d/a/.snapshot/s"), before);
}

// Trees of any size are taken in one batch, by one row.
TEST_F(SnapshotTest, IsOneRow) {
  for (int i = 0; i < 50; ++i) EXPECT_TRUE(Mkdir("/d/" + std::to_string(i)));
  const uint64_t revision = half().store.revision();
  ASSERT_TRUE(Take("/d", "s"));
  EXPECT_EQ(half().store.revision(), revision + 1);
  EXPECT_EQ(Rows(keys::kSnapshots), 1u);
  EXPECT_EQ(Rows(keys::kImages), 0u);
}

// Random changes of everything, by calls and by the master's own work, and power that goes at any time.
class SnapshotRunTest : public SnapshotTest, public testing::WithParamInterface<uint64_t> {
 protected:
  std::string AnyPath() {
    std::string path = rng.Chance(0.5) ? "/a" : "/b";
    const auto depth = rng.Range(1, 3);
    for (int64_t i = 0; i < depth; ++i) path += "/" + std::to_string(rng.Below(3));
    return path;
  }
  void Change() {
    switch (rng.Below(12)) {
      case 0:
      case 1: (void)Mkdir(AnyPath()); break;
      case 2:
      case 3:
      case 4: WriteFile(AnyPath(), static_cast<int>(rng.Below(3))); break;
      case 5:
      case 6: (void)Rename(AnyPath(), AnyPath(), rng.Chance(0.5)); break;
      case 7: (void)Delete(AnyPath(), true, rng.Chance(0.6)); break;
      case 8: SetAttributes(AnyPath(), static_cast<uint32_t>(rng.Below(0777))); break;
      case 9: SetXattr(AnyPath(), rng.Chance(0.3) ? "" : std::to_string(rng.Below(100))); break;
      case 10: {
        auto opened = Open(OpenRequestFor(AnyPath()));
        if (!opened) break;
        AddChunk(InodeId(opened->status().inode()), true);
        (void)Close(AsCreated(*opened));
        break;
      }
      case 11: {
        proto::TruncateRequest r;
        Identify(r.mutable_mutation());
        r.set_path(AnyPath());
        r.set_holder(kClient);
        (void)Call<proto::TruncateResponse>(proto::TRUNCATE, r);
        break;
      }
      default: break;
    }
  }
  // A request whose outcome nobody waits for, and then no power.
  void DieInTheMiddle() {
    proto::DeleteRequest r;
    Identify(r.mutable_mutation());
    r.set_path(AnyPath());
    r.set_recursive(true);
    r.set_skip_trash(true);
    (void)Begin<proto::DeleteResponse>(proto::DELETE, r);
    world.RunFor(Nanos(rng.Range(0, 20'000'000)));
    Restart();
  }
  void CheckPictures() {
    for (const auto& [content, picture] : pictures) ASSERT_EQ(Picture(content), picture) << content;
  }
  Rng rng{GetParam()};
  std::map<std::string, std::string> pictures;  // by the path that the snapshot is read at
};

TEST_P(SnapshotRunTest, ShowsTheTreeAsItWas) {
  const std::vector<std::string> tops{"/", "/a", "/b"};
  EXPECT_TRUE(Mkdir("/a"));
  EXPECT_TRUE(Mkdir("/b"));
  for (int step = 0; step < 250; ++step) {
    if (rng.Chance(0.05)) {
      const std::string top = tops[rng.Below(tops.size())];
      const std::string picture = Picture(top);
      auto taken = Take(top, "s" + std::to_string(step));
      ASSERT_TRUE(taken) << taken.error().ToString();
      pictures[taken->snapshots(0).content()] = picture;
    } else if (rng.Chance(0.03) && !pictures.empty()) {
      const auto gone = std::next(pictures.begin(), static_cast<int64_t>(rng.Below(pictures.size())));
      const std::string& content = gone->first;
      const size_t slash = content.rfind('/');
      const std::string top = content.substr(0, content.find("/.snapshot"));
      ASSERT_TRUE(Remove(top.empty() ? "/" : top, content.substr(slash + 1)));
      pictures.erase(gone);
    } else if (rng.Chance(0.03)) {
      DieInTheMiddle();
      CheckPictures();
    } else {
      Change();
    }
    if (step % 50 == 49) CheckPictures();
  }
  WaitForReclaim();
  CheckPictures();
  CheckMetadata(half());
  ASSERT_EQ(Taken().size(), pictures.size());
  // With the snapshots goes all that was kept for them.
  while (!pictures.empty()) {
    const std::string content = pictures.begin()->first;
    const std::string top = content.substr(0, content.find("/.snapshot"));
    ASSERT_TRUE(Remove(top.empty() ? "/" : top, content.substr(content.rfind('/') + 1)));
    pictures.erase(pictures.begin());
    ASSERT_TRUE(AwaitSwept());
    CheckPictures();
  }
  EXPECT_EQ(Rows(keys::kImages), 0u);
  EXPECT_THAT(*half().chunks.OfFile(kKeptInode, 0, 10), IsEmpty());
}

TEST_P(SnapshotRunTest, QuotasCountEveryChunkAndEveryInodeOnce) {
  const std::vector<std::string> tops{"/", "/a", "/b"};
  const auto limit = [&](const std::string& path) {
    proto::QuotaRequest r;
    Identify(r.mutable_mutation());
    r.set_action(proto::QuotaRequest::SET);
    r.set_path(path);
    r.set_max_names(1'000'000);
    (void)Call<proto::QuotaResponse>(proto::QUOTA, r);
  };
  const auto check = [&] {
    WaitForReclaim();
    ASSERT_TRUE(AwaitSwept());
    ASSERT_TRUE(world.RunUntil([&] { return !half().names.retained().recount_due(); }, 60s));
    ASSERT_TRUE(world.RunUntil([&] { return !half().names.quotas().displaced().busy(); }, 60s));
    const auto trashed = [&](InodeId id) {
      const auto path = half().names.PathOf(id).value_or(std::nullopt);
      return path && Trash::Contains(*path) && path->names().size() > 2;
    };
    const Snapshots& snapshots = half().names.snapshots();  // the trash counts only if one shows it
    uint64_t bytes = 0;
    for (const MetaRow& row : AllRows(half().store, keys::kChunks)) {
      record::Chunk chunk;
      ASSERT_TRUE(chunk.ParseFromString(row.value));
      const InodeId file(chunk.inode());
      if (file && trashed(file) && !*snapshots.ShowsNow(keys::FileChunk(file, chunk.index()))) continue;
      if (chunk.inode() != 0) bytes += chunk.length() * chunk.replication();
    }
    std::set<std::string> inodes;
    for (const MetaRow& row : AllRows(half().store, keys::kInodes)) {
      if (!trashed(InodeId(keys::LastNumber(row.key))) || *snapshots.ShowsNow(row.key)) inodes.insert(row.key);
    }
    for (const MetaRow& row : AllRows(half().store, "hi")) inodes.emplace(keys::ImageOf(row.key));
    const QuotaUse use = half().names.quotas().UsageOf(kRootInode)->use;
    EXPECT_EQ(use.bytes, bytes);
    EXPECT_EQ(use.names, inodes.size());
    CheckMetadata(half());
  };
  EXPECT_TRUE(Mkdir("/a"));
  EXPECT_TRUE(Mkdir("/b"));
  for (int step = 0; step < 500 && !HasFailure(); ++step) {
    const std::string top = tops[rng.Below(tops.size())];
    const std::string name = "s" + std::to_string(rng.Below(4));
    if (step == 99) limit("/");
    if (rng.Chance(0.1)) (void)Take(top, name);
    if (rng.Chance(0.03)) (void)Remove(top, name);
    if (rng.Chance(0.02)) limit(AnyPath());
    if (rng.Chance(0.005)) DieInTheMiddle();
    Change();
    if (step >= 99 && step % 25 == 24) check();
  }
  // Metadata of earlier releases lack the table.
  const RetainedUsage::Table counted = half().names.retained().all();
  ASSERT_FALSE(counted.empty());
  Batch batch;
  for (const auto& [charge, use] : counted) batch.Remove(RetainedUsage::KeyOf(charge));
  ASSERT_TRUE(*sim::RunTask(world, node, TestDuty::Of(half().store).Commit(std::move(batch))));
  Restart();
  check();
  EXPECT_TRUE(half().names.retained().all() == counted);
}

TEST_F(SnapshotTest, TemporaryNamesLeaveNoImages) {
  EXPECT_TRUE(Mkdir("/d"));
  ASSERT_TRUE(Take("/d", "s"));
  for (int i = 0; i < 20; ++i) {
    Put("/d/" + std::to_string(i));
    ASSERT_TRUE(Delete("/d/" + std::to_string(i), false, true));
  }
  EXPECT_EQ(Rows(keys::kImages), 1u) << "that of the directory's inode";
  EXPECT_THAT(Names("/d/.snapshot/s"), IsEmpty());
}

TEST_F(SnapshotTest, WhatIsRetainedDuringARecountIsCountedOnce) {
  constexpr uint64_t kFiles = 150;
  background = false;  // a delete would wake the sweeper, which begins a recount of its own
  Restart();
  EXPECT_TRUE(Mkdir("/d"));
  for (uint64_t i = 0; i < kFiles; ++i) WriteFile("/d/" + std::to_string(i), 1);
  proto::QuotaRequest limit;
  Identify(limit.mutable_mutation());
  limit.set_action(proto::QuotaRequest::SET);
  limit.set_path("/");
  ASSERT_TRUE(Call<proto::QuotaResponse>(proto::QUOTA, limit));
  const QuotaUse before = half().names.quotas().UsageOf(kRootInode)->use;
  ASSERT_TRUE(Take("/", "s"));
  // The recount has passed the chunks' images but not the inodes' when the files go.
  RetainedUsage& retained = half().names.retained();
  retained.BeginRecount();
  retained.RecountedThrough(keys::Inode(InodeId()));
  for (uint64_t i = 0; i < kFiles; ++i) ASSERT_TRUE(Delete("/d/" + std::to_string(i), false, true));
  for (uint64_t parts = 0; parts < 2 * kFiles; parts += Reclaimer::kMaxPartsPerStep) {
    ASSERT_TRUE(*sim::RunTask(world, node, half().reclaimer.Step(TestDuty::Of(half().store))));
  }
  ASSERT_TRUE(PurgeQueueEmpty());
  Batch batch;
  retained.FinishRecount(&batch);
  ASSERT_TRUE(*sim::RunTask(world, node, TestDuty::Of(half().store).Commit(std::move(batch))));
  EXPECT_TRUE(retained.all().begin()->second == (QuotaUse{0, before.bytes}));
  // A whole one takes several steps.
  background = true;
  Restart();
  ASSERT_TRUE(world.RunUntil([&] { return !half().names.retained().recount_due(); }, 60s));
  EXPECT_TRUE(half().names.quotas().UsageOf(kRootInode)->use == before);
}

INSTANTIATE_TEST_SUITE_P(Seeds, SnapshotRunTest, testing::Range<uint64_t>(1, 7));

}  // namespace
}  // namespace picket::test
