#include "client/cli/engine/tree/same_content.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "client/cli/engine/copy/local_source.h"
#include "common/base/block.h"
#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "common/base/error.h"
#include "common/env/zeros.h"

namespace picket::cli {
namespace {

// Reads a file from its start, and stops comparing at the first difference or error.
class Comparison {
 public:
  explicit Comparison(LocalSource source) : source_(std::move(source)) {}

  // A chunk's digest is the CRC32C of the CRC32Cs of its blocks.
  void ExpectChunk(uint64_t length, uint32_t digest) {
    std::string crcs;
    for (const uint64_t end = offset_ + length; same() && offset_ < end;) PutFixed(&crcs, Crc32c(ReadBlock(end)));
    if (same() && Crc32c(crcs) != digest) result_ = false;
  }

  void ExpectZerosUpTo(uint64_t end) {
    while (same() && offset_ < end) {
      const ByteRange data = source_.NextData(offset_);
      offset_ = std::clamp(data.begin, offset_, end);
      if (auto moved = source_.Seek(offset_); !moved) result_ = std::unexpected(moved.error());
      if (end > source_.known_bytes()) result_ = false;
      while (same() && offset_ < std::min(end, data.end)) {
        if (!IsAllZeros(ReadBlock(end))) result_ = false;
      }
    }
  }

  client::Result<bool> ExpectEnd() {
    if (!same()) return result_;
    char more = 0;
    PICKET_ASSIGN(n, source_.Read(&more, 1));
    return n == 0;
  }

 private:
  bool same() const { return result_.value_or(false); }

  // Empty if the bytes are not there.
  std::string_view ReadBlock(uint64_t end) {
    block_.resize(std::min<uint64_t>(kBlockSize, end - offset_));
    for (size_t size = 0; size < block_.size();) {
      const auto n = source_.Read(block_.data() + size, block_.size() - size);
      if (!n || *n == 0) {
        result_ = n ? client::Result<bool>(false) : std::unexpected(n.error());
        return {};
      }
      size += *n;
    }
    offset_ += block_.size();
    return block_;
  }

  LocalSource source_;
  std::string block_;
  uint64_t offset_ = 0;
  client::Result<bool> result_ = true;
};

client::Result<bool> DifferentIfMissing(const client::Error& error) {
  if (error.kind == client::ErrorKind::kNotFound) return false;
  return std::unexpected(error);
}

}  // namespace

client::Result<bool> HasSameContent(client::Client& client, const std::string& local, const client::FileStatus& remote,
                                    LiveServers* live_servers, const std::function<void()>& on_lost) {
  if (remote.open || remote.type != client::FileType::kFile) return false;
  const auto chunks = client.Chunks(remote.path);
  if (!chunks) return DifferentIfMissing(chunks.error());
  auto source = LocalSource::Open(local);
  if (!source) return DifferentIfMissing(source.error());
  Comparison comparison(std::move(*source));
  for (const client::ChunkInfo& chunk : *chunks) {
    if (!chunk.sealed) return false;
    comparison.ExpectZerosUpTo(chunk.index * remote.chunk_size);
    comparison.ExpectChunk(chunk.length, chunk.digest);
  }
  comparison.ExpectZerosUpTo(remote.length);
  auto same = comparison.ExpectEnd();
  if (live_servers == nullptr || !same.value_or(false)) return same;
  for (const client::ChunkInfo& chunk : *chunks) {
    if (same.value_or(false)) same = live_servers->HaveReplica(chunk);
  }
  if (same && !*same && on_lost) on_lost();
  return same;
}

client::Result<bool> HasSameChunks(client::Client& from, client::Client& client, const std::string& source,
                                   const client::FileStatus& copy, LiveServers& live_servers) {
  const auto original = from.Stat(source);
  if (!original) return DifferentIfMissing(original.error());
  if (original->open || copy.open || original->length != copy.length) return false;
  if (original->chunk_size != copy.chunk_size && copy.length > std::min(original->chunk_size, copy.chunk_size)) {
    return false;
  }
  const auto wanted = from.Chunks(source);
  if (!wanted) return DifferentIfMissing(wanted.error());
  const auto chunks = client.Chunks(copy.path);
  if (!chunks) return DifferentIfMissing(chunks.error());
  client::Result<bool> same = std::ranges::equal(*wanted, *chunks, [](const auto& a, const auto& b) {
    return a.sealed && b.sealed && a.index == b.index && a.length == b.length && a.digest == b.digest;
  });
  for (const client::ChunkInfo& chunk : *chunks) {
    if (same.value_or(false)) same = live_servers.HaveReplica(chunk);
  }
  return same;
}

}  // namespace picket::cli
