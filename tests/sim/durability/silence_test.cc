// Who is silent, and who only seems to be: a master that stood still, or was cut off itself, fences nobody and calls
// nobody dead before those who live had the time to say so.
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class Silence : public Scene {
 protected:
  // A file that the master takes from its writer when he is silent for that long.
  void CreateWithHardLimit(Nanos limit) {
    CreateFileOptions options;
    options.session.limits.set_soft_ms(5000);
    options.session.limits.set_hard_ms(static_cast<uint32_t>(limit / 1ms));
    Create(options);
    WriteAndFlush(0, 1000);
  }
  void Isolate(Node& node, Nanos lasts) {
    cluster_.Apply({.kind = FaultKind::kIsolate, .node = node.name(), .lasts = lasts});
  }
  void GoesOn() {
    world_.RunFor(10s);
    WriteAndFlush(1000, 500);
    ASSERT_TRUE(Close());
    ExpectFile(1500);
  }
};

TEST_F(Silence, OfAMasterThatStoodStill) {
  CreateWithHardLimit(20s);
  for (int i = 0; i < 3; ++i) {
    master().Pause();
    me().Pause();  // its renewal comes a moment after the master is back
    world_.RunFor(30s + i * 300ms);
    master().Resume();
    world_.RunFor(100ms);
    me().Resume();
    world_.RunFor(10s);
  }
  GoesOn();
}

TEST_F(Silence, OfAMasterThatWasCutOff) {
  CreateWithHardLimit(10min);
  Isolate(master(), 65s);
  server(0).Pause();  // it is not the first to be heard again
  world_.RunFor(64s);
  ASSERT_TRUE(Arrives(proto::HEARTBEAT, 1min));
  const proto::ClusterReportResponse report = Do(fs_->Report()).value();
  for (const auto& server : report.servers()) EXPECT_NE(server.state(), "dead");
  server(0).Resume();
  GoesOn();
}

}  // namespace
}  // namespace picket::sim
