// Recovery of the metadata from states that a sweep over single files does not reach: two live logs, a MANIFEST that
// lost a record, crashes during recovery, and damage while the store is open.
#include <gmock/gmock.h>

#include <map>
#include <string>

#include "master/metadata/database/acknowledged_file.h"
#include "master/metadata/database/meta_database.h"
#include "tests/unit/master/store_world.h"

namespace picket::test {
namespace {

class MetaRecoveryTest : public ::testing::Test {
 protected:
  using Files = std::map<std::string, std::string>;

  MetaRecoveryTest() { w.MustOpen(); }
  void CommitRows(int count, size_t size) {
    for (int i = 0; i < count; ++i) ASSERT_TRUE(*w.Commit(One("k" + std::to_string(rows++), std::string(size, 'v'))));
  }
  void ExpectAllRows() {
    for (int i = 0; i < rows; ++i) EXPECT_TRUE(w.store().Get("k" + std::to_string(i)).value().has_value()) << i;
  }
  Files Snapshot() {
    Files files;
    for (const std::string& path : w.node.disk().Files()) files[path] = *w.node.disk().Contents(path);
    return files;
  }
  static std::string Named(const Files& files, std::string_view part) {
    for (const auto& [path, bytes] : files) {
      if (path.contains(part)) return path;
    }
    ADD_FAILURE() << "no file " << part;
    return "";
  }
  // Ends the process and replaces the content of the disk.
  void Install(const Files& files) {
    if (w.node.alive()) w.node.Crash(sim::Node::Death::kProcess);
    w.node.Start();
    sim::SimDisk& disk = w.node.disk();
    disk.Wipe();
    ASSERT_TRUE(disk.MakeDir("meta"));
    for (const auto& [path, bytes] : files) {
      ASSERT_TRUE(disk.Write(*disk.Open(path, OpenMode::kCreate).value(), 0, std::as_bytes(std::span(bytes))));
    }
    ASSERT_TRUE(disk.SyncAll());
    w.node.Crash(sim::Node::Death::kProcess);
  }
  void ExpectRefused(const Files& files, const std::string& cause) {
    Install(files);
    const Status opened = w.Open().value();
    ASSERT_FALSE(opened);
    EXPECT_EQ(opened.error().code, Code::kCorrupt);
    EXPECT_THAT(opened.error().message, testing::HasSubstr(cause));
    EXPECT_TRUE(Snapshot() == files);
  }
  size_t LogSize() {
    const Files files = Snapshot();
    return files.at(Named(files, ".log")).size();
  }

  StoreWorldOf<> w;
  int rows = 0;
};

// While a memtable is flushed, its log and the next one are both live.
TEST_F(MetaRecoveryTest, TheOlderOfTwoLogsMustBeComplete) {
  w.Restart();
  CommitRows(5, 100);
  const size_t last_record = LogSize();
  CommitRows(1, 100);
  const size_t split = LogSize();
  CommitRows(5, 100);
  Files files = Snapshot();
  const std::string older = Named(files, ".log");
  files["meta/000099.log"] = files[older].substr(split);
  files[older].resize(split);
  Install(files);
  w.MustOpen();
  ExpectAllRows();

  for (const size_t size : {split - 1, last_record, size_t{0}}) {
    Files cut = files;
    cut[older].resize(size);
    ExpectRefused(cut, "the log before it is cut");
  }
  files.erase(older);
  ExpectRefused(files, older + " is missing");
}

TEST_F(MetaRecoveryTest, AManifestThatLostTheRecordOfAFlushIsRefused) {
  const Files before = Snapshot();
  const std::string manifest = Named(before, "MANIFEST");
  CommitRows(10, 1 << 20);
  Files files = Snapshot();
  ASSERT_GT(files[manifest].size(), before.at(manifest).size());
  files[manifest] = before.at(manifest);
  ExpectRefused(files, manifest);
}

TEST_F(MetaRecoveryTest, ATornRecordOfTheManifestIsIgnored) {
  CommitRows(3, 100);
  Files files = Snapshot();
  files[Named(files, "MANIFEST")] += std::string("crc!\x20\0\1", 7) + std::string(32, '\0');
  Install(files);
  w.MustOpen();
  ExpectAllRows();
}

// A directory of an earlier release does not say what was acknowledged.
TEST_F(MetaRecoveryTest, WithoutTheAcknowledgedFileAFlippedLastRecordIsRefusedAndATornOneIsNot) {
  CommitRows(2, 100);
  const size_t begin = LogSize();
  ASSERT_TRUE(*w.Commit(One("last", std::string(700, 'v'))));
  Files files = Snapshot();
  files.erase("meta/acknowledged");
  const std::string log = Named(files, ".log");
  const size_t end = files[log].size();
  for (const size_t zeros : {0, 4096}) {
    for (size_t bit = begin * 8; bit < end * 8; bit += bit < (begin + 7) * 8 ? 1 : 397) {
      Files flipped = files;
      flipped[log][bit / 8] = static_cast<char>(flipped[log][bit / 8] ^ 1 << bit % 8);
      flipped[log].append(zeros, '\0');
      ExpectRefused(flipped, "is corrupt");
    }
  }
  for (size_t sector = begin / 512 * 512; sector < end; sector += 512) {
    Files torn = files;
    for (size_t at = std::max(sector, begin); at < std::min(sector + 512, end); ++at) torn[log][at] = 0;
    Install(torn);
    w.MustOpen();
    ExpectAllRows();
    EXPECT_FALSE(w.store().Get("last")->has_value());
  }
}

TEST_F(MetaRecoveryTest, PowerLossAtEveryStepOfRecoveryLosesNothing) {
  for (int life = 0; life < 5; ++life) {  // enough tables for a compaction
    CommitRows(10, 5000);
    const Files files = Snapshot();
    const uint32_t epoch = w.store().epoch().number;
    for (uint64_t at = 1;; ++at) {
      ASSERT_LT(at, 200u);
      Install(files);
      w.node.Start([](Env& env) { return std::make_unique<sim::Running<StoreProcess>>(env); });
      w.node.disk().faults.lose_power_at = at;
      if (sim::RunTask(w.world, w.node, w.store().Open()) && w.node.alive()) break;
      ASSERT_NO_FATAL_FAILURE(w.MustOpen()) << "power lost at " << at;
      EXPECT_GT(w.store().epoch().number, epoch);
      ExpectAllRows();
    }
    w.node.disk().faults.lose_power_at.reset();
  }
}

TEST_F(MetaRecoveryTest, ATableThatIsRemovedOrDamagedBeforeItsFirstReadIsAnError) {
  CommitRows(3, 100);
  w.Restart();
  w.Restart();
  const Files files = Snapshot();
  const std::string table = Named(files, ".ldb");
  for (const bool removed : {true, false}) {
    Install(files);
    w.node.Start();
    Fn read = [&] {
      const auto database = MetaDatabase::Open(&w.node, {"meta", 1 << 20}).value();
      if (removed) {
        ASSERT_TRUE(w.node.disk().Unlink(table));
      } else {
        // Block handles with a size of 2^56 - 1, which LevelDB would try to allocate.
        const std::string handle = std::string(1, '\0') + std::string(7, '\xff') + "\x7f";
        const std::string handles = handle + handle;
        ASSERT_TRUE(w.node.disk().Write(*w.node.disk().Find(table), files.at(table).size() - 48,
                                        std::as_bytes(std::span(handles))));
      }
      const auto row = database->Get("k0");
      ASSERT_FALSE(row);
      EXPECT_EQ(row.error().code, Code::kCorrupt);
    };
    ASSERT_TRUE(sim::RunTask(w.world, w.node, w.node.Offload(std::move(read))));
  }
}

TEST_F(MetaRecoveryTest, ReadsGoOnWhileThereIsTooLittleRoomToOpenAgain) {
  CommitRows(3, 100);
  w.node.disk().faults.full = true;
  ASSERT_FALSE(*w.Commit(One("lost", std::string(10'000, 'v'))));
  EXPECT_EQ(sim::RunTask(w.world, w.node, w.store().OpenAgain())->error().code, Code::kNoSpace);
  ExpectAllRows();
  w.node.disk().faults.full = false;
  ASSERT_TRUE(*sim::RunTask(w.world, w.node, w.store().OpenAgain()));
  CommitRows(1, 100);
  w.Restart();
  ExpectAllRows();
}

TEST_F(MetaRecoveryTest, TheAcknowledgedFileStaysSmallAndKeepsTheHighestRevision) {
  constexpr uint64_t kRevisions = 100'000;
  Fn append = [&] {
    ASSERT_TRUE(w.node.disk().MakeDir("other"));
    AcknowledgedFile file(w.node.fs().leveldb_env(), "other");
    for (uint64_t revision = 1; revision <= kRevisions; ++revision) ASSERT_TRUE(file.Append(revision, false));
    EXPECT_EQ(file.Read(), kRevisions);
    EXPECT_LT(w.node.disk().Find(file.path())->size(), AcknowledgedFile::kSizeMax);
  };
  ASSERT_TRUE(sim::RunTask(w.world, w.node, w.node.Offload(std::move(append))));
}

}  // namespace
}  // namespace picket::test
