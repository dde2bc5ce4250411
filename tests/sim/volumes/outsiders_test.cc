// What others can do with a volume: read it if they may enter it (I1004), and never change it (I1000).
#include "proto/links.pb.h"
#include "proto/quota.pb.h"
#include "proto/snapshot.pb.h"
#include "proto/trees.pb.h"
#include "tests/sim/volumes/volume_scene.h"

namespace picket::sim {
namespace {

class VolumeOutsiders : public VolumeScene {
 protected:
  VolumeOutsiders() : mount_(Hold()), file_(Put(mount_, "/volumes/v/data/f", "rows")) {}
  void OpenToAll() { Must<proto::SET_ATTRIBUTES>(ann_, "path: '/volumes/v' mode: 0755"); }

  Actor mount_;
  uint64_t file_;
};

TEST_F(VolumeOutsiders, NotEvenASuperuserChangesItByPath) {
  Put(ann_, "/out/f", "other");
  Snapshot("CREATE", "s");
  const std::vector<std::pair<proto::Method, std::string>> changes = {
      {proto::MKDIR, "path: '/volumes/v/data/d'"},
      {proto::MKDIR_MANY, "directory: '/volumes/v/data' names: 'd'"},
      {proto::CREATE, "path: '/volumes/v/data/new' holder: 8"},
      {proto::MAKE_NODE, "path: '/volumes/v/data/new'"},
      {proto::OPEN_FILE, "path: '/volumes/v/data/f' mode: EXCLUSIVE holder: 8"},
      {proto::TRUNCATE, fmt::format("path: 'at:{}' holder: 8", file_)},
      {proto::SET_ATTRIBUTES, "path: '/volumes/v/data/f' mode: 0777"},
      {proto::XATTR, "action: SET path: '/volumes/v/data/f' xattr { name: 'user.a' }"},
      {proto::DELETE, "path: '/volumes/v/data/f'"},
      {proto::RENAME, "from: '/volumes/v/data/f' to: '/out/moved'"},
      {proto::RENAME, "from: '/out/f' to: '/volumes/v/data/moved'"},
      {proto::CONCAT, "target: '/out/f' sources: '/volumes/v/data/f'"},
      {proto::COPY_FILE, "source: '/out/f' create { path: '/volumes/v/data/copy' holder: 8 }"},
      {proto::RESTORE_ENTRY, "source: '/volumes/v/data/.snapshot/s/f' path: '/volumes/v/data/old'"},
      {proto::RECOVER_LEASE, "path: '/volumes/v/data/f'"}};
  for (const bool held : {true, false}) {
    if (!held) Unmount(mount_);
    for (const Actor& other : {admin_, ann_, Attach(admin_, "")}) {
      for (const auto& [method, text] : changes) EXPECT_EQ(Try(other, method, text), "only its mount") << text << said_;
    }
  }
  for (const char* link :
       {"existing: '/volumes/v/data/f' path: '/out/link'", "existing: '/out/f' path: '/volumes/v/data/link'"}) {
    EXPECT_EQ(CodeOf(Send(admin_, proto::LINK, link)), Code::kPermissionDenied) << link;
  }
  EXPECT_EQ(Content(ann_, "/volumes/v/data/f"), "rows");
}

TEST_F(VolumeOutsiders, NobodyLocksItsFilesOrUsesItsSessions) {
  const Session session = BeginFile(mount_, "/volumes/v/data/open");
  for (const Actor& other : {Attach(admin_, ""), Attach(ann_, "")}) {
    EXPECT_EQ(Try(other, proto::LOCK_RANGE, fmt::format("inode: {} lock {{ type: SHARED }}", file_)), "only its mount");
    for (const proto::Method method : {proto::REFRESH_TOKEN, proto::GRANT, proto::COMMIT_SEAL}) {
      EXPECT_EQ(Try(other, method, session.name + " " + session.chunk), "only its mount") << proto::Method_Name(method);
    }
    for (const proto::Method method : {proto::CLOSE, proto::ABANDON, proto::RELEASE}) {
      EXPECT_EQ(Try(other, method, session.name), "only its mount") << proto::Method_Name(method);
    }
    for (const proto::Method method : {proto::TAKE_OVER, proto::CLOSE_STREAM, proto::PUBLISH_LENGTH}) {
      EXPECT_EQ(Try(other, method, "name { " + session.name + " }"), "only its mount") << proto::Method_Name(method);
    }
  }
}

TEST_F(VolumeOutsiders, ItsLockFileIsNoLock) {
  for (const char* how : {"mode: EXCLUSIVE lock: true", "mode: SHARED_LOCK", "mode: EXCLUSIVE"}) {
    EXPECT_EQ(Try(ann_, proto::OPEN_FILE, fmt::format("path: '/volumes/v/lock' holder: 8 {}", how)), "only its mount");
  }
  EXPECT_EQ(Try(admin_, proto::GUARD, "action: SET path: '/out' lock: '/volumes/v/lock'"), "INVALID_ARGUMENT");
}

TEST_F(VolumeOutsiders, ItsGuardAndItsPathsStay) {
  Must<proto::MAKE_NODE>(admin_, "path: '/out/lock' mode: 0666");
  Must<proto::MKDIR>(mount_, "path: '/volumes/v/data/d'");
  EXPECT_EQ(Try(admin_, proto::GUARD, "action: CLEAR path: '/volumes/v/data'"), "pinned");
  for (const char* path : {"/volumes", "/volumes/v", "/volumes/v/data", "/volumes/v/data/d"}) {
    EXPECT_NE(Try(admin_, proto::GUARD, fmt::format("action: SET path: '{}' lock: '/out/lock' force: true", path)),
              "ok");
  }
  for (const char* path : {"/volumes", "/volumes/v", "/volumes/v/data", "/volumes/v/lock"}) {
    EXPECT_EQ(Try(admin_, proto::DELETE, fmt::format("path: '{}' recursive: true", path)), "pinned") << path;
    EXPECT_EQ(Try(admin_, proto::RENAME, fmt::format("from: '{}' to: '/out/moved'", path)), "pinned") << path;
  }
  EXPECT_EQ(Try(admin_, proto::MKDIR, "path: '/volumes/v/data/e'"), "only its mount");
}

TEST_F(VolumeOutsiders, ReadersAreJudgedByTheVolumeAndNotByItsFiles) {
  Must<proto::SET_ATTRIBUTES>(mount_, "path: '/volumes/v/data/f' owner: 'bob' mode: 0");
  const std::string by_inode = fmt::format("inode: {}", file_);
  EXPECT_EQ(Try(bob_, proto::GET_FILE, by_inode), "PERMISSION_DENIED");
  EXPECT_EQ(Content(bob_, "/volumes/v/data/f"), "PERMISSION_DENIED");
  EXPECT_EQ(Content(ann_, "/volumes/v/data/f"), "rows");
  OpenToAll();
  EXPECT_EQ(Try(bob_, proto::GET_FILE, by_inode), "ok");
  EXPECT_EQ(Content(bob_, "/volumes/v/data/f"), "rows");
  EXPECT_TRUE(Must<proto::STAT>(bob_, "path: '/volumes/v/data/f'").status().in_volume());
}

TEST_F(VolumeOutsiders, AReaderMayNotHoldManageOrSnapshotIt) {
  OpenToAll();
  Unmount(mount_);
  EXPECT_EQ(Volume(bob_, "GET", "v"), "ok");
  EXPECT_EQ(Try(bob_, proto::ATTACH, Claim("v", "job")), "PERMISSION_DENIED");
  EXPECT_EQ(Volume(bob_, "GRANT", "v", "id: 'pod' host: 'node1'"), "PERMISSION_DENIED");
  EXPECT_EQ(Volume(bob_, "REVOKE", "v", "id: 'pod'"), "PERMISSION_DENIED");
  Must<proto::SET_ATTRIBUTES>(ann_, "path: '/volumes/v/lock' mode: 0666");
  Unmount(Attach(bob_, Claim("v", "job")));
  EXPECT_EQ(Volume(bob_, "RESIZE", "v", "size: 8388608"), "PERMISSION_DENIED");
  EXPECT_EQ(Volume(bob_, "REMOVE", "v"), "PERMISSION_DENIED");
  EXPECT_EQ(Try(bob_, proto::SNAPSHOT, "action: CREATE path: '/volumes/v/data' name: 's'"), "PERMISSION_DENIED");
}

TEST_F(VolumeOutsiders, AFileThatIsCopiedOutBelongsToNoVolumeAndHasNoSetIdBit) {
  Must<proto::SET_ATTRIBUTES>(mount_, "path: '/volumes/v/data/f' owner: '0' mode: 06755");
  Snapshot("CREATE", "s");
  Must<proto::RESTORE_ENTRY>(admin_, "source: '/volumes/v/data/.snapshot/s/f' path: '/out/restored'");
  ASSERT_EQ(Try(admin_, proto::COPY_FILE, "source: '/volumes/v/data/f' create { path: '/out/copied' holder: 8 }"),
            "ok");
  for (const char* path : {"/out/restored", "/out/copied"}) {
    const auto status = Must<proto::STAT>(admin_, fmt::format("path: '{}'", path)).status();
    EXPECT_FALSE(status.in_volume()) << path;
    EXPECT_EQ(status.mode() & 06000, 0U) << path;
    EXPECT_EQ(Content(mount_, path), "outside");
  }
}

}  // namespace
}  // namespace picket::sim
