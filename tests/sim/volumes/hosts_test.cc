// On a secure group, a host that may only mount and acts for nobody has what is granted to it, and no more (I1002).
#include "proto/links.pb.h"
#include "tests/sim/volumes/volume_scene.h"

namespace picket::sim {
namespace {

class VolumeHosts : public VolumeScene {
 protected:
  VolumeHosts() : VolumeScene(Setup::kSecureGroup), node1_(NewHost("node1")), node2_(NewHost("node2")) {
    EXPECT_EQ(Volume(ann_, "GRANT", "v", "id: 'pod' host: 'node1'"), "ok");
  }
  static std::string Granted(const std::string& name = "v", const std::string& id = "pod") {
    return Claim(name, id, "granted: true");
  }
  std::string AskServer(const Actor& from, const proto::ReadRequest& read) {
    Channel channel(*from.node, Endpoint(server(0).host(), Cluster::kChunkserverPort));
    return Verdict(On(from, channel.Call(proto::READ, read.SerializeAsString(), Payload(), 30s)));
  }

  Actor node1_;
  Actor node2_;
};

TEST_F(VolumeHosts, OnlyTheNamedHostAttachesWithTheNamedId) {
  NewVolume("w");
  EXPECT_EQ(Try(node2_, proto::ATTACH, Granted()), "not granted");
  EXPECT_EQ(Try(ann_, proto::ATTACH, Granted()), "not granted");
  EXPECT_EQ(Try(admin_, proto::ATTACH, Granted()), "not granted");
  EXPECT_EQ(Try(node1_, proto::ATTACH, Granted("v", "other")), "not granted");
  EXPECT_EQ(Try(node1_, proto::ATTACH, Granted("w")), "not granted");
  EXPECT_EQ(Try(node1_, proto::ATTACH, Granted("missing")), "not granted");
  EXPECT_EQ(Try({node2_.node, "node1"}, proto::ATTACH, Granted()), "not granted");
  EXPECT_EQ(Try(node1_, proto::ATTACH, Granted()), "ok");
}

TEST_F(VolumeHosts, WithoutItsAttachmentAHostCanDoNothing) {
  Attach(node1_, Granted());
  NewVolume("w");
  for (const char* user : {"node1", "ann", "admin", ""}) {
    const Actor as{node1_.node, user};
    EXPECT_EQ(Try(as, proto::STAT, "path: '/volumes/v/data'"), "PERMISSION_DENIED") << user;
    EXPECT_EQ(Try(as, proto::ATTACH, Claim("w", "pod")), "PERMISSION_DENIED") << user;
    EXPECT_EQ(Volume(as, "GRANT", "w", "id: 'pod' host: 'node1'"), "PERMISSION_DENIED") << user;
    EXPECT_EQ(Volume(as, "LIST", ""), "PERMISSION_DENIED") << user;
  }
}

TEST_F(VolumeHosts, AnAttachmentServesOnlyItsHost) {
  const Actor mount = Attach(node1_, Granted());
  for (Actor other : {node2_, bob_, admin_}) {
    other.attachment = mount.attachment;
    other.volume = mount.volume;
    EXPECT_EQ(Try(other, proto::STAT, "path: '/volumes/v/data'"), "STALE_ATTACHMENT") << other.user;
    EXPECT_EQ(Try(other, proto::DETACH), "STALE_ATTACHMENT") << other.user;
  }
  EXPECT_EQ(Renew(mount), "ok");
}

TEST_F(VolumeHosts, AnyOwnerAndModeWorkInside) {
  const Actor mount = Attach(node1_, Granted());
  Must<proto::MKDIR>(mount, "path: '/volumes/v/data/pg' owner: '999' group: '70' mode: 0");
  Put(mount, "/volumes/v/data/pg/f", "rows");
  Must<proto::SET_ATTRIBUTES>(mount, "path: '/volumes/v/data/pg/f' owner: '12345' group: '678' mode: 0");
  const auto directory = Must<proto::STAT>(mount, "path: '/volumes/v/data/pg'").status();
  EXPECT_EQ(directory.owner() + ":" + directory.group(), "999:70");
  EXPECT_EQ(Content(mount, "/volumes/v/data/pg/f"), "rows");
  EXPECT_EQ(Content(ann_, "/volumes/v/data/pg/f"), "rows");
  EXPECT_EQ(Content(bob_, "/volumes/v/data/pg/f"), "PERMISSION_DENIED");
}

TEST_F(VolumeHosts, ItsTokensOpenNoOtherChunk) {
  const Actor mount = Attach(node1_, Granted());
  Put(mount, "/volumes/v/data/f", "own");
  Put(bob_, "/out/f", "secret");
  const auto own = Must<proto::GET_FILE>(mount, "path: '/volumes/v/data/f'");
  const auto other = Must<proto::GET_FILE>(bob_, "path: '/out/f'");
  ASSERT_EQ(own.chunks_size() + other.chunks_size(), 2);
  const auto read_of = [](const proto::ChunkLocation& chunk, const proto::ReadToken& token) {
    proto::ReadRequest read;
    read.set_chunk(chunk.chunk());
    read.set_version(chunk.version());
    read.set_length(1024);
    *read.mutable_token() = token;
    return read;
  };
  EXPECT_EQ(AskServer(node1_, read_of(own.chunks(0), own.chunks(0).token())), "ok");
  EXPECT_NE(AskServer(node1_, read_of(other.chunks(0), own.chunks(0).token())), "ok");
  proto::ReadRequest read = read_of(other.chunks(0), {});
  read.clear_token();
  EXPECT_NE(AskServer(node1_, read), "ok");
  *read.mutable_write_token() = BeginFile(mount, "/volumes/v/data/open").token;
  EXPECT_NE(AskServer(node1_, read), "ok");
}

TEST_F(VolumeHosts, ARepeatedRecoveryShowsNoFileOutside) {
  const Actor mount = Attach(node1_, Granted());
  Put(mount, "/volumes/v/data/f", "own");
  Put(bob_, "/out/f", "secret");
  const std::string same = " mutation { client: 77 sequence: 1 }";
  EXPECT_EQ(Try(mount, proto::RECOVER_LEASE, "path: '/volumes/v/data/f'" + same), "ok");
  EXPECT_EQ(Try(mount, proto::RECOVER_LEASE, "path: '/volumes/v/data/f'" + same), "ok");
  EXPECT_EQ(Try(mount, proto::RECOVER_LEASE, "path: '/out/f'" + same), "outside");
}

TEST_F(VolumeHosts, ASessionOutlastsTheScansForUnknownUsers) {
  const Actor mount = Attach(node1_, Granted());
  const Session session = BeginFile(mount, "/volumes/v/data/open");
  world_.RunFor(2min);
  EXPECT_EQ(Try(mount, proto::REFRESH_TOKEN, session.name + " " + session.chunk), "ok") << said_;
}

TEST_F(VolumeHosts, ARevokedHostLosesItsMountAndItsFilesAreClosed) {
  BeginFile(Attach(node1_, Granted()), "/volumes/v/data/open");
  ASSERT_EQ(Try(admin_, proto::SECURITY_ADMIN, "action: REVOKE principal { role: HOST name: 'node1' }"), "ok");
  world_.RunFor(10s);
  EXPECT_EQ(Info().mounts_size(), 0);
  EXPECT_FALSE(Must<proto::STAT>(ann_, "path: '/volumes/v/data/open'").status().open());
}

// Two machines have certificates of the host "node1".
class VolumeKeys : public VolumeHosts {
 protected:
  VolumeKeys() : first_(NewHost("node1", Key('a'))), second_(NewHost("node1", Key('b'))) {
    NewVolume("k", "shared: true");
    EXPECT_EQ(Grant("first", Key('a')), "ok");
  }
  static std::string Key(char digit) { return "key/" + std::string(64, digit); }
  std::string Grant(const std::string& id, const std::string& to) {
    return Volume(ann_, "GRANT", "k", fmt::format("id: '{}' host: '{}'", id, to));
  }

  Actor first_;
  Actor second_;
};

TEST_F(VolumeKeys, OnlyTheNamedKeyAttaches) {
  for (const Actor& other : {second_, node1_, node2_, admin_}) {
    EXPECT_EQ(Try(other, proto::ATTACH, Granted("k", "first")), "not granted") << other.user;
  }
  EXPECT_EQ(Try(first_, proto::ATTACH, Granted("k", "first")), "ok");
  EXPECT_EQ(Info("k").grants(0).host(), Key('a'));
  for (const std::string& malformed :
       {Key('A'), Key('a') + "a", std::string(64, 'a'), std::string("key/"), std::string("a/b")}) {
    EXPECT_EQ(Grant("other", malformed), "INVALID_ARGUMENT") << malformed;
  }
}

TEST_F(VolumeKeys, AnAttachmentServesOnlyTheKeyOfItsGrant) {
  const Actor mount = Attach(first_, Granted("k", "first"));
  Actor other = mount;
  other.node = second_.node;
  for (const bool failed_over : {false, true}) {
    if (failed_over) Reboot(master());
    if (failed_over) world_.RunFor(20s);
    EXPECT_EQ(Try(other, proto::STAT, "path: '/volumes/k/data'"), "STALE_ATTACHMENT");
    EXPECT_EQ(Try(other, proto::DETACH), "STALE_ATTACHMENT");
    EXPECT_EQ(Renew(mount), "ok");
  }
}

TEST_F(VolumeKeys, AnotherKeyEndsNoMountByStatingItsPlace) {
  ASSERT_EQ(Grant("second", Key('b')), "ok");
  const Actor mount = Attach(first_, Granted("k", "first") + "mount_id: 'place'");
  Attach(second_, Granted("k", "second") + "mount_id: 'place'");
  Attach(second_, Granted() + "mount_id: 'place'");
  EXPECT_EQ(Renew(mount), "ok");
}

TEST_F(VolumeKeys, UnderAGrantToItsNameAHostMayLogInAnew) {
  Actor mount = Attach(first_, Granted());
  mount.node = second_.node;
  EXPECT_EQ(Renew(mount), "ok");
}

}  // namespace
}  // namespace picket::sim
