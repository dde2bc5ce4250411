#include "chunkserver/coding/fragment_header.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <string>

#include "common/base/block.h"
#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"

namespace picket::cs {
namespace {

constexpr std::string_view kFragmentMagic = "PCKTFRG1";

// Offsets of the fields. All numbers are little-endian, and all other bytes are zero.
struct HeaderField {
  static constexpr size_t kFormat = 8;
  static constexpr size_t kData = 12;
  static constexpr size_t kParity = 13;
  static constexpr size_t kIndex = 14;
  static constexpr size_t kFlags = 15;
  static constexpr size_t kChunk = 16;
  static constexpr size_t kVersion = 24;
  static constexpr size_t kLength = 32;
  static constexpr size_t kChunkSize = 40;
  static constexpr size_t kFragmentVersion = 48;
  static constexpr size_t kDigest = 56;
  static constexpr size_t kIds = 64;
  static constexpr size_t kChecksum = FragmentLayout::kHeaderFixedBytes - sizeof(uint32_t);
  static constexpr size_t kTable = FragmentLayout::kHeaderFixedBytes;

  static constexpr size_t Id(size_t index) { return kIds + (index * sizeof(uint64_t)); }
};
constexpr uint8_t kShareHostsFlag = 1;
constexpr uint8_t kIgnoreRacksFlag = 2;

static_assert(std::ranges::all_of(kErasureCodes, [](ErasureCode code) {
  return HeaderField::Id(code.fragments()) <= HeaderField::kChecksum;
}));

std::string FixedPartOf(const CodedChunk& of, uint32_t index) {
  std::string bytes(kFragmentMagic);
  bytes.resize(FragmentLayout::kHeaderFixedBytes);
  StoreFixed(&bytes[HeaderField::kFormat], FragmentHeader::kFormat);
  StoreFixed<uint8_t>(&bytes[HeaderField::kData], of.code.data);
  StoreFixed<uint8_t>(&bytes[HeaderField::kParity], of.code.parity);
  StoreFixed<uint8_t>(&bytes[HeaderField::kIndex], index);
  StoreFixed<uint8_t>(&bytes[HeaderField::kFlags],
                      (of.share_hosts ? kShareHostsFlag : 0) | (of.ignore_racks ? kIgnoreRacksFlag : 0));
  StoreFixed(&bytes[HeaderField::kChunk], of.chunk.value);
  StoreFixed(&bytes[HeaderField::kVersion], of.version.value);
  StoreFixed(&bytes[HeaderField::kLength], of.length);
  StoreFixed(&bytes[HeaderField::kChunkSize], of.chunk_size);
  StoreFixed(&bytes[HeaderField::kFragmentVersion], of.fragment_version.value);
  StoreFixed(&bytes[HeaderField::kDigest], of.digest);
  for (size_t i = 0; i < of.fragments.size(); ++i) StoreFixed(&bytes[HeaderField::Id(i)], of.fragments[i].id.value);
  StoreFixed(&bytes[HeaderField::kChecksum], Crc32c(bytes.data(), HeaderField::kChecksum));
  return bytes;
}

std::unexpected<Error> DamagedHeader(std::string_view why) {
  return Fail(Code::kCorrupt, fmt::format("the fragment's header {}", why));
}

}  // namespace

uint32_t DigestOfCrcs(std::span<const uint32_t> crcs) { return Crc32c(crcs.data(), crcs.size_bytes()); }

Result<FragmentHeader> FragmentHeader::ParseFixed(std::string_view bytes) {
  if (bytes.size() < HeaderField::kTable || !bytes.starts_with(kFragmentMagic)) return DamagedHeader("is missing");
  if (LoadFixed<uint32_t>(&bytes[HeaderField::kChecksum]) != Crc32c(bytes.data(), HeaderField::kChecksum)) {
    return DamagedHeader("does not match its checksum");
  }
  if (const auto format = LoadFixed<uint32_t>(&bytes[HeaderField::kFormat]); format != kFormat) {
    return Fail(Error(Code::kUnsupported,
                      fmt::format("the fragment has format {}, but this release reads format {}", format, kFormat))
                    .WithNextStep("upgrade this chunkserver"));
  }
  FragmentHeader header;
  CodedChunk& of = header.of;
  of.code.data = LoadFixed<uint8_t>(&bytes[HeaderField::kData]);
  of.code.parity = LoadFixed<uint8_t>(&bytes[HeaderField::kParity]);
  header.index = LoadFixed<uint8_t>(&bytes[HeaderField::kIndex]);
  if (!of.code.IsKnown() || header.index >= of.code.fragments()) return DamagedHeader("has an unknown code or index");
  const auto flags = LoadFixed<uint8_t>(&bytes[HeaderField::kFlags]);
  of.share_hosts = (flags & kShareHostsFlag) != 0;
  of.ignore_racks = (flags & kIgnoreRacksFlag) != 0;
  of.chunk = ChunkId(LoadFixed<uint64_t>(&bytes[HeaderField::kChunk]));
  of.version = Version(LoadFixed<uint64_t>(&bytes[HeaderField::kVersion]));
  of.length = LoadFixed<uint64_t>(&bytes[HeaderField::kLength]);
  of.chunk_size = LoadFixed<uint64_t>(&bytes[HeaderField::kChunkSize]);
  of.fragment_version = Version(LoadFixed<uint64_t>(&bytes[HeaderField::kFragmentVersion]));
  of.digest = LoadFixed<uint32_t>(&bytes[HeaderField::kDigest]);
  of.fragments.resize(of.code.fragments());
  for (size_t i = 0; i < of.fragments.size(); ++i) {
    of.fragments[i].id = ChunkId(LoadFixed<uint64_t>(&bytes[HeaderField::Id(i)]));
  }
  if (!of.Check() || !bytes.starts_with(FixedPartOf(of, header.index))) return DamagedHeader("has invalid fields");
  return header;
}

Result<FragmentHeader> FragmentHeader::Parse(std::string_view bytes) {
  auto header = ParseFixed(bytes);
  if (!header) return header;
  const uint64_t length = header->of.layout().HeaderLength();
  if (bytes.size() < length) return DamagedHeader("is cut short");
  header->crcs.resize(BlocksIn(header->of.length));
  const size_t table_bytes = header->crcs.size() * sizeof(uint32_t);
  std::memcpy(header->crcs.data(), &bytes[HeaderField::kTable], table_bytes);
  if (DigestOfCrcs(header->crcs) != header->of.digest) return DamagedHeader("has a CRC table with another digest");
  if (bytes.find_first_not_of('\0', HeaderField::kTable + table_bytes) < length) {
    return DamagedHeader("is not padded with zeros");
  }
  return header;
}

Buffer FragmentHeader::Encode() const {
  PICKET_CHECK(crcs.size() == BlocksIn(of.length) && index < of.fragments.size());
  Buffer bytes = Buffer::Zeros(of.layout().HeaderLength());
  const std::string fixed = FixedPartOf(of, index);
  std::memcpy(bytes.data(), fixed.data(), fixed.size());
  std::memcpy(bytes.data() + HeaderField::kTable, crcs.data(), crcs.size() * sizeof(uint32_t));
  return bytes;
}

Status FragmentHeader::CheckIs(const CodedChunk& expected, uint32_t expected_index) const {
  const bool same_chunk = of.chunk == expected.chunk && of.version == expected.version;
  const bool same_coding =
      of.length == expected.length && of.digest == expected.digest && of.code == expected.code &&
      of.fragment_version == expected.fragment_version &&
      std::ranges::equal(of.fragments, expected.fragments, {}, &CodedChunk::Fragment::id, &CodedChunk::Fragment::id);
  if ((same_chunk && same_coding && index == expected_index) || PICKET_MUTANT(fragment_header)) return {};
  return Fail(Error(Code::kCorrupt,
                    fmt::format("chunk {} version {}: fragment {} was expected, but the header is that of fragment {} "
                                "of {}chunk {} version {}",
                                ToString(expected.chunk), expected.version.ToString(), expected_index, index,
                                same_chunk && !same_coding ? "another coding of " : "", ToString(of.chunk),
                                of.version.ToString()))
                  .WithDetail(ErrorDetail::kWrongFragment));
}

std::span<const uint32_t> FragmentHeader::ContentCrcs(uint32_t data_index) const {
  const FragmentLayout layout = of.layout();
  return std::span(crcs).subspan(layout.Begin(data_index) / kBlockSize, BlocksIn(layout.ContentLength(data_index)));
}

}  // namespace picket::cs
