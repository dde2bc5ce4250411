// Where replicas of one data directory that were taken away wait before they go:
// DIR/quarantine/<chunk>.<instance>.{data,meta}. The
// meta file is a whole replica's, its slot saying when and why: restored, it can be served again. A replica of the
// put log waits there instead, as the data of a record whose slot is a tombstone.
//
// Nothing leaves by itself. What has waited for kept_for is offered to the master, and on a disk that lacks room as
// much more as it lacks, the oldest first. It goes when the master says that nobody will miss it (design §5, D16), or
// when an operator orders it. Runs on the chunkserver's executor. Whoever removes or restores an entry holds its
// chunk's lock.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "chunkserver/disk/dir_sync.h"
#include "chunkserver/replica/put_log.h"
#include "chunkserver/replica/quarantine_index.h"
#include "chunkserver/replica/replica_file.h"
#include "common/env/age_reading.h"

namespace picket::cs {

// At most the first `size` bytes.
Task<Result<Buffer>> ReadHead(Fs* fs, std::string path, size_t size);

struct Quarantined {
  std::string name;  // <chunk>.<instance>, 16 hex digits each
  ChunkId chunk;
  std::optional<Slot> slot;  // none: its meta file could not be kept, or cannot be read
  uint64_t bytes = 0;        // of the data file
};

struct QuarantineQuery {
  std::string after = {};         // only greater names
  std::set<ChunkId> chunks = {};  // only entries of these; empty: of all
  size_t limit = SIZE_MAX;
};

// An entry that could go.
struct Leaver {
  std::string name;
  ChunkId chunk;
  bool early = false;  // for room
};

class Quarantine {
 public:
  // `replica_names`: syncs of replicas_dir.
  Quarantine(Env& env, std::string replicas_dir, std::shared_ptr<DirSync> replica_names, std::shared_ptr<PutLog> puts,
             std::string dir, Nanos kept_for)
      : env_(env),
        replicas_dir_(std::move(replicas_dir)),
        replica_names_(std::move(replica_names)),
        puts_(std::move(puts)),
        dir_(std::move(dir)),
        names_(std::make_shared<DirSync>(env, dir_)),
        kept_for_(kept_for) {}

  // Copies the meta file of a replica that is about to be deleted, `slot` in place of its own; durable on return.
  Task<Status> SaveMeta(Slot slot);
  // Moves the data of a replica whose slot says TOMBSTONE; durable on return. A missing file is success. What
  // was never finished is removed instead.
  Task<Status> MoveData(Slot slot);

  // Makes an entry of the record, if its data is in quarantine.
  void AddPacked(const PackedPtr& packed);

  // The first names that match. Files that somebody else has put into a large quarantine are missing here and in Count
  // until the next Look.
  Task<Result<std::set<std::string>>> Names(QuarantineQuery query);
  // Fails only for a resource shortage.
  Task<Result<Quarantined>> Read(std::string name);
  // How many there are, without looking into them.
  Task<Result<uint64_t>> Count();
  // The slot, and what follows the slots in the meta file. kNotFound.
  struct Meta {
    Slot slot;
    std::string rest;
    PackedPtr packed;  // instead of both files
  };
  Task<Result<Meta>> ReadMeta(std::string name);
  // The data goes back to where replicas are; durable on return. kNotFound.
  Task<Status> TakeData(std::string name, ChunkId chunk);
  // What is left of the entry goes for good, durably. Returns the bytes; kNotFound.
  Task<Result<uint64_t>> Remove(std::string name);

  // Learns of entries that this process has not made. One that does not say since when it is here waits from now on.
  Task<Status> Look(AgeReading now);
  // At most `limit`, from where the last offer ended: what the master keeps holds up nothing behind it.
  std::vector<Leaver> Offer(AgeReading now, uint64_t lacking_bytes, size_t limit);
  // Of all entries that this process knows.
  uint64_t total_bytes() const { return with_files_.total_bytes() + puts_->quarantined().total_bytes(); }
  // Either of its files is there, or was when it was last seen.
  Task<bool> Has(std::string name);

  // False for anything else than a name of an entry: no path is ever made of it.
  static bool ParseName(std::string_view name, ChunkId* chunk);
  // Null unless the entry is a record of the put log.
  PackedPtr PackedOf(std::string_view name) const;

 private:
  static std::string NameOf(QuarantineId id) { return ToString(id.chunk) + "." + ToHex(id.instance.value); }
  static std::string NameOf(const Slot& slot) { return NameOf(QuarantineId{slot.chunk, slot.instance}); }
  // Zeros if it is no name of an entry.
  static QuarantineId IdOf(std::string_view name);
  std::string Stem(const Slot& slot) const { return dir_ + "/" + NameOf(slot); }
  // An unsealed replica may have the whole chunk reserved; what was never written is freed. Only space is at stake.
  Task<> GiveBackReserved(std::string path);
  Task<Result<uint64_t>> SizeOf(std::string path);
  bool Knows(QuarantineId id) const;
  // The directory is too large to be listed for each request, and with_files_ has its entries.
  bool AnswersFromMemory() const;
  // Adds the first query->limit names that match.
  template <class Item>
  Task<> AddNames(const QuarantineIndex<Item>* index, const QuarantineQuery* query, std::set<std::string>* names);
  // Of the entries that have files.
  Task<Result<std::set<std::string>>> FileNames(QuarantineQuery query);
  // As it was before the deletion, with its time and reason.
  Slot SlotOf(const Packed& packed) const;
  void Note(QuarantineId id, int64_t since_ns, uint64_t bytes);

  Env& env_;
  const std::string replicas_dir_;
  const std::shared_ptr<DirSync> replica_names_;
  const std::shared_ptr<PutLog> puts_;
  const std::string dir_;
  const std::shared_ptr<DirSync> names_;
  const Nanos kept_for_;
  QuarantineIndex<QuarantineEntry> with_files_;  // the put log lists the others; no entry is in both
  QuarantineAge offered_;                        // the last one
  bool looked_ = false;                          // a Look has ended
};

}  // namespace picket::cs
