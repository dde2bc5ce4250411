#include "master/operations/disaster/adopt_chunks.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "master/metadata/namespace/content_tag.h"
#include "master/metadata/store/keys.h"
#include "master/operations/disaster/lost_rights.h"
#include "master/writing/leases/attempt.h"
#include "proto/archive.pb.h"

namespace picket {

std::vector<Replica> ChunkAdopter::AheadOf(ChunkId chunk, const record::Chunk* record) const {
  std::vector<Replica> replicas = t_.locations.Of(chunk);
  std::erase_if(replicas,
                [&](const Replica& replica) { return t_.view.Judge(chunk, record, replica) != Worth::kAhead; });
  return replicas;
}

Result<std::vector<proto::AdoptResponse::Item>> ChunkAdopter::Describe(ChunkId chunk, const record::Chunk* record,
                                                                       const std::vector<Replica>& replicas) const {
  std::string path;
  if (record != nullptr && record->inode() != 0) {
    PICKET_ASSIGN(found, t_.names.PathOf(InodeId(record->inode())));
    if (const std::optional<Path>& named = found) path = named->ToString();
  }
  std::vector<proto::AdoptResponse::Item> items;
  for (const Replica& replica : replicas) {
    proto::AdoptResponse::Item& item = items.emplace_back();
    item.set_chunk(chunk.value);
    item.set_path(path);
    item.set_server(replica.server.value);
    item.set_version(replica.version.value);
    item.set_minted(record == nullptr ? 0 : record->minted());
    item.set_length(replica.length);
    item.set_state(replica.state);
  }
  return items;
}

std::optional<record::Chunk> ChunkAdopter::IfShorter(ChunkId chunk, record::Chunk planned) const {
  if (planned.inode() == kKeptInode.value) return std::nullopt;
  const ChunkRow place =
      t_.chunks.At(InodeId(planned.inode()), planned.index()).value_or(std::nullopt).value_or(ChunkRow());
  if (place.id != chunk || planned.length() >= place.record.length()) return std::nullopt;
  return planned;
}

Task<Status> ChunkAdopter::ShortenTail(const Actor* actor, std::function<std::optional<record::Chunk>()> last) {
  while (const std::optional<record::Chunk> end = last()) {
    PICKET_CO_TRY(t_.store.CheckWritable());
    PICKET_CO_ASSIGN(file, t_.names.Get(InodeId(end->inode())));
    const auto cut = actor->Apply([&](Batch* batch) {
      auto any = t_.chunks.CutLastChunks(batch, file.id, &file.inode, end->index() + 1);
      if (any && *any) t_.names.PutInode(batch, &file);
      return any;
    });
    if (!cut) co_return Fail(cut.error());
    if (!*cut) break;
    PICKET_CO_TRY(co_await t_.store.ReadBarrier());
  }
  co_return Status();
}

Task<Result<bool>> ChunkAdopter::Adopt(ChunkId chunk, const Actor* actor, proto::AdoptResponse* response) {
  const auto last = [this, chunk]() -> std::optional<record::Chunk> {
    const std::optional<record::Chunk> stored = t_.chunks.Get(chunk).value_or(std::nullopt);
    if (!stored) return std::nullopt;
    const std::vector<Replica> ahead = AheadOf(chunk, &*stored);
    if (ahead.empty()) return std::nullopt;
    Adoption plan = PlanAdoption(&*stored, ahead, t_.store.epoch().number);
    return plan.possible ? IfShorter(chunk, std::move(plan.record)) : std::nullopt;
  };
  if (actor != nullptr) PICKET_CO_TRY(co_await ShortenTail(actor, last));
  co_return AdoptNow(chunk, actor, response);
}

Result<bool> ChunkAdopter::AdoptNow(ChunkId chunk, const Actor* actor, proto::AdoptResponse* response) {
  PICKET_ASSIGN(stored, t_.chunks.Get(chunk));
  const record::Chunk* record = stored ? &*stored : nullptr;
  const std::vector<Replica> ahead = AheadOf(chunk, record);
  if (ahead.empty()) return false;
  PICKET_ASSIGN(items, Describe(chunk, record, ahead));
  const Adoption plan = PlanAdoption(record, ahead, t_.store.epoch().number);
  for (size_t i = 0; i < ahead.size(); ++i) {
    std::string action = plan.why;
    if (plan.Takes(ahead[i])) {
      action = (plan.record.sealed() ? "adopt at " : "adopt for lease recovery at ") + plan.version.ToString();
      if (stored && plan.record.length() < stored->length()) action += "; the file was truncated in this chunk";
    } else if (plan.possible) {
      action = "not adopted: older than the newest; it can be discarded";
    }
    items[i].set_action(std::move(action));
    *response->add_replicas() = std::move(items[i]);
  }
  if (!plan.possible || actor == nullptr) return plan.possible;
  TraceChunk(env_, ProtocolEvent::Kind::kVersionCommitted, chunk, plan.record);
  const auto mode = [&] { return t_.names.Get(InodeId(plan.record.inode())).value_or(Entry()).inode.mode(); };
  const uint32_t old_mode = mode();
  PICKET_TRY(Place(actor, chunk, plan.record));
  if (mode() != old_mode) {
    *response->mutable_replicas()->rbegin()->mutable_action() += "; the file's " + NarrowedModeText(mode(), old_mode);
  }
  return true;
}

Result<bool> ChunkAdopter::EndBefore(const ChunkRow& deleted, const ChunkRow& previous, const Actor* actor) {
  PICKET_ASSIGN(references, t_.chunks.References(deleted.id));
  PICKET_ASSIGN(file, t_.names.Get(InodeId(deleted.record.inode())));
  const auto is_newer = [&file](const Replica& replica) { return replica.generation.value > file.inode.generation(); };
  // A shared or coded chunk is also deleted when it is written to.
  if (references != 0 || !previous.record.sealed() || t_.sessions.Find(file.id) ||
      std::ranges::none_of(t_.locations.Of(previous.id), is_newer) || PICKET_MUTANT(adopt_ends_cut_file)) {
    return false;
  }
  if (actor == nullptr) return true;
  PICKET_TRY(t_.store.CheckWritable());
  return actor->Apply([&](Batch* batch) -> Result<bool> {
    PICKET_TRY(CutAfter(batch, previous.record, &file));
    t_.names.PutInode(batch, &file);
    return true;
  });
}

Status ChunkAdopter::Place(const Actor* actor, ChunkId chunk, const record::Chunk& record) {
  PICKET_TRY(t_.store.CheckWritable());
  PICKET_TRY(actor->Apply([&](Batch* batch) { return PlaceIn(batch, chunk, record); }));
  t_.locations.attention().Add(chunk);
  return {};
}

Status ChunkAdopter::PlaceIn(Batch* batch, ChunkId chunk, const record::Chunk& record) {
  if (record.inode() != kKeptInode.value) {
    PICKET_ASSIGN(file, t_.names.Get(InodeId(record.inode())));
    PICKET_ASSIGN(place, t_.chunks.At(file.id, record.index()));
    ChunkRow before = place.value_or(ChunkRow());
    before.record.set_index(record.index());
    const bool same_content =
        record.sealed() && record.length() == before.record.length() && record.digest() == before.record.digest();
    if (before.id == chunk && before.record.sealed() && !same_content) {
      PICKET_TRY(KeepForSnapshots(batch, before.record));
    }
    if (before.id && !same_content) PICKET_TRY(NoteNewerContent(batch, &file));
    if (before.id && before.id != chunk) t_.chunks.TurnToGarbage(batch, before.id, before.record);
    NoteSealedLength(&file.inode, before.record, record.length());
    file.inode.set_chunk_count(std::max(file.inode.chunk_count(), record.index() + 1));
    if (record.length() < before.record.length()) PICKET_TRY(CutAfter(batch, record, &file));
    if (!record.sealed()) Reopen(batch, chunk, &file);
    t_.names.PutInode(batch, &file);
  }
  t_.chunks.Put(batch, chunk, record);
  t_.leases.Void(chunk);
  PICKET_LOG(env_, kWarning, "chunk {}: version {}, which the restored metadata lacks, is adopted", ToString(chunk),
             Version(record.current()).ToString());
  return {};
}

Result<bool> ChunkAdopter::HasAllMetadata() const {
  PICKET_ASSIGN(row, t_.store.GetAs<proto::RestoreReport>(keys::Counter(keys::kRestore)));
  const proto::RestoreReport restore = row.value_or(proto::RestoreReport());
  PICKET_ASSIGN(has_lost, MayHaveLostChanges(t_.store, restore));
  return restore.phase() == proto::RestoreReport::FENCED && !has_lost;
}

Status ChunkAdopter::NoteNewerContent(Batch* batch, Entry* file) {
  // Or programs that compare times and ETags would take it for the content of the backup.
  if (!PICKET_MUTANT(adopt_sets_mtime)) {
    DropContentTag(&file->inode);
    SetMtime(env_.WallNanos(), &file->inode);
  }
  PICKET_ASSIGN(complete, HasAllMetadata());
  if (complete) return {};
  PICKET_ASSIGN(path, t_.names.PathOf(file->id));
  const std::string name = path ? path->Quoted() : "File " + ToString(file->id);
  const uint32_t mode = file->inode.mode();
  PICKET_ASSIGN(narrowed, LeaveToOwner(t_.names, batch, file));
  std::string note = name + " has newer content.";
  const bool is_noted = std::ranges::any_of(notes_, [&](const std::string& other) { return other.starts_with(note); });
  if (narrowed) {
    note += " Its " + NarrowedModeText(file->inode.mode(), mode) + ".";
    PICKET_LOG(env_, kWarning, "{}", note);
  }
  if (!is_noted && notes_.size() < kMaxNotes) notes_.push_back(std::move(note));
  return {};
}

Status ChunkAdopter::KeepForSnapshots(Batch* batch, const record::Chunk& before) {
  PICKET_ASSIGN(shown, t_.names.snapshots().ShowsNow(keys::FileChunk(InodeId(before.inode()), before.index())));
  if (!shown || PICKET_MUTANT(adopt_spares_snapshots)) return {};
  const ChunkId id = t_.chunks.NewId();
  record::Chunk kept = before;
  kept.set_inode(kKeptInode.value);
  kept.set_index(id.value);
  kept.set_current(t_.chunks.NextVersion(record::Chunk()).value);
  kept.set_minted(kept.current());
  t_.names.snapshots().ShowCopy(batch, before, id);
  t_.chunks.Put(batch, id, kept);
  TraceChunk(env_, ProtocolEvent::Kind::kVersionMinted, id, kept);
  return {};
}

Status ChunkAdopter::CutAfter(Batch* batch, const record::Chunk& last, Entry* file) {
  PICKET_ASSIGN(later, t_.chunks.OfFile(file->id, last.index() + 1, SIZE_MAX));
  for (const ChunkRow& chunk : later) {
    file->inode.set_stored_bytes(file->inode.stored_bytes() - chunk.record.length());
    t_.chunks.TurnToGarbage(batch, chunk.id, chunk.record);
  }
  DropContentTag(&file->inode);
  file->inode.set_length((last.index() * file->inode.chunk_size()) + last.length());
  file->inode.set_chunk_count(last.index() + 1);
  return {};
}

void ChunkAdopter::Reopen(Batch* batch, ChunkId chunk, Entry* file) {
  const auto session = t_.sessions.Find(file->id);
  if (session && session->HasOpen(chunk)) return;
  if (!session) {
    SessionTable::Spec spec;
    spec.inode = file->id;
    spec.holder = kRecoveryHolder;
    spec.chunk_count = file->inode.chunk_count();
    t_.sessions.Open(batch, spec);
  }
  t_.sessions.AddOpenChunk(batch, file->id, chunk);
  const auto recovering = t_.sessions.BeginRecovery(batch, file->id, "an open chunk was adopted after a restore");
  file->inode.set_generation(recovering.generation.value);
}

Status ChunkAdopter::Release(const Actor* actor, ChunkId chunk, record::Chunk record) {
  return actor->Apply([&](Batch* batch) -> Status {
    t_.chunks.ReleaseFragments(batch, chunk, record);
    record.clear_coding();
    record.set_inode(0);
    PICKET_ASSIGN(known, t_.chunks.Get(chunk));
    if (!known) t_.chunks.TurnToGarbage(batch, chunk, std::move(record));
    return {};
  });
}

}  // namespace picket
