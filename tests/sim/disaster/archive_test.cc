// The metadata archive (I450 to I453).
#include <map>

#include "common/identity/server_proof.h"
#include "master/operations/archive/archive_format.h"
#include "proto/xattr.pb.h"
#include "tests/sim/disaster/disaster_scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;
using testing::SizeIs;

class Archive : public DisasterScene {
 protected:
  void Churn(int directories) {
    for (int i = 0; i < directories; ++i) {
      MakeDirectory("/churn");
      ASSERT_TRUE(Do(fs_->Remove("/churn", true, /*skip_trash=*/true)));
      world_.RunFor(50ms);
    }
  }
  size_t Quarantined() {
    size_t count = 0;
    for (size_t i = 0; i < kServers; ++i) {
      count += std::ranges::count_if(s(i).disk().Files(), [](const std::string& path) {
        return path.contains("/quarantine/") && path.ends_with(".data");
      });
    }
    return count;
  }
  // No write reaches the archive.
  void BlockArchive(bool blocked) {
    world_.SetTap([blocked](Node&, Node&, Frame& frame) {
      proto::RpcHeader header;
      return !blocked || !header.ParseFromString(frame.header) || header.method() != proto::WRITE_ARCHIVE;
    });
  }
  uint64_t Bytes(size_t server) {
    uint64_t bytes = 0;
    for (const std::string& path : ArchiveFiles(server, "")) bytes += s(server).disk().Find(path)->size();
    return bytes;
  }
};

TEST_F(Archive, IsOnThreeServersAndEveryServerLeadsToIt) {
  StartCluster();
  Put("/f", 1000);
  world_.RunFor(1s);
  ASSERT_THAT(ArchiveServers(), SizeIs(3));
  const size_t other = ArchiveServers(false).front();
  LoseMasters();
  StartServer(other);
  Restore(FromArchive(other));
  EXPECT_EQ(Differs("/f", 1000), "");
  ExpectHealthy();
}

TEST_F(Archive, ARestartOrAFailOverContinuesTheLog) {
  StartCluster();
  const uint64_t bases = Marks("archive_base_written");
  FormGroup();
  Put("/before", 1000);
  Kill(m(0));
  Put("/after", 1000);
  world_.RunFor(15s);
  EXPECT_EQ(Marks("archive_base_written"), bases);
  Restore(FromArchive());
  EXPECT_EQ(Differs("/before", 1000) + Differs("/after", 1000), "");
}

TEST_F(Archive, AFrameWhoseSyncFailedLeavesNoGapAfterAPowerCut) {
  StartCluster();
  const std::vector<size_t> servers = ArchiveServers();
  for (const size_t server : servers) s(server).disk().faults.fail_syncs = true;
  MakeDirectory("/unsynced");
  world_.RunFor(100ms);
  for (const size_t server : servers) s(server).disk().faults.fail_syncs = false;
  StartMaster(0);
  world_.RunFor(15s);
  MakeDirectory("/later");
  world_.RunFor(1s);
  LoseMasters();
  for (const size_t server : servers) {
    Kill(s(server), Node::Death::kPower);
    StartServer(server);
  }
  Restore(FromArchive());
  EXPECT_THAT(Names("/"), testing::IsSupersetOf({"unsynced", "later"}));
}

TEST_F(Archive, ItsSpaceIsBounded) {
  options_.archive_log_size = 16 << 10;
  StartCluster();
  const size_t server = ArchiveServers().front();
  const uint64_t bases = Marks("archive_base_written");
  Churn(300);
  world_.RunFor(2s);
  EXPECT_GT(Marks("archive_base_written"), bases + 3);
  ASSERT_THAT(ArchiveFiles(server, ".base"), SizeIs(1));
  EXPECT_THAT(ArchiveFiles(server, ".log"), SizeIs(1));
  EXPECT_LE(Bytes(server), (2 * s(server).disk().Find(ArchiveFiles(server, ".base")[0])->size()) + 1000);
}

TEST_F(Archive, AnOldBaseStaysUntilTheNewOneIsComplete) {
  options_.archive_log_size = 16 << 10;
  StartCluster();
  const std::vector<size_t> servers = ArchiveServers();
  size_t looks = 0;
  std::function<void()> look = [&] {
    for (const size_t server : servers) EXPECT_THAT(ArchiveFiles(server, ".base"), testing::Not(testing::IsEmpty()));
    if (++looks < 20'000 && !HasFailure()) world_.After(500us, look);
  };
  // A base of several frames.
  for (int i = 0; i < 80; ++i) {
    const std::string path = fmt::format("/d{}", i);
    MakeDirectory(path);
    proto::XattrRequest request;
    request.set_path(path);
    request.set_action(proto::XattrRequest::SET);
    request.mutable_xattr()->set_name("user.large");
    request.mutable_xattr()->set_value(std::string(16'000, 'x'));
    if (i == 0) look();
    ASSERT_TRUE(Do(fs_->Change<proto::XattrResponse>(proto::XATTR, request)));
    world_.RunFor(80ms);
  }
  world_.RunFor(10s);
  EXPECT_GT(Marks("archive_base_written"), 6U);
}

TEST_F(Archive, ADeadServerIsReplacedAndDeletesItsCopyWhenItReturns) {
  StartCluster();
  const size_t dead = ArchiveServers().front();
  Kill(s(dead));
  Put("/f", 1000);
  ASSERT_TRUE(Eventually([&] { return ArchiveServers().size() == 3; }));
  StartServer(dead);
  EXPECT_TRUE(Eventually([&] { return ArchiveFiles(dead, ".base").empty() && ArchiveFiles(dead, ".log").empty(); }));
  ExpectHealthy();
}

TEST_F(Archive, ABaseThatVanishesIsWrittenAgain) {
  StartCluster();
  const size_t server = ArchiveServers().front();
  ASSERT_TRUE(s(server).disk().Unlink(ArchiveFiles(server, ".base").front()));
  EXPECT_TRUE(Eventually([&] { return !ArchiveFiles(server, ".base").empty(); }));
}

TEST_F(Archive, DamagedCopiesAreReportedAndWrittenAgain) {
  options_.metadata_scrub_period = 20s;
  StartCluster();
  for (const std::string kind : {".base", ".log"}) {
    MakeDirectory("/in" + kind);
    world_.RunFor(1s);
    for (const size_t server : ArchiveServers()) {
      const std::string path = ArchiveFiles(server, kind).back();
      ASSERT_TRUE(s(server).disk().FlipBit(path, s(server).disk().Find(path)->size() - 30, 1));
    }
    ASSERT_TRUE(Eventually([&] { return Findings().contains("damaged"); }, 1min)) << kind;
    ExpectHealthy();
  }
  Restore(FromArchive());
  EXPECT_THAT(Names("/"), testing::IsSupersetOf({"in.base", "in.log"}));
}

TEST_F(Archive, NothingLeavesQuarantineBeforeItsDeletionIsArchived) {
  quarantined_for_ = 2s;
  StartCluster();
  Put("/f", kMiB + 1);  // too large for the put log
  world_.RunFor(1s);
  BlockArchive(true);
  ASSERT_TRUE(Do(fs_->Remove("/f", false, /*skip_trash=*/true)));
  world_.RunFor(1min);
  ASSERT_EQ(Quarantined(), 3U);
  EXPECT_THAT(Findings(), HasSubstr("archive: 0 of 3 copies"));
  BlockArchive(false);
  EXPECT_TRUE(Eventually([&] { return Quarantined() == 0; }));
  ExpectHealthy();
}

TEST_F(Archive, ACleanStopDrainsIt) {
  StartCluster();
  MakeDirectory("/first");
  MakeDirectory("/last");
  RunTask(world_, m(0), m(0).As<Master>()->Leave());
  Restore(FromArchive());
  EXPECT_THAT(Names("/"), testing::Contains("last"));
}

TEST_F(Archive, AMasterOnAnOlderCopyStopsInsteadOfReplacingIt) {
  StartCluster();
  // As an image of the running machine has it.
  std::map<std::string, std::string> copy;
  for (const std::string& path : m(0).disk().Files()) copy[path] = m(0).disk().Contents(path).value_or("");
  MakeDirectory("/newer");
  world_.RunFor(1s);
  Kill(m(0));
  m(0).Start();
  for (const std::string& path : m(0).disk().Files()) ASSERT_TRUE(m(0).disk().Unlink(path));
  for (const auto& [path, bytes] : copy) ASSERT_TRUE(On(m(0), WriteFileAtomic(&m(0).fs(), path, bytes)));
  // They forget the revision that they have seen.
  for (size_t i = 0; i < kServers; ++i) StartServer(i);
  StartMaster(0);
  world_.RunFor(30s);
  EXPECT_THAT(Findings(), HasSubstr("HISTORY_LOST"));
  ClusterRestoreOptions options = FromArchive();
  options.accept_loss = true;
  Restore(options);
  EXPECT_THAT(Names("/"), testing::Contains("newer"));
}

TEST_F(Archive, AReplacedMasterCannotWriteToItAndItsTimelineStays) {
  quarantined_for_ = 10min;
  StartCluster();
  const size_t server = ArchiveServers().front();
  const std::string old_log = ArchiveFiles(server, ".log").back();
  const ArchiveName name = ArchiveName::Parse(old_log.substr(old_log.rfind('/') + 1)).value_or(ArchiveName());
  std::map<size_t, std::string> old_logs;
  for (const size_t one : ArchiveServers()) old_logs[one] = ArchiveFiles(one, ".log").back();
  Channel channel(*me_, AddressOf(server));
  const auto hello = Do(channel.Call<proto::HelloResponse>(proto::HELLO, proto::HelloRequest(), 5s)).value();
  Restore(FromArchive());
  world_.RunFor(2min);

  proto::WriteArchiveRequest request;
  request.mutable_header()->set_cluster(secret_.cluster);
  *request.mutable_header()->mutable_epoch() = hello.epoch();
  request.mutable_header()->set_server(hello.server());
  request.mutable_header()->set_incarnation(hello.incarnation());
  request.mutable_append()->set_name(name.ToString());
  request.mutable_append()->set_data("late");
  const std::string body = request.SerializeAsString();
  const Payload proof(Buffer::Copy(ServerProof(secret_, proto::WRITE_ARCHIVE, body)));
  EXPECT_EQ(CodeOf(Do(channel.Call(proto::WRITE_ARCHIVE, body, proof, 5s))), Code::kStaleEpoch);

  for (const auto& [one, log] : old_logs) EXPECT_TRUE(s(one).disk().Exists(log));
  world_.RunFor(10min);
  for (const auto& [one, log] : old_logs) EXPECT_FALSE(s(one).disk().Exists(log));
}

TEST_F(Archive, AnEarlierTimelineStaysAlthoughTheRestoreHadAWrongClock) {
  quarantined_for_ = 3min;
  StartCluster();
  const size_t server = ArchiveServers().front();
  const std::string old_log = ArchiveFiles(server, ".log").back();
  LoseMasters();
  m(2).JumpWall(-96h);
  ASSERT_TRUE(TryRestore(FromArchive()));
  m(2).JumpWall(96h);
  StartMaster(2);
  world_.RunFor(150s);
  EXPECT_TRUE(s(server).disk().Exists(old_log));
  world_.RunFor(3min);
  EXPECT_FALSE(s(server).disk().Exists(old_log));
}

TEST_F(Archive, WithACaTheSecretAloneDoesNotOpenIt) {
  const pki::Authority ca = pki::NewAuthority("test", me_->WallNanos());
  const ArchiveName file{.timeline = 1, .epoch = 2, .number = 3};
  proto::ArchiveFrame frame;
  frame.set_rows("/home/ann/secret-plan");
  const FrameCipher cipher(ArchiveKey::Derive(secret_, &ca), file);
  const std::string bytes = cipher.Seal(*me_, 0, frame);
  const std::string sealed = bytes.substr(FrameCipher::kSizeBytes, bytes.size() - (2 * FrameCipher::kSizeBytes));
  EXPECT_THAT(bytes, testing::Not(HasSubstr("secret-plan")));
  EXPECT_EQ(cipher.Open(0, sealed).value().rows(), frame.rows());
  EXPECT_EQ(CodeOf(cipher.Open(1, sealed)), Code::kCorrupt);
  EXPECT_EQ(CodeOf(FrameCipher(ArchiveKey::Derive(secret_, nullptr), file).Open(0, sealed)), Code::kCorrupt);
}

}  // namespace
}  // namespace picket::sim
