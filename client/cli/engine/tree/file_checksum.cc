#include "client/cli/engine/tree/file_checksum.h"

#include <algorithm>
#include <array>
#include <string>

#include "client/blocking/error_map.h"
#include "common/base/block.h"
#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "common/base/error.h"

namespace picket::cli {
namespace {

// Continues a CRC of CRCs.
uint32_t WithCrc(uint32_t sum, uint32_t crc) {
  std::string bytes;
  PutFixed(&bytes, crc);
  return Crc32c(bytes, sum);
}

// The same, `count` times. One step is an affine map of the sum's bits, which is squared for each bit of the count: a
// hole may span 2^40 chunks.
uint32_t WithRepeatedCrc(uint32_t sum, uint32_t crc, uint64_t count) {
  uint32_t constant = WithCrc(0, crc);
  std::array<uint32_t, 32> columns{};
  for (size_t bit = 0; bit < columns.size(); ++bit) columns[bit] = WithCrc(1U << bit, crc) ^ constant;
  for (; count > 0; count /= 2) {
    const auto multiply = [columns](uint32_t value) {
      uint32_t product = 0;
      for (size_t bit = 0; bit < columns.size(); ++bit) product ^= ((value >> bit) & 1) * columns[bit];
      return product;
    };
    if (count % 2 == 1) sum = multiply(sum) ^ constant;
    constant ^= multiply(constant);
    std::ranges::transform(columns, columns.begin(), multiply);
  }
  return sum;
}

// Continues a digest of whole blocks.
uint32_t WithZeros(uint32_t digest, uint64_t bytes) {
  if (bytes == 0) return digest;
  const std::string zeros(kBlockSize, '\0');
  digest = WithRepeatedCrc(digest, Crc32c(zeros), bytes / kBlockSize);
  return bytes % kBlockSize == 0 ? digest : WithCrc(digest, Crc32c(zeros.data(), bytes % kBlockSize));
}

// The digest that the chunk would have if it were filled with zeros up to `length`.
client::Result<uint32_t> PaddedDigest(client::Reader& reader, const client::ChunkInfo& chunk, uint64_t length) {
  if (chunk.length >= length) return chunk.digest;
  const uint64_t tail = chunk.length % kBlockSize;
  if (tail == 0) return WithZeros(chunk.digest, length - chunk.length);
  const uint64_t begin = chunk.length - tail;
  std::string block(std::min(kBlockSize, length - begin), '\0');
  PICKET_TRY(reader.ReadAt((chunk.index * reader.status().chunk_size) + begin, block.data(), tail));
  // CRCs are linear, so the last block's CRC can be exchanged without knowing the earlier ones.
  const uint32_t digest = chunk.digest ^ WithCrc(0, Crc32c(block.data(), tail)) ^ WithCrc(0, Crc32c(block));
  return WithZeros(digest, length - begin - block.size());
}

client::Result<uint32_t> ChecksumWithHoles(client::Reader& reader, const std::vector<client::ChunkInfo>& chunks) {
  const client::FileStatus& file = reader.status();
  const uint32_t of_empty_chunk = WithZeros(0, file.chunk_size);
  uint32_t sum = 0;
  uint64_t offset = 0;
  for (const client::ChunkInfo& chunk : chunks) {
    const uint64_t begin = chunk.index * file.chunk_size;
    if (begin >= file.length) break;
    sum = WithRepeatedCrc(sum, of_empty_chunk, (begin - offset) / file.chunk_size);
    offset = std::min(begin + file.chunk_size, file.length);
    PICKET_ASSIGN(digest, PaddedDigest(reader, chunk, offset - begin));
    sum = WithCrc(sum, digest);
  }
  const uint64_t rest = file.length - offset;
  sum = WithRepeatedCrc(sum, of_empty_chunk, rest / file.chunk_size);
  return rest % file.chunk_size == 0 ? sum : WithCrc(sum, WithZeros(0, rest % file.chunk_size));
}

}  // namespace

client::Result<uint32_t> ChecksumOfChunks(client::Client& client, const client::FileStatus& file,
                                          const std::vector<client::ChunkInfo>& chunks) {
  uint32_t sum = 0;
  uint64_t stored = 0;
  for (const client::ChunkInfo& chunk : chunks) {
    if (chunk.length > 0) sum = WithCrc(sum, chunk.digest);
    stored += chunk.length;
  }
  if (stored == file.length) return sum;
  PICKET_ASSIGN(reader, client.Open(file.path));
  const client::FileStatus& now = reader->status();
  if (now.inode == file.inode && now.generation == file.generation && now.length == file.length) {
    return ChecksumWithHoles(*reader, chunks);
  }
  return client::PublicFailure(Code::kConflict, "the file was changed while its checksum was computed", "try again");
}

}  // namespace picket::cli
