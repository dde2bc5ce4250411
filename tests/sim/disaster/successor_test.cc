// `picket-master group check` (I1043).
#include "master/tools/successor_tool.h"
#include "tests/sim/disaster/disaster_scene.h"

namespace picket::sim {
namespace {

using Successor = DisasterScene;

TEST_F(Successor, OnlyARunningRestoredMasterHasReplacedTheOldOne) {
  StartCluster();
  const auto check = [this] { return Tool(0, CheckForSuccessor(&m(0), kData, Addresses(2, 2))); };
  EXPECT_EQ(CodeOf(check()), Code::kUnavailable);
  Restore(FromArchive());
  EXPECT_THAT(check().value_or(""), testing::StartsWith("replaced:"));
}

}  // namespace
}  // namespace picket::sim
