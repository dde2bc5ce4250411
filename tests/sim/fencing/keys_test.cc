// A new token key signs only when every chunkserver has it, and every later master will.
#include "client/core/session/lock_session.h"
#include "common/identity/sequencer_text.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class NewKey : public Scene {
 protected:
  NewKey() : Scene(3, 11, Options()) {}
  static MasterOptions Options() {
    MasterOptions options;
    options.token_key_rotation = 1min;
    options.disk_reserve = 0;
    return options;
  }
  // Until the very moment in which the master takes changes again.
  void MakeRoom() {
    master().disk().faults.full = false;
    ASSERT_TRUE(world_.RunUntil([&] { return world_.log().back().contains("the metadata store accepts changes again"); }, 10s));
  }
};

TEST_F(NewKey, WaitsForServersThatHaveNotHeardOfIt) {
  AlterAnswers<proto::HeartbeatResponse>(proto::HEARTBEAT, [](auto& answer, Message&) { answer.clear_keys(); });
  world_.RunFor(90s);
  ClosedFile(1000);
  ExpectFile(1000);
}

TEST_F(NewKey, ThatFoundNoRoomSignsNothing) {
  master().disk().faults.full = true;
  for (int i = 0; Do(fs_->Mkdir("/d" + std::to_string(i), false, 0755)); ++i) ASSERT_LT(i, 100);
  world_.RunFor(70s);
  // Two commits fail: the one that makes the key, and the one that lets it sign.
  for (int i = 0; i < 2; ++i) {
    MakeRoom();
    master().disk().faults.full = true;
    world_.RunFor(10s);
  }
  MakeRoom();
  const auto lock = Do(fs_->Lock("/lock", {})).value();
  Reboot(master());
  EXPECT_EQ(Do(fs_->CheckSequencer(SequencerText(lock->sequencer())))->verdict(), proto::CheckSequencerResponse::VALID);
}

}  // namespace
}  // namespace picket::sim
