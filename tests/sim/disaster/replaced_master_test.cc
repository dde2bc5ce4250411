// What a master acknowledges while no chunkserver can tell it of a restore (I1460).
#include "tests/sim/disaster/disaster_scene.h"

namespace picket::sim {
namespace {

class ReplacedMaster : public DisasterScene {
 protected:
  ReplacedMaster() {
    StartCluster();
    Put("/pay", 100);
    world_.RunFor(2s);
  }
  Status ChangeAtOldMaster() {
    const auto client = Client(Addresses(0, 1));
    PICKET_TRY(Do(client->Mkdir(fmt::format("/d{}", ++changes_), false, 0755)));
    return {};
  }
  void ExpectUnconfirmed() {
    const Status changed = ChangeAtOldMaster();
    EXPECT_EQ(CodeOf(changed), Code::kWaitingFor);
    EXPECT_THAT(Said(changed), testing::HasSubstr("no restore has replaced it"));
  }
  void KillServers() {
    for (Node* server : servers_) Kill(*server);
  }
  void CutOffOldMaster() {
    for (Node* node : servers_) {
      world_.Cut(m(0), *node);
      world_.Cut(*node, m(0));
    }
  }
  // Unlike Restore, this leaves the old master's process alone.
  void RestoreBesideOldMaster() {
    const auto restored = TryRestore(FromArchive());
    ASSERT_TRUE(restored) << Said(restored);
    StartMaster(2);
    AwaitRestored();
  }

 private:
  int changes_ = 0;
};

TEST_F(ReplacedMaster, AcknowledgesNothingBeforeTheChunkserversBoot) {
  Restore(FromArchive());
  KillServers();
  StartMaster(0);
  ExpectUnconfirmed();
  EXPECT_EQ(CodeOf(Do(Client(Addresses(0, 0))->SetMode("/pay", 0600))), Code::kWaitingFor);
  Kill(m(2));
  StartServer(0);
  EXPECT_EQ(CodeOf(ChangeAtOldMaster()), Code::kHistoryLost);
}

TEST_F(ReplacedMaster, IsNotConfirmedByServersThatMissedTheRestore) {
  const std::vector<size_t> missing = ArchiveServers(/*wanted=*/false);
  ASSERT_EQ(missing.size(), 2U);
  for (const size_t server : missing) Kill(s(server));
  Restore(FromArchive(ArchiveServers().front()));
  Kill(m(2));
  KillServers();
  for (const size_t server : missing) StartServer(server);
  StartMaster(0);
  world_.RunFor(1min);
  ExpectUnconfirmed();
}

TEST_F(ReplacedMaster, NorIsAGroupThatComesBackWithItsOwnEtcd) {
  FormGroup();
  Restore(FromArchive());
  Kill(m(2));
  KillServers();
  StartMaster(0);
  StartMaster(1);
  ExpectUnconfirmed();
}

TEST_F(ReplacedMaster, AcknowledgesNothingWhileItIsCutOff) {
  CutOffOldMaster();
  world_.RunFor(7s);
  ExpectUnconfirmed();
  RestoreBesideOldMaster();
  ExpectUnconfirmed();
}

TEST_F(ReplacedMaster, AcknowledgesNothingAfterAPause) {
  m(0).Pause();
  for (size_t i = 0; i < kServers; ++i) StartServer(i);  // a restore refuses while they are connected to it
  RestoreBesideOldMaster();
  Kill(m(2));
  KillServers();
  world_.RunFor(3s);
  m(0).Resume();
  world_.RunFor(10ms);
  ExpectUnconfirmed();
}

using UnconfirmedMaster = ReplacedMaster;

TEST_F(UnconfirmedMaster, ServesReadsAndMakesAChangeWaitForHalfOfTheServers) {
  KillServers();
  StartMaster(0);
  EXPECT_TRUE(Do(fs_->Stat("/pay")));
  StartServer(0);
  StartServer(1);
  ExpectUnconfirmed();
  StartServer(2);
  EXPECT_EQ(Said(ChangeAtOldMaster()), "ok");
}

TEST_F(UnconfirmedMaster, CostsARestartNoTime) {
  const Nanos begun = world_.now();
  StartMaster(0);
  EXPECT_EQ(Said(ChangeAtOldMaster()), "ok");
  EXPECT_LT(world_.now() - begun, 400ms);
}

TEST_F(UnconfirmedMaster, ObeysAnOperatorUntilTheServersAreBack) {
  KillServers();
  StartMaster(0);
  ASSERT_TRUE(Do(fs_->admin().SetSafeMode(proto::SafeModeRequest::FORCE_EXIT)));
  world_.RunFor(1min);
  EXPECT_EQ(Said(ChangeAtOldMaster()), "ok");
  for (size_t i = 0; i < kServers; ++i) StartServer(i);
  world_.RunFor(10s);
  CutOffOldMaster();
  world_.RunFor(7s);
  ExpectUnconfirmed();
  world_.HealAll();
  EXPECT_EQ(Said(ChangeAtOldMaster()), "ok");
}

TEST_F(UnconfirmedMaster, IsNotOneThatSawItsChunkserversStop) {
  KillServers();
  world_.RunFor(5min);
  EXPECT_EQ(Said(ChangeAtOldMaster()), "ok");
}

}  // namespace
}  // namespace picket::sim
