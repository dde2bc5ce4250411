// The status reports what it has tried (I763).
#include "tests/sim/cluster/health_drill.h"

#include <gmock/gmock.h>

#include "proto/cluster_status.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class TriedHealth : public Scene {
 protected:
  TriedHealth() : Scene(WithProbes(), /*seed=*/11) { world_.RunFor(40s); }

  static Cluster::Shape WithProbes() {
    Cluster::Shape shape{.chunkservers = 6, .clients = 0, .racks = 1};
    shape.master.archive_copies = 2;
    shape.master.write_probe_interval = 30s;
    return shape;
  }

  proto::ClusterStatusResponse Ask() { return Do(fs_->admin().ClusterStatus(false)).value(); }

  std::string Findings() {
    const proto::ClusterStatusResponse status = Ask();
    std::string text;
    for (const proto::CheckResult& check : status.checks()) {
      if (OutlastsFaults(check.name())) continue;
      for (const std::string& finding : check.findings()) text += check.name() + ": " + finding + "\n";
    }
    return text;
  }
};

TEST_F(TriedHealth, ABrokenLinkIsNamed) {
  world_.Cut(server(1), server(4));
  world_.RunFor(2min);
  EXPECT_THAT(Findings(), testing::HasSubstr(fmt::format("{}:7500 cannot send data to chunkserver {}:7500",
                                                         server(1).host(), server(4).host())));
  EXPECT_THAT(Findings(), testing::Not(testing::HasSubstr(server(0).host())));
  world_.HealAll();
  world_.RunFor(20s);
  EXPECT_EQ(Findings(), "");
}

TEST_F(TriedHealth, ProbesLeaveNoTrace) {
  const uint64_t revision = Do(fs_->Report()).value().revision();
  const std::vector<std::string> files = server(0).disk().Files();
  EXPECT_THAT(files, testing::Not(testing::Contains(testing::HasSubstr("/replicas/"))));
  Capture(proto::PROBE_WRITE);
  world_.RunFor(1min);
  EXPECT_THAT(TakeCaptured(proto::PROBE_WRITE).size(), testing::AllOf(testing::Ge(30), testing::Le(60)));
  EXPECT_EQ(Do(fs_->Report()).value().revision(), revision);
}

TEST_F(TriedHealth, APausedServerIsNoBrokenLink) {
  for (int second = 0; second < 200; ++second) {
    if (second % 37 == 0) server(0).Pause();
    if (second % 37 == 14) server(0).Resume();
    world_.RunFor(1s);
    ASSERT_THAT(Findings(), testing::Not(testing::HasSubstr("write_probe")));
  }
}

TEST_F(TriedHealth, AClientThatReachesNoChunkserverIsNamed) {
  for (const Node* node : cluster_.servers()) world_.Cut(me(), *node);
  ASSERT_FALSE(Do(fs_->WriteFile("/lost", PatternBuffer(1, 0, 100), {})));
  EXPECT_THAT(Findings(), testing::StartsWith("client_writes: writes from host " + me().host()));
  world_.HealAll();
  ClosedFile(100);
  EXPECT_THAT(Findings(), testing::Not(testing::HasSubstr("client_writes")));
}

TEST_F(TriedHealth, TheMarginIncludesTheMetadata) {
  ClosedFile(100, 5);
  EXPECT_THAT(Ask().margin_text(), testing::HasSubstr("any 4 servers and any 2 hosts"));
  DrillRestore(world_, cluster_);
  EXPECT_TRUE(world_.marks().contains("drill_restored"));
}

TEST_F(TriedHealth, TheVerdictFollowsAChangeAtOnce) {
  ClosedFile(100);
  EXPECT_EQ(Ask().margin().servers().losses(), 2U);
  ClosedFile(100, 1, "/single");
  EXPECT_EQ(Ask().margin().servers().losses(), 0U);
  SetGoal(7);
  EXPECT_THAT(Findings(), testing::HasSubstr("too few replicas"));
  cluster_.Stop(server(0));
  EXPECT_THAT(Findings(), testing::HasSubstr("refuses connections"));
}

}  // namespace
}  // namespace picket::sim
