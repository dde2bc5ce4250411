#include "client/hadoop/checksums.h"

#include <fmt/format.h>
#include <isa-l/crc.h>
#include <openssl/evp.h>

#include <algorithm>
#include <bit>
#include <memory>

#include "client/hadoop/file_blocks.h"
#include "common/base/coding.h"
#include "common/base/crc32c.h"

namespace picket::hadoop_rules {
namespace {

class Md5 {
 public:
  void Add(std::string_view bytes) { good_ = good_ && EVP_DigestUpdate(state_.get(), bytes.data(), bytes.size()) == 1; }
  Result<std::string> Finish() {
    std::string digest(16, '\0');
    if (good_ && EVP_DigestFinal_ex(state_.get(), reinterpret_cast<unsigned char*>(digest.data()), nullptr) == 1) {
      return digest;
    }
    return Fail(Error(Code::kUnsupported, "OpenSSL does not compute MD5 on this machine")
                    .WithNextStep("set dfs.checksum.combine.mode to COMPOSITE_CRC"));
  }

 private:
  std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> state_{EVP_MD_CTX_new(), EVP_MD_CTX_free};
  bool good_ = state_ != nullptr && EVP_DigestInit_ex(state_.get(), EVP_md5(), nullptr) == 1;
};

// Hadoop pads the blocks' MD5s with zeros to a power of two of at least 32 bytes.
Result<std::string> FileMd5(std::string block_md5s) {
  block_md5s.resize(std::bit_ceil(std::max<size_t>(block_md5s.size(), 32)));
  Md5 md5;
  md5.Add(block_md5s);
  return md5.Finish();
}

}  // namespace

void AppendBigEndian32(uint32_t value, std::string* out) { PutFixed(out, std::byteswap(value)); }

uint32_t LoadBigEndian32(const void* bytes) { return std::byteswap(LoadFixed<uint32_t>(bytes)); }

void AppendCrcs(std::string_view data, size_t unit, std::span<const uint32_t> known, std::string* out) {
  for (size_t i = 0; i * unit < data.size(); ++i) {
    AppendBigEndian32(i < known.size() ? known[i] : Crc32c(data.substr(i * unit, unit)), out);
  }
}

bool CrcsMatch(CrcType type, size_t unit, std::string_view crcs, std::string_view data) {
  if (type == CrcType::kNone) return true;
  for (size_t i = 0; i * unit < data.size(); ++i) {
    const std::string_view piece = data.substr(i * unit, unit);
    const uint32_t crc = type == CrcType::kCrc32c
                             ? Crc32c(piece)
                             : crc32_gzip_refl(0, reinterpret_cast<const unsigned char*>(piece.data()), piece.size());
    if (crc != LoadBigEndian32(crcs.data() + 4 * i)) return false;
  }
  return true;
}

Status CheckHasChecksum(const proto::FileStatus& file, const std::string& path) {
  if (!file.open()) return {};
  return Fail(Code::kConflict, "'" + path + "' is being written, and has no checksum yet");
}

Task<Result<std::string>> BlockChecksum(PieceStream* range, bool composite) {
  Md5 md5;
  uint32_t whole = 0;
  std::string crcs;
  while (!range->done()) {
    PICKET_CO_ASSIGN(piece, co_await range->Next());
    crcs.clear();
    if (composite) {
      whole = Crc32c(piece.data.view(), whole);
    } else {
      AppendCrcs(piece.data.view(), kCrcUnit, {}, &crcs);
      md5.Add(crcs);
    }
  }
  if (!composite) co_return md5.Finish();
  AppendBigEndian32(whole, &crcs);
  co_return crcs;
}

Task<Result<FileChecksum>> ComputeFileChecksum(std::string path, uint64_t length, uint64_t block_size, bool composite,
                                               std::function<PieceStream(PieceStream::Range)> read) {
  if (length / block_size > FileBlocks::kMaxBlocks) {
    co_return Fail(Code::kUnsupported, fmt::format("'{}' has more than {} blocks", path, FileBlocks::kMaxBlocks));
  }
  const uint64_t step = composite ? length : block_size;
  std::string sums;
  for (uint64_t begin = 0; begin < length; begin += step) {
    PieceStream range = read({begin, std::min(begin + step, length)});
    PICKET_CO_ASSIGN(sum, co_await BlockChecksum(&range, composite));
    sums += sum;
  }
  PICKET_CO_ASSIGN(whole, composite ? Result<std::string>(sums) : FileMd5(sums));
  co_return FileChecksum{whole, length > 0 ? kCrcUnit : 0, length > block_size ? block_size / kCrcUnit : 0};
}

}  // namespace picket::hadoop_rules
