// Chunks that are reserved with CREATE's answer and committed, put whole, with the file's close.
#include <gmock/gmock.h>

#include "proto/operations.pb.h"
#include "tests/unit/master/chunk_half.h"

namespace picket::test {
namespace {

MasterOptions Eager() {
  MasterOptions o;
  o.stale_interval = 1s;
  o.orphan_grace = 10s;
  return o;
}

class ReservedTest : public ClusterTest {
 protected:
  explicit ReservedTest(size_t servers = 3) : ClusterTest(servers, Eager()) {}

  proto::CreateRequest Reserving(const std::string& path) {
    proto::CreateRequest r;
    Identify(r.mutable_mutation());
    r.set_path(path);
    r.set_mode(0644);
    r.set_replication(3);
    r.set_chunk_size(1 << 20);
    r.set_holder(kWriter);
    r.set_writer_id("me");
    r.set_reserve(true);
    return r;
  }
  proto::CreateResponse Reserve(const std::string& path) { return Reserve(Reserving(path)); }
  proto::CreateResponse Reserve(const proto::CreateRequest& request) {
    auto created = Call<proto::CreateResponse>(proto::CREATE, request);
    EXPECT_TRUE(created) << created.error().ToString();
    if (!created) return {};
    file = OpenFile{created->status().inode(), created->generation()};
    return *created;
  }
  // As the servers that a writer put it on say with their next reports.
  void Put(const proto::WriteGrant& reserved, const std::string& bytes) {
    for (uint64_t server : ServersOf(reserved)) {
      const size_t i = index_of(server);
      FakeReplica& put = disk(i).replicas[reserved.token().chunk()];
      put.version = reserved.token().version();
      put.generation = reserved.token().generation();
      put.instance = ++disk(i).instances;
      put.bytes = bytes;
      put.state = proto::SEALED;
    }
  }
  void ReportAll() {
    for (size_t i = 0; i < disks.size(); ++i) {
      server_node(i).Crash(sim::Node::Death::kProcess);
      StartServer(i);
    }
    AwaitLive(disks.size());
  }
  proto::CommitSealRequest Closing(const proto::WriteGrant& reserved) {
    proto::CommitSealRequest r = Seal(file, reserved);
    r.set_close(true);
    return r;
  }
  Code CodeOfCommit(const proto::CommitSealRequest& request) {
    auto done = CommitSeal(request);
    return done ? Code::kOk : done.error().code;
  }
  OpenFile file;
};

TEST_F(ReservedTest, AChunkThatWasPutIsCommittedTogetherWithTheClose) {
  const proto::WriteGrant reserved = Reserve("/f").reserved();
  ASSERT_EQ(reserved.chain_size(), 3);
  EXPECT_EQ(GetFile("/f")->chunks_size(), 0);  // there is nothing of it yet
  Put(reserved, "small");
  const proto::CommitSealRequest closing = Closing(reserved);
  auto closed = CommitSeal(closing);
  ASSERT_TRUE(closed) << closed.error().ToString();
  EXPECT_FALSE(closed->status().open());
  EXPECT_EQ(closed->status().length(), 5u);
  auto seen = GetFile("/f");
  ASSERT_EQ(seen->chunks_size(), 1);
  EXPECT_TRUE(seen->chunks(0).sealed());
  EXPECT_EQ(seen->chunks(0).version(), reserved.token().version());
  EXPECT_EQ(seen->chunks(0).replicas_size(), 3);  // readers need not wait for reports
  // Answered again, also by the next master.
  RestartMaster(sim::Node::Death::kPower);
  auto again = CommitSeal(closing);
  ASSERT_TRUE(again) << again.error().ToString();
  EXPECT_EQ(again->SerializeAsString(), closed->SerializeAsString());
}

TEST_F(ReservedTest, ACreateThatIsRepeatedReservesNothingMore) {
  const proto::CreateRequest request = Reserving("/f");
  const proto::WriteGrant reserved = Reserve(request).reserved();
  EXPECT_FALSE(Reserve(request).has_reserved());
  Put(reserved, "small");
  EXPECT_EQ(CodeOfCommit(Closing(reserved)), Code::kOk);
}

TEST_F(ReservedTest, EveryMemberMustHaveIt) {
  const proto::WriteGrant reserved = Reserve("/f").reserved();
  Put(reserved, "small");
  proto::CommitSealRequest closing = Closing(reserved);
  closing.mutable_sealed_servers()->RemoveLast();
  EXPECT_EQ(CodeOfCommit(closing), Code::kConflict);
}

TEST_F(ReservedTest, AnotherSessionOfTheSameWriterKnowsOfNone) {
  const proto::WriteGrant reserved = Reserve("/f").reserved();
  Put(reserved, "small");
  proto::OpenRequest open;
  Identify(open.mutable_mutation());
  open.set_path("/f");
  open.set_mode(proto::EXCLUSIVE);
  open.set_holder(kWriter);
  open.set_writer_id("me");
  auto opened = Call<proto::OpenResponse>(proto::OPEN_FILE, open);
  ASSERT_TRUE(opened) << opened.error().ToString();
  EXPECT_EQ(CodeOfCommit(Closing(reserved)), Code::kStaleGeneration);
  file.generation = opened->generation();
  EXPECT_EQ(CodeOfCommit(Closing(reserved)), Code::kSuperseded);
  EXPECT_TRUE(AddChunk(file));
}

TEST_F(ReservedTest, NorDoesTheNextMaster) {
  const proto::WriteGrant reserved = Reserve("/f").reserved();
  Put(reserved, "small");
  RestartMaster();
  AwaitLive(3);
  EXPECT_EQ(CodeOfCommit(Closing(reserved)), Code::kSuperseded);
  EXPECT_TRUE(AddChunk(file));
}

TEST_F(ReservedTest, IsTheFirstOfItsFileOrNone) {
  const proto::WriteGrant reserved = Reserve("/f").reserved();
  auto added = AddChunk(file);
  ASSERT_TRUE(added) << added.error().ToString();
  Put(reserved, "small");
  EXPECT_EQ(CodeOfCommit(Closing(reserved)), Code::kSuperseded);
}

TEST_F(ReservedTest, ItsReplicasAreNoOrphansWhileItsWriterHasTheFile) {
  const proto::CreateResponse created = Reserve("/f");
  const uint64_t chunk = created.reserved().token().chunk();
  Put(created.reserved(), "small");
  ReportAll();
  world.RunFor(40s);
  for (const auto& d : disks) EXPECT_TRUE(d->replicas.contains(chunk));
  proto::AbandonRequest abandon;
  Identify(abandon.mutable_mutation());
  abandon.set_inode(file.inode);
  abandon.set_generation(file.generation);
  abandon.set_holder(kWriter);
  ASSERT_TRUE(Call<proto::AbandonResponse>(proto::ABANDON, abandon));
  EXPECT_TRUE(world.RunUntil(
      [&] { return std::ranges::none_of(disks, [&](const auto& d) { return d->replicas.contains(chunk); }); }, 5min));
}

class ReservedTest4 : public ReservedTest {
 protected:
  ReservedTest4() : ReservedTest(4) {}
};

TEST_F(ReservedTest4, NoMemberWasTakenOutOfServiceMeanwhile) {
  const proto::WriteGrant reserved = Reserve("/f").reserved();
  Put(reserved, "small");
  proto::ServerAdminRequest leave;
  Identify(leave.mutable_mutation());
  leave.set_action(proto::ServerAdminRequest::DECOMMISSION);
  leave.set_server(ToHex(reserved.chain(1).server()));
  auto left = Call<proto::ServerAdminResponse>(proto::SERVER_ADMIN, leave);
  ASSERT_TRUE(left) << left.error().ToString();
  EXPECT_EQ(CodeOfCommit(Closing(reserved)), Code::kSuperseded);
}

class ReservedTest2 : public ReservedTest {
 protected:
  ReservedTest2() : ReservedTest(2) {}
};

TEST_F(ReservedTest2, NothingIsReservedOnFewerServersThanTheGoalSays) { EXPECT_FALSE(Reserve("/f").has_reserved()); }

}  // namespace
}  // namespace picket::test
