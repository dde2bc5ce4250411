// Creating, listing, removing and cloning volumes, and what the audit log says about it.
#include "client/core/volumes.h"
#include "master/metadata/store/keys.h"
#include "proto/links.pb.h"
#include "proto/many_names.pb.h"
#include "proto/snapshot.pb.h"
#include "proto/trees.pb.h"
#include "tests/sim/volumes/volume_scene.h"

namespace picket::sim {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

class VolumeLifecycle : public VolumeScene {
 protected:
  void Fill() {
    const Actor mount = Hold();
    Must<proto::MKDIR>(mount, "path: '/volumes/v/data/pg' owner: '999' group: '70' mode: 0700");
    Put(mount, "/volumes/v/data/pg/f", "rows");
    Put(mount, "/volumes/v/data/g", "more");
    Must<proto::SET_ATTRIBUTES>(mount, "path: '/volumes/v/data/pg/f' owner: '999' group: '70' mode: 04700");
    Unmount(mount);
  }
  Task<Result<proto::VolumeResponse>> Cloning(const std::string& snapshot, const std::string& user = "ann") {
    return volumes::Clone(&FilesOf({&me(), user}), {.source = "v", .snapshot = snapshot, .name = "copy"});
  }
  std::string Clone(const std::string& snapshot = "") { return Verdict(Do(Cloning(snapshot))); }
  void ExpectCompleteCopy() {
    EXPECT_EQ(Info("copy").state(), proto::VolumeInfo::READY);
    EXPECT_EQ(Info("copy").used(), 8U);
    const Actor mount = Hold("copy");
    EXPECT_EQ(Content(mount, "/volumes/copy/data/pg/f"), "rows");
    EXPECT_EQ(Content(mount, "/volumes/copy/data/g"), "more");
    const auto file = Must<proto::STAT>(mount, "path: '/volumes/copy/data/pg/f'").status();
    EXPECT_EQ(fmt::format("{}:{} {:o}", file.owner(), file.group(), file.mode()), "999:70 4700");
    Unmount(mount);
  }
};

TEST_F(VolumeLifecycle, ANewVolumeIsEmptyAndOnlyItsOwnerSeesIt) {
  NewVolume("a", "shared: true replication: 2");
  const proto::VolumeInfo info = Info("a");
  EXPECT_EQ(info.owner(), "ann");
  EXPECT_EQ(info.size(), 4U << 20);
  EXPECT_EQ(info.used(), 0U);
  EXPECT_EQ(info.replication(), 2U);
  EXPECT_TRUE(info.shared());
  Must<proto::MKDIR>(ann_, "path: '/volumes/plain/data' parents: true owner: 'ann' mode: 0755");
  Must<proto::MAKE_NODE>(ann_, "path: '/volumes/file' owner: 'ann'");
  EXPECT_THAT(Listed(ann_), ElementsAre("a", "v"));
  EXPECT_THAT(Listed(bob_), IsEmpty());
  EXPECT_EQ(Volume(bob_, "GET", "v"), "PERMISSION_DENIED");
  for (const char* name : {"plain", "file", "missing"}) EXPECT_EQ(Volume(ann_, "GET", name), "NOT_FOUND") << name;
  for (const char* name : {"plain", "file", "v"}) {
    EXPECT_EQ(Volume(ann_, "CREATE", name, "size: 1048576"), "ALREADY_EXISTS") << name;
  }
}

TEST_F(VolumeLifecycle, AListingGoesOnAfterAPageWithoutVolumes) {
  for (int batch = 0; batch < 20; ++batch) {
    std::string text = "directory: '/volumes' mode: 0755";
    for (int i = 0; i < 64; ++i) text += fmt::format(" names: 'other-{}-{}'", batch, i);
    Must<proto::MKDIR_MANY>(admin_, text);
  }
  NewVolume("a");
  EXPECT_NE(Must<proto::VOLUME>(ann_, "action: LIST").next(), "");
  EXPECT_THAT(Listed(ann_), ElementsAre("a", "v"));
}

TEST_F(VolumeLifecycle, OnlyWhoMayWriteTheDirectoryCreatesOne) {
  ASSERT_EQ(Volume(ann_, "REMOVE", "v"), "ok");
  Must<proto::DELETE>(admin_, "path: '/volumes' skip_trash: true");
  EXPECT_THAT(Listed(ann_), IsEmpty());
  Must<proto::SET_ATTRIBUTES>(admin_, "path: '/' mode: 0755");
  EXPECT_EQ(Volume(ann_, "CREATE", "a", "size: 1048576"), "PERMISSION_DENIED");
  EXPECT_EQ(Volume(admin_, "CREATE", "a", "size: 1048576"), "ok");
  EXPECT_EQ(Volume(ann_, "CREATE", "b", "size: 1048576"), "PERMISSION_DENIED");
}

TEST_F(VolumeLifecycle, BadInputIsRefused) {
  for (const std::string& name : std::vector<std::string>{"", ".", "..", ".snapshot", "-a", "a/b", "v/data", "a b",
                                                          "a\\000", "\\303\\244", std::string(129, 'a')}) {
    for (const char* action : {"CREATE", "GET", "RESIZE", "REMOVE", "GRANT", "REVOKE", "FINISH_CLONE"}) {
      EXPECT_EQ(Volume(ann_, action, name, "size: 1048576 id: 'a' host: 'h'"), "INVALID_ARGUMENT") << action << name;
    }
    EXPECT_EQ(Try(ann_, proto::ATTACH, Claim(name, "job")), "INVALID_ARGUMENT") << name;
  }
  for (const std::string& text : std::vector<std::string>{"", "a,b", "a b", "a\\n", std::string(257, 'a')}) {
    EXPECT_EQ(Volume(ann_, "GRANT", "v", "host: 'h' id: '" + text + "'"), "INVALID_ARGUMENT") << text;
    EXPECT_EQ(Volume(ann_, "GRANT", "v", "id: 'a' host: '" + text + "'"), "INVALID_ARGUMENT") << text;
    EXPECT_EQ(Volume(ann_, "REVOKE", "v", "id: '" + text + "'"), "INVALID_ARGUMENT") << text;
    EXPECT_EQ(Try(ann_, proto::ATTACH, Claim("v", text)), "INVALID_ARGUMENT") << text;
  }
  for (const char* fields : {"", "size: 1048575", "size: 18446744073709551615", "size: 1048576 replication: 9999"}) {
    EXPECT_EQ(Volume(ann_, "CREATE", "a", fields), "INVALID_ARGUMENT") << fields;
  }
  EXPECT_EQ(Volume(ann_, "99", "v"), "UNSUPPORTED");
  EXPECT_EQ(Volume(ann_, "FINISH_CLONE", "v", fmt::format("attachment: {}", Hold().attachment)), "INVALID_ARGUMENT");
  EXPECT_THAT(Listed(ann_), ElementsAre("v"));
  NewVolume(std::string(128, 'a'));
}

TEST_F(VolumeLifecycle, ARepeatedRequestChangesNothing) {
  const std::string create = "size: 1048576 mutation { client: 5 }";
  const std::string remove = "mutation { client: 6 }";
  ASSERT_EQ(Volume(ann_, "CREATE", "a", create), "ok");
  EXPECT_EQ(Volume(ann_, "CREATE", "a", create), "ok");
  ASSERT_EQ(Volume(ann_, "REMOVE", "a", remove), "ok");
  EXPECT_EQ(Volume(ann_, "CREATE", "a", create), "ok");
  EXPECT_THAT(Listed(ann_), ElementsAre("v"));
  NewVolume("a");
  EXPECT_EQ(Volume(ann_, "REMOVE", "a", remove), "ok");
  EXPECT_THAT(Listed(ann_), ElementsAre("a", "v"));
}

TEST_F(VolumeLifecycle, RemovalDeletesItsFilesForGood) {
  Fill();
  const uint64_t file = InodeOf("/volumes/v/data/g");
  ASSERT_EQ(Volume(ann_, "REMOVE", "v"), "ok");
  EXPECT_EQ(Volume(ann_, "REMOVE", "v"), "NOT_FOUND");
  EXPECT_EQ(Try(admin_, proto::STAT, "path: '/.Trash/ann'"), "NOT_FOUND");
  NewVolume("v");
  const Actor mount = Hold();
  EXPECT_NE(Try(mount, proto::GET_FILE, fmt::format("inode: {}", file)), "ok");
  world_.RunFor(1min);
  EXPECT_EQ(Try(admin_, proto::GET_FILE, fmt::format("inode: {}", file)), "NOT_FOUND");
  EXPECT_EQ(store().Scan(keys::kQuotas, "", 9).value().size(), 1U);
}

TEST_F(VolumeLifecycle, ARemovedVolumeStaysForItsSnapshots) {
  Fill();
  Snapshot("CREATE", "s");
  ASSERT_EQ(Volume(ann_, "REMOVE", "v"), "ok");
  world_.RunFor(10s);
  EXPECT_EQ(Info().state(), proto::VolumeInfo::REMOVED);
  EXPECT_EQ(Try(ann_, proto::ATTACH, Claim("v", "job")), "NOT_FOUND");
  EXPECT_EQ(Volume(ann_, "GRANT", "v", "id: 'pod' host: 'node1'"), "NOT_FOUND");
  EXPECT_EQ(Volume(ann_, "RESIZE", "v", "size: 8388608"), "NOT_FOUND");
  EXPECT_EQ(Volume(ann_, "CREATE", "v", "size: 8388608"), "ALREADY_EXISTS");
  EXPECT_EQ(Clone(), "CONFLICT");
  ASSERT_EQ(Clone("s"), "ok");
  Snapshot("REMOVE", "s");
  Reboot(master());
  world_.RunFor(1min);
  EXPECT_THAT(Listed(ann_), ElementsAre("copy"));
  ExpectCompleteCopy();
}

TEST_F(VolumeLifecycle, ASnapshotAboveARemovedVolumeKeepsItClosedToOthers) {
  Fill();
  Must<proto::SNAPSHOT>(admin_, "action: CREATE path: '/' name: 'all'");
  ASSERT_EQ(Volume(ann_, "REMOVE", "v"), "ok");
  world_.RunFor(1min);
  EXPECT_THAT(Listed(ann_), IsEmpty());
  const auto past = Must<proto::STAT>(ann_, "path: '/.snapshot/all/volumes/v/data/g'").status();
  const std::string by_inode = fmt::format("inode: {} as_of: {}", past.inode(), past.as_of());
  EXPECT_EQ(Content(ann_, "/.snapshot/all/volumes/v/data/g"), "more");
  EXPECT_EQ(Try(ann_, proto::GET_FILE, by_inode), "ok");
  EXPECT_EQ(Try(bob_, proto::GET_FILE, by_inode), "PERMISSION_DENIED");
}

TEST_F(VolumeLifecycle, ACloneOfAHeldVolumeIsIndependentOfIt) {
  Fill();
  const Actor source = Hold();
  ASSERT_EQ(Clone(), "ok");
  EXPECT_EQ(Info().snapshots(), 0U);
  ExpectCompleteCopy();
  const Actor copy = Hold("copy");
  writer_ = On(copy, FilesOf(copy).OpenForAppend("/volumes/copy/data/g", {})).value();
  ASSERT_TRUE(On(copy, writer_->Write(Buffer::Copy(" rows"))) && On(copy, writer_->Close()));
  EXPECT_EQ(Content(copy, "/volumes/copy/data/g"), "more rows");
  EXPECT_EQ(Content(source, "/volumes/v/data/g"), "more");
  EXPECT_EQ(Clone(), "ALREADY_EXISTS");
  EXPECT_EQ(Info().snapshots(), 0U);
  EXPECT_EQ(Content(copy, "/volumes/copy/data/g"), "more rows");
}

TEST_F(VolumeLifecycle, ACloneKeepsHardLinksAndSpecialFiles) {
  const Actor mount = Hold();
  Put(mount, "/volumes/v/data/a", "rows");
  Must<proto::LINK>(mount, "existing: '/volumes/v/data/a' path: '/volumes/v/data/b'");
  Must<proto::MAKE_NODE>(mount, "path: '/volumes/v/data/pipe' special { kind: FIFO }");
  ASSERT_EQ(Clone(), "ok");
  EXPECT_EQ(InodeOf("/volumes/copy/data/a"), InodeOf("/volumes/copy/data/b"));
  EXPECT_EQ(Info("copy").used(), 4U);
  EXPECT_TRUE(Must<proto::STAT>(ann_, "path: '/volumes/copy/data/pipe'").status().has_special());
}

TEST_F(VolumeLifecycle, AnInterruptedCloneIsUnusableUntilItIsRepeated) {
  Fill();
  Snapshot("CREATE", "for-clone-copy");
  NewVolume("copy", "source_volume: 'v' source_snapshot: 'for-clone-copy'");
  const Actor killed = Attach(ann_, Claim("copy", "killed", "clones: true"));
  Must<proto::RESTORE_ENTRY>(killed,
                             "source: '/volumes/v/data/.snapshot/for-clone-copy/g' path: '/volumes/copy/data/g'");
  EXPECT_EQ(Info("copy").state(), proto::VolumeInfo::CLONING);
  EXPECT_EQ(Try(ann_, proto::ATTACH, Claim("copy", "job")), "CONFLICT");
  EXPECT_EQ(Volume(ann_, "GRANT", "copy", "id: 'pod' host: 'node1'"), "CONFLICT");
  ASSERT_EQ(Clone(), "ok");
  EXPECT_EQ(Volume(ann_, "FINISH_CLONE", "copy", fmt::format("attachment: {}", killed.attachment)), "STALE_ATTACHMENT");
  EXPECT_EQ(Try(ann_, proto::ATTACH, Claim("copy", "killed", "clones: true")), "ALREADY_EXISTS");
  EXPECT_EQ(Info().snapshots(), 0U);
  ExpectCompleteCopy();
}

TEST_F(VolumeLifecycle, AKilledCloneCanBeRemoved) {
  Fill();
  Snapshot("CREATE", "s");
  NewVolume("copy", "source_volume: 'v' source_snapshot: 's'");
  const Actor killed = Attach(ann_, Claim("copy", "killed", "clones: true"));
  EXPECT_EQ(Verdict(Do(volumes::Remove(&FilesOf({&me(), "ann"}), "copy"))), "ok");
  EXPECT_THAT(Listed(ann_), ElementsAre("v"));
  EXPECT_EQ(Renew(killed), "STALE_ATTACHMENT");
  const Actor mount = Hold();
  EXPECT_NE(Verdict(Do(volumes::Remove(&FilesOf({&me(), "ann"}), "v"))), "ok");
  EXPECT_EQ(Renew(mount), "ok");
}

TEST_F(VolumeLifecycle, RemovingAKilledCloneRemovesOnlyTheSnapshotThatItHasTaken) {
  for (const char* snapshot : {"for-clone-copy", "kept"}) {
    Snapshot("CREATE", snapshot);
    NewVolume("copy", fmt::format("source_volume: 'v' source_snapshot: '{}'", snapshot));
    Attach(ann_, Claim("copy", "killed", "clones: true"));
    EXPECT_EQ(Verdict(Do(volumes::Remove(&FilesOf({&me(), "ann"}), "copy"))), "ok");
    EXPECT_EQ(Info().snapshots(), snapshot == std::string("kept") ? 1U : 0U);
  }
}

TEST_F(VolumeLifecycle, TheScheduleOfARemovedVolumeEnds) {
  Must<proto::SNAPSHOT>(ann_, "action: SCHEDULE path: '/volumes/v/data' schedule { every_ms: 60000 keep: 100 }");
  world_.RunFor(90s);
  const uint32_t taken = Info().snapshots();
  ASSERT_GT(taken, 0U);
  ASSERT_EQ(Volume(ann_, "REMOVE", "v"), "ok");
  world_.RunFor(10min);
  EXPECT_EQ(Info().snapshots(), taken);
}

TEST_F(VolumeLifecycle, AnIncompleteCloneIsNoSource) {
  Fill();
  Snapshot("CREATE", "s");
  NewVolume("half", "source_volume: 'v' source_snapshot: 's'");
  EXPECT_EQ(Verdict(Do(volumes::Clone(&FilesOf({&me(), "ann"}), {.source = "half", .name = "copy"}))), "CONFLICT");
  EXPECT_EQ(Volume(ann_, "REMOVE", "half"), "ok");
}

TEST_F(VolumeLifecycle, ACloneOutlastsARestartOfTheMaster) {
  Fill();
  LoseAnswers(proto::RESTORE_ENTRY, "", 1);
  Capture(proto::RESTORE_ENTRY);
  const auto cloned = Spawn(Cloning(""));
  ASSERT_TRUE(Arrives(proto::RESTORE_ENTRY, 1min));
  Reboot(master());
  ASSERT_EQ(Verdict(Await(cloned)), "ok");
  ExpectCompleteCopy();
}

TEST_F(VolumeLifecycle, ACloneThatFailsLeavesNothing) {
  const Actor mount = Hold();
  Put(mount, "/volumes/v/data/f", std::string(2 << 20, 'x'));
  FileSystem& files = FilesOf({&me(), "ann"});
  EXPECT_EQ(Verdict(Do(volumes::Clone(&files, {.source = "v", .name = "copy", .size = 1 << 20}))), "full");
  EXPECT_EQ(Clone("missing"), "NOT_FOUND");
  EXPECT_EQ(Info().snapshots(), 0U);
  Snapshot("CREATE", "s");
  EXPECT_EQ(Verdict(Do(Cloning("s", "bob"))), "PERMISSION_DENIED");
  EXPECT_EQ(Volume(bob_, "CREATE", "copy", "size: 4194304 source_volume: 'v' source_snapshot: 's'"),
            "PERMISSION_DENIED");
  EXPECT_THAT(Listed(admin_), ElementsAre("v"));
}

TEST_F(VolumeLifecycle, TheAuditLogSaysWhatWasDoneToWhichVolume) {
  Snapshot("CREATE", "s");
  NewVolume("copy", "shared: true source_volume: 'v' source_snapshot: 's'");
  ASSERT_EQ(Volume(ann_, "RESIZE", "v", "size: 8388608"), "ok");
  ASSERT_EQ(Volume(ann_, "GRANT", "v", "id: 'pod' host: 'node1'"), "ok");
  const Actor mount = Attach(NewHost("node1"), Claim("v", "pod", "granted: true"));
  ASSERT_EQ(Try(mount, proto::STAT, "path: '/out'"), "outside");
  world_.RunFor(2s);
  const std::string log = master().disk().Contents(kAuditFile).value_or("");
  for (
      const std::string& line : std::vector<std::string>{
          R"("op":"VOLUME","action":"CREATE","name":"copy","size":4194304,"shared":true,"source_volume":"v","source_snapshot":"s","result":"OK")",
          R"("op":"VOLUME","action":"RESIZE","name":"v","size":8388608,"result":"OK")",
          R"("op":"VOLUME","action":"GRANT","name":"v","id":"pod","host":"node1","result":"OK")",
          R"("op":"ATTACH","volume":"name: \"v\" id: \"pod\" granted: true","result":"OK")",
          fmt::format(R"("attachment":"{}")", ToHex(mount.attachment)),
          R"("op":"STAT","path":"/out","result":"PERMISSION_DENIED")"}) {
    EXPECT_THAT(log, testing::HasSubstr(line));
  }
}

}  // namespace
}  // namespace picket::sim
