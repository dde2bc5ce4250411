#include "master/operations/disaster/lost_and_found.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "master/metadata/namespace/events.h"

namespace picket {

Task<std::vector<std::vector<ChunkId>>> LostAndFound::GroupIntoFiles(const RecordlessChunks* chunks, StepPacer* pacer) {
  std::map<Generation, InodeId> inode_of;
  for (const auto& [id, chunk] : *chunks) {
    co_await pacer->Pace();
    if (chunk.inode && chunk.inode != kKeptInode) inode_of[chunk.generation] = chunk.inode;
  }
  std::vector<std::vector<ChunkId>> files;
  std::map<std::pair<InodeId, Generation>, size_t> unfinished;
  for (const auto& [id, chunk] : *chunks) {
    co_await pacer->Pace();
    if (chunk.inode == kKeptInode) {  // a copy for a snapshot
      files.push_back({id});
      continue;
    }
    const InodeId inode = chunk.inode ? chunk.inode : inode_of[chunk.generation];
    const std::pair key(inode, inode ? Generation() : chunk.generation);
    auto file = unfinished.find(key);
    if (file == unfinished.end() || chunks->at(files[file->second].front()).chunk_size != chunk.chunk_size) {
      file = unfinished.insert_or_assign(key, files.size()).first;
      files.emplace_back();
    }
    files[file->second].push_back(id);
    if (chunk.length < chunk.chunk_size) unfinished.erase(file);
  }
  co_return files;
}

Adoption LostAndFound::Plan(ChunkId id, const RecordlessChunk& chunk, InodeId file, uint64_t index) const {
  record::Chunk record;
  record.set_inode(file.value);
  record.set_index(index);
  record.set_sealed(true);
  record.set_generation(chunk.generation.value);
  record.set_chunk_size(chunk.chunk_size);
  record.set_replication(t_.replication);
  const std::vector<Replica> whole = t_.adopter.AheadOf(id, nullptr);
  if (!whole.empty() &&
      (!chunk.coded || std::ranges::max(whole, {}, &Replica::version).version.value > chunk.coded->version())) {
    return PlanAdoption(&record, whole, t_.store.epoch().number);
  }
  Adoption plan;
  if (!chunk.coded) return plan;
  plan.possible = !whole.empty() || chunk.fragments.size() >= chunk.coded->coding().code().data();
  plan.version = Version(chunk.coded->version());
  record.set_minted(plan.version.value);
  record.set_current(plan.version.value);
  record.set_length(chunk.coded->length());
  record.set_digest(chunk.coded->digest());
  plan.record = std::move(record);
  return plan;
}

// A user may have made something of that name, in order to read what arrives there.
Result<Entry> LostAndFound::Directory(const Actor* actor) {
  constexpr uint32_t kPrivateMode = 0700;
  const Namespace::Superusers& superusers = t_.names.superusers();
  for (int attempt = 0;; ++attempt) {
    const std::string name = attempt == 0 ? "lost+found" : fmt::format("lost+found.{}", attempt);
    PICKET_ASSIGN(at, t_.names.Resolve(nullptr, kRootInode, Path::Join({name}), Purpose::kLive));
    if (const Entry* found = at.target_or_null()) {
      const record::Inode& inode = found->inode;
      if (found->is_directory() && inode.owner() == superusers.user && inode.mode() == kPrivateMode) return *found;
      continue;
    }
    const Namespace::Ownership as{
        .owner = superusers.user, .group = superusers.group, .mode = kPrivateMode, .kept_acl = proto::Acl()};
    return actor->Apply([&](Batch* batch) { return t_.names.MakeDirectory(batch, &at, /*parents=*/false, as); });
  }
}

Result<Entry> LostAndFound::NewFile(const Actor* actor, std::string name, uint64_t chunk_size) {
  PICKET_TRY(t_.store.CheckWritable());
  PICKET_ASSIGN(directory, Directory(actor));
  for (;; name += "+") {
    PICKET_ASSIGN(taken, t_.names.Lookup(directory.id, name));
    if (!taken) break;
  }
  return actor->Apply([&](Batch* batch) -> Result<Entry> {
    const Namespace::Ownership as{.owner = directory.inode.owner(), .group = directory.inode.group(), .mode = 0600};
    Entry file = t_.names.NewInode(batch, kFileInode, as);
    file.inode.set_replication(t_.replication);
    file.inode.set_chunk_size(chunk_size);
    t_.names.Link(batch, directory.id, name, &file);
    t_.names.Touch(batch, &directory);
    const std::vector<std::string> parents = {directory.inode.name()};
    NoteEventIn(batch, EventKind::kCreate, file, parents);
    return file;
  });
}

Status LostAndFound::CheckNotDeleted(InodeId file) const {
  PICKET_ASSIGN(entry, t_.names.Get(file));
  if (Namespace::IsLinked(entry.inode)) return {};
  return Fail(Code::kConflict, "the file was deleted while it was being made");
}

Task<Result<Path>> LostAndFound::MakeFile(const Actor* actor, std::vector<ChunkId> ids, const RecordlessChunks* chunks,
                                          StepPacer* pacer) {
  const RecordlessChunk& first = chunks->at(ids.front());
  // The rest of a file that the metadata know begins with that file's inode number.
  const std::string name = (first.inode ? ToString(first.inode) + "-" : "") + ToString(ids.front());
  PICKET_CO_ASSIGN(file, NewFile(actor, name, first.chunk_size));
  bool sealed = true;  // an open chunk begins a lease recovery, which must find the file complete
  for (uint64_t index = 0; index < ids.size(); ++index) {
    if (sealed) co_await pacer->Pace(ChunkAdopter::kItemsPerChunk);
    PICKET_CO_TRY(CheckNotDeleted(file.id));
    const RecordlessChunk& chunk = chunks->at(ids[index]);
    const Adoption plan = Plan(ids[index], chunk, file.id, index);
    if (!plan.possible)
      co_return Fail(Code::kUnavailable, "the replicas of chunk " + ToString(ids[index]) + " have changed");
    PICKET_CO_TRY(t_.adopter.Place(actor, ids[index], plan.record));
    sealed = sealed && plan.record.sealed();
    // If this fails, the chunk has a record now, and the next adoption tries again.
    if (chunk.coded) (void)co_await t_.fragments.Adopt(*chunk.coded, actor);
  }
  PICKET_CO_TRY(co_await t_.store.ReadBarrier());
  PICKET_CO_ASSIGN(directory, t_.names.ParentOf(file));
  co_return Path::Join({directory.inode.name(), file.inode.name()});
}

}  // namespace picket
