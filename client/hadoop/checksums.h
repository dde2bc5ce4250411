// The checksums that HDFS defines: of the units in a packet, of a block and of a file.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "client/core/read/piece_stream.h"

namespace picket::hadoop_rules {

// The numbers are Hadoop's.
enum class CrcType : uint32_t { kNone = 0, kCrc32 = 1, kCrc32c = 2 };
inline constexpr uint32_t kCrcUnit = 512;  // HDFS's default, on which its file checksums are built

void AppendBigEndian32(uint32_t value, std::string* out);
uint32_t LoadBigEndian32(const void* bytes);

// Appends the CRC32C of each `unit` bytes. `known`: those of the first units, if the caller has them.
void AppendCrcs(std::string_view data, size_t unit, std::span<const uint32_t> known, std::string* out);
// REQUIRES: `crcs` has four bytes for each unit.
bool CrcsMatch(CrcType type, size_t unit, std::string_view crcs, std::string_view data);

// kConflict while the file is being written.
Status CheckHasChecksum(const proto::FileStatus& file, const std::string& path);
// The MD5 of the CRC32Cs of each 512 bytes (16 bytes), or the CRC32C of all bytes (4 bytes).
// REQUIRES: the range begins at a multiple of 512.
Task<Result<std::string>> BlockChecksum(PieceStream* range, bool composite);

struct FileChecksum {
  std::string sum;  // an MD5 of the blocks' MD5s; if composite, one CRC32C, or nothing for no bytes
  // HDFS leaves both at 0 where they make no difference.
  uint32_t unit_bytes = 0;
  uint64_t units_per_block = 0;
};
// Of the first `length` bytes of a file, which `read` fetches. kUnsupported beyond FileBlocks::kMaxBlocks.
Task<Result<FileChecksum>> ComputeFileChecksum(std::string path, uint64_t length, uint64_t block_size, bool composite,
                                               std::function<PieceStream(PieceStream::Range)> read);

}  // namespace picket::hadoop_rules
