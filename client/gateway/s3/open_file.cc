#include "client/gateway/s3/open_file.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/gateway/s3/content.h"
#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "common/base/hex.h"
#include "common/base/mutation.h"
#include "common/base/piece_crcs.h"

namespace picket::gateway::s3 {
namespace {

// The digest that the chunk would have if it were sealed now, so that its seal keeps the ETag.
Task<S3Result<uint32_t>> ReadChunkDigest(Call& call, const proto::FileStatus& file, PieceStream::Range chunk) {
  PICKET_CO_TRY(co_await call.BeginStream(StreamKind::kDownload));
  ObjectReader reader(call, file, chunk);
  std::string table;
  for (;;) {
    PICKET_CO_ASSIGN(piece, co_await reader.Read());
    if (piece.empty()) co_return Crc32c(table);
    for (const uint32_t crc : PieceCrcs(0, piece.view())) PutFixed(&table, crc);
  }
}

}  // namespace

Task<S3Result<ObjectSummary>> SummarizeOpenFile(Call& call, FileReader& file) {
  const proto::FileStatus& status = file.status();
  ObjectSummary summary = Summarize(call.context.env, status);
  if (status.has_content_tag()) co_return summary;  // nothing has been written
  PICKET_CO_ASSIGN(readable, co_await file.Length());
  summary.size = readable;
  Hasher version(Algorithm::kMd5);
  version.Update(fmt::format("open {} {} {}", status.inode(), status.generation(), readable));
  for (uint64_t next = 0; next * status.chunk_size() < readable;) {
    PICKET_CO_ASSIGN(page, co_await call.fs.chunks()->Locate(FileView(status), next, 0));
    for (const proto::ChunkLocation& chunk : page.chunks()) {
      next = chunk.index() + 1;
      const uint64_t begin = chunk.index() * status.chunk_size();
      if (begin >= readable) break;
      uint32_t digest = chunk.digest();
      if (!chunk.sealed() && !PICKET_MUTANT(s3_open_etag)) {
        const uint64_t size = std::min(status.chunk_size(), readable - begin);
        if (size > call.etag_read_budget) co_return summary;
        call.etag_read_budget -= size;
        PICKET_CO_ASSIGN(read, co_await ReadChunkDigest(call, status, {begin, begin + size}));
        digest = read;
      }
      version.Update(fmt::format(" {}:{}", chunk.index(), digest));
    }
    if (!page.more() || page.chunks().empty()) break;
  }
  summary.etag = BytesToHex(version.Finish()) + "-1";
  co_return summary;
}

}  // namespace picket::gateway::s3
