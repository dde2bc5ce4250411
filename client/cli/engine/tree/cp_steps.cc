#include "client/cli/engine/tree/cp_steps.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "client/cli/engine/copy/remote_source.h"
#include "client/cli/engine/copy/remote_target.h"
#include "client/cli/engine/copy/upload.h"
#include "client/cli/engine/tree/stored_writes.h"
#include "client/cli/shell/interrupt.h"
#include "common/base/error.h"
#include "proto/xattr.pb.h"

namespace picket::cli {
namespace {

using client::Client;
using client::FileStatus;
using client::Result;

Client& SourceClient(const StoreCopyOptions& options, Client& target) {
  return options.rules.source != nullptr ? *options.rules.source : target;
}

// A failure is reported under the destination's name.
client::Error OfSource(const std::string& source, client::Error error) {
  if (!error.message.contains(source)) error.message = "cannot read " + source + ": " + error.message;
  return error;
}

// Whether a change of its permissions has taken the file out of every bucket policy (I866).
Result<bool> IsClosedToOthers(Client& from, const PlannedItem& file) {
  if ((file.mode & 0004) != 0) return false;
  const auto bytes = from.GetObjectState(file.source);
  if (!bytes) return std::unexpected(OfSource(file.source, bytes.error()));
  proto::ObjectState state;
  return !state.ParseFromString(*bytes) || state.closed_to_others();
}

// Replication factor and chunk size are 0 where those of the source apply.
Result<std::vector<client::CreateOptions>> OptionsOfCopies(const Context& context, Client& client,
                                                           const StoreCopyOptions& options, const Items& files) {
  std::vector<client::CreateOptions> all;
  for (auto& create : OptionsForCopies(context, client, options.rules, options.create, files)) {
    if (!create) return std::unexpected(create.error());
    // An exact mirror reads the attributes of its copies, and gives them the whole state of their sources.
    if (options.rules.preserved.mode && !(options.rules.mirror && options.rules.preserved.xattrs)) {
      PICKET_ASSIGN(closed, IsClosedToOthers(SourceClient(options, client), *files[all.size()]));
      // Setting the source's mode afterwards closes the copy. Until then it cannot be read, so it is never public.
      if (closed) create->mode = 0200;
    }
    // A replaced file's factor stays if it is higher than the source's.
    const bool keeps_more = create->replication > files[all.size()]->replication;
    if (context.options.replication != 0 || !keeps_more) create->replication = context.options.replication;
    create->chunk_size = context.options.chunk_size;
    all.push_back(std::move(*create));
  }
  return all;
}

client::CreateOptions WithLayoutOf(const FileStatus& source, const CopyRules& rules, client::CreateOptions create) {
  if (create.replication == 0) create.replication = std::min(source.replication, rules.max_replication);
  if (create.chunk_size == 0) create.chunk_size = source.chunk_size;
  create.expected_bytes = source.length;
  return create;
}

BatchResults ReflinkBatch(Client& client, const StoreCopyOptions& options, Progress& progress, const Items& files,
                          const std::vector<client::CreateOptions>& creates) {
  BatchResults results(files.size());
  if (!options.reflink) return results;
  std::vector<client::Reflink> copies;
  copies.reserve(files.size());
  for (size_t i = 0; i < files.size(); ++i) copies.push_back({files[i]->source, files[i]->target, creates[i]});
  const Deferral deferral;
  const auto made = client.ReflinkFiles(copies);
  for (size_t i = 0; i < files.size(); ++i) {
    if (!made[i]) {
      results[i] = std::unexpected(made[i].error());
    } else if (const std::optional<FileStatus>& status = *made[i]) {
      results[i] = status->length;
      progress.AddDone(status->length);
    }
  }
  return results;
}

BatchResults CopyBatch(Context& context, Client& client, const StoreCopyOptions& options, Progress& progress,
                       const Items& files) {
  const auto creates = OptionsOfCopies(context, client, options, files);
  if (!creates) return BatchResults(files.size());  // each file then succeeds or fails alone
  BatchResults results = ReflinkBatch(client, options, progress, files, *creates);
  Items rest;
  std::vector<client::CreateOptions> rest_creates;
  for (size_t i = 0; i < files.size(); ++i) {
    if (results[i]) continue;
    rest.push_back(files[i]);
    rest_creates.push_back((*creates)[i]);
  }
  if (rest.empty()) return results;
  auto contents = ReadUnchanged(SourceClient(options, client), rest);
  UploadBatch batch(rest.size());
  for (size_t i = 0; i < rest.size(); ++i) {
    if (!contents[i]) continue;
    if (Result<client::FileContent>& content = *contents[i]; content) {
      batch.Add(i, {rest[i]->target, std::move(content->bytes),
                    WithLayoutOf(content->status, options.rules, rest_creates[i])});
    } else {
      batch.Fail(i, OfSource(rest[i]->source, content.error()));
    }
  }
  BatchResults written = std::move(batch).Write(context, client, progress);
  for (size_t i = 0, next = 0; i < files.size(); ++i) {
    if (!results[i]) results[i] = std::move(written[next++]);
  }
  return results;
}

Result<FileStatus> CopySparse(Context& context, Client& from, Client& client, Progress& progress,
                              client::Reader& reader, const std::string& path, const client::CreateOptions& create) {
  const FileStatus& status = reader.status();
  PICKET_ASSIGN(ranges, StoredRanges(from, status));
  const SparseSource source{.length = status.length,
                            .data = std::move(ranges),
                            .read =
                                [&reader](uint64_t offset, void* into, size_t size) {
                                  auto n = reader.ReadAt(offset, into, size);
                                  if (!n) n.error() = OfSource(reader.status().path, n.error());
                                  return n;
                                },
                            .check_unchanged = [&] { return CheckUnchanged(from, status, status.length); }};
  return WriteSparse(context, client, progress, source, path, create);
}

Result<FileStatus> CopyFile(Context& context, Client& client, const StoreCopyOptions& options, Progress& progress,
                            const PlannedItem& file, const std::string& path, const client::CreateOptions& wanted) {
  if (options.reflink) {
    const Deferral deferral;
    PICKET_ASSIGN(made, client.ReflinkFiles({{file.source, path, wanted}}).front());
    if (made) progress.AddDone(made->length);
    if (made) return *made;
  }
  Client& from = SourceClient(options, client);
  auto reader = from.Open(file.source);
  if (!reader) return std::unexpected(OfSource(file.source, reader.error()));
  const FileStatus& status = (*reader)->status();
  const client::CreateOptions create = WithLayoutOf(status, options.rules, wanted);
  if (file.sparse && !status.open) return CopySparse(context, from, client, progress, **reader, path, create);
  WarnIfOpen(context, status);
  uint64_t copied = 0;
  const auto read = [&](void* into, size_t size) -> Result<size_t> {
    auto n = (*reader)->Read(into, size);
    copied += n.value_or(0);
    if (!n) return std::unexpected(OfSource(file.source, CauseOfFailedRead(from, status, n.error())));
    if (*n > 0) return n;
    PICKET_TRY(CheckUnchanged(from, status, copied));
    return 0;
  };
  const ByteSource source{.read = read};
  return Upload(context, client, progress, source, path, WithWriterId(create, options.rules, progress));
}

}  // namespace

PlanSteps CpSteps(Context& context, Client& client, const StoreCopyOptions& options) {
  PlanSteps steps = RemoteTargetSteps(context, client, options.rules, options.create);
  steps.copy_file = [&context, &client, options](Progress& progress, const PlannedItem& file) -> Result<uint64_t> {
    PICKET_ASSIGN(creates, OptionsOfCopies(context, client, options, {&file}));
    return WriteStored(context, client, options.rules, file, [&](const std::string& path) {
      return CopyFile(context, client, options, progress, file, path, creates.front());
    });
  };
  steps.small_file_bytes = kWholeFileBytes;
  steps.copy_batch = [&context, &client, options](Progress& progress, const Items& files) {
    const auto plain = [&client](const PlannedItem* file) { return !ReplacesOwnReadOnlyFile(client, *file); };
    Items batch;
    std::ranges::copy_if(files, std::back_inserter(batch), plain);
    BatchResults copied = CopyBatch(context, client, options, progress, batch);
    BatchResults results(files.size());
    for (size_t i = 0, next = 0; i < files.size(); ++i) {
      if (plain(files[i])) results[i] = std::move(copied[next++]);
    }
    return results;
  };
  return steps;
}

}  // namespace picket::cli
