#include "client/cli/engine/copy/download.h"

#include <vector>

#include "client/blocking/handles/reader.h"
#include "client/cli/engine/copy/local_file.h"
#include "client/cli/engine/copy/remote_source.h"
#include "client/cli/shell/interrupt.h"

namespace picket::cli {
namespace {

using client::Error;
using client::Reader;
using client::Result;

constexpr size_t kBlockBytes = 4 << 20;

struct LocalOutput {
  int fd;
  bool sparse;

  Result<> Write(uint64_t offset, std::span<const char> bytes) const {
    return sparse ? WriteLocalSparseAt(fd, offset, bytes) : WriteLocalAt(fd, offset, bytes);
  }
};

// Reads only these ranges, without read-ahead. The rest of the file counts as copied.
Result<uint64_t> CopyRanges(Reader& reader, LocalOutput output, Progress& progress,
                            const std::vector<ByteRange>& ranges) {
  std::vector<char> block(kBlockBytes);
  uint64_t holes = reader.status().length;
  uint64_t copied = 0;
  for (const ByteRange& range : ranges) {
    holes -= range.end - range.begin;
    for (uint64_t at = range.begin; at < range.end;) {
      if (Interrupted()) return std::unexpected(InterruptedError("nothing was left behind"));
      const auto n = reader.ReadAt(at, block.data(), std::min(progress.Piece(block.size()), range.end - at));
      if (!n) return std::unexpected(n.error());
      if (*n == 0) break;  // Download compares the lengths
      if (auto written = output.Write(at, {block.data(), *n}); !written) return std::unexpected(written.error());
      at += *n;
      copied += *n;
      progress.AddTransferred(*n);
    }
  }
  progress.AddDone(holes);
  return copied + holes;
}

// A local file can be written in any order, so the pieces may come from several chunks in turn.
Result<uint64_t> CopyPieces(Reader& reader, LocalOutput output, Progress& progress, uint32_t chunks) {
  for (uint64_t copied = 0;;) {
    if (Interrupted()) return std::unexpected(InterruptedError("nothing was left behind"));
    const auto piece = static_cast<client::BlockingReader&>(reader).NextStriped(chunks);
    if (!piece) return std::unexpected(piece.error());
    if (piece->bytes.empty()) return copied;
    const auto written = output.Write(piece->offset, piece->bytes.view());
    if (!written) return std::unexpected(written.error());
    copied += piece->bytes.size();
    progress.AddTransferred(piece->bytes.size());
  }
}

Result<uint64_t> ReadAll(client::Client& client, Reader& reader, LocalOutput output, Progress& progress,
                         uint32_t streams) {
  const client::FileStatus& status = reader.status();
  if (status.open) return CopyPieces(reader, output, progress, 1);
  if (output.sparse && status.stored_bytes < status.length) {
    const auto stored = StoredRanges(client, status);
    return stored ? CopyRanges(reader, output, progress, *stored) : std::unexpected(stored.error());
  }
  // Read-ahead would come in bursts.
  if (progress.is_paced()) return CopyRanges(reader, output, progress, {{0, status.length}});
  return CopyPieces(reader, output, progress, streams);
}

}  // namespace

Result<uint64_t> Download(client::Client& client, Reader& reader, int fd, Progress& progress, uint32_t streams,
                          bool sparse) {
  const client::FileStatus& status = reader.status();
  const auto copied = ReadAll(client, reader, {fd, sparse}, progress, streams);
  if (!copied) return std::unexpected(CauseOfFailedRead(client, status, copied.error()));
  if (auto set = sparse ? SetLocalLength(fd, *copied) : Result<>(); !set) return std::unexpected(set.error());
  if (auto same = CheckUnchanged(client, status, *copied); !same) return std::unexpected(same.error());
  return *copied;
}

}  // namespace picket::cli
