// A volume stays with its holder when the master changes, and with nobody when the metadata are restored.
#include "client/core/volumes.h"
#include "proto/guards.pb.h"
#include "tests/sim/group/restore_scene.h"
#include "tests/sim/volumes/volume_scene.h"

namespace picket::sim {
namespace {

// The parameter says whether another member of a group takes over.
class VolumeFailover : public VolumeScene, public testing::WithParamInterface<bool> {
 protected:
  VolumeFailover() : VolumeScene(GetParam() ? Setup::kGroup : Setup::kSingleMaster) {}

  void ChangeMaster() {
    Node& former = master();
    cluster_.Stop(former);
    world_.RunFor(GetParam() ? 0s : 3 * kTtl);
    if (!GetParam()) cluster_.Boot(&former);
    for (int i = 0; i < 600 && Try(admin_, proto::MKDIR, "path: '/probe' parents: true") != "ok"; ++i) {
      world_.RunFor(100ms);
    }
    ASSERT_EQ(said_, "");
    ASSERT_EQ(&master() != &former, GetParam());
  }
};

INSTANTIATE_TEST_SUITE_P(, VolumeFailover, testing::Bool(),
                         [](const auto& group) { return group.param ? "Group" : "Restart"; });

TEST_P(VolumeFailover, TheHolderKeepsItsVolumeAndItsSessions) {
  const Actor holder = Hold();
  writer_ = On(holder, FilesOf(holder).Create("/volumes/v/data/f", {})).value();
  ASSERT_TRUE(On(holder, writer_->Write(Buffer::Copy("before"))) && On(holder, writer_->Flush()));
  ASSERT_NO_FATAL_FAILURE(ChangeMaster());
  EXPECT_EQ(Try(ann_, proto::ATTACH, Claim("v", "standby", "will_wait: true")), "held");
  EXPECT_EQ(Try(admin_, proto::MKDIR, "path: '/volumes/v/data/d'"), "only its mount");
  EXPECT_EQ(Try(holder, proto::STAT, "path: '/out'"), "outside");
  ASSERT_TRUE(On(holder, writer_->Write(Buffer::Copy(" after"))) && On(holder, writer_->Close()));
  EXPECT_EQ(Content(holder, "/volumes/v/data/f"), "before after");
  EXPECT_EQ(Info().used(), 12U);
}

TEST_P(VolumeFailover, ADeadHolderIsReplacedByTheNextMaster) {
  const Actor holder = Hold();
  BeginFile(holder, "/volumes/v/data/f");
  ASSERT_NO_FATAL_FAILURE(ChangeMaster());
  world_.RunFor(kTtl);
  Hold("v", "standby");
  EXPECT_EQ(Renew(holder), "STALE_ATTACHMENT");
  EXPECT_FALSE(Must<proto::STAT>(ann_, "path: '/volumes/v/data/f'").status().open());
}

TEST_P(VolumeFailover, TheNextMasterCompletesARevocation) {
  ASSERT_EQ(Volume(ann_, "GRANT", "v", "id: 'pod' host: 'node1'"), "ok");
  const Actor mount = Attach(NewHost("node1"), Claim("v", "pod", "granted: true"));
  BeginFile(mount, "/volumes/v/data/f");
  const std::string late_grant = "id: 'pod' host: 'node1'" + UpToDate();
  StallRecoveries();
  const std::string revoke = "action: REVOKE name: 'v' id: 'pod' mutation { client: 5 }" + UpToDate();
  ASSERT_EQ(Try(ann_, proto::VOLUME, revoke), "WAITING_FOR");
  ASSERT_NO_FATAL_FAILURE(ChangeMaster());
  EXPECT_EQ(Try(ann_, proto::VOLUME, revoke), "WAITING_FOR");
  EXPECT_EQ(Renew(mount), "STALE_ATTACHMENT");
  NothingIsLostAnyMore();
  Must<proto::VOLUME>(ann_, revoke);
  EXPECT_FALSE(Must<proto::STAT>(ann_, "path: '/volumes/v/data/f'").status().open());
  EXPECT_EQ(Volume(ann_, "GRANT", "v", late_grant), "OVERTAKEN");
}

class VolumeRestore : public RestoreScene {
 protected:
  Result<proto::VolumeResponse> Change(proto::VolumeRequest::Action action, const std::string& name) {
    proto::VolumeRequest request;
    request.set_action(action);
    request.set_name(name);
    request.set_size(1 << 20);
    request.set_id("pod");
    request.set_host("node1");
    return On(*me_, volumes::Call(files_.get(), request));
  }
  Result<proto::AttachResponse> Attach(const std::string& name, bool granted) {
    proto::AttachRequest request;
    request.mutable_volume()->set_name(name);
    request.mutable_volume()->set_id("pod");
    request.mutable_volume()->set_granted(granted);
    Mono asked;
    return On(*me_, volumes::Attach(files_.get(), request, 0s, &asked));
  }
  Code StatUnder(const proto::AttachResponse& mount) {
    FileSystem inside = files_->As({.attachment = mount.attachment(), .volume = mount.volume()});
    return CodeOf(On(*me_, inside.Stat(fmt::format("at:{}", mount.volume()))));
  }
  void GoBackToBackup() {
    Kill(m(0));
    ASSERT_TRUE(Restore(1));
    PutInService(1);
    files_ = Client({1});
  }

  std::unique_ptr<FileSystem> files_ = Client({0});
};

// The mount's caches have changes that the restored master has lost, and the grant may have been revoked.
TEST_F(VolumeRestore, NoMountSurvivesAndAGrantWaitsForAReset) {
  ASSERT_TRUE(Change(proto::VolumeRequest::CREATE, "v") && Change(proto::VolumeRequest::GRANT, "v"));
  const auto mount = Attach("v", true);
  ASSERT_TRUE(mount);
  ASSERT_EQ(StatUnder(*mount), Code::kOk);
  Backup(0, 1);
  ASSERT_TRUE(Change(proto::VolumeRequest::REVOKE, "v"));
  ASSERT_NO_FATAL_FAILURE(GoBackToBackup());

  EXPECT_EQ(StatUnder(*mount), Code::kStaleAttachment);
  EXPECT_FALSE(Attach("v", true));
  const auto volume = Change(proto::VolumeRequest::GET, "v");
  ASSERT_TRUE(volume);
  EXPECT_EQ(volume->volumes(0).size(), 1U << 20);
  EXPECT_EQ(volume->volumes(0).grants_size(), 1);
  EXPECT_EQ(CodeOf(On(*me_, files_->Mkdir("/volumes/v/data/d", false, 0755))), Code::kPermissionDenied);

  ASSERT_TRUE(Change(proto::VolumeRequest::CREATE, "new"));
  EXPECT_TRUE(Attach("new", false));
  proto::GuardRequest reset;
  reset.set_action(proto::GuardRequest::RESET);
  reset.set_path("/volumes/v/lock");
  ASSERT_TRUE(On(*me_, files_->Change<proto::GuardResponse>(proto::GUARD, reset)));
  EXPECT_TRUE(Attach("v", true));
}

}  // namespace
}  // namespace picket::sim
