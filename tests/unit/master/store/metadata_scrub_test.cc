// Damage to the files of the metadata, of the kinds that LevelDB's checksums of single blocks show and those that they
// do not: found, told, and never served as truth.
#include "master/metadata/tasks/metadata_scrubber.h"

#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "master/metadata/database/meta_database.h"
#include "master/metadata/database/table_sums.h"
#include "tests/support/test_duty.h"
#include "tests/unit/master/store_world.h"

namespace picket::test {
namespace {

struct ScrubProcess {
  explicit ScrubProcess(Env& env)
      : store(env, MetaStore::Options{"meta", 1 << 20}),
        scrubber(env, store, MetadataScrubber::Options{"metadata_scrub", 24h, 0}) {}
  MetaStore store;
  MetadataScrubber scrubber;
};

class MetadataScrubTest : public ::testing::Test {
 protected:
  MetadataScrubTest() {
    w.MustOpen();
    Rng rng(5);
    for (int i = 0; i < 40; ++i) {
      std::string value;
      while (value.size() < 400) PutFixed(&value, rng.Next());  // not to be compressed
      values.push_back(value);
      EXPECT_TRUE(*w.Commit(One("k" + std::to_string(i), value)));
    }
    // More than the start compares with the log, which would see much of it.
    uint64_t last = 0;
    for (int i = 0; i < 1100; ++i) last = *TestDuty::Of(w.store()).Stage(One("x", std::to_string(i)));
    EXPECT_TRUE(*sim::RunTask(w.world, w.node, w.store().Durable(last)));
    w.Restart();  // LevelDB moves its log into a table
  }
  std::string Table() {
    for (const std::string& file : w.node.disk().Files()) {
      if (TableNumber(file) && w.node.disk().Contents(file)->contains(values[7])) return file;
    }
    return "";
  }
  void Replace(const std::string& path, const std::string& bytes) {
    auto file = w.node.disk().Open(path, OpenMode::kCreate);
    ASSERT_TRUE(file && w.node.disk().Truncate(**file, 0));
    ASSERT_TRUE(w.node.disk().Write(**file, 0, std::as_bytes(std::span(bytes))));
  }
  // One pass, or what ends it.
  void Scrub() {
    ScrubProcess& p = w.process();
    const int64_t begun = w.node.WallNanos();
    w.node.Spawn(p.scrubber.Run());
    ASSERT_TRUE(w.world.RunUntil(
        [&] { return p.scrubber.progress().last_ended_ns() >= begun || !p.store.CheckReadable(); }, 1min));
  }
  // Nothing is answered any more, and a restart does not help.
  void ExpectDamaged(std::string_view how) {
    const Status readable = w.store().CheckReadable();
    ASSERT_FALSE(readable);
    EXPECT_EQ(readable.error().code, Code::kCorrupt);
    EXPECT_TRUE(readable.error().message.contains(how)) << readable.error().message;
    EXPECT_TRUE(readable.error().next_step.contains("restore")) << readable.error().next_step;
    EXPECT_FALSE(w.store().Get("k1"));
    EXPECT_FALSE(w.store().Scan("k", "", 10));
    EXPECT_FALSE(w.store().CheckWritable());
    EXPECT_FALSE(TestDuty::Of(w.store()).Stage(One("k1", "x")));
  }

  StoreWorldOf<ScrubProcess> w;
  std::vector<std::string> values;
};

TEST_F(MetadataScrubTest, APassReadsEveryTableAndFindsNothingWrong) {
  Scrub();
  const record::MetadataScrub& done = w.process().scrubber.progress();
  EXPECT_GE(done.last_tables(), 1u);
  EXPECT_GT(done.last_bytes(), 16'000u);
  EXPECT_TRUE(w.store().CheckWritable());
  // The next one is a day later, also after a restart.
  w.world.RunFor(1s);
  const int64_t ended = done.last_ended_ns();
  w.Restart();
  w.node.Spawn(w.process().scrubber.Run());
  w.world.RunFor(23h);
  EXPECT_EQ(w.process().scrubber.progress().last_ended_ns(), ended);
  w.world.RunFor(1h);
  EXPECT_GT(w.process().scrubber.progress().last_ended_ns(), ended);
}

// A block whose own checksum is right, but which is not the one that was written: LevelDB takes it for good.
TEST_F(MetadataScrubTest, AWholeBlockFromElsewhereIsFound) {
  const std::string table = Table();
  ASSERT_FALSE(table.empty());
  const std::string good = *w.node.disk().Contents(table);
  std::string bytes = good;
  const auto masked = [&](size_t from, size_t to) {
    const uint32_t crc = Crc32c(std::string_view(bytes).substr(from, to - from));
    return (crc >> 15 | crc << 17) + 0xa282ead8u;
  };
  size_t end = 1;  // of the first block and its kind
  while (end + 4 < bytes.size() && masked(0, end) != LoadFixed<uint32_t>(bytes.data() + end)) ++end;
  ASSERT_LT(end + 4, bytes.size());
  size_t victim = 0;
  while (victim < values.size() && bytes.find(values[victim]) >= end) ++victim;
  ASSERT_LT(victim, values.size());
  bytes[bytes.find(values[victim])] ^= 1;
  StoreFixed(bytes.data() + end, masked(0, end));
  Replace(table, bytes);

  w.Restart(sim::Node::Death::kProcess);
  EXPECT_NE(**w.store().Get("k" + std::to_string(victim)), values[victim]);
  Scrub();
  ExpectDamaged("is not as it was written");
  w.node.Crash(sim::Node::Death::kProcess);
  const auto refused = w.Open();
  ASSERT_TRUE(refused && !*refused);
  EXPECT_EQ(refused->error().code, Code::kCorrupt);
  // A good copy of the file is all that it takes.
  w.node.Crash(sim::Node::Death::kProcess);
  w.node.Start();
  Replace(table, good);
  w.node.Crash(sim::Node::Death::kProcess);
  w.MustOpen();
  EXPECT_EQ(**w.store().Get("k" + std::to_string(victim)), values[victim]);
}

TEST_F(MetadataScrubTest, ARottenBlockIsFound) {
  ASSERT_TRUE(w.node.disk().FlipBit(Table(), 2000, 3));
  Scrub();
  ExpectDamaged("is not as it was written");
}

// LevelDB merges tables without a look at their checksums: rot would get a good one.
TEST_F(MetadataScrubTest, RotIsNotMergedIntoANewTable) {
  const std::string table = Table();
  const size_t at = w.node.disk().Contents(table)->find(values[7]);
  ASSERT_TRUE(w.node.disk().FlipBit(table, at, 3));
  for (int life = 0; life < 12 && w.node.disk().Contents(table); ++life) {
    w.node.Crash(sim::Node::Death::kProcess);
    const auto opened = w.Open();
    if (!*opened) break;
    (void)w.Commit(One("k7", "x"));
    for (int i = 0; i < 40; i += 3) (void)w.Commit(One("k" + std::to_string(i == 7 ? 8 : i), std::string(500, 'y')));
  }
  EXPECT_TRUE(w.node.disk().Contents(table).has_value()) << "the damaged table was merged into another one";
}

TEST_F(MetadataScrubTest, ALostOrShortTableEndsTheStart) {
  const std::string table = Table();
  const std::string bytes = *w.node.disk().Contents(table);
  w.node.Crash(sim::Node::Death::kProcess);
  w.node.Start();
  Replace(table, bytes.substr(0, bytes.size() - 1));
  w.node.Crash(sim::Node::Death::kProcess);
  auto opened = w.Open();
  ASSERT_TRUE(opened && !*opened);
  EXPECT_EQ(opened->error().code, Code::kCorrupt) << opened->error().ToString();
  w.node.Crash(sim::Node::Death::kProcess);
  w.node.Start();
  ASSERT_TRUE(w.node.disk().Unlink(table));
  w.node.Crash(sim::Node::Death::kProcess);
  opened = w.Open();
  ASSERT_TRUE(opened && !*opened);
  EXPECT_EQ(opened->error().code, Code::kCorrupt) << opened->error().ToString();
}

// Without the file of checksums, as an older release leaves it, tables are taken as they are.
TEST_F(MetadataScrubTest, TablesWithoutAChecksumGetOne) {
  w.node.Crash(sim::Node::Death::kProcess);
  w.node.Start();
  ASSERT_TRUE(w.node.disk().Unlink("meta/table_sums"));
  w.node.Crash(sim::Node::Death::kProcess);
  w.MustOpen();
  Scrub();
  EXPECT_TRUE(w.store().CheckReadable());
  const std::string table = Table();
  ASSERT_TRUE(w.node.disk().FlipBit(table, w.node.disk().Contents(table)->find(values[30]), 3));
  w.world.RunFor(25h);
  ExpectDamaged("is not as it was written");
}

}  // namespace
}  // namespace picket::test
