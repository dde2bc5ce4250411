// The chunk records: what the master durably knows of each chunk (records.proto Chunk), in three tables
// (keys.h): the records, the places in files (only while a chunk belongs to one), and the garbage (only
// while replicas wait to be deleted).
//
// 1. A chunk is open (members, no length), sealed (length and digest, no members) or garbage
//    (inode 0, neither members nor a place in a file). Garbage never becomes anything else.
// 2. `minted` never goes down and is never below `current`; an id is handed out once, because it bears
//    the number of an epoch that the activation made durable first.
// 3. What only snapshots show is a chunk of kKeptInode (snapshots.h), in every other respect like any.
// 4. A coded chunk is a shared chunk with a `coding`. Each of its fragments has a record, but no place in a file, and
//    becomes garbage only when the chunk is forgotten (I379).
// 5. The tables here stage rows in the caller's batch; nothing is durable before that batch is.
// Runs on the master's executor.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "master/metadata/namespace/content_tag.h"
#include "master/metadata/namespace/snapshots/snapshots.h"
#include "master/metadata/store/meta_store.h"
#include "proto/records.pb.h"

namespace picket {

struct ChunkRow {
  ChunkId id;
  record::Chunk record;
};

// The file's end and its stored bytes as a seal at `length` leaves them. `before`: the open chunk's record.
inline void NoteSealedLength(record::Inode* file, const record::Chunk& before, uint64_t length) {
  DropContentTag(file);
  file->set_stored_bytes(file->stored_bytes() - before.length() + length);
  file->set_length(std::max(file->length(), before.index() * file->chunk_size() + length));
}

// The record of one of the fragments in `chunk.coding()`.
record::Chunk FragmentRecord(ChunkId id, const record::Chunk& chunk, const proto::Coding::Fragment& fragment);

// ChunkCopier::MakeWritable.
using MakeWritableFn = std::function<Task<Status>(InodeId file, std::vector<ChunkRow> chunks, Mono deadline)>;

class ChunkTable {
 public:
  // Without snapshots: there are none.
  explicit ChunkTable(MetaStore& store, const Snapshots* snapshots = nullptr) : store_(store), snapshots_(snapshots) {}

  MetaStore& store() const { return store_; }
  // Snapshots::StepSize.
  size_t StepSize(size_t rows) const { return snapshots_ == nullptr ? rows : snapshots_->StepSize(rows); }

  // A chunk handle never used before: epoch << 32 | counter. REQUIRES: the store is active.
  ChunkId NewId();
  // Held while replicas are made of a chunk that has no record yet: nobody is told meanwhile that it is gone (F21).
  std::shared_ptr<void> BeginMaking(ChunkId id);
  bool IsBeingMade(ChunkId id) const;
  // Whether an epoch of this history may have handed that id out.
  bool MayBeOurs(ChunkId id) const;
  // The number that a next version of this chunk bears: max(minted + 1, epoch << 32 | 1). It may be used
  // only when a record with it as `minted` is durable.
  Version NextVersion(const record::Chunk& record) const;

  // nullopt: no such chunk, or its garbage is gone. kCorrupt / kIoError when the disk fails.
  Result<std::optional<record::Chunk>> Get(ChunkId id) const;
  // The chunk at a place of a file.
  Result<std::optional<ChunkRow>> At(InodeId inode, uint64_t index) const;
  // One more than the index of the last chunk below `end`; 0: there is none.
  Result<uint64_t> CountBelow(InodeId inode, uint64_t end) const;
  // The chunks of a file in the order of their index, from `first_index` on, at most `limit`.
  // In a snapshot (as_of) each as the one chunk of that file that it shows.
  Result<std::vector<ChunkRow>> OfFile(InodeId inode, uint64_t first_index, size_t limit, uint64_t as_of = kNow) const;
  // Every chunk with an id above `after` (garbage too), in the order of ids, at most `limit`.
  Result<std::vector<ChunkRow>> Scan(ChunkId after, size_t limit) const;
  // The garbage with an id above `after`, at most `limit`.
  Result<std::vector<ChunkRow>> Garbage(ChunkId after, size_t limit) const;
  // MetaStore::Preload for Get and for Scan.
  Task<> Preload(std::vector<ChunkId> ids) const;
  Task<> PreloadScan(ChunkId after, size_t limit) const;

  // The factor that a chunk from At or OfFile is to have in a file of that factor (snapshot_replication.h).
  Result<uint32_t> WantedReplication(const ChunkRow& chunk, uint32_t file_factor) const;

  // Of a chunk that is coded or that copies share (shared_chunks.h); 0 for any other.
  // At and OfFile give it as that file's.
  Result<uint64_t> References(ChunkId id) const;
  // Such chunks among the file's next kChunksSearchedAtOnce, from `first_index` on. `rest`: the index of the first
  // chunk that was not examined; 0 if all were.
  Result<std::vector<ChunkRow>> SharedOf(InodeId file, uint64_t first_index, uint64_t* rest) const;
  static constexpr size_t kChunksSearchedAtOnce = 1024;
  // COPY_FILE declines a source with more chunks.
  static constexpr size_t kMaxSharedChunks = 10'000;

  // To be asked in one go with what makes a sealed chunk changeable, or moves it to another file (snapshots.h).
  Status CheckOwn(ChunkId id, const record::Chunk& record) const;
  // kWaitingFor while a snapshot of the file is being taken.
  Status CheckNotHeld(InodeId file) const { return snapshots_ == nullptr ? Status() : snapshots_->CheckMayOpen(file); }
  // Both, for a writer that opens a sealed chunk again.
  Status CheckMayReopen(ChunkId id, const record::Chunk& record) const;

  // Sets the record of a chunk that belongs to a file, and its place in it.
  void Put(Batch* batch, ChunkId id, const record::Chunk& record) const;
  // Sets a fragment's record. FragmentRecord makes one.
  void PutFragment(Batch* batch, ChunkId id, const record::Chunk& record) const;
  // Sets the record of a chunk that has just been coded, and those of its fragments. `references` as References gives
  // them. REQUIRES: every fragment has its digest.
  void PutCoded(Batch* batch, ChunkId id, const record::Chunk& record, uint64_t references) const;
  // False: no chunk is coded, so nobody needs to look for one.
  Result<bool> HasEverCoded() const;
  // Gives a sealed chunk to another file, `base` places on.
  void Move(Batch* batch, ChunkId id, record::Chunk record, InodeId file, uint64_t base) const;
  // Takes the chunk out of its file: a garbage record is left, until no server has a replica; or, if a snapshot shows
  // the chunk, one in kKeptInode. Ends every
  // attempt on it (F8). `record` is the present one, or of a chunk that never got into a file.
  void TurnToGarbage(Batch* batch, ChunkId id, record::Chunk record) const;
  // A step of a long truncation. If many chunks lie at or beyond `first_gone`, it turns the last of them into garbage,
  // shortens `file` to match and returns true. The caller stores the inode.
  Result<bool> CutLastChunks(Batch* batch, InodeId id, record::Inode* file, uint64_t first_gone) const;
  // Turns the fragments that `chunk` lists into garbage. REQUIRES: no stored chunk will need them.
  void ReleaseFragments(Batch* batch, ChunkId id, const record::Chunk& chunk) const;
  // Forgets garbage for good, and turns its fragments into garbage. REQUIRES: no server reports a replica.
  void Forget(Batch* batch, ChunkId id) const;

 private:
  MetaStore& store_;
  const Snapshots* const snapshots_;
  uint32_t next_ = 0;
  std::map<ChunkId, std::weak_ptr<void>> making_;
};

}  // namespace picket
