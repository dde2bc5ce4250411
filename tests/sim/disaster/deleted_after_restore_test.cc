// A file from before a restore is deleted while a server is away, which then brings its replicas back (I57).
#include "tests/sim/disaster/disaster_scene.h"

namespace picket::sim {
namespace {

class DeletedAfterRestore : public DisasterScene {
 protected:
  DeletedAfterRestore() {
    options_.orphan_grace = 1min;
    StartCluster();
    Put("/f", kMiB + 1);  // too large for the put log
    BackUp();
  }
  std::vector<size_t> Holders() {
    const auto is_replica = [](const std::string& path) {
      return path.contains("/replicas/") && path.ends_with(".data");
    };
    std::vector<size_t> holders;
    for (size_t i = 0; i < kServers; ++i) {
      if (std::ranges::any_of(s(i).disk().Files(), is_replica)) holders.push_back(i);
    }
    return holders;
  }
  void DeleteAndBringBack(const std::vector<size_t>& away) {
    const auto removed = Do(fs_->Remove("/f", false, true));
    ASSERT_TRUE(removed) << Said(removed);
    world_.RunFor(15min);
    ASSERT_EQ(Holders(), away);
    for (const size_t server : away) StartServer(server);
    world_.RunFor(10min);
  }
};

TEST_F(DeletedAfterRestore, AReturningReplicaIsAnOrphan) {
  Restore(FromBackup());
  const size_t away = Holders().at(0);
  Kill(s(away));
  DeleteAndBringBack({away});
  EXPECT_THAT(Holders(), testing::IsEmpty());
  ExpectHealthy();
}

TEST_F(DeletedAfterRestore, ReplicasWithLostWritesStay) {
  Append("/f", kMiB + 1, 1000);
  const std::vector<size_t> away = Holders();
  ASSERT_EQ(away.size(), 3U);
  for (const size_t server : away) Kill(s(server));
  Restore(FromBackup());
  ASSERT_TRUE(Do(fs_->admin().SetSafeMode(proto::SafeModeRequest::FORCE_EXIT)));
  DeleteAndBringBack(away);
  EXPECT_EQ(Holders(), away);
  EXPECT_THAT(Findings(), testing::HasSubstr("metadata_current"));
}

}  // namespace
}  // namespace picket::sim
