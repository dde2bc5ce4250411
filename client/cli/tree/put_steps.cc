#include "client/cli/tree/put_steps.h"

#include <utility>

#include "client/cli/copy/local_source.h"
#include "client/cli/copy/remote_target.h"
#include "client/cli/copy/upload.h"
#include "client/cli/shell/interrupt.h"

namespace picket::cli {
namespace {

constexpr uint32_t kOwnerWrite = 0200;

// rsync replaces such a file, but the master wants write permission for that.
bool ReplacesOwnReadOnlyFile(const client::Client& client, const PlannedItem& file) {
  return file.existing && (file.existing->mode & kOwnerWrite) == 0 && file.existing->owner == client.user();
}

// Runs `replace` while the owner may write to `path`.
client::Result<client::FileStatus> WhileWritable(Context& context, client::Client& client, const std::string& path,
                                                 const std::function<client::Result<client::FileStatus>()>& replace) {
  const Deferral deferral;
  auto old = client.Stat(path);
  if (!old) return old;
  const client::Conditions same{.if_revision = old->create_revision};
  if (auto writable = client.SetMode(path, old->mode | kOwnerWrite, same); !writable) return writable;
  auto replaced = replace();
  if (!replaced && !client.SetMode(path, old->mode, same)) context.Warn(path, "it may still be writable for its owner");
  return replaced;
}

client::Result<uint64_t> PutFile(Context& context, client::Client& client, const UploadOptions& options,
                                 Progress& progress, const PlannedItem& file) {
  auto input = LocalSource::Open(file.source);
  if (!input) return std::unexpected(input.error());
  const auto create = OptionsForCopies(context, client, options.rules, options.create, {&file}).front();
  if (!create) return std::unexpected(create.error());
  const auto upload = [&] { return Upload(context, client, progress, ByteSourceOf(&*input), file.target, *create); };
  const auto closed =
      ReplacesOwnReadOnlyFile(client, file) ? WhileWritable(context, client, file.target, upload) : upload();
  if (!closed) return std::unexpected(closed.error());
  return closed->length;
}

// Stops after one byte more than the walk has seen.
client::Result<std::string> ReadSmallFile(const PlannedItem& file) {
  auto input = LocalSource::Open(file.source);
  if (!input) return std::unexpected(input.error());
  std::string bytes(file.length + 1, '\0');
  size_t size = 0;
  while (size < bytes.size()) {
    const auto n = input->Read(bytes.data() + size, bytes.size() - size);
    if (!n) return std::unexpected(n.error());
    if (*n == 0) break;
    size += *n;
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

}  // namespace

PlanSteps PutSteps(Context& context, client::Client& client, const UploadOptions& options) {
  PlanSteps steps = RemoteTargetSteps(context, client, options.rules);
  steps.copy_file = [&context, &client, options](Progress& progress, const PlannedItem& file) {
    return PutFile(context, client, options, progress, file);
  };
  steps.copy_batch = [&context, &client, options](Progress& progress, const Items& files) {
    return PutBatch(context, client, options, progress, files);
  };
  return steps;
}

}  // namespace picket::cli
