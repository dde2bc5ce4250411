#include "client/cli/mirror/patcher.h"

#include <algorithm>
#include <iterator>

#include "client/cli/engine/tree/stored_writes.h"
#include "client/cli/shell/interrupt.h"
#include "client/cli/shell/remote_path.h"
#include "common/base/error.h"

namespace picket::cli {
namespace {

// REQUIRES: `path` is below `top`.
std::string NameInTree(const std::string& top, const std::string& path) {
  return path.substr(JoinPath(top, "").size());
}

}  // namespace

void Patcher::Extend(PlanSteps* steps) {
  // The digests alone must not decide about a file that has a new time.
  steps->up_to_date = [this, compare = std::move(steps->up_to_date)](const PlannedItem& file) -> client::Result<bool> {
    if (file.length == 0 || file.existing->mtime_ns == file.mtime_ns) return compare(file);
    const auto patch = Find(file.source);
    const bool untouched = patch && patch->plan.send.empty() &&
                           patch->earlier == JoinPath(trees_.target_base, NameInTree(trees_.snapshot, file.source));
    return untouched ? compare(file) : false;
  };
  steps->copy_file = [this, whole = std::move(steps->copy_file)](Progress& progress, const PlannedItem& file) {
    const auto patch = file.length > kSmallFileBytes ? Find(file.source) : std::nullopt;
    if (!patch) return whole(progress, file);
    const auto written =
        WriteAndRename(to_, file.target, [&](const std::string& path) { return Write(*patch, progress, file, path); });
    if (written) return client::Result<uint64_t>(written->length);
    if (Interrupted() || IsHopeless(written.error())) return client::Result<uint64_t>(std::unexpect, written.error());
    context_.Note(file.target + " is sent whole: " + written.error().ToString());
    return whole(progress, file);
  };
  // A file that can be patched is left for copy_file.
  steps->copy_batch = [this, whole = std::move(steps->copy_batch)](Progress& progress, const Items& files) {
    Items batch;
    std::ranges::copy_if(files, std::back_inserter(batch), [this](const PlannedItem* file) {
      return file->length <= kSmallFileBytes || !Find(file->source);
    });
    BatchResults copied = batch.empty() ? BatchResults() : whole(progress, batch);
    BatchResults results(files.size());
    for (size_t i = 0, next = 0; next < batch.size(); ++i) {
      if (files[i] == batch[next]) results[i] = std::move(copied[next++]);
    }
    return results;
  };
}

void Patcher::IndexChangedFiles() {
  constexpr size_t kPathsAtOnce = 1024;
  for (auto change = changes_.begin(); change != changes_.end() && !Interrupted();) {
    std::vector<std::string> paths;
    for (; change != changes_.end() && paths.size() < kPathsAtOnce; ++change) {
      if (change->directory || change->kind == client::SnapshotChange::Kind::kCreated) continue;
      paths.push_back(JoinPath(trees_.source_base, change->path));
    }
    for (const auto& file : from_.StatMany(paths)) {
      if (!file && IsHopeless(file.error())) return;
      if (!file || file->length <= kSmallFileBytes) continue;
      const auto chunks = from_.Chunks(file->path);
      if (!chunks) return;
      if (chunks->empty()) continue;
      const std::string name = NameInTree(trees_.source_base, file->path);
      by_inode_[file->inode] = name;
      for (const uint64_t id : {chunks->front().id, chunks->back().id}) by_chunk_[id] = name;
    }
  }
}

std::optional<Patcher::Patch> Patcher::Find(const std::string& source) {
  const auto file = from_.Stat(source);
  const ChunkList chunks = file ? from_.Chunks(source).value_or(ChunkList()) : ChunkList();
  if (!file || chunks.empty()) return std::nullopt;
  auto patch = PatchFrom(NameInTree(trees_.snapshot, source), *file, chunks);
  if (patch || file->length <= kSmallFileBytes) return patch;
  std::call_once(indexed_, &Patcher::IndexChangedFiles, this);
  if (by_inode_.contains(file->inode)) return PatchFrom(by_inode_.at(file->inode), *file, chunks);
  for (const uint64_t id : {chunks.front().id, chunks[chunks.size() / 2].id, chunks.back().id}) {
    if (by_chunk_.contains(id)) {
      patch = PatchFrom(by_chunk_.at(id), *file, chunks);
    } else if (const auto shared = from_.DescribeChunk(id);
               shared && shared->path.starts_with(JoinPath(trees_.source, ""))) {
      // A chunk that copies share names the file that it was written for.
      patch = PatchFrom(NameInTree(trees_.source, shared->path), *file, chunks);
    }
    if (patch) break;
  }
  return patch;
}

std::optional<Patcher::Patch> Patcher::PatchFrom(const std::string& name, const client::FileStatus& file,
                                                 const ChunkList& chunks) const {
  const auto earlier = from_.Chunks(JoinPath(trees_.source_base, name));
  if (!earlier) return std::nullopt;
  const std::string path = JoinPath(trees_.target_base, name);
  const auto copy = to_.Stat(path);
  if (!copy || copy->chunk_size != file.chunk_size) return std::nullopt;
  PatchPlan plan = PlanPatch(chunks, *earlier, to_.Chunks(path).value_or(ChunkList()), file.chunk_size);
  if (plan.keep_bytes == 0) return std::nullopt;
  return Patch{path, std::move(plan)};
}

client::Result<client::FileStatus> Patcher::Clone(const Patch& patch, const PlannedItem& file,
                                                  const std::string& path) const {
  auto restored = to_.RestoreSnapshot(patch.earlier, path);
  // A quota counts two live copies twice. The last round's snapshot has the one that is being replaced.
  if (!restored && restored.error().code == "QUOTA_EXCEEDED" && file.existing &&
      to_.Remove(file.target, {.skip_trash = true})) {
    restored = to_.RestoreSnapshot(patch.earlier, path);
  }
  if (!restored) return std::unexpected(restored.error());
  if (!restored->failures.empty()) return std::unexpected(restored->failures.front().error);
  // Those who could read the earlier file may not be meant to read this one.
  auto clone = to_.SetMode(path, 0600);
  if (clone && clone->owner != file.owner && clone->owner != to_.user()) clone = to_.SetOwner(path, file.owner, "");
  if (!clone) return clone;
  PICKET_ASSIGN(xattrs, to_.Xattrs(path));
  for (const client::Xattr& xattr : xattrs) {
    PICKET_TRY(to_.RemoveXattr(path, xattr.name));
  }
  return clone->length > patch.plan.keep_bytes ? to_.Truncate(path, patch.plan.keep_bytes) : clone;
}

client::Result<client::FileStatus> Patcher::Write(const Patch& patch, Progress& progress, const PlannedItem& file,
                                                  const std::string& path) const {
  PICKET_ASSIGN(reader, from_.Open(file.source));
  auto copy = Clone(patch, file, path);
  if (!copy) return copy;
  const SparseSource source{
      .length = file.length,
      .data = patch.plan.send,
      .read = [&reader](uint64_t offset, void* into, size_t size) { return reader->ReadAt(offset, into, size); },
      .check_unchanged = [] { return client::Result<>(); }};  // it is in a snapshot
  copy = WriteInto(context_, to_, progress, source, path, {.if_revision = copy->create_revision});
  const uint32_t replication = context_.options.replication != 0
                                   ? context_.options.replication
                                   : std::min(reader->status().replication, trees_.max_replication);
  if (copy && copy->replication < replication) copy = to_.SetReplication(path, replication);
  return copy ? to_.SetTimes(path, file.mtime_ns) : copy;
}

}  // namespace picket::cli
