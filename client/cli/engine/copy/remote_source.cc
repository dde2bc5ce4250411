#include "client/cli/engine/copy/remote_source.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/cli/output/text.h"
#include "common/base/error.h"

namespace picket::cli {
namespace {

client::Error SourceChanged(const client::FileStatus& opened, std::string_view how) {
  return {.kind = client::ErrorKind::kConflict,
          .code = "SOURCE_CHANGED",
          .message = fmt::format("{} was {} while it was read", opened.path, how),
          .next_step = "try again, or read it from a snapshot (picket snapshot create)"};
}

}  // namespace

client::Result<> CheckUnchanged(client::Client& client, const client::FileStatus& opened, uint64_t bytes,
                                Growth growth) {
  using client::ErrorKind;
  if (opened.open) return {};
  if (bytes != opened.length) {
    return std::unexpected(client::Error{.kind = ErrorKind::kCorrupt,
                                         .code = "SHORT",
                                         .message = fmt::format("got {} of {} bytes", bytes, opened.length),
                                         .next_step = "picket chunk show " + ShellQuoted(opened.path)});
  }
  const auto now = client.Stat(opened.path);
  if (!now) {
    if (now.error().kind == ErrorKind::kNotFound || now.error().kind == ErrorKind::kNotDirectory) return {};
    return std::unexpected(now.error());
  }
  if (now->inode != opened.inode) return {};
  if (now->generation == opened.generation && now->length == opened.length) return {};
  // The length of an open file leaves out its open chunk, so an append that is under way may not show yet.
  if (growth == Growth::kAllowed && (now->open || now->length > opened.length)) return {};
  // A lock raises the generation and writes nothing.
  if (now->mod_revision == opened.mod_revision && now->length == opened.length) {
    if (!now->open) return {};
    if (const auto state = client.ShowLease(opened.path); state && state->lease.lock) return {};
  }
  return std::unexpected(SourceChanged(opened, "opened for writing"));
}

client::Error CauseOfFailedRead(client::Client& client, const client::FileStatus& opened, client::Error failure) {
  if (failure.kind != client::ErrorKind::kUnavailable) return failure;
  const auto now = client.Stat(opened.path);
  if (!now || now->inode != opened.inode || now->open || now->length >= opened.length) return failure;
  return SourceChanged(opened, "truncated");
}

client::Result<std::vector<ByteRange>> StoredRanges(client::Client& client, const client::FileStatus& opened) {
  PICKET_ASSIGN(chunks, client.Chunks(opened.path));
  // The chunks were found by path, and the holes of another file would become zeros in the copy.
  PICKET_ASSIGN(now, client.Stat(opened.path));
  if (now.inode != opened.inode || now.mod_revision != opened.mod_revision) {
    return std::unexpected(SourceChanged(opened, "changed"));
  }
  std::vector<ByteRange> ranges;
  for (const client::ChunkInfo& chunk : chunks) {
    const uint64_t begin = chunk.index * opened.chunk_size;
    const uint64_t end = std::min(begin + (chunk.sealed ? chunk.length : opened.chunk_size), opened.length);
    if (begin < end) ranges.push_back({begin, end});
  }
  return ranges;
}

std::vector<std::optional<client::Result<client::FileContent>>> ReadUnchanged(client::Client& client,
                                                                              const Items& files) {
  std::vector<std::string> paths;
  uint64_t max_bytes = kSmallFileBytes;
  for (const PlannedItem* file : files) {
    paths.push_back(file->source);
    max_bytes = std::max(max_bytes, file->length);
  }
  auto contents = client.ReadFiles(paths, max_bytes);
  std::vector<std::optional<client::Result<client::FileContent>>> results(files.size());
  std::vector<size_t> read;
  paths.clear();
  for (size_t i = 0; i < files.size(); ++i) {
    if (contents[i]) {
      read.push_back(i);
      paths.push_back(files[i]->source);
    } else if (contents[i].error().kind != client::ErrorKind::kInvalidArgument) {
      results[i] = std::move(contents[i]);
    }
  }
  const auto statuses = client.StatMany(paths);
  for (size_t k = 0; k < read.size(); ++k) {
    client::Result<client::FileContent>& content = contents[read[k]];
    const client::FileStatus& opened = content->status;
    const auto& now = statuses[k];
    if (!now && now.error().kind == client::ErrorKind::kUnavailable) {
      results[read[k]] = std::unexpected(now.error());
    } else if (now && !opened.open && content->bytes.size() == opened.length && now->inode == opened.inode &&
               now->generation == opened.generation && now->length == opened.length) {
      results[read[k]] = std::move(content);
    }
  }
  return results;
}

void WarnIfOpen(Context& context, const client::FileStatus& source) {
  if (source.open) context.Warn(source.path, "the file is open for writing; the copy has what is visible now");
}

}  // namespace picket::cli
