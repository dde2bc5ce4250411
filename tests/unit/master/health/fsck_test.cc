// How files are, told by a whole master; and the one repair that loses something.
#include "proto/snapshot.pb.h"
#include "tests/unit/master/inspect_half.h"

namespace picket::test {
namespace {

using proto::Health;
using testing::HasSubstr;

class FsckTest : public InspectTest {
 protected:
  FsckTest() {
    proto::MkdirRequest request;
    Identify(request.mutable_mutation());
    request.set_path("/d");
    EXPECT_TRUE(Call<proto::MkdirResponse>(proto::MKDIR, request));
  }
  proto::FsckRequest GiveUp(const std::string& path, uint64_t chunk, std::vector<uint64_t> gone = {}) {
    proto::FsckRequest request;
    request.set_path(path);
    request.mutable_give_up()->set_inode(file.inode);
    request.mutable_give_up()->set_chunk(chunk);
    request.mutable_give_up()->set_user("ann");
    for (const uint64_t server : gone) request.add_gone(server);
    Identify(request.mutable_mutation());
    return request;
  }
  bool Exists(const std::string& path) { return GetFile(path).has_value(); }
  void Snapshot(const std::string& path, const std::string& name) {
    proto::SnapshotRequest take;
    Identify(take.mutable_mutation());
    take.set_action(proto::SnapshotRequest::CREATE);
    take.set_path(path);
    take.set_name(name);
    auto taken = Call<proto::SnapshotResponse>(proto::SNAPSHOT, take);
    ASSERT_TRUE(taken) << taken.error().ToString();
  }
  void Delete(const std::string& path) {
    proto::DeleteRequest remove;
    Identify(remove.mutable_mutation());
    remove.set_path(path);
    remove.set_skip_trash(true);
    ASSERT_TRUE(Call<proto::DeleteResponse>(proto::DELETE, remove));
    world.RunFor(5s);  // it is taken apart
  }
  // A closed file of so many chunks.
  void WriteChunks(const std::string& path, uint64_t chunks) {
    file = Create(path);
    for (uint64_t i = 0; i < chunks; ++i) {
      auto added = AddChunk(file, i);
      ASSERT_TRUE(added) << added.error().ToString();
      Write(*added, "x");
      proto::CommitSealRequest seal = Seal(file, *added);
      seal.set_close(i + 1 == chunks);
      ASSERT_TRUE(CommitSeal(seal));
    }
    world.RunFor(4s);
  }
};

TEST_F(FsckTest, AHealthyTree) {
  WriteFile("/d/f");
  const auto answer = Fsck("/");
  EXPECT_EQ(answer.files_size(), 0);
  EXPECT_TRUE(answer.cursor().empty());
  EXPECT_EQ(answer.warning(), "");
  EXPECT_EQ(answer.totals().files(Health::HEALTHY), 1u);
  EXPECT_EQ(answer.totals().chunks(Health::HEALTHY), 1u);
  EXPECT_EQ(answer.totals().directories(), 2u);
  EXPECT_EQ(answer.totals().bytes(), 12u);
  EXPECT_EQ(answer.totals().replicas(), 3u);
  proto::FsckRequest request;
  request.set_path("/none");
  EXPECT_EQ(Fsck(request).error().code, Code::kNotFound);
  request.set_path("/");
  request.set_cursor("nonsense");
  EXPECT_EQ(Fsck(request).error().code, Code::kInvalidArgument);
  proto::FsckCursor forged;
  forged.mutable_file()->set_path("/d/f");
  forged.mutable_file()->set_state(static_cast<Health::State>(1'000'000));
  request.set_cursor(forged.SerializeAsString());
  EXPECT_EQ(Fsck(request).error().code, Code::kInvalidArgument);
}

TEST_F(FsckTest, NamesWhatIsBelowItsGoalAndWhy) {
  const uint64_t chunk = WriteFile("/f");
  Lose(index_of(members[1]));
  const auto answer = Fsck("/f");
  ASSERT_EQ(answer.files_size(), 1);
  EXPECT_EQ(answer.files(0).state(), Health::UNDER_GOAL);
  ASSERT_EQ(answer.files(0).chunks_size(), 1);
  EXPECT_EQ(answer.files(0).chunks(0).location().chunk(), chunk);
  EXPECT_EQ(answer.files(0).chunks(0).location().replicas_size(), 3);
  EXPECT_THAT(answer.files(0).chunks(0).reason(), HasSubstr("2 of 3 replicas"));
}

TEST_F(FsckTest, AFileThatIsBeingWritten) {
  const OpenFile open = Create("/open");
  auto added = AddChunk(open);
  ASSERT_TRUE(added);
  Write(*added, "ab");
  world.RunFor(4s);
  EXPECT_EQ(Fsck("/").files_size(), 0);
  proto::FsckRequest request;
  request.set_path("/");
  request.set_open_files(true);
  const auto answer = Fsck(request);
  ASSERT_TRUE(answer);
  ASSERT_EQ(answer->files_size(), 1);
  EXPECT_EQ(answer->files(0).state(), Health::BEING_WRITTEN);
  EXPECT_EQ(answer->totals().open_files(), 1u);
  // Nobody can read it before the next grant, and nothing is lost.
  for (size_t i = 0; i < 3; ++i) Restart(i);
  world.RunFor(5s);
  EXPECT_EQ(Fsck("/").files(0).state(), Health::STUCK);
}

TEST_F(FsckTest, MissingIsNotLost) {
  const uint64_t chunk = WriteFile("/f", 1);
  const size_t holder = index_of(members[0]);
  Lose(holder);
  auto answer = Fsck("/");
  ASSERT_EQ(answer.files_size(), 1);
  EXPECT_EQ(answer.files(0).state(), Health::MISSING);
  EXPECT_THAT(answer.files(0).chunks(0).reason(), HasSubstr(ToHex(members[0])));
  // An operator knows better.
  proto::FsckRequest request;
  request.set_path("/");
  request.add_gone(members[0]);
  EXPECT_EQ(Fsck(request)->files(0).state(), Health::LOST);
  // It comes back without it.
  disk(holder).replicas.clear();
  StartServer(holder);
  world.RunFor(10s);
  EXPECT_EQ(Fsck("/").files(0).state(), Health::LOST);
  EXPECT_EQ(Fsck("/").files(0).chunks(0).location().chunk(), chunk);
}

// An operator may still adopt it.
TEST_F(FsckTest, WhatIsAheadOfTheMasterIsNotLost) {
  const uint64_t chunk = WriteFile("/f", 1);
  const size_t holder = index_of(members[0]);
  replica(holder, chunk).version += 7;
  Restart(holder);
  world.RunFor(10s);
  const auto answer = Fsck("/");
  ASSERT_EQ(answer.files_size(), 1);
  EXPECT_EQ(answer.files(0).state(), Health::MISSING);
  EXPECT_THAT(answer.files(0).chunks(0).reason(), HasSubstr("picket admin adopt"));
  EXPECT_EQ(Fsck(GiveUp("/f", chunk, {members[0]})).error().code, Code::kConflict);
}

TEST_F(FsckTest, OnlyWhatIsLostIsGivenUp) {
  const uint64_t chunk = WriteFile("/f", 1);
  const size_t holder = index_of(members[0]);
  const auto healthy = Fsck(GiveUp("/f", chunk));
  ASSERT_FALSE(healthy);
  EXPECT_EQ(healthy.error().code, Code::kConflict);
  Lose(holder);
  const auto merely_away = Fsck(GiveUp("/f", chunk));
  ASSERT_FALSE(merely_away);
  EXPECT_EQ(merely_away.error().code, Code::kConflict);
  EXPECT_THAT(merely_away.error().next_step, HasSubstr("--gone"));
  EXPECT_TRUE(Exists("/f"));
  const proto::FsckRequest request = GiveUp("/f", chunk, {members[0]});
  const auto given_up = Fsck(request);
  ASSERT_TRUE(given_up) << given_up.error().ToString();
  EXPECT_THAT(given_up->trash_path(), HasSubstr("/.Trash/ann/f."));
  EXPECT_FALSE(Exists("/f"));
  EXPECT_TRUE(Exists(given_up->trash_path()));
  // Nobody is told of it any more who does not ask for it there.
  EXPECT_EQ(Fsck("/").files_size(), 0);
  EXPECT_EQ(Fsck("/.Trash").files_size(), 1);
  // A retry is answered again.
  EXPECT_EQ(Fsck(request)->trash_path(), given_up->trash_path());
}

TEST_F(FsckTest, NothingIsGivenUpInSafeMode) {
  const uint64_t chunk = WriteFile("/f", 1);
  const size_t holder = index_of(members[0]);
  disk(holder).replicas.clear();
  Restart(holder);
  world.RunFor(10s);
  ASSERT_EQ(Fsck("/").files(0).state(), Health::LOST);
  // A new master has heard of nothing yet, and waits for the chunk.
  Kill(0);
  RestartMaster();
  world.RunFor(5s);
  EXPECT_THAT(Fsck("/").warning(), HasSubstr("may not have been reported yet"));
  const auto refused = Fsck(GiveUp("/f", chunk));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Code::kSafeMode);
  EXPECT_TRUE(Exists("/f"));
}

TEST_F(FsckTest, FindsWhatIsInQuarantineAndWaitsForNobodyLong) {
  const uint64_t chunk = WriteFile("/f");
  const size_t holder = index_of(members[0]);
  disk(holder).quarantine["aside"] = {chunk, replica(holder, chunk)};
  disk(holder).quarantine["other"] = {chunk + 1, replica(holder, chunk)};
  FakeDisk::Rule silent;
  silent.method = proto::LIST_QUARANTINE;
  silent.act = FakeDisk::Act::kLoseAnswer;
  disk(index_of(members[1])).rules.push_back(silent);
  proto::FsckRequest request;
  request.add_find(chunk);
  const Nanos begun = world.now();
  const auto found = Fsck(request);
  ASSERT_TRUE(found) << found.error().ToString();
  ASSERT_EQ(found->set_aside_size(), 1);
  EXPECT_EQ(found->set_aside(0).server(), members[0]);
  EXPECT_EQ(found->set_aside(0).name(), "aside");
  EXPECT_EQ(found->not_searched(), 1u);
  EXPECT_LT(world.now() - begun, 10s);
}

TEST_F(FsckTest, PagesAddUp) {
  for (int i = 0; i < 5; ++i) WriteFile("/d/f" + std::to_string(i));
  constexpr uint64_t kChunks = 300;  // more than one look
  WriteChunks("/big", kChunks);
  proto::FsckRequest request;
  request.set_path("/");
  request.set_all_files(true);
  request.set_all_chunks(true);
  request.set_max_bytes(1);  // at least one look each
  std::vector<std::string> seen;
  uint64_t files = 0, chunks = 0, continued = 0, pages = 0, listed = 0;
  do {
    auto page = Fsck(request);
    ASSERT_TRUE(page) << page.error().ToString();
    for (const auto& f : page->files()) {
      continued += f.continued() ? 1 : 0;
      listed += static_cast<uint64_t>(f.chunks_size());
      if (!f.continued()) seen.push_back(f.path());
    }
    files += page->totals().files(Health::HEALTHY);
    chunks += page->totals().chunks(Health::HEALTHY);
    request.set_cursor(page->cursor());
    ASSERT_LT(++pages, 20u);
  } while (!request.cursor().empty());
  EXPECT_EQ(seen, (std::vector<std::string>{"/big", "/d/f0", "/d/f1", "/d/f2", "/d/f3", "/d/f4"}));
  EXPECT_EQ(files, 6u);
  EXPECT_EQ(chunks, kChunks + 5);
  EXPECT_EQ(listed, kChunks + 5);
  EXPECT_EQ(continued, 1u);
}

TEST_F(FsckTest, WhatOnlySnapshotsShowIsLookedAtToo) {
  const uint64_t deleted = WriteFile("/d/f", 1);
  const size_t holder = index_of(members[0]);
  WriteFile("/d/shared");
  Snapshot("/", "all");
  Snapshot("/d", "s");
  EXPECT_EQ(Fsck("/").totals().chunks(Health::HEALTHY), 2u);
  Delete("/d/f");
  // What the files of now have is not looked at again.
  EXPECT_EQ(Fsck("/").totals().chunks(Health::HEALTHY), 2u);
  EXPECT_EQ(Fsck("/").totals().bytes(), 24u);
  EXPECT_EQ(Fsck("/d/shared").totals().chunks(Health::HEALTHY), 1u);
  disk(holder).replicas.erase(deleted);
  Restart(holder);
  world.RunFor(10s);
  const auto answer = Fsck("/");
  ASSERT_EQ(answer.files_size(), 1);
  EXPECT_EQ(answer.files(0).path(), "/.snapshot/all/d/f");
  EXPECT_EQ(answer.files(0).state(), Health::LOST);
  ASSERT_EQ(answer.files(0).chunks_size(), 1);
  EXPECT_EQ(answer.files(0).chunks(0).location().chunk(), deleted);
  // By the way that the tree asked for has to it.
  ASSERT_EQ(Fsck("/d").files_size(), 1);
  EXPECT_EQ(Fsck("/d").files(0).path(), "/d/.snapshot/s/f");
  EXPECT_EQ(Fsck("/d/.snapshot/s").files_size(), 1);
}

TEST_F(FsckTest, WhatWasMovedOutOfASnapshotIsLookedAtOnceOnPagesOfAnySize) {
  const auto move = [this](const std::string& from, const std::string& to) {
    proto::RenameRequest rename;
    Identify(rename.mutable_mutation());
    rename.set_from(from);
    rename.set_to(to);
    EXPECT_TRUE(Call<proto::RenameResponse>(proto::RENAME, rename));
  };
  proto::MkdirRequest mkdir;
  Identify(mkdir.mutable_mutation());
  mkdir.set_path("/d/sub");
  ASSERT_TRUE(Call<proto::MkdirResponse>(proto::MKDIR, mkdir));
  for (const char* path : {"/d/f", "/d/sub/a", "/d/sub/b", "/d/sub/c", "/d/sub/stays"}) WriteFile(path);
  Snapshot("/d", "s");
  move("/d/f", "/f");
  move("/d/sub/stays", "/d/stays");
  move("/d/sub", "/sub");
  move("/sub/c", "/c");
  EXPECT_EQ(Fsck("/").totals().chunks(Health::HEALTHY), 5U);
  for (const uint32_t max_bytes : {0U, 1U}) {
    proto::FsckRequest request;
    request.set_path("/d");
    request.set_all_files(true);
    request.set_max_bytes(max_bytes);
    std::vector<std::string> paths;
    int pages = 0;
    do {
      const proto::FsckResponse page = Fsck(request).value();
      for (const proto::FsckFile& listed : page.files()) paths.push_back(listed.path());
      request.set_cursor(page.cursor());
      ASSERT_LT(++pages, 20);
    } while (!request.cursor().empty());
    EXPECT_THAT(paths, testing::UnorderedElementsAre("/d/stays", "/d/.snapshot/s/f", "/d/.snapshot/s/sub/a",
                                                     "/d/.snapshot/s/sub/b", "/d/.snapshot/s/sub/c"));
  }
}

TEST_F(FsckTest, PagesOfWhatOnlySnapshotsShowAddUp) {
  constexpr uint64_t kChunks = 300;  // more than one look
  WriteChunks("/big", kChunks);
  Snapshot("/", "s");
  Delete("/big");
  proto::FsckRequest request;
  request.set_path("/");
  request.set_all_chunks(true);
  request.set_max_bytes(1);
  uint64_t files = 0, chunks = 0, continued = 0, pages = 0;
  do {
    auto page = Fsck(request);
    ASSERT_TRUE(page) << page.error().ToString();
    for (const auto& f : page->files()) {
      EXPECT_EQ(f.path(), "/.snapshot/s/big");
      continued += f.continued() ? 1 : 0;
      chunks += static_cast<uint64_t>(f.chunks_size());
    }
    files += page->totals().files(Health::HEALTHY);
    request.set_cursor(page->cursor());
    ASSERT_LT(++pages, 20u);
  } while (!request.cursor().empty());
  EXPECT_EQ(files, 1u);
  EXPECT_EQ(chunks, kChunks);
  EXPECT_EQ(continued, 1u);
}

}  // namespace
}  // namespace picket::test
