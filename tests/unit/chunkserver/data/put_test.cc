// PUT_CHUNK: a chunk that comes whole, once, on every server.
#include "proto/put.pb.h"
#include "tests/unit/chunkserver/cluster.h"

namespace picket::cs {
namespace {

class PutTest : public testing::Test {
 protected:
  PutTest() : c(3) {}

  proto::PutChunkRequest Request(size_t to, const std::vector<size_t>& others, std::string_view bytes) {
    proto::PutChunkRequest r;
    *r.mutable_token() = c.Token();
    r.set_chunk_size(kChunkSize);
    for (uint32_t crc : PieceCrcs(0, bytes)) r.add_block_crcs(crc);
    r.set_sync(true);
    r.set_target_incarnation(c.Hop(to).incarnation());
    for (size_t other : others) *r.add_others() = c.Hop(other);
    return r;
  }
  Result<proto::SealResponse> Put(size_t to, const std::vector<size_t>& others, std::string_view bytes) {
    return c.Call<proto::SealResponse>(to, proto::PUT_CHUNK, Request(to, others, bytes), Buffer::Copy(bytes));
  }

  Cluster c;
  const std::string bytes_ = RandomBytes(1, 100'000);  // two blocks
};

TEST_F(PutTest, IsSealedOnEveryServerAndOutlivesAPowerCutOfAll) {
  auto put = Put(1, {0, 2}, bytes_);
  ASSERT_TRUE(put) << put.error().ToString();
  EXPECT_EQ(put->length(), bytes_.size());
  EXPECT_EQ(put->sealed_servers_size(), 3);
  for (size_t i = 0; i < 3; ++i) c.Restart(i, Node::Death::kPower);
  for (size_t i = 0; i < 3; ++i) {
    EXPECT_EQ(c.Describe(i).replica().state(), proto::SEALED);
    EXPECT_EQ(c.Describe(i).replica().digest(), put->digest());
    auto read = c.Read(i, 0, 200'000);
    ASSERT_TRUE(read) << read.error().ToString();
    EXPECT_EQ(read->bytes, bytes_);
  }
}

TEST_F(PutTest, OnceAndNeverAgainAfterADeletion) {
  ASSERT_TRUE(Put(0, {}, bytes_));
  auto again = Put(0, {}, bytes_);
  ASSERT_FALSE(again);
  EXPECT_EQ(again.error().code, Code::kStaleVersion);
  EXPECT_EQ(again.error().mark, kFirst.value);
  ASSERT_TRUE(c.Delete(0, kFirst, c.Describe(0).replica().instance()));
  EXPECT_EQ(CodeOf(Put(0, {}, bytes_)), Code::kStaleVersion);
  EXPECT_EQ(c.DataOn(0), "none");
}

TEST_F(PutTest, IsForOneBootAndNeedsTheMastersWord) {
  proto::PutChunkRequest request = Request(0, {}, bytes_);
  c.Restart(0, Node::Death::kProcess);
  EXPECT_EQ(CodeOf(c.Call<proto::SealResponse>(0, proto::PUT_CHUNK, request, Buffer::Copy(bytes_))),
            Code::kReplicaUnclean);
  request = Request(0, {}, bytes_);
  request.mutable_token()->set_version(Version(3, 2).value);
  EXPECT_EQ(CodeOf(c.Call<proto::SealResponse>(0, proto::PUT_CHUNK, request, Buffer::Copy(bytes_))), Code::kTokenForged);
  EXPECT_EQ(c.DataOn(0), "none");
}

TEST_F(PutTest, NothingIsPassedOnWithoutTheMastersWord) {
  proto::PutChunkRequest request = Request(0, {1}, bytes_);
  request.mutable_token()->set_version(Version(3, 2).value);
  const uint64_t before = c.Process(1)->server.hmacs();
  EXPECT_EQ(CodeOf(c.Call<proto::SealResponse>(0, proto::PUT_CHUNK, request, Buffer::Copy(bytes_))), Code::kTokenForged);
  EXPECT_EQ(c.Process(1)->server.hmacs(), before);
}

TEST_F(PutTest, DamagedBytesAreStoredNowhere) {
  std::string damaged = bytes_;
  damaged[70'000] ^= 1;
  auto refused = c.Call<proto::SealResponse>(0, proto::PUT_CHUNK, Request(0, {1, 2}, bytes_), Buffer::Copy(damaged));
  EXPECT_EQ(CodeOf(refused), Code::kCorrupt);
  for (size_t i = 0; i < 3; ++i) EXPECT_EQ(c.DataOn(i), "none");
}

TEST_F(PutTest, AFullDiskIsNamedAndKeepsNothing) {
  c.nodes[2]->disk().faults.full = true;
  auto put = Put(0, {1, 2}, bytes_);
  ASSERT_FALSE(put);
  EXPECT_EQ(put.error().code, Code::kNoSpace);
  EXPECT_EQ(put.error().server, c.ids[2].value);
  EXPECT_EQ(c.DataOn(2), "none");
  c.nodes[2]->disk().faults.full = false;
  EXPECT_TRUE(Put(2, {}, bytes_));
}

}  // namespace
}  // namespace picket::cs
