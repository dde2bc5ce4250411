// New files under a coding policy whose tree is so large that its walks are far apart.
#include <fmt/format.h>

#include "common/base/erasure/code.h"
#include "proto/coding.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class FilesClosedBetweenWalks : public Scene {
 protected:
  FilesClosedBetweenWalks() : Scene(ShortInterval(), 11) {}

  static Cluster::Shape ShortInterval() {
    Cluster::Shape shape{.chunkservers = 5, .clients = 0, .racks = 1};
    shape.master.coding_interval = 100ms;
    return shape;
  }
  static Task<> MakeAll(FileSystem* fs, int count, bool* done) {
    std::vector<std::string> paths;
    paths.reserve(count);
    for (int i = 0; i < count; ++i) paths.push_back(fmt::format("/cold/{}", i));
    co_await fs->MkdirMany(paths, false, 0755, [](size_t, const auto& made) { EXPECT_TRUE(made); });
    *done = true;
  }
};

TEST_F(FilesClosedBetweenWalks, AreConvertedAsSoonAsTheyAreOldEnough) {
  ASSERT_TRUE(Do(fs_->Mkdir("/cold", false, 0755)));
  bool made = false;
  me().Spawn(MakeAll(fs_.get(), 10'000, &made));  // walks are 10 s apart
  ASSERT_TRUE(world_.RunUntil([&made] { return made; }, 1min));
  world_.RunFor(2min);
  proto::CodingRequest request;
  request.set_path("/cold");
  request.set_action(proto::CodingRequest::SET);
  ErasureCode{.data = 2, .parity = 1}.CopyTo(request.mutable_policy()->mutable_code());
  request.mutable_policy()->set_after_ms(2000);
  ASSERT_TRUE(Do(fs_->Change<proto::CodingResponse>(proto::CODING, request)));
  world_.RunFor(1s);

  ASSERT_TRUE(Do(fs_->WriteFile("/cold/f", PatternBuffer(1, 0, 2 << 20), {.replication = 3, .chunk_size = 4 << 20})));
  world_.RunFor(1s);
  EXPECT_FALSE(Chunk(0, "/cold/f").has_coding());
  world_.RunFor(5s);
  EXPECT_TRUE(Chunk(0, "/cold/f").has_coding());
}

}  // namespace
}  // namespace picket::sim
