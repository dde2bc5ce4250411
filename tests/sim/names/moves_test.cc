// The moves of directories: who waits for them, and what a holder learns of the new place (I1100, I1101).
#include "master/operations/watch/name_leases.h"
#include "tests/sim/names/name_scene.h"

namespace picket::sim {
namespace {

class NameMoves : public NameScene {
 protected:
  explicit NameMoves(Setup setup = Setup::kSingleMaster) : NameScene(setup) {}

  // The names of the answer, or "gone".
  std::string Locate(const Holder& holder, uint64_t directory) {
    const auto answer = Must<proto::NAME_LEASE>(
        holder.actor, fmt::format("wish: LOCATE holder: {} root: {} directory: {}", holder.id, holder.root, directory));
    std::string path = answer.gone() ? "gone" : "";
    for (const auto& step : answer.place()) path += "/" + step.entry().name();
    return path;
  }
  void SetMode(const std::string& path, const std::string& mode) {
    Must<proto::SET_ATTRIBUTES>(admin_, fmt::format("path: '{}' mode: {}", path, mode));
  }

  const uint64_t sub_ = InodeOf("/out/d/sub");
};

TEST_F(NameMoves, AMoveWaitsForAnIdleHolderWhichLearnsThePlaceMeanwhile) {
  Holder mount = NewHolder(ann_, InodeOf("/out"));
  LookUp(mount, In("sub"));
  Poll(mount, "wish: RETURN");
  world_.RunFor(3s);
  const Pending moved = Rename("sub", "moved");
  EXPECT_EQ(After(kAtOnce, moved), "waits");
  EXPECT_TRUE(Poll(mount, "wish: RETURN").recalls(0).moved());
  EXPECT_EQ(Locate(mount, sub_), "/d/moved");
  EXPECT_EQ(After(kAtOnce, moved), "waits");
  Confirm(mount, "wish: RETURN");
  EXPECT_EQ(After(kAtOnce, moved), "ok");

  // The answer has promised its names.
  const Pending above = Begin(admin_, proto::RENAME, "from: '/out/d' to: '/out/e'");
  EXPECT_EQ(After(kAtOnce, above), "waits");
  EXPECT_EQ(After(1s - kAtOnce, above), "ok");
  EXPECT_EQ(After(kAtOnce, Rename("moved", "again")), "ok");
  EXPECT_EQ(Try(ann_, proto::NAME_LEASE, PollText(mount, "")), "CONFLICT");
}

TEST_F(NameMoves, APlaceHasOnlyNamesThatTheCallerMayList) {
  const Holder mount = NewHolder(ann_, InodeOf("/out"));
  SetMode("/out", "0711");
  EXPECT_EQ(Locate(mount, sub_), "/sub");
  SetMode("/out/d", "0711");
  EXPECT_EQ(Locate(mount, sub_), "");
  SetMode("/out/d", "0777");
  SetMode("/out", "0744");
  EXPECT_EQ(Locate(mount, sub_), "");
  SetMode("/out", "0777");
  EXPECT_EQ(Locate(NewHolder(ann_, NewDirectory("e")), sub_), "");
  Must<proto::DELETE>(admin_, "skip_trash: true path: " + In("sub"));
  EXPECT_EQ(Locate(NewHolder(ann_, directory_), sub_), "gone");
}

TEST_F(NameMoves, TheMountOfAVolumeFindsNothingOutsideIt) {
  const Holder mount = NewHolder(Hold(), InodeOf("/"));
  EXPECT_EQ(Locate(mount, sub_), "gone");
  EXPECT_EQ(Locate(mount, InodeOf("/volumes/v/data")), "");
}

TEST_F(NameMoves, TooManyMovesWithoutAPromiseAreReportedAsLost) {
  Holder mount = NewHolder(ann_);
  // A ban makes it unsure, and nobody waits for it then.
  for (int i = 0; Confirm(mount).lease_ms() > 0; ++i) {
    ASSERT_LT(i, 10);
    const uint64_t directory = NewDirectory(std::to_string(i));
    LookUp(mount, At(directory));
    ASSERT_EQ(After(800ms, Begin(admin_, proto::DELETE, "path: " + At(directory, "f"))), "waits");
    CatchUp(mount);
  }
  ASSERT_EQ(LookUp(mount, In("sub")), "");
  Confirm(mount, "wish: RETURN");
  for (size_t i = 0; i <= NameLeases::kManyRecalls; ++i) {
    ASSERT_EQ(After(kAtOnce, Rename(i == 0 ? "sub" : std::to_string(i - 1), std::to_string(i))), "ok");
  }
  const proto::NameLeaseResponse told = Poll(mount, "wish: RETURN");
  EXPECT_EQ(told.recalls_size(), NameLeases::kManyRecalls);
  EXPECT_TRUE(told.moves_lost());
  EXPECT_TRUE(Poll(mount, "wish: RETURN").moves_lost());
  EXPECT_FALSE(Confirm(mount, "wish: RETURN").moves_lost());
}

class SecureNameMoves : public NameMoves {
 protected:
  SecureNameMoves() : NameMoves(Setup::kSecureGroup) {}
};

TEST_F(SecureNameMoves, AHostAsksOnlyForAUserThatItMayActFor) {
  const Holder mount = NewHolder(NewHost("node1"), directory_);
  const std::string text = fmt::format("wish: LOCATE holder: {} root: {} directory: {}", mount.id, directory_, sub_);
  EXPECT_EQ(Try(mount.actor, proto::NAME_LEASE, text + " caller { user: 'nobody' }"), "PERMISSION_DENIED");
}

}  // namespace
}  // namespace picket::sim
