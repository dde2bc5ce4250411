// Every replica of the server's data directories, by chunk.
//
//   DIR/replicas/<chunk>.data, .meta    DIR/puts/ (put_log.h)    DIR/quarantine/    DIR/aside/
//
// 1. Only Create makes a replica, only Delete takes one away, and a tombstone stays (F21).
// 2. Start-up reads slots only, or copies of them in an index, and of unsealed replicas what is not yet durable. What is not a
//    replica of this cluster is named in the log and moved to DIR/aside, never removed; only empty
//    leftovers of an interrupted creation are.
// 3. At most kMaxLoaded idle replicas keep their files open.
// 4. A chunk has one place on the server. When two directories have files of it, what has the higher instance
//    counts: a disk that was away brings nothing back over what was made since.
// 5. No heartbeat and no request walks all replicas. Lengths and marks change only while a replica is loaded: so the
//    inventory is told of those when it is asked, and of any other when it comes, is closed or goes.
// Runs on the chunkserver's executor.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "chunkserver/disk/server_state.h"
#include "chunkserver/replica/replica_file.h"
#include "chunkserver/store/inventory.h"
#include "chunkserver/store/quarantines.h"
#include "chunkserver/store/whole_replica.h"
#include "proto/chunkserver_master.pb.h"

namespace picket::cs {

// How a packet comes to the other members: each passes it on to the next, or the primary sends it to all.
enum class Route : uint8_t { kChain, kStar };

// One chunk's place on this server: its lock, its files, and what this boot knows about its version.
// Everything but `chunk` and `lock()` is read and changed with the lock held.
class Replica {
 public:
  Replica(Env& env, ChunkId id) : chunk(id), lock_(env) {}

  const ChunkId chunk;
  // The chunk's critical section, FIFO: packets are judged and applied in the order of arrival.
  FifoLock& lock() { return lock_; }
  // Somebody is in the critical section, or waits for it.
  bool busy() const { return lock_.waiting() > 0; }
  // Its marks come from an index. The store reads its own before it uses or changes the replica.
  bool unconfirmed() const { return file && file->unconfirmed(); }
  Marks marks() const {
    if (file) return file->marks();
    Marks none;
    none.chunk = chunk;
    return none;
  }

  // Null: there is no replica, not even a tombstone. Shared: a sync may outlast the lock.
  std::shared_ptr<ReplicaFile> file;
  // Where it is.
  DiskPtr disk;

  // Of the marked version, in this boot; forgotten when the mark is raised.
  uint64_t last_serial = 0;
  std::weak_ptr<const Route> route;  // held by the packets that are under way from here
  // The version under which it could not apply a packet: other members may have it, so nothing takes that one's place,
  // and no seal makes it seem complete.
  Version out_of_step;
  // Every byte was received, or compared with its checksum, in this boot.
  bool verified = false;
  Mono reread_at = Mono::min();     // see VerifyAgain
  std::optional<Mono> answered_at;  // just before the first answer for this version left (F19)
  // What the writer is known to have been acknowledged (F16). Kept over versions: it never shrinks.
  uint64_t known_acked = 0;
  // The version under which the content was last committed, as far as is known here: from it up to the mark
  // readers are served. None: it is not known what was acknowledged, until somebody acts under the mark.
  std::optional<Version> readable_from;

  // The slot bears new marks, by an order. `readable`: what is known to be acknowledged is all here still.
  void MarkRaised(bool readable) {
    last_serial = 0;
    answered_at.reset();
    known_acked = std::min(known_acked, file->length());
    if (!readable) Forget();
  }
  // Somebody acts under the mark: the master has committed it.
  void Committed() { readable_from = file->slot().version; }
  // A restart, or an order that made it whole: of unsealed bytes nothing is known to be acknowledged.
  void Forget() {
    readable_from.reset();
    if (file->slot().state == ReplicaState::kSealed) readable_from = file->slot().version;
  }

 private:
  friend class ReplicaStore;
  FifoLock lock_;
  std::optional<std::list<Replica*>::iterator> place_;  // among the loaded
  Inventory::Share share_;
};

using ReplicaPtr = std::shared_ptr<Replica>;

// An event of the protocol at this replica, with the marks of its slot.
void TraceReplica(Env* env, ServerId server, ProtocolEvent::Kind kind, const Replica& replica, uint64_t length,
                  uint64_t value = 0);

// A chunk's critical section, entered.
struct LockedReplica {
  ReplicaPtr replica;  // null: nothing is known of the chunk, not even a tombstone
  FifoLock::Ticket ticket;
  Marks marks;  // as they were when the lock was got; those of "none here"
};

class ReplicaStore {
 public:
  struct Options {
    std::string dir;  // the first one
    std::string cluster;
    uint64_t reserve_bytes = 0;  // of each disk, that no new replica takes
    uint64_t capacity_bytes = 0;  // for replicas and the quarantine on all disks together; 0: no limit
    Nanos quarantined_for = 24h;
    size_t max_loaded = 400;
    PutLogLimits puts;
  };
  ReplicaStore(Env& env, Options options);

  static std::string ReplicasDir(const std::string& dir) { return dir + "/replicas"; }
  static std::string QuarantineDir(const std::string& dir) { return dir + "/quarantine"; }
  static std::string PutsDir(const std::string& dir) { return dir + "/puts"; }
  static std::string AsideDir(const std::string& dir) { return dir + "/aside"; }
  // Makes the directories; their names are durable once the caller has synced `dir`.
  static Task<Status> Init(Env* env, std::string dir);

  // Reads the first directory. Tells `state` the highest revision seen in a slot (F12).
  // kUnavailable when the process is short of descriptors or memory: no replica is left out for that.
  Task<Status> Open(ServerState* state);

  // Runs after Open until it is done or `*stopped`. Adds to the indexes what they lack, and slowly reads the slots that
  // the start took from them, to find damage.
  Task<> CheckIndexes(const bool* stopped);
  // `tell` is called for each replica that turns out to differ from the index.
  void OnCorrected(std::function<void(const Replica&)> tell) { on_corrected_ = std::move(tell); }

  // The directories that serve.
  const std::vector<DiskPtr>& disks() const { return disks_; }
  // Another directory, read as the first. `serving`: the others are in use already. Then no replica that is served
  // makes way, and nobody vouches for an unsealed one that comes: it was away. Returns what came then.
  Task<Result<std::vector<ChunkId>>> AddDisk(std::string dir, ServerState* state, bool serving);
  // Nothing new goes to the disk from here on. Returns what is left on it, tombstones too, to be lost one by one.
  std::vector<ReplicaPtr> Leave(const DiskPtr& disk);
  // A tombstone in memory is left, which refuses late orders. REQUIRES: the lock; its disk has been left.
  Task<> Lose(ReplicaPtr replica, Retirement retirement);
  // The disk where a new replica may go, one with the space of a whole chunk beyond the reserve. kNoSpace,
  // also if it would exceed the capacity.
  Task<Result<DiskPtr>> RoomFor(uint64_t chunk_size);

  // Null when nothing is known of the chunk; a tombstone is a Replica.
  ReplicaPtr Find(ChunkId chunk) const;
  // The same with its lock held. The place in the queue is drawn when the task begins.
  Task<LockedReplica> Locked(ChunkId chunk);
  // For a creation: a place that may be empty. ForgetEmpty must follow.
  ReplicaPtr FindOrAdd(ChunkId chunk);
  void ForgetEmpty(const ReplicaPtr& replica);

  // Opens the replica's files for use under its lock. NOT_FOUND without a replica.
  Task<Status> Use(ReplicaPtr replica);
  // Durable on return, on that disk; without one on the first. REQUIRES: the lock, and no replica or a tombstone.
  Task<Status> Create(ReplicaPtr replica, Slot slot, DiskPtr disk = nullptr);
  // A whole replica, sealed at once: durable on return if `sync`. One that fails, for space too, leaves nothing.
  // REQUIRES: the lock, and that nothing is known of the chunk, not even a tombstone.
  Task<Status> Put(ReplicaPtr replica, WholeReplica whole);
  // Seals a finished copy, durably if `sync`; a small one moves into the put log. REQUIRES: the lock, and Use.
  Task<Status> SealCopy(ReplicaPtr replica, Generation generation, bool sync);
  // ReplicaFile::ClearCorrupt, after which the replica serves again. REQUIRES: the lock, and a replica.
  Task<Status> ClearCorrupt(ReplicaPtr replica);
  // ReplicaFile::Revive. REQUIRES: the same.
  Task<Status> Revive(ReplicaPtr replica, Marking marking);
  // Leaves a durable tombstone and moves the bytes to quarantine; of one that was never finished they go for
  // good. REQUIRES: the lock.
  Task<Status> Delete(ReplicaPtr replica, Retirement retirement);
  // Takes a tombstone away, durably: from then on nothing is known of the chunk. REQUIRES: the lock.
  Task<Status> ForgetTombstone(ReplicaPtr replica);

  // Brings the entry back under a new instance, durably: old content and marks, unclean unless it is sealed.
  // A crash on the way leaves it in quarantine, or here. REQUIRES: the lock, no replica or a tombstone that
  // the marks are not below (FenceRestore).
  Task<Status> Restore(ReplicaPtr replica, std::string name, Quarantine::Meta meta, InstanceId instance);
  Quarantines& quarantine() { return quarantine_; }
  // Removes an entry for good, under its chunk's lock. Returns its bytes; kNotFound.
  Task<Result<uint64_t>> Purge(std::string name);

  // The tombstones among the next `limit` chunks after `after`, in the order of ids; `after` moves on, and
  // begins anew at the end.
  std::vector<ReplicaPtr> Tombstones(ChunkId* after, size_t limit) const;
  // In the order of chunk ids, without tombstones, beginning after `after`; at most `limit`.
  std::vector<ReplicaPtr> List(ChunkId after, size_t limit) const;
  proto::ReplicaReport Report(const Replica& replica, Incarnation own) const;

  // As it is now; of the cost of the loaded replicas.
  const Inventory& inventory() const;

  static constexpr size_t kWorthIndexing = 256;  // replicas that a start found and that the index lacks

 private:
  struct Found {
    ChunkId chunk;
    bool data = false;
    bool meta = false;
    bool redo = false;
    std::shared_ptr<ReplicaFile> file;  // from the put log or the index; null: its meta file has to be read
  };
  // A directory that is being read.
  struct Reading {
    DiskPtr disk;
    ServerState* state;
    bool serving;
    std::vector<Found> found;        // by chunk
    size_t next = 0;                 // the first of them that no worker has taken
    bool removed_strays = false;
    std::vector<ChunkId> came;       // if `serving`
    Status shortage;                 // of resources; it ends the reading
  };
  using ReadingPtr = std::shared_ptr<Reading>;
  Task<Status> ReadDisk(ReadingPtr reading);
  Task<Status> ReadNames(ReadingPtr reading);
  // Finds the replicas that the disk's log has and that have no files, or less.
  Task<Status> Replay(ReadingPtr reading);
  // The record that holds the chunk's marks; null if its files do.
  Task<PackedPtr> Resolve(ReadingPtr reading, Found* found, std::vector<PackedPtr>* records);
  Task<bool> WinsOverFiles(ReadingPtr reading, Found found, PackedPtr packed);
  // Something newer holds the chunk's marks: the record's data goes to quarantine.
  Task<> Displace(DiskPtr disk, PackedPtr packed);
  std::shared_ptr<ReplicaFile> FileOf(const DiskPtr& disk, PackedPtr packed, bool durable = true);
  Task<Status> UseIndex(ReadingPtr reading);
  Task<> IndexFound();
  void GiveUpUnreadable(const Replica& replica, const Error& cause);
  // Replaces marks from an index with the replica's own. REQUIRES: the lock.
  Task<Status> Confirm(ReplicaPtr replica);
  // The same for marks that the caller has judged already: kUnavailable if they were wrong.
  Task<Status> Trust(ReplicaPtr replica);
  Task<> LoadOne(ReadingPtr reading, Found found);
  // The slot of a chunk whose meta file begins with `head`. Without one, its files are set aside or removed.
  Task<std::optional<Slot>> JudgeFiles(ReadingPtr reading, Found found, Buffer head);
  Task<> Place(ReadingPtr reading, Found found, Slot slot);
  // ReplicaFile::Recover. A replica that cannot be read or written now is out of service until the next start. A
  // resource shortage is waited out if `wait`, and returned otherwise.
  Task<Status> Recover(ReplicaPtr replica, bool wait);
  // False at once unless the error is a resource shortage.
  Task<bool> WaitOutShortage(Error error);
  Task<> SetAside(DiskPtr disk, std::string name, std::string why, Incarnation boot);
  static Task<bool> Worker(ReplicaStore* self, ReadingPtr reading);
  // What another directory has of a chunk, and does not count.
  Task<> Supersede(DiskPtr disk, std::shared_ptr<ReplicaFile> file, Incarnation boot);
  Task<Status> RestorePacked(ReplicaPtr replica, DiskPtr disk, Quarantine::Meta meta, InstanceId instance);
  // A new replica is there.
  void Made(Replica* replica, std::shared_ptr<ReplicaFile> file, DiskPtr disk);
  Task<Status> PutInLog(ReplicaPtr replica, WholeReplica whole, DiskPtr disk);
  void Touch(Replica* replica);
  void Count(Replica* replica) const;
  ReplicaPtr Add(ChunkId chunk);

  static constexpr size_t kScanWorkers = 16;
  static constexpr size_t kMaxPassedOver = 8;  // replicas that cannot be closed, in one search for those that can
  static constexpr Nanos kSpaceKnownFor = 100ms;
  static constexpr size_t kPlacedAtOnce = 16384;  // replicas, before other tasks get a turn
  static constexpr size_t kConfirmedAtOnce = 50;
  static constexpr Nanos kConfirmPause = 100ms;
  static constexpr Nanos kConfirmAgain = 1min;  // slots that could not be read
  static constexpr int kConfirmAttempts = 3;

  Env& env_;
  const Options options_;
  std::vector<DiskPtr> disks_;
  Quarantines quarantine_;
  std::map<ChunkId, ReplicaPtr> replicas_;
  std::list<Replica*> loaded_;  // least recently used first
  mutable Inventory inventory_;
  ServerState* state_ = nullptr;  // from Open on
  std::function<void(const Replica&)> on_corrected_;
  std::map<std::string, std::weak_ptr<PutLog>> closed_logs_;  // of directories that have left; they may still be writing
};

}  // namespace picket::cs
