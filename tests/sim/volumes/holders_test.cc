// Who holds a volume, and how it changes hands (I1001, I1002).
#include "proto/snapshot.pb.h"
#include "tests/sim/volumes/volume_scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;

class VolumeTakeover : public VolumeScene {
 protected:
  bool IsOpen(const std::string& path) { return Must<proto::STAT>(ann_, "path: '" + path + "'").status().open(); }
  // Each attempt waits for 2 s.
  void ExpectToWait(proto::Method method, const std::string& text) {
    for (int attempt = 0; attempt < 5; ++attempt) EXPECT_EQ(Try(ann_, method, text), "WAITING_FOR");
  }
};

TEST_F(VolumeTakeover, AHolderThatRenewsKeepsIt) {
  const Actor holder = Hold();
  for (int attempt = 0; attempt < 10; ++attempt) {
    EXPECT_EQ(Try(ann_, proto::ATTACH, Claim("v", "standby", "will_wait: true")), "held");
    EXPECT_EQ(Renew(holder), "ok");
  }
  EXPECT_EQ(Volume(ann_, "GRANT", "v", "id: 'pod' host: 'node1'"), "held");
  EXPECT_EQ(Volume(ann_, "REMOVE", "v"), "held");
  EXPECT_THAT(said_, HasSubstr("picket volume revoke v --id job"));
}

TEST_F(VolumeTakeover, ASilentHolderKeepsItWhileNobodyWantsIt) {
  const Actor holder = Hold();
  const Session session = BeginFile(holder, "/volumes/v/data/f");
  world_.RunFor(kHardLimit + 1min);
  ASSERT_EQ(Info().mounts_size(), 1);
  EXPECT_TRUE(Info().mounts(0).silent());
  EXPECT_EQ(Renew(holder), "ok");
  EXPECT_EQ(Try(holder, proto::REFRESH_TOKEN, session.name + " " + session.chunk), "ok");
}

TEST_F(VolumeTakeover, ASilentHolderLosesItToAClaim) {
  const Actor holder = Hold();
  const Session session = BeginFile(holder, "/volumes/v/data/f");
  world_.RunFor(kTtl);
  const Actor successor = Hold("v", "standby");
  EXPECT_FALSE(IsOpen("/volumes/v/data/f"));
  EXPECT_EQ(Try(holder, proto::CLOSE, session.name), "STALE_ATTACHMENT");
  EXPECT_EQ(Renew(holder), "STALE_ATTACHMENT");
  EXPECT_THAT(said_, HasSubstr("somebody else wanted its volume"));
  EXPECT_EQ(Try(successor, proto::MKDIR, "path: '/volumes/v/data/d'"), "ok");
}

TEST_F(VolumeTakeover, AHolderHasTimeToReturnAfterAnOutage) {
  const Actor holder = Hold();
  world_.RunFor(3 * kTtl);
  EXPECT_EQ(Try(ann_, proto::ATTACH, Claim("v", "standby", "will_wait: true")), "WAITING_FOR");
  EXPECT_EQ(Renew(holder), "ok");
  EXPECT_EQ(Try(ann_, proto::ATTACH, Claim("v", "standby", "will_wait: true")), "held");
}

TEST_F(VolumeTakeover, ASnapshotSparesTheSessionsOfASilentHolder) {
  const Actor holder = Hold();
  writer_ = On(holder, FilesOf(holder).Create("/volumes/v/data/f", {})).value();
  ASSERT_TRUE(On(holder, writer_->Write(Buffer::Copy("before"))) && On(holder, writer_->Flush()));
  for (int number = 1; number <= proto::Method_MAX; ++number) {
    const auto method = static_cast<proto::Method>(number);
    if (MethodRule::Of(method).Has(MethodRule::kInVolume)) LoseRequests(method, master().name(), 1'000'000);
  }
  world_.RunFor(3 * kTtl);
  ASSERT_TRUE(Info().mounts(0).silent());
  Snapshot("CREATE", "s");
  NothingIsLostAnyMore();
  EXPECT_EQ(Verdict(On(holder, writer_->Write(Buffer::Copy(" after")))), "ok");
  EXPECT_EQ(Verdict(On(holder, writer_->Close())), "ok");
  EXPECT_EQ(Content(ann_, "/volumes/v/data/f"), "before after");
  EXPECT_EQ(Content(ann_, "/volumes/v/data/.snapshot/s/f"), "before");
}

TEST_F(VolumeTakeover, ASecondMountWithTheIdEndsTheFirstAtOnce) {
  const Actor first = Hold();
  EXPECT_EQ(Try(admin_, proto::ATTACH, Claim("v", "job")), "held") << "the ID of another user";
  EXPECT_EQ(Try(ann_, proto::ATTACH, Claim("v", "job")), "ok");
  EXPECT_EQ(Renew(first), "STALE_ATTACHMENT");
  EXPECT_EQ(Info().mounts_size(), 1);
}

TEST_F(VolumeTakeover, TheSuccessorWaitsUntilTheFilesAreRecovered) {
  BeginFile(Hold(), "/volumes/v/data/f");
  StallRecoveries();
  ExpectToWait(proto::ATTACH, Claim("v", "job"));
  ExpectToWait(proto::VOLUME, "action: GRANT name: 'v' id: 'pod' host: 'node1'");
  EXPECT_EQ(Try(ann_, proto::VOLUME, "action: REMOVE name: 'v'"), "WAITING_FOR");
  NothingIsLostAnyMore();
  Hold();
  EXPECT_FALSE(IsOpen("/volumes/v/data/f"));
}

TEST_F(VolumeTakeover, ARepeatedAttachGetsTheSameAttachment) {
  const std::string text = Claim("v", "job") + "mutation { client: 5 }";
  const Actor first = Attach(ann_, text);
  EXPECT_EQ(Attach(ann_, text).attachment, first.attachment);
  EXPECT_EQ(Renew(first), "ok");
}

TEST_F(VolumeTakeover, TheLateAttachOfADeadMountDoesNotEndItsSuccessor) {
  const std::string late = Claim("v", "job") + UpToDate();
  const Actor successor = Attach(ann_, Claim("v", "job") + UpToDate());
  EXPECT_EQ(Try(ann_, proto::ATTACH, late), "OVERTAKEN");
  EXPECT_EQ(Renew(successor), "ok");
}

TEST_F(VolumeTakeover, ANewerTokenTakesItAtOnceAndAnOlderOneNever) {
  const Actor first = Attach(ann_, Claim("v", "a", "token: 5"));
  const Actor second = Attach(ann_, Claim("v", "b", "token: 6"));
  EXPECT_EQ(Renew(first), "STALE_ATTACHMENT");
  Unmount(second);
  EXPECT_NE(Try(ann_, proto::ATTACH, Claim("v", "a", "token: 5")), "ok");
  EXPECT_NE(Try(ann_, proto::ATTACH, Claim("v", "a")), "ok");
  EXPECT_NE(Volume(ann_, "GRANT", "v", "id: 'pod' host: 'node1'"), "ok");
  ASSERT_EQ(Volume(ann_, "REMOVE", "v"), "ok");
  NewVolume("v");
  EXPECT_EQ(Try(ann_, proto::ATTACH, Claim("v", "a")), "ok") << "a new volume has no mark";
}

class VolumeGrants : public VolumeTakeover {
 protected:
  VolumeGrants() : host_(NewHost("node1")) { EXPECT_EQ(Grant("pod", "node1"), "ok"); }
  std::string Grant(const std::string& id, const std::string& host, const std::string& name = "v") {
    return Volume(ann_, "GRANT", name, fmt::format("id: '{}' host: '{}'", id, host));
  }
  static std::string Granted(const std::string& id = "pod", const std::string& name = "v") {
    return Claim(name, id, "granted: true");
  }

  Actor host_;
};

TEST_F(VolumeGrants, ThereIsOnlyOneAndARepeatChangesNothing) {
  EXPECT_EQ(Grant("other", "node2"), "held");
  const Actor mount = Attach(host_, Granted());
  EXPECT_EQ(Grant("pod", "node1"), "ok");
  EXPECT_EQ(Grant("pod", "node2"), "ALREADY_EXISTS");
  EXPECT_EQ(Renew(mount), "ok");
  const proto::VolumeInfo info = Info();
  ASSERT_EQ(info.grants_size(), 1);
  EXPECT_EQ(info.grants(0).host(), "node1");
  ASSERT_EQ(info.mounts_size(), 1);
  EXPECT_EQ(info.mounts(0).id(), "pod");
}

TEST_F(VolumeGrants, WithoutTlsItCannotNameAKey) {
  NewVolume("w");
  EXPECT_EQ(Grant("pod", "key/" + std::string(64, 'a'), "w"), "INVALID_ARGUMENT");
  EXPECT_THAT(said_, testing::HasSubstr("only over TLS"));
}

TEST_F(VolumeGrants, ItOutlastsItsMountAndAnySilence) {
  Unmount(Attach(host_, Granted()));
  EXPECT_EQ(Try(ann_, proto::ATTACH, Claim("v", "job")), "held");
  EXPECT_EQ(Volume(ann_, "REMOVE", "v"), "held");
  const Actor mount = Attach(host_, Granted());
  world_.RunFor(kHardLimit + 1min);
  for (int attempt = 0; attempt < 5; ++attempt) {
    EXPECT_EQ(Try(ann_, proto::ATTACH, Claim("v", "pod", "will_wait: true")), "held");
  }
  EXPECT_EQ(Renew(mount), "ok");
}

TEST_F(VolumeGrants, ARefusedTokenLeavesTheGrantUsable) {
  EXPECT_EQ(Try(ann_, proto::ATTACH, Claim("v", "job", "token: 5")), "held");
  EXPECT_EQ(Try(host_, proto::ATTACH, Granted()), "ok") << said_;
}

TEST_F(VolumeGrants, ARevocationEndsOnlyTheIdThatItNames) {
  const Actor mount = Attach(host_, Granted());
  EXPECT_EQ(Volume(ann_, "REVOKE", "v", "id: 'earlier'"), "ok");
  EXPECT_EQ(Renew(mount), "ok");
  EXPECT_EQ(Info().grants_size(), 1);
  for (int repeat = 0; repeat < 2; ++repeat) EXPECT_EQ(Volume(ann_, "REVOKE", "v", "id: 'pod'"), "ok");
  EXPECT_EQ(Renew(mount), "STALE_ATTACHMENT");
  EXPECT_EQ(Try(host_, proto::ATTACH, Granted()), "not granted");
  EXPECT_EQ(Grant("next", "node2"), "ok");
}

TEST_F(VolumeGrants, ARevocationReturnsWhenTheFilesAreRecovered) {
  BeginFile(Attach(host_, Granted()), "/volumes/v/data/f");
  StallRecoveries();
  const std::string revoke = "action: REVOKE name: 'v' id: 'pod' mutation { client: 5 }";
  ExpectToWait(proto::VOLUME, revoke);
  EXPECT_EQ(Info().grants_size(), 0);
  NothingIsLostAnyMore();
  Must<proto::VOLUME>(ann_, revoke);
  EXPECT_FALSE(IsOpen("/volumes/v/data/f"));
}

TEST_F(VolumeGrants, AnAttachThatWaitsIsRefusedOnceItsGrantHasEnded) {
  BeginFile(Attach(host_, Granted()), "/volumes/v/data/f");
  StallRecoveries();
  const auto waiting = Spawn(Call({&me(), "node1"}, proto::ATTACH, Granted()));
  world_.RunFor(200ms);
  EXPECT_EQ(Try(ann_, proto::VOLUME, "action: REVOKE name: 'v' id: 'pod'"), "WAITING_FOR");
  EXPECT_EQ(Verdict(Await(waiting)), "not granted");
}

TEST_F(VolumeGrants, ALateGrantDoesNotUndoARevocation) {
  for (const char* id : {"id: 'pod'", "id: 'not-granted-yet'"}) {
    const std::string late = id + UpToDate() + " host: 'node1'";
    ASSERT_EQ(Volume(ann_, "REVOKE", "v", id + UpToDate()), "ok");
    EXPECT_EQ(Volume(ann_, "GRANT", "v", late), "OVERTAKEN");
  }
  EXPECT_EQ(Info().grants_size(), 0);
}

TEST_F(VolumeGrants, ASharedVolumeHasManyAndEachEndsAlone) {
  NewVolume("shared", "shared: true");
  ASSERT_EQ(Grant("a", "node1", "shared"), "ok");
  ASSERT_EQ(Grant("b", "node2", "shared"), "ok");
  const Actor a = Attach(host_, Granted("a", "shared"));
  const Actor b = Attach(NewHost("node2"), Granted("b", "shared"));
  const Actor job = Hold("shared");
  EXPECT_EQ(Try(ann_, proto::ATTACH, Claim("shared", "b")), "held");
  EXPECT_THAT(said_, HasSubstr("node2"));
  const std::string lock = fmt::format("inode: {} lock {{ type: EXCLUSIVE }}", Put(a, "/volumes/shared/data/f", "a"));
  EXPECT_FALSE(Must<proto::LOCK_RANGE>(a, lock).has_conflict());
  EXPECT_TRUE(Must<proto::LOCK_RANGE>(b, lock).has_conflict());
  ASSERT_EQ(Volume(ann_, "REVOKE", "shared", "id: 'a'"), "ok");
  EXPECT_EQ(Renew(a), "STALE_ATTACHMENT");
  EXPECT_FALSE(Must<proto::LOCK_RANGE>(b, lock).has_conflict());
  EXPECT_EQ(Content(job, "/volumes/shared/data/f"), "a");
  EXPECT_EQ(Try(ann_, proto::MKDIR, "path: '/volumes/shared/data/d'"), "only its mount");
}

}  // namespace
}  // namespace picket::sim
