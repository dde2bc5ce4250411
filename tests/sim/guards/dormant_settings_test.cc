// The settings that lie dormant in a mirror's copy, /data, and the master's part in a change of its role.
#include "proto/mirrors.pb.h"
#include "proto/snapshot.pb.h"
#include "proto/volumes.pb.h"
#include "proto/xattr.pb.h"
#include "tests/sim/guards/guard_scene.h"

namespace picket::sim {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class DormantCopy : public GuardScene {
 protected:
  static constexpr const char* kCarriedGuard = "settings { settings { path: 'out' guard { path: '/locks/etl' } } }";
  static constexpr const char* kPublic = "action: SET_OBJECT path: '/data/out/f' settings { public_read: true }";

  DormantCopy() {
    Touch("/data/out/f");
    mirror_ = TakeLock("/.data.mirror");
  }

  std::string Tell(const std::string& action, const std::string& more = "") {
    return Try<proto::MIRROR>(fmt::format("action: {} path: '/data' end {{ lock: '/.data.mirror' }} {}", action, more),
                              mirror_);
  }
  std::string SetInCopy(const std::string& path, const std::string& lock, const std::string& sequencer) {
    return Try<proto::GUARD>(fmt::format("action: SET path: '{}' lock: '{}' changes_role: true", path, lock),
                             sequencer);
  }
  // As after a round.
  void StoreAndGuard() {
    ASSERT_EQ(Tell("PUT_DORMANT", fmt::format("{} version {{}}", kCarriedGuard)), "ok") << said_;
    ASSERT_EQ(Set("/data", "/.data.mirror"), "ok") << said_;
  }
  std::string ReadWithoutKey() {
    return Try<proto::GET_FILE>(
        "path: '/data/out/f' from_s3 { bucket_depth: 1 } caller { authentication: ANONYMOUS scope { bucket: '/data' } "
        "}");
  }
  std::string Write(const std::string& sequencer = "") {
    return Try<proto::MKDIR>(fmt::format("path: '/data/out/d{}'", ++written_), sequencer);
  }
  proto::MirrorResponse Dormant() { return Must<proto::MIRROR>("action: GET_DORMANT path: '/data'"); }

  std::string mirror_;  // the sequencer
  int written_ = 0;
};

TEST_F(DormantCopy, NoObjectIsPublicUntilThePromotion) {
  EXPECT_EQ(Try<proto::XATTR>(kPublic), "CONFLICT");
  StoreAndGuard();
  EXPECT_EQ(Try<proto::XATTR>(kPublic, mirror_), "ok");
  EXPECT_TRUE(Dormant().has_public_objects());
  EXPECT_EQ(ReadWithoutKey(), "PERMISSION_DENIED");
  EXPECT_EQ(Tell("SET_CHANGING", "changing: true"), "ok");
  EXPECT_EQ(ReadWithoutKey(), "PERMISSION_DENIED");
  EXPECT_EQ(Tell("ACTIVATE"), "ok");
  EXPECT_EQ(ReadWithoutKey(), "ok") << said_;
  EXPECT_FALSE(Dormant().has_version());
}

TEST_F(DormantCopy, TheMirrorsGuardDecidesUntilItEnds) {
  StoreAndGuard();
  Tell("SET_CHANGING", "changing: true");
  ASSERT_EQ(SetInCopy("/data/out", "/locks/etl", mirror_), "ok") << said_;
  EXPECT_THAT(Guards(), testing::UnorderedElementsAre("/data", "/data/out"));
  const std::string job = TakeLock();
  EXPECT_EQ(Write(job), "guarded");
  EXPECT_EQ(Try<proto::MKDIR>("path: '/data/beside'"), "guarded");
  EXPECT_EQ(Write(mirror_), "ok");
  EXPECT_EQ(Tell("ACTIVATE", "setting { guard { path: '/locks/etl' } }"), "CONFLICT");  // they would nest for good
  EXPECT_EQ(Tell("ACTIVATE"), "ok");
  EXPECT_THAT(Guards(), ElementsAre("/data/out"));
  EXPECT_EQ(Write(), "guarded");
  EXPECT_EQ(Write(mirror_), "guarded");
  EXPECT_EQ(Write(job), "ok");
  EXPECT_EQ(Try<proto::MKDIR>("path: '/data/beside'"), "ok");
}

TEST_F(DormantCopy, AGuardOfTheTopIsReplacedInOneStep) {
  ASSERT_EQ(Set("/data"), "ok");
  const std::string job = TakeLock();
  Tell("SET_CHANGING", "changing: true");
  EXPECT_EQ(SetInCopy("/data", "/.data.mirror", mirror_), "LEASE_CONFLICT");
  EXPECT_EQ(Write(job), "ok");
  EXPECT_EQ(
      Try<proto::GUARD>("action: SET path: '/data' lock: '/.data.mirror' changes_role: true force: true", mirror_),
      "ok");
  EXPECT_EQ(Write(job), "guarded");
  EXPECT_EQ(Tell("ACTIVATE", "setting { guard { path: '/locks/etl' } }"), "ok");
  EXPECT_EQ(Write(), "guarded");
  EXPECT_EQ(Write(job), "ok");
}

TEST_F(DormantCopy, OnlyTheHolderOfTheMirrorsLockChangesTheRole) {
  StoreAndGuard();
  const std::string bucket = "action: SET_SETTING path: '/data/out' setting { bucket { public_listing: true } }";
  EXPECT_EQ(Try<proto::MIRROR>(bucket, mirror_), "CONFLICT");
  EXPECT_EQ(SetInCopy("/data/out", "/locks/etl", mirror_), "CONFLICT");
  EXPECT_EQ(Try<proto::MIRROR>("action: ACTIVATE path: '/data' end { lock: '/.data.mirror' }"), "CONFLICT");
  EXPECT_EQ(Try<proto::MIRROR>("action: ACTIVATE path: '/data' end { lock: '/locks/etl' }", TakeLock()), "CONFLICT");
  Tell("SET_CHANGING", "changing: true");
  EXPECT_EQ(Try<proto::MIRROR>(bucket), "CONFLICT");
  EXPECT_EQ(Try<proto::MIRROR>(bucket + " caller { user: 'ann' }", mirror_), "PERMISSION_DENIED");
  EXPECT_EQ(Try<proto::MIRROR>(bucket, mirror_), "ok");
}

TEST_F(DormantCopy, NothingDropsTheSettingsWithoutAWord) {
  StoreAndGuard();
  EXPECT_EQ(Try<proto::GUARD>("action: CLEAR path: '/data'"), "CONFLICT");
  EXPECT_THAT(said_, HasSubstr("picket mirror promote /data"));
  EXPECT_EQ(Tell("PROMOTE"), "CONFLICT");
  EXPECT_EQ(Dormant().version().guards(), 1U);
  EXPECT_EQ(Tell("PUT_DORMANT", "version {}"), "ok");
  EXPECT_EQ(Tell("PROMOTE"), "ok");
  EXPECT_FALSE(Dormant().has_version());
}

TEST_F(DormantCopy, SettingsCountWithTheSnapshotOfTheirRound) {
  StoreAndGuard();
  EXPECT_EQ(Tell("PUT_DORMANT", "settings { settings { path: 'a' snapshottable: true } }"), "ok");
  EXPECT_EQ(Tell("PUT_DORMANT", "page: 2 version {}"), "CONFLICT");
  EXPECT_EQ(
      Tell("PUT_DORMANT", "page: 1 settings { settings { path: 'b' snapshottable: true } } version { round: 'r' }"),
      "ok");
  EXPECT_EQ(Dormant().settings().settings(0).path(), "out");
  Must<proto::SNAPSHOT>("action: CREATE path: '/data' name: 'r'");
  EXPECT_EQ(Dormant().settings().settings(0).path(), "a");
  Tell("SUCCEED");
  Must<proto::SNAPSHOT>("action: REMOVE path: '/data' name: 'r'");
  EXPECT_EQ(Must<proto::MIRROR>("action: GET_DORMANT path: '/data' page: 1").settings().settings(0).path(), "b");
}

TEST_F(DormantCopy, ASettingHasThePathOfTheSnapshot) {
  Must<proto::QUOTA>("action: SET path: '/data/out' max_names: 9");
  Must<proto::SNAPSHOT>("action: CREATE path: '/data' name: 'mirror-1'");
  EXPECT_EQ(Move("/data/out", "/data/moved"), "ok");
  Must<proto::MKDIR>("path: '/data/out'");
  Must<proto::QUOTA>("action: SET path: '/data/out' max_names: 5");
  const auto listed = Must<proto::MIRROR>("action: LIST_SETTINGS path: '/data' snapshot: 'mirror-1'").settings();
  ASSERT_EQ(listed.settings_size(), 1);
  EXPECT_EQ(listed.settings(0).path(), "out");
  EXPECT_EQ(listed.settings(0).quota().max_names(), 9U);
}

TEST_F(DormantCopy, AVolumeBecomesADirectoryAndAVolumeAgain) {
  Must<proto::VOLUME>("action: CREATE name: 'v' size: 1048576");
  const auto send = [this](const std::string& action, const std::string& path, const std::string& more = "") {
    return Try<proto::MIRROR>(
        fmt::format("action: {} path: '{}' end {{ lock: '/.data.mirror' }} {}", action, path, more), mirror_);
  };
  const std::string data = "/volumes/v/data";
  const std::string volume = "setting { volume { size: 2097152 } }";
  EXPECT_EQ(send("SET_CHANGING", "/volumes", "changing: true"), "ok");
  EXPECT_EQ(send("REMOVE_VOLUME", data), "CONFLICT");  // it would be unguarded
  ASSERT_EQ(SetInCopy("/volumes", "/.data.mirror", mirror_), "ok") << said_;
  EXPECT_EQ(send("MOVE_ENTRIES", data), "CONFLICT");
  EXPECT_EQ(send("REMOVE_VOLUME", data), "ok");
  EXPECT_EQ(send("MOVE_ENTRIES", data), "ok");
  Touch(data + "/f", mirror_);
  EXPECT_EQ(Link(data + "/f", "/volumes/outside", mirror_), "ok");
  EXPECT_EQ(send("ADD_VOLUME", data, volume), "CONFLICT");
  EXPECT_EQ(send("MOVE_ENTRIES", data, "volume: '/volumes/v/data'"), "crosses");
  Must<proto::DELETE>("path: '/volumes/outside' skip_trash: true", mirror_);
  EXPECT_EQ(send("MOVE_ENTRIES", data, "volume: '/volumes/v/data'"), "ok");
  EXPECT_EQ(send("ADD_VOLUME", data, volume), "ok") << said_;
  EXPECT_EQ(send("ACTIVATE", "/volumes"), "ok");
  EXPECT_THAT(Guards(), ElementsAre(data));
  EXPECT_TRUE(Must<proto::STAT>("path: '/volumes/v/data/f'").status().in_volume());
  EXPECT_EQ(Must<proto::VOLUME>("action: GET name: 'v'").volumes(0).size(), 2097152U);
}

TEST_F(DormantCopy, ACarriedMarkNeverLowersOne) {
  for (const auto& [carried, expected] : {std::pair(7U, 7U), {5U, 7U}, {9U, 9U}}) {
    Must<proto::GUARD>(fmt::format("action: RESET path: '/locks/etl' mark: {} changes_role: true", carried));
    EXPECT_EQ(Must<proto::GUARD>("action: LIST_MARKS path: '/locks'").marks(0).token(), expected);
  }
}

}  // namespace
}  // namespace picket::sim
