// Erasure coding from end to end.
#include "tests/sim/coding/coding_scene.h"

namespace picket::sim {
namespace {

class CodedCluster : public CodingScene {
 protected:
  CodedCluster() : CodingScene(Servers(7)) {}
};

TEST_F(CodedCluster, AFileIsConvertedSurvivesTwoServersAndHeals) {
  constexpr uint64_t kSize = (3 * kMiB) + 12'345;
  CodedFile(kRs32, kSize);
  ExpectFile(kSize, kFile);

  const size_t data = HolderOf(0);
  const size_t parity = HolderOf(4);
  Destroy(data);
  Destroy(parity);
  ExpectFile(kSize, kFile);
  ASSERT_TRUE(AwaitHealthy());

  Append({}, kFile);
  Write(kSize, 1000);
  ASSERT_TRUE(Close());
  ExpectFile(kSize + 1000, kFile);
  EXPECT_TRUE(AwaitHealthy());
  ExpectFile(kSize + 1000, kFile);
}

}  // namespace
}  // namespace picket::sim
