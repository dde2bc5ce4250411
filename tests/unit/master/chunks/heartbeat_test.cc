// Heartbeats at the master: their order, and what it lets chunkservers let go.
#include <gmock/gmock.h>

#include "master/chunks/state/consent.h"
#include "tests/unit/master/cluster_half.h"

namespace picket::test {
namespace {

using testing::ElementsAre;

TEST(Consent, ATombstoneGoesWhenNobodyCanOrderForItsChunk) {  // F21
  record::Chunk record;
  EXPECT_TRUE(MayForgetTombstone(nullptr, false));
  EXPECT_FALSE(MayForgetTombstone(nullptr, true));
  record.set_inode(9);
  EXPECT_FALSE(MayForgetTombstone(&record, false));
  record.set_inode(0);  // garbage: a replica of it may turn up
  EXPECT_FALSE(MayForgetTombstone(&record, false));
}

TEST(Consent, TheLastHopeStaysInQuarantine) {  // D16
  record::Chunk record;
  record.set_inode(9);
  record.set_replication(3);
  EXPECT_FALSE(MayLeaveQuarantine(&record, 2));
  EXPECT_TRUE(MayLeaveQuarantine(&record, 3));
  record.set_inode(0);
  EXPECT_TRUE(MayLeaveQuarantine(&record, 0));
  EXPECT_TRUE(MayLeaveQuarantine(nullptr, 0));
}

class MasterHeartbeatTest : public ClusterTest {
 protected:
  void SetUp() override {
    const OpenFile file = Create("/f");
    auto added = AddChunk(file);
    ASSERT_TRUE(added) << added.error().ToString();
    Write(*added, "content");
    proto::CommitSealRequest seal = Seal(file, *added);
    seal.set_close(true);
    ASSERT_TRUE(CommitSeal(seal));
    chunk_ = added->token().chunk();
  }
  proto::HeartbeatRequest BeatOf(size_t i, uint64_t number) {
    proto::HeartbeatRequest r;
    r.set_server(disk(i).id.value);
    r.set_session(fake(i).session());
    r.mutable_space()->set_total_bytes(uint64_t{1} << 40);
    r.mutable_space()->set_free_bytes(uint64_t{1} << 39);
    r.set_beat(number);
    return r;
  }
  proto::HeartbeatResponse Send(const proto::HeartbeatRequest& r) {
    auto answer = Call<proto::HeartbeatResponse>(proto::HEARTBEAT, r);
    EXPECT_TRUE(answer) << answer.error().ToString();
    return answer ? *answer : proto::HeartbeatResponse();
  }
  int Readable() { return Chunk(chunk_).replicas_size(); }
  uint64_t chunk_ = 0;
};

// A page whose answer was lost is sent again, and the first one arrives when the replica is long gone.
TEST_F(MasterHeartbeatTest, ALatePageOfAReportUndoesNothingNewer) {
  proto::ChunkReportRequest page;
  page.set_server(disk(0).id.value);
  page.set_session(fake(0).session());
  const FakeReplica& have = replica(0, chunk_);
  proto::ReplicaReport* report = page.add_replicas();
  report->set_chunk(chunk_);
  report->set_version(have.version);
  report->set_generation(have.generation);
  report->set_instance(have.instance);
  report->set_state(have.state);
  report->set_length(have.bytes.size());
  report->set_digest(DigestOf(have.bytes));
  proto::HeartbeatRequest gone = BeatOf(0, 1000);
  gone.add_removed(chunk_);
  Send(gone);
  ASSERT_EQ(Readable(), 2);
  EXPECT_TRUE(Call<proto::ChunkReportResponse>(proto::CHUNK_REPORT, page));
  EXPECT_EQ(Readable(), 2);
}

TEST_F(MasterHeartbeatTest, ALateBeatUndoesNothingNewer) {
  ASSERT_EQ(Readable(), 3);
  proto::HeartbeatRequest gone = BeatOf(0, 1000);
  gone.add_removed(chunk_);
  Send(gone);
  EXPECT_EQ(Readable(), 2);
  proto::HeartbeatRequest late = BeatOf(0, 999);
  const FakeReplica& have = replica(0, chunk_);
  proto::ReplicaReport* report = late.add_changed();
  report->set_chunk(chunk_);
  report->set_version(have.version);
  report->set_generation(have.generation);
  report->set_state(proto::SEALED);
  report->set_length(have.bytes.size());
  report->set_digest(DigestOf(have.bytes));
  report->set_instance(have.instance);
  report->set_clean(true);
  Send(late);
  EXPECT_EQ(Readable(), 2);
  late.set_beat(1000);  // a duplicate of the last number is late too
  Send(late);
  EXPECT_EQ(Readable(), 2);
  late.set_beat(1001);
  Send(late);
  EXPECT_EQ(Readable(), 3);
}

TEST_F(MasterHeartbeatTest, TombstonesAreForgottenWithoutARecordOnly) {
  FakeDisk::Rule hold;
  hold.method = proto::CREATE_REPLICA;
  hold.act = FakeDisk::Act::kHold;
  hold.release = std::make_shared<bool>(false);
  disk(0).rules.push_back(hold);
  const size_t before = disk(1).replicas.size();
  auto adding = Begin<proto::WriteGrant>(proto::ADD_CHUNK, AddRequest(Create("/g"), 0));
  ASSERT_TRUE(world.RunUntil([&] { return disk(1).replicas.size() > before; }, 5s));
  const uint64_t being_made = disk(1).replicas.rbegin()->first;
  ASSERT_NE(being_made, chunk_);
  const uint64_t unknown = chunk_ + 0xffff;
  proto::HeartbeatRequest r = BeatOf(0, 1000);
  for (uint64_t chunk : {chunk_, unknown, being_made}) r.add_tombstones()->set_chunk(chunk);
  EXPECT_THAT(Send(r).forget(), ElementsAre(unknown));
  *hold.release = true;
  EXPECT_TRUE(world.RunUntil([&] { return adding->has_value(); }, 1min));
}

TEST_F(MasterHeartbeatTest, QuarantineIsLeftWhenEnoughReplicasCount) {
  proto::HeartbeatRequest r = BeatOf(0, 1000);
  const auto offer = [&r](const std::string& name, uint64_t chunk) {
    r.add_expired_quarantine()->set_name(name);
    r.mutable_expired_quarantine()->rbegin()->set_chunk(chunk);
  };
  offer("of a chunk with all its replicas", chunk_);
  offer("of no chunk", 0xffff);
  EXPECT_EQ(Send(r).purge_quarantine_size(), 2);
  r.set_beat(1001);
  r.add_removed(chunk_);
  EXPECT_THAT(Send(r).purge_quarantine(), ElementsAre("of no chunk"));
}

}  // namespace
}  // namespace picket::test
