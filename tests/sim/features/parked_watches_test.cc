// A waiting watch is woken by what concerns it, and reads nothing else.
#include "common/base/rows_touched.h"
#include "proto/watch.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class WaitingWatches : public Scene {
 protected:
  WaitingWatches() : Scene(1) {
    for (const char* path : {"/a/b/c", "/a/b-", "/a/a", "/busy"}) EXPECT_TRUE(Do(fs_->Mkdir(path, true, 0755)));
  }
  auto Park(const std::string& path, bool recursive) {
    const std::string cursor = Do(fs_->Watch({.path = path})).value().cursor();
    auto watch = Spawn(fs_->Watch({.path = path, .recursive = recursive, .cursor = cursor, .wait_ms = 10'000}));
    world_.RunFor(20ms);
    return watch;
  }
  uint64_t RowsOfChanges(const std::string& prefix) {
    const uint64_t before = rows_touched;
    for (int i = 0; i < 50; ++i) EXPECT_TRUE(Do(fs_->Mkdir(prefix + std::to_string(i), false, 0755)));
    return rows_touched - before;
  }
};

TEST_F(WaitingWatches, ChangesElsewhereCostNoMore) {
  const uint64_t alone = RowsOfChanges("/busy/x");
  std::vector watches{Park("/", false)};
  while (watches.size() < 30) watches.push_back(Park("/a/b", watches.size() % 2 == 0));
  EXPECT_LE(RowsOfChanges("/busy/y"), alone * 12 / 10);
  const uint64_t newest = Do(fs_->Stat("/busy")).value().mod_revision();
  for (const auto& watch : watches) {
    const proto::WatchResponse response = Await(watch).value();
    EXPECT_TRUE(response.events().empty());
    EXPECT_GE(response.revision(), newest);
  }
}

TEST_F(WaitingWatches, EachIsWokenAtOnceByItsFirstEvent) {
  const auto above = {Park("/", true), Park("/a", true), Park("/a/b", true), Park("/a/b/c", false),
                      Park("/a/b/c/new", false)};
  const auto beside = {Park("/a/a", true), Park("/a/b-", true), Park("/a/b", false), Park("/busy", false),
                       Park("/busy/a/b", true)};
  const Mono begun = me().Now();
  ASSERT_TRUE(Do(fs_->Mkdir("/a/b/c/new", false, 0755)));
  for (const auto& watch : above) EXPECT_EQ(Await(watch).value().events().at(0).path(), "/a/b/c/new");
  ASSERT_TRUE(Do(fs_->Rename("/a", "/busy/a", false)));
  for (const auto& watch : beside) EXPECT_EQ(Await(watch).value().events().at(0).to(), "/busy/a");
  EXPECT_LT(me().Now() - begun, 2s);
}

}  // namespace
}  // namespace picket::sim
