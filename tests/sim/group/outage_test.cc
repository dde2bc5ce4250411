// etcd has no quorum or no room, or a master's disk is full or hangs.
#include "master/operations/group/catch_up_log.h"
#include "master/operations/group/journal_client.h"
#include "tests/sim/group/group_scene.h"

namespace picket::sim {
namespace {

class GroupOutage : public GroupScene {
 protected:
  explicit GroupOutage(const GroupOptions& options = {}) : GroupScene(options) {}
  void LoseQuorum() {
    etcd().SetDown(0, true);
    etcd().SetDown(1, true);
    world_.RunFor(5s);
  }
  Error ErrorOfANewClient() {
    const auto client = Client(3s);
    const auto made = Do(client->Mkdir("/refused", false, 0755));
    return made ? Error() : made.error();
  }
};

TEST_F(GroupOutage, WithoutAQuorumTheErrorNamesEtcdAndLocatedChunksGoOn) {
  ClosedFile(1000, 3, "/closed");
  const auto reader = Do(fs_->Open("/closed")).value();
  OpenFile(1000);
  LoseQuorum();
  const Error error = ErrorOfANewClient();
  EXPECT_EQ(error.code, Code::kUnavailable);
  EXPECT_THAT(error.message, testing::HasSubstr("etcd at etcd-0:2379"));
  const Nanos begun = world_.now();
  EXPECT_EQ(Do(reader->ReadAt(0, 1000)).value().size(), 1000u);
  WriteAndFlush(1000, 500);
  EXPECT_LT(world_.now() - begun, 1s);

  const uint32_t before = epoch();
  etcd().HealAll();
  ASSERT_TRUE(Close());
  ExpectFile(1500);
  EXPECT_FALSE(Exists("/refused"));
  EXPECT_EQ(epoch(), before);
}

TEST_F(GroupOutage, SessionsDoNotExpireWithoutAQuorum) {
  OpenFile(1000);
  LoseQuorum();
  world_.RunFor(MasterOptions().soft_limit + 10s);
  LoseRequests(proto::RENEW, "", SIZE_MAX);  // the rival comes first
  const uint32_t before = epoch();
  etcd().HealAll();
  const auto rival = Client(1min);
  EXPECT_EQ(CodeOf(Do(rival->OpenForAppend("/f", {}))), Code::kLeaseConflict);
  EXPECT_EQ(epoch(), before);
  NothingIsLostAnyMore();
  WriteAndFlush(1000, 500);
  ASSERT_TRUE(Close());
  ExpectFile(1500);
}

TEST_F(GroupOutage, AnElectionInEtcdOrTheLossOfOneMemberMovesNoSeat) {
  const uint32_t before = epoch();
  for (size_t i = 0; i < SimEtcd::kEndpoints; ++i) {
    etcd().SetDown(i, true);
    etcd().LoseLeader(1500ms * (i + 1));
    EXPECT_EQ(MakeDirectory(fmt::format("/d{}", i)), Code::kOk);
    world_.RunFor(5s);
    etcd().SetDown(i, false);
    etcd().Cut(member(0), i);
    world_.RunFor(5s);
    etcd().Heal(member(0));
  }
  EXPECT_EQ(epoch(), before);
}

TEST_F(GroupOutage, AtEtcdsQuotaTheErrorSaysSoAndTheGroupResumes) {
  MakeDirectories(3);
  etcd().store().set_alarm(true);
  world_.RunFor(10s);
  const Error error = ErrorOfANewClient();
  EXPECT_EQ(error.code, Code::kUnavailable);
  EXPECT_THAT(error.message, testing::HasSubstr("quota"));
  etcd().store().set_alarm(false);
  EXPECT_EQ(MakeDirectory("/refused"), Code::kOk);
  ExpectDirectories(3);
  ExpectEqualMembers();
}

class GroupSmallQuota : public GroupOutage {
 protected:
  static constexpr uint64_t kQuota = 256 << 10;
  GroupSmallQuota() : GroupOutage({.etcd_quota = kQuota}) { etcd().store().set_quota_bytes(kQuota); }
};

TEST_F(GroupSmallQuota, AStoppedStandbyDoesNotFillEtcd) {
  world_.RunFor(CatchUpLog::kGrace + 10s);  // since the members joined
  Stop(1);
  for (int i = 0; i < 600; ++i) {
    ASSERT_EQ(MakeDirectory(fmt::format("/{:0>200}", i)), Code::kOk) << i;
    world_.RunFor(50ms);
  }
  EXPECT_FALSE(etcd().store().alarm());
  Start(1);
  Settle();
  EXPECT_EQ(Marks("member_copied"), 1u);
  ExpectEqualMembers();
}

TEST_F(GroupSmallQuota, ChangesAreRefusedBeforeEtcdIsFull) {
  ASSERT_TRUE(etcd().store().Txn({.puts = {{"/foreign", std::string(kQuota / 5 * 4, 'x')}}}));
  world_.RunFor(3s);
  const Error error = ErrorOfANewClient();
  EXPECT_EQ(error.code, Code::kReadOnly);
  EXPECT_THAT(error.message, testing::HasSubstr("quota"));
  EXPECT_TRUE(Exists("/"));
  ASSERT_TRUE(etcd().store().Txn({.removes = {{"/foreign"}}}));
  world_.RunFor(5s);
  EXPECT_EQ(MakeDirectory("/d"), Code::kOk);
}

TEST_F(GroupOutage, AMasterWithAFullDiskResignsAndFailsNoMutation) {
  const uint32_t before = epoch();
  member(0).disk().faults.full = true;
  MakeDirectories(100);
  ASSERT_TRUE(AwaitEpochAfter(before));
  EXPECT_NE(&master(), &member(0));
  ExpectDirectories(100);
  member(0).disk().faults = {};
  ExpectEqualMembers();
}

TEST_F(GroupOutage, AMasterWithAFullDiskResignsBeforeItRefusesAChange) {
  for (int round = 0; round < 3; ++round) {
    Node& full = master();
    full.disk().faults.full = true;
    ASSERT_TRUE(world_.RunUntil([&] { return !Serves() || !Cluster::RoleOf(full)->Health(); }, 10s));
    EXPECT_EQ(MakeDirectory(fmt::format("/d{}", round)), Code::kOk);
    full.disk().faults = {};
    Settle();
  }
}

TEST_F(GroupOutage, AMasterWithAHungDiskServesAndThenResigns) {
  const uint32_t before = epoch();
  member(0).disk().faults.hung = true;
  MakeDirectories(10);
  EXPECT_EQ(epoch(), before);
  ASSERT_TRUE(AwaitEpochAfter(before, 1min));
  EXPECT_NE(&master(), &member(0));
  ExpectDirectories(10);
  member(0).disk().faults = {};
  ExpectEqualMembers();
}

TEST_F(GroupOutage, ASuccessorWithAHungDiskDoesNotKeepTheSeat) {
  const uint32_t before = epoch();
  member(1).disk().faults.hung = true;
  ASSERT_TRUE(FailOver(AddressOf(member(1)).ToString()));
  ASSERT_TRUE(AwaitEpochAfter(before, 15s));
  EXPECT_EQ(MakeDirectory("/d"), Code::kOk);
  member(1).disk().faults = {};
  ExpectEqualMembers();
}

TEST_F(GroupOutage, AMemberStopsAtAFormatThatItCannotRead) {
  const JournalClient journal(me(), group().Options({}), cluster_.secret(), StatusOf(member(0)).group());
  proto::GroupSeat seat;
  seat.set_format(1000);
  ASSERT_TRUE(etcd().store().Txn({.puts = {journal.Signed(journal.SeatKey(), seat.SerializeAsString())}}));
  world_.RunFor(10s);
  EXPECT_FALSE(member(1).alive());
  EXPECT_TRUE(Logged("upgrade this master"));
}

TEST_F(GroupOutage, AMemberStopsIfTheActiveOneIsTwoReleasesAway) {
  const JournalClient journal(me(), group().Options({}), cluster_.secret(), StatusOf(member(0)).group());
  member(0).Pause();
  world_.RunFor(100ms);
  proto::GroupMember row;
  row.set_software("0.5.0");
  const std::string key = journal.MemberKey(AddressOf(member(0)).ToString());
  ASSERT_TRUE(etcd().store().Txn({.puts = {journal.Signed(key, row.SerializeAsString())}}));
  world_.RunFor(1500ms);
  EXPECT_FALSE(member(1).alive());
  EXPECT_TRUE(Logged("cannot work with a master of release 0.5"));
  member(0).Resume();
}

}  // namespace
}  // namespace picket::sim
