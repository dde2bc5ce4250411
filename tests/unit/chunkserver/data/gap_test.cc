// Packets that append blocks of zeros without a payload, through a chain of real chunkservers.
#include "tests/unit/chunkserver/cluster.h"

namespace picket::cs {
namespace {

class GapPacket : public ::testing::Test {
 protected:
  static std::string Zeros(uint64_t blocks) {
    std::string zeros(blocks * kBlockSize, '\0');
    return zeros;
  }
  proto::WritePacketRequest Gap(uint64_t serial, uint64_t offset, uint64_t blocks, Version version = kFirst) {
    return c_.Packet(0, serial, offset, Zeros(blocks), version);
  }
  proto::WritePacketRequest Question() { return Gap(0, 0, 1); }
  Result<proto::WritePacketResponse> Send(const proto::WritePacketRequest& request) {
    return c_.Call<proto::WritePacketResponse>(0, proto::WRITE_PACKET, request);
  }
  void ExpectEverywhere(const std::string& content) {
    for (size_t i = 0; i < 3; ++i) {
      EXPECT_EQ(c_.Describe(i).replica().length(), content.size()) << i;
      EXPECT_TRUE(c_.DataOn(i) == content) << i;
    }
  }

  Cluster c_{3};
};

TEST_F(GapPacket, IsAHoleWithTheChecksumsOfZerosOnEveryMember) {
  c_.Open({0, 1, 2});
  const std::string head(kBlockSize, 'a');
  ASSERT_TRUE(c_.Write(0, 1, 0, head));
  ASSERT_EQ(Send(Gap(2, kBlockSize, 60)).value().length(), 61 * kBlockSize);
  ASSERT_TRUE(c_.Write(0, 3, 61 * kBlockSize, "far"));
  const std::string content = head + Zeros(60) + "far";
  const std::vector<uint32_t> crcs = PieceCrcs(0, content);
  EXPECT_EQ(c_.Seal(0, content.size()).value().digest(), Crc32c(crcs.data(), crcs.size() * 4));
  ExpectEverywhere(content);
  for (size_t i = 0; i < 3; ++i) {
    EXPECT_TRUE(c_.Read(i, 59 * kBlockSize, 1 << 20).value().bytes == Zeros(2) + "far");
    EXPECT_LE(c_.nodes[i]->disk().Find(c_.DataPath())->charged_pages() * sim::Inode::kPage, 2 * kBlockSize);
  }
}

TEST_F(GapPacket, SurvivesACrashAndAfterASyncAPowerCut) {
  c_.Open({0, 1, 2});
  ASSERT_TRUE(Send(Gap(1, 0, 20)));
  ASSERT_TRUE(c_.Write(0, 2, 20 * kBlockSize, "", kFirst, /*sync=*/true));
  ASSERT_TRUE(Send(Gap(3, 20 * kBlockSize, 30)));
  c_.Restart(1, Node::Death::kProcess);
  c_.Restart(2, Node::Death::kPower);
  EXPECT_EQ(c_.Advance(1, kFirst, Version(3, 2)).value().length(), 50 * kBlockSize);
  EXPECT_GE(c_.Advance(2, kFirst, Version(3, 2)).value().length(), 20 * kBlockSize);
}

TEST_F(GapPacket, ClearsWhatACutHasLeftInTheFile) {
  c_.Open({0});
  const std::string old(4 * kBlockSize, 'a');
  ASSERT_TRUE(c_.Write(0, 1, 0, old));
  const Version second(3, 2);
  const Version third(3, 3);
  ASSERT_TRUE(c_.Advance(0, kFirst, second));
  ASSERT_TRUE(c_.Set(0, second, third, old.substr(0, kBlockSize), 0, second));
  ASSERT_TRUE(c_.Grant({0}, third));
  ASSERT_TRUE(c_.DataOn(0) == old);
  ASSERT_TRUE(Send(Gap(1, kBlockSize, 8, third)));
  EXPECT_TRUE(c_.DataOn(0) == old.substr(0, kBlockSize) + Zeros(8));
}

TEST_F(GapPacket, IsFencedLikeAnyPacket) {
  c_.Open({0, 1, 2});
  ASSERT_TRUE(Send(Gap(1, 0, 1)));
  EXPECT_EQ(CodeOf(Send(Gap(1, kBlockSize, 1))), Code::kOutOfOrder) << "only an empty packet may repeat a serial";
  EXPECT_EQ(CodeOf(Send(Gap(2, 0, 1))), Code::kOutOfOrder);
  for (size_t i = 0; i < 3; ++i) ASSERT_TRUE(c_.Advance(i, kFirst, Version(3, 2)));
  EXPECT_EQ(CodeOf(Send(Gap(2, kBlockSize, 1))), Code::kStaleVersion);
  EXPECT_EQ(CodeOf(Send(Question())), Code::kStaleVersion);
  ExpectEverywhere(Zeros(1));
}

TEST_F(GapPacket, ThatIsMalformedChangesNothing) {
  c_.Open({0, 1, 2});
  EXPECT_EQ(CodeOf(Send(Gap(1, 0, kChunkSize / kBlockSize + 1))), Code::kInvalidArgument);
  proto::WritePacketRequest other_bytes = Gap(1, 0, 2);
  other_bytes.set_piece_crcs(1, 7);
  EXPECT_EQ(CodeOf(Send(other_bytes)), Code::kInvalidArgument);
  proto::WritePacketRequest among_records = Gap(1, 0, 2);
  among_records.mutable_token()->set_mode(proto::RECORD_APPEND);
  c_.Sign(among_records.mutable_token());
  EXPECT_EQ(CodeOf(Send(among_records)), Code::kConflict);
  ASSERT_TRUE(c_.Write(0, 1, 0, "aaaa"));
  proto::WritePacketRequest misplaced = Gap(2, 0, 1);
  misplaced.set_offset(4);
  EXPECT_EQ(CodeOf(Send(misplaced)), Code::kInvalidArgument);
  misplaced.set_offset(0);
  misplaced.set_overwrite(true);
  EXPECT_EQ(CodeOf(Send(misplaced)), Code::kOutOfOrder);
  ExpectEverywhere("aaaa");
}

TEST_F(GapPacket, OutsideTheSequenceChangesNothing) {
  c_.Open({0, 1, 2});
  ASSERT_TRUE(c_.Write(0, 1, 0, "aaaa"));
  ASSERT_TRUE(Send(Question()));
  ASSERT_TRUE(c_.Write(0, 2, 4, "bbbb"));
  ExpectEverywhere("aaaabbbb");
}

}  // namespace
}  // namespace picket::cs
