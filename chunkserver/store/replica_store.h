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
#include "chunkserver/store/master_ages.h"
#include "chunkserver/store/quarantines.h"
#include "chunkserver/store/replica_directory.h"
#include "chunkserver/store/whole_replica.h"
#include "proto/chunkserver_master.pb.h"

namespace picket::cs {

// An event of the protocol at this replica, with the marks of its slot.
void TraceReplica(Env* env, ServerId server, ProtocolEvent::Kind kind, const Replica& replica, uint64_t length,
                  uint64_t value = 0);

// A chunk's critical section, entered.
struct LockedReplica {
  ReplicaPtr replica;  // null: nothing is known of the chunk, not even a tombstone
  FifoLock::Ticket ticket;
  Marks marks;  // as they were when the lock was got; those of "none here"
  DiskQueue::Turn turn;

  // Releases the lock, and ends the turn once the page cache holds what the response will send from a file.
  Task<> UnlockAndLoad(const Payload* payload);
};

struct ByteRange {
  uint64_t offset = 0;
  uint64_t size = 0;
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
    std::vector<std::string> self_encrypting;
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
  // Nothing new goes to the disk from here on. What is left on it, tombstones too, must be lost one by one.
  void Leave(const DiskPtr& disk);
  // A tombstone in memory is left, which refuses late orders. REQUIRES: the lock; its disk has been left.
  Task<> Lose(ReplicaPtr replica, Retirement retirement);
  // The disk where a new replica may go, one with the space of a whole chunk beyond the reserve. kNoSpace,
  // also if it would exceed the capacity.
  Task<Result<DiskPtr>> RoomFor(uint64_t chunk_size);
  // As the master says at each registration.
  void RequireEncryption(bool required) { requires_encryption_ = required; }
  // Such a disk takes no new replica or archive (I1064). What it has is served and changed as before.
  bool LacksEncryption(const Disk& disk) const;
  Task<> Examine(DiskPtr disk) { return ExamineDisk(&env_, std::move(disk), options_.self_encrypting); }
  // ErrorDetail::kClusterFull if writing so many bytes into holes would leave less than half of the disk's reserve.
  Task<Status> CheckRoomInHoles(DiskPtr disk, uint64_t bytes);

  // Null when nothing is known of the chunk; a tombstone is a Replica.
  ReplicaPtr Find(ChunkId chunk) const { return replicas_.Find(chunk); }
  // The same with its lock held. The place in the queue is drawn when the task begins.
  Task<LockedReplica> Locked(ChunkId chunk);
  // For a creation: a place that may be empty. ForgetEmpty must follow.
  ReplicaPtr FindOrAdd(ChunkId chunk) { return replicas_.FindOrAdd(chunk); }
  void ForgetEmpty(const ReplicaPtr& replica);

  // These wait in a disk's queue (replica_turns.cc). REQUIRES: as DiskQueue::Enter.
  // Locked. A request that will only `read` cached bytes passes a full queue.
  Task<LockedReplica> LockedInTurn(ChunkId chunk, DiskUser user, std::optional<ByteRange> read = std::nullopt);
  // RoomFor, with a turn at that disk.
  Task<Result<DiskPtr>> RoomInTurn(uint64_t bytes, DiskUser user, uint32_t width, DiskQueue::Turn* turn);
  // For Delete or ForgetTombstone, and for Purge.
  Task<DiskQueue::Turn> TurnToRemove(ChunkId chunk, ProgressReport progress = {});
  Task<DiskQueue::Turn> TurnToPurge(std::string name);
  // Of all queues.
  void SetLimits(FairLimits limits);
  std::vector<UserUsage> Usage() const;

  // Opens the replica's files for use under its lock. NOT_FOUND without a replica.
  Task<Status> Use(ReplicaPtr replica);
  // Durable on return, on that disk; without one on the first. REQUIRES: the lock, and no replica or a tombstone.
  Task<Status> Create(ReplicaPtr replica, Slot slot, DiskPtr disk = nullptr);
  // A whole replica, sealed at once: durable on return if `sync`. One that fails, for space too, leaves nothing.
  // REQUIRES: the lock, and that nothing is known of the chunk, not even a tombstone.
  Task<Status> Put(ReplicaPtr replica, WholeReplica whole, DiskPtr chosen = nullptr);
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
  MasterAges& ages() { return ages_; }
  // Removes an entry for good, under its chunk's lock. Returns its bytes; kNotFound.
  Task<Result<uint64_t>> Purge(std::string name);

  // The replicas and tombstones among the next `limit` chunks after `*after`, in the order of ids. `*after` moves on,
  // and is 0 again at the end. Probe chunks are left out.
  std::vector<ListedReplica> Scan(ChunkId* after, size_t limit) const;
  // The same without the tombstones.
  std::vector<ListedReplica> List(ChunkId* after, size_t limit) const;
  static proto::ReplicaReport Report(const Slot& slot, uint64_t length, Incarnation own);
  static proto::ReplicaReport Report(const Replica& replica, Incarnation own) {
    return Report(replica.file->slot(), replica.file->length(), own);
  }
  // The chunks that have a Replica object now.
  size_t awake() const { return replicas_.awake(); }

  // As it is now. With more than kMaxCounted loaded replicas, which takes that many unsynced or busy ones, it may lack
  // the last change of each for a while.
  const Inventory& inventory() const;

  static constexpr size_t kMaxCounted = 1024;
  static constexpr size_t kWorthIndexing = 256;  // replicas that a start found and that the index lacks

 private:
  struct Found {
    ChunkId chunk;
    bool data = false;
    bool meta = false;
    bool redo = false;
    // From the put log or the index, in either form. Neither: its meta file has to be read.
    std::optional<ReplicaDirectory::Entry> resting;
    std::shared_ptr<ReplicaFile> file;

    Found Names() const { return {chunk, data, meta, redo}; }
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
  Task<> IndexFound(DiskPtr disk);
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
  // Before a replica is opened on that disk. If open ones have their share of descriptors, it syncs and closes one that
  // Touch must pass over: a writer need never sync.
  Task<> CloseUnsynced(DiskPtr disk);
  void Count(Replica* replica) const;

  static constexpr uint32_t kHeadChangeWidth = DiskQueue::kPlace / PutLog::kMaxChanges;
  static constexpr uint32_t kUnlinkWidth = DiskQueue::kPlace / 16;
  static constexpr size_t kScanWorkers = 16;
  static constexpr size_t kMaxPassedOver = 8;  // replicas that cannot be closed, in one search for those that can
  static constexpr Nanos kSpaceKnownFor = 100ms;
  static constexpr size_t kPlacedAtOnce = 8192;  // replicas, before other tasks get a turn
  static constexpr size_t kConfirmedAtOnce = 50;
  static constexpr Nanos kConfirmPause = 100ms;
  static constexpr Nanos kConfirmAgain = 1min;  // slots that could not be read
  static constexpr int kConfirmAttempts = 3;

  Env& env_;
  const Options options_;
  std::vector<DiskPtr> disks_;
  MasterAges ages_{env_};
  Quarantines quarantine_;
  mutable ReplicaDirectory replicas_;
  mutable std::list<Replica*> loaded_;  // least recently used or counted first
  mutable Inventory inventory_;
  FairLimits limits_ = BackgroundLimits();
  ServerState* state_ = nullptr;  // from Open on
  bool requires_encryption_ = false;
  std::function<void(const Replica&)> on_corrected_;
  std::map<std::string, std::weak_ptr<PutLog>> closed_logs_;  // of directories that have left; they may still be writing
};

}  // namespace picket::cs
