#include "client/cli/engine/tree/put_steps.h"

#include <fmt/format.h>

#include <utility>

#include "client/cli/engine/copy/file_time.h"
#include "client/cli/engine/copy/local_source.h"
#include "client/cli/engine/copy/remote_target.h"
#include "client/cli/engine/copy/upload.h"
#include "client/cli/engine/tree/stored_writes.h"
#include "client/cli/output/text.h"
#include "common/base/error.h"

namespace picket::cli {
namespace {

SparseSource SparseSourceOf(LocalSource* input) {
  SparseSource source{.length = input->known_bytes()};
  for (ByteRange next = input->NextData(0); next.begin < next.end; next = input->NextData(next.end)) {
    // No chunk size keeps a hole between these two.
    if (!source.data.empty() && (source.data.back().end - 1) / kMinChunkBytes == next.begin / kMinChunkBytes) {
      source.data.back().end = next.end;
    } else {
      source.data.push_back(next);
    }
  }
  source.read = [input](uint64_t offset, void* into, size_t size) {
    const auto moved = input->Seek(offset);
    return moved ? input->Read(into, size) : std::unexpected(moved.error());
  };
  // LocalSource checks at the end of the file.
  source.check_unchanged = [read = source.read, length = source.length] {
    char more = 0;
    const auto end = read(length, &more, 1);
    return end ? client::Result<>() : std::unexpected(end.error());
  };
  return source;
}

client::Result<uint64_t> PutFile(Context& context, client::Client& client, const UploadOptions& options,
                                 Progress& progress, const PlannedItem& file) {
  PICKET_ASSIGN(input, LocalSource::Open(file.source, !file.no_follow));
  PICKET_ASSIGN(create, OptionsForCopies(context, client, options.rules, options.create, {&file}).front());
  return WriteStored(context, client, options.rules, file, [&](const std::string& path) {
    if (!file.sparse) {
      return Upload(context, client, progress, ByteSourceOf(&input), path,
                    WithWriterId(create, options.rules, progress));
    }
    SparseSource source = SparseSourceOf(&input);
    source.may_shrink_chunks = options.create.chunk_size == 0;
    return WriteSparse(context, client, progress, source, path, create);
  });
}

// Stops after one byte more than the walk has seen.
client::Result<std::string> ReadSmallFile(const PlannedItem& file) {
  PICKET_ASSIGN(input, LocalSource::Open(file.source, !file.no_follow));
  std::string bytes(file.length + 1, '\0');
  size_t size = 0;
  while (size < bytes.size()) {
    PICKET_ASSIGN(n, input.Read(bytes.data() + size, bytes.size() - size));
    if (n == 0) break;
    size += n;
  }
  bytes.resize(size);
  return bytes;
}

BatchResults PutBatch(Context& context, client::Client& client, const UploadOptions& options, Progress& progress,
                      const Items& files) {
  auto creates = OptionsForCopies(context, client, options.rules, options.create, files);
  UploadBatch batch(files.size());
  for (size_t i = 0; i < files.size(); ++i) {
    if (ReplacesOwnReadOnlyFile(client, *files[i])) continue;
    auto bytes = creates[i] ? ReadSmallFile(*files[i]) : std::unexpected(creates[i].error());
    if (!bytes) {
      batch.Fail(i, bytes.error());
    } else if (bytes->size() <= files[i]->length) {
      batch.Add(i, {files[i]->target, std::move(*bytes), std::move(*creates[i])});
    }
  }
  return std::move(batch).Write(context, client, progress);
}

void WarnOfClampedTime(Context& context, const PlannedItem& item) {
  if (!IsClampedTime(item.mtime_ns)) return;
  context.Warn(item.source, fmt::format("its modification time is {} than Picket can store, so the copy has {}; if "
                                        "the time is wrong, correct it with touch",
                                        item.mtime_ns > 0 ? "later" : "earlier", UtcTime(item.mtime_ns)));
}

}  // namespace

PlanSteps PutSteps(Context& context, client::Client& client, const UploadOptions& options) {
  PlanSteps steps = RemoteTargetSteps(context, client, options.rules, options.create);
  steps.copy_file = [&context, &client, options](Progress& progress, const PlannedItem& file) {
    return PutFile(context, client, options, progress, file);
  };
  steps.small_file_bytes = kWholeFileBytes;
  steps.copy_batch = [&context, &client, options](Progress& progress, const Items& files) {
    return PutBatch(context, client, options, progress, files);
  };
  for (auto* step : {&steps.finish_file, &steps.finish_directory}) {
    if (!*step || !options.rules.preserved.time) continue;
    *step = [&context, finish = *step](const PlannedItem& item) {
      WarnOfClampedTime(context, item);
      return finish(item);
    };
  }
  return steps;
}

}  // namespace picket::cli
