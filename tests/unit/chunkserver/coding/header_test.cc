// The header of a fragment, and the check of a decoded stripe against its CRC table.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <functional>
#include <numeric>

#include "chunkserver/coding/stripe.h"
#include "common/base/coding.h"
#include "tests/sim/world/node.h"
#include "tests/unit/chunkserver/bytes.h"

namespace picket::cs {
namespace {

// Of the parity of an rs-2-1 chunk.
FragmentHeader SampleHeader(uint64_t length = (2 << 20) + 100, uint64_t chunk_size = 4 << 20) {
  FragmentHeader header;
  header.index = 2;
  header.crcs.resize(BlocksIn(length));
  std::iota(header.crcs.begin(), header.crcs.end(), 0x1000);
  header.of = {.chunk = ChunkId(0x300000005),
               .version = Version(3, 1),
               .length = length,
               .digest = DigestOfCrcs(header.crcs),
               .chunk_size = chunk_size,
               .code = {2, 1},
               .fragment_version = Version(4, 7),
               .fragments = {{ChunkId(0x400000010), 1}, {ChunkId(0x400000011), 2}, {ChunkId(0x400000012), 3}},
               .ignore_racks = true};
  return header;
}

std::string HexOf(std::string_view bytes) {
  std::string hex;
  for (const char byte : bytes) hex += fmt::format("{:02x}", static_cast<uint8_t>(byte));
  return hex;
}

// The sample with one byte changed, and a checksum that matches.
std::string Forged(size_t offset, char value) {
  std::string bytes(SampleHeader().Encode().view());
  bytes[offset] = value;
  StoreFixed(&bytes[252], Crc32c(bytes.data(), 252));
  return bytes;
}

// The expected bytes were computed from the table in docs/formats/chunkserver.md, without this code.
TEST(FragmentHeader, HasTheDocumentedBytes) {
  const Buffer encoded = SampleHeader().Encode();
  const std::string_view bytes = encoded.view();
  ASSERT_EQ(bytes.size(), kBlockSize);
  EXPECT_EQ(HexOf(bytes.substr(0, 88)),
            "50434b544652473101000000020102020500000003000000010000000300000064002000000000000000400000000000"
            "07000000040000009555a9f600000000100000000400000011000000040000001200000004000000");
  EXPECT_EQ(bytes.find_first_not_of('\0', 88), 252U);
  EXPECT_EQ(HexOf(bytes.substr(252, 12)), "67fd9a810010000001100000");
  EXPECT_EQ(bytes.find_first_not_of('\0', 256 + (33 * 4)), std::string_view::npos);
}

TEST(FragmentHeader, ParsesWhatItEncodesUpToTheLargestChunk) {
  for (const FragmentHeader& header : {SampleHeader(), SampleHeader(1 << 30, 1 << 30)}) {
    const Buffer bytes = header.Encode();
    const auto parsed = FragmentHeader::Parse(bytes.view());
    ASSERT_TRUE(parsed) << parsed.error().ToString();
    EXPECT_TRUE(parsed->CheckIs(header.of, 2));
    EXPECT_EQ(parsed->crcs, header.crcs);
    EXPECT_TRUE(parsed->Encode().view() == bytes.view());
    EXPECT_FALSE(FragmentHeader::Parse(bytes.view().substr(0, bytes.size() - 1)));
  }
}

TEST(FragmentHeader, NoticesEveryFlippedBit) {
  std::string bytes(SampleHeader().Encode().view());
  for (size_t bit = 0; bit < size_t{400} * 8; ++bit) {
    const auto mask = static_cast<char>(1 << (bit % 8));
    bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ mask);
    ASSERT_FALSE(FragmentHeader::Parse(bytes)) << bit;
    bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ mask);
  }
}

TEST(FragmentHeader, RefusesInvalidFieldsWithAValidChecksum) {
  EXPECT_TRUE(FragmentHeader::Parse(Forged(14, 1)));
  EXPECT_EQ(FragmentHeader::Parse(Forged(8, 2)).error().code, Code::kUnsupported);
  // The code, the index, a flag, the length, the chunk size, an ID twice, and a reserved byte.
  for (const auto& [offset, value] :
       {std::pair(12, 100), {14, 3}, {15, 4}, {39, 1}, {34, 1}, {40, 1}, {72, 0x10}, {200, 1}}) {
    const auto parsed = FragmentHeader::Parse(Forged(offset, static_cast<char>(value)));
    ASSERT_FALSE(parsed) << offset;
    EXPECT_EQ(parsed.error().code, Code::kCorrupt) << offset;
  }
}

TEST(FragmentHeader, IsOfOneIndexOfOneCodingOfOneChunk) {
  const FragmentHeader header = SampleHeader();
  const Status other_index = header.CheckIs(header.of, 1);
  ASSERT_FALSE(other_index);
  EXPECT_EQ(other_index.error().detail, ErrorDetail::kWrongFragment);
  const std::vector<std::function<void(CodedChunk&)>> changes{[](CodedChunk& of) { ++of.chunk.value; },
                                                              [](CodedChunk& of) { ++of.version.value; },
                                                              [](CodedChunk& of) { ++of.length; },
                                                              [](CodedChunk& of) { ++of.digest; },
                                                              [](CodedChunk& of) { ++of.code.parity; },
                                                              [](CodedChunk& of) { ++of.fragment_version.value; },
                                                              [](CodedChunk& of) { of.fragments[0].id = ChunkId(77); }};
  for (const auto& change : changes) {
    CodedChunk other = header.of;
    change(other);
    EXPECT_FALSE(header.CheckIs(other, 2));
  }
}

TEST(CodedChunk, TakesIndexesFromTheMessageAndNotFromPositions) {
  proto::CodedChunk message;
  SampleHeader().of.CopyTo(&message);
  message.mutable_coding()->mutable_fragments()->SwapElements(0, 2);
  const CodedChunk of = CodedChunk::From(message).value();
  EXPECT_EQ(of.fragments[0].id, ChunkId(0x400000010));
  EXPECT_EQ(of.fragments[2].digest, 3U);
  message.mutable_coding()->mutable_fragments(0)->set_index(1);
  EXPECT_FALSE(CodedChunk::From(message));
}

// In the second stripe of this chunk, fragment 0 is all padding. Only that can show that the parity is wrong.
TEST(Stripe, DecodedPaddingMustBeZero) {
  sim::World world;
  sim::Node& node = world.AddNode("server");
  node.Start();
  const auto header = std::make_shared<const FragmentHeader>(SampleHeader());
  const Stripe stripe = Stripe::Covering(header->of, 1 << 20, 100);
  const auto compute = [&](const std::vector<StripePart>& inputs, uint32_t output) {
    return sim::RunTask(world, node, ComputeStripe(&node, header, stripe, inputs, {output}, false)).value();
  };
  StripePart data;
  data.index = 1;
  data.blocks.bytes = Buffer::Copy(RandomBytes(1, 100));
  const StripePart parity{.index = 2, .blocks = compute({StripePart(), data}, 2).value().front()};
  EXPECT_TRUE(compute({data, parity}, 0));
  parity.blocks.bytes.span().back() ^= std::byte{1};
  const auto wrong = compute({data, parity}, 0);
  ASSERT_FALSE(wrong);
  EXPECT_EQ(wrong.error().detail, ErrorDetail::kDecodeMismatch);
}

}  // namespace
}  // namespace picket::cs
