#include "client/cli/engine/tree/stored_writes.h"

#include <algorithm>
#include <tuple>

#include "client/cli/shell/interrupt.h"
#include "common/base/error.h"

namespace picket::cli {
namespace {

constexpr uint32_t kOwnerWrite = 0200;

client::Result<client::FileStatus> ReplaceReadOnly(Context& context, client::Client& client, const CopyRules& rules,
                                                   const std::string& path, const WriteTo& write) {
  const Deferral deferral;
  PICKET_ASSIGN(old, client.Stat(path));
  // Its other names would stay writable. A renamed file does not inherit the old one's ACL, which only -p may drop.
  if (old.link_count > 1) return rules.preserved.mode ? WriteAndRename(client, path, write) : write(path);
  const client::Conditions same{.if_revision = old.create_revision};
  if (auto writable = client.SetMode(path, old.mode | kOwnerWrite, same); !writable) return writable;
  auto replaced = write(path);
  if (!replaced && !client.SetMode(path, old.mode, same)) context.Warn(path, "it may still be writable for its owner");
  return replaced;
}

uint64_t BytesStoredFor(const std::vector<ByteRange>& data, uint64_t chunk_size) {
  uint64_t stored = 0;
  uint64_t previous_end = 0;
  for (const ByteRange& range : data) {
    stored += range.end - std::max(range.begin - range.begin % chunk_size, previous_end);
    previous_end = range.end;
  }
  return stored;
}

client::Result<> WriteRanges(Progress& progress, const SparseSource& source, client::RandomWriter& writer) {
  std::vector<char> block(progress.Piece(kMinChunkBytes));
  uint64_t done = 0;
  for (const ByteRange& range : source.data) {
    progress.AddDone(range.begin - done);
    for (done = range.begin; done < range.end;) {
      if (Interrupted()) return std::unexpected(InterruptedError());
      PICKET_ASSIGN(n, source.read(done, block.data(), std::min<uint64_t>(block.size(), range.end - done)));
      if (n == 0) {
        return std::unexpected(client::Error{.kind = client::ErrorKind::kConflict,
                                             .code = "SOURCE_CHANGED",
                                             .message = "the source ended before its length",
                                             .next_step = "copy it when nothing writes to it"});
      }
      if (auto written = writer.WriteAt(done, block.data(), n); !written) return written;
      done += n;
      progress.AddTransferred(n);
    }
  }
  progress.AddDone(source.length - done);
  return source.check_unchanged();
}

}  // namespace

client::Result<client::FileStatus> WriteAndRename(client::Client& client, const std::string& path,
                                                  const WriteTo& write) {
  const Deferral deferral;
  const std::string temporary = TemporaryNameFor(path);
  const auto discarded = client.Remove(temporary, {.skip_trash = true});
  if (!discarded && discarded.error().kind != client::ErrorKind::kNotFound) return std::unexpected(discarded.error());
  auto written = write(temporary);
  if (written) {
    const auto renamed = client.Rename(temporary, path, /*overwrite=*/true, {.if_revision = written->create_revision});
    if (renamed) return written;
    written = std::unexpected(renamed.error());
  }
  // If it stays, the next run removes it.
  if (ExitCodeOf(written.error().kind) != kExitUnavailable) {
    std::ignore = client.Remove(temporary, {.skip_trash = true});
  }
  return written;
}

bool ReplacesOwnReadOnlyFile(const client::Client& client, const PlannedItem& file) {
  return file.existing && (file.existing->mode & kOwnerWrite) == 0 && file.existing->owner == client.user();
}

client::Result<uint64_t> WriteStored(Context& context, client::Client& client, const CopyRules& rules,
                                     const PlannedItem& file, const WriteTo& write) {
  client::Result<client::FileStatus> written;
  if (file.sparse) {
    written = WriteAndRename(client, file.target, write);
  } else if (ReplacesOwnReadOnlyFile(client, file)) {
    written = ReplaceReadOnly(context, client, rules, file.target, write);
  } else {
    written = write(file.target);
  }
  if (!written) return std::unexpected(written.error());
  return written->length;
}

client::CreateOptions WithWriterId(client::CreateOptions create, const CopyRules& rules, const Progress& progress) {
  // A small file needs no session, unless it has a writer ID.
  if (!rules.writer_id.empty() && create.expected_bytes >= progress.Piece(kSmallFileBytes)) {
    create.writer_id = rules.writer_id;
  }
  return create;
}

uint64_t ChunkSizeForHoles(const std::vector<ByteRange>& data, uint64_t usual) {
  const uint64_t least = BytesStoredFor(data, kMinChunkBytes);
  uint64_t size = usual;
  while (size > kMinChunkBytes && BytesStoredFor(data, size) > least + least / 8) size /= 2;
  return size;
}

client::Result<client::FileStatus> WriteSparse(Context& context, client::Client& client, Progress& progress,
                                               const SparseSource& source, const std::string& path,
                                               client::CreateOptions create) {
  create.mode = create.mode.value_or(0) | kOwnerWrite;
  create.expected_bytes = 0;
  create.keep_attributes = false;
  auto file = client.WriteFile(path, "", create);
  if (!file) return file;
  // Only now is the directory's chunk size known.
  create.chunk_size = ChunkSizeForHoles(source.data, file->chunk_size);
  create.overwrite = true;
  if (source.may_shrink_chunks && create.chunk_size != file->chunk_size) file = client.WriteFile(path, "", create);
  if (!file) return file;
  return WriteInto(context, client, progress, source, path, {.if_revision = file->create_revision});
}

client::Result<client::FileStatus> WriteInto(Context& context, client::Client& client, Progress& progress,
                                             const SparseSource& source, const std::string& path,
                                             const client::Conditions& same) {
  PICKET_ASSIGN(writer, client.OpenForWrite(path, {.conditions = same}));
  PICKET_TRY(WriteRanges(progress, source, *writer));
  auto file = writer->Close();
  for (const std::string& warning : writer->warnings()) context.WarnOnce(path, warning);
  if (!file || file->length == source.length) return file;
  return client.Truncate(path, source.length, {.conditions = same, .may_grow = true});
}

}  // namespace picket::cli
