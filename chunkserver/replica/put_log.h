// The log of one data directory for small replicas that come whole: DIR/puts/<random>, files of records (put_record.h).
//
// A small file of its own costs the disk a wait for its bytes, one for its marks and one for its name. Here all replicas
// that arrive while the disk is busy are one write and one sync; readers get their bytes from the log. They get files of
// their own when many are due at once, and the whole file system is synced in the place of each of them.
//
// 1. A replica's record is durable before Add returns for one that is to be synced. A failed sync is never retried: the
//    log takes nothing more.
// 2. A file of the log goes after every replica in it has durable files of its own, or is no more. Until then a start
//    goes on serving from it what has no files, or none that say something newer (ReplicaStore::Replay).
// 3. Whoever changes a replica makes its files durable first (ReplicaFile::Own), and whoever removes the last trace of a
//    chunk has the log forget it: no record brings back what was deleted. Only on a full disk is a record itself changed,
//    into a tombstone.
// 4. At most kMaxFull full files wait; beyond that the log takes nothing, and replicas get files at once.
// Runs on the chunkserver's executor.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "chunkserver/replica/put_record.h"
#include "chunkserver/replica/replica_file.h"
#include "common/env/volume.h"

namespace picket::cs {

// A file of the log.
struct PutSegment {
  std::string path;
  uint64_t log = 0;
  std::shared_ptr<File> file;
  uint64_t end = 0;
  uint64_t filled = 0;
  uint64_t durable = 0;
  std::map<ChunkId, std::weak_ptr<ReplicaFile>> replicas;  // null: its record counts for nothing
  bool kept = false;  // for the next start, which may be able to read all of it
};

// A record that an earlier process wrote.
struct PutLeft {
  std::shared_ptr<PutSegment> segment;
  PutScan::Found found;
};

class PutLog : public std::enable_shared_from_this<PutLog> {
 public:
  PutLog(Env& env, std::string dir) : env_(env), dir_(std::move(dir)), turns_(env), emptying_(env) {}
  PutLog(const PutLog&) = delete;

  bool Takes(uint64_t size) const {
    return !failed_ && !closed_ && size > 0 && size <= kMaxPutData && full_.size() < kMaxFull;
  }
  // A new replica, sealed, with these bytes: `crc` is theirs. kNoSpace: nothing has changed.
  Task<Status> Add(std::shared_ptr<ReplicaFile> replica, Buffer data, uint32_t crc, bool sync);

  // The record bears this slot from now on: durable on return, and without new space.
  Task<Status> Entomb(Logged record, Slot tombstone);

  // On return no start finds a record of the chunk here.
  Task<Status> Forget(ChunkId chunk);

  // For a start, before the first Add: the files that an earlier process left. They are emptied as any others, from
  // Resume on: by then each record that counts has its replica.
  Task<Result<std::vector<std::string>>> List();
  // Every record in one of them, durable. Fails only for a resource shortage.
  Task<Result<std::vector<PutLeft>>> TakeOver(std::string name);
  void Serve(const PutLeft& left, const std::shared_ptr<ReplicaFile>& replica);
  // Whether it counts cannot be found out now: its file stays for the next start.
  void Keep(const PutLeft& left) { left.segment->kept = kept_ = true; }
  void Resume();

  // The directory is served no more.
  void Close() { closed_ = true; }

  uint64_t bytes() const;
  // That its replicas will need for files of their own.
  uint64_t owed_bytes() const;
  uint64_t owed_inodes() const { return 2 * replicas(); }

  static constexpr uint64_t kMaxFile = 64 << 20;
  static constexpr size_t kMaxFull = 3;
  static constexpr size_t kMaxGroup = 1 << 20;
  static constexpr uint64_t kFillAhead = 1 << 20;  // zeros: a sync of bytes within the file has no new length to write
  static constexpr Nanos kKeptFor = 5min;          // a file of the log, from its first record on
  static constexpr Nanos kSpread = 20s;            // making the files of one log file, when there is no hurry
  static constexpr size_t kFew = 16;               // replicas that are synced one by one

 private:
  using Segment = PutSegment;
  using SegmentPtr = std::shared_ptr<Segment>;
  struct Entry {
    std::shared_ptr<ReplicaFile> replica;
    Buffer data;
    uint32_t crc = 0;
    bool sync = false;
    bool done = false;
    Status result;
  };
  using EntryPtr = std::shared_ptr<Entry>;

  // REQUIRES: a turn.
  Task<> WriteGroup();
  Task<Status> Write(const std::vector<EntryPtr>& group);
  void GiveUp(const Error& cause);
  Task<Status> MakeRoom(uint64_t size);
  Task<Status> Begin();
  // Before the first file that it has to vouch for.
  Task<Status> OpenVolumeOnce();
  void Roll();
  // All of it; `segment->kept` when some of it is zeros here.
  Task<Result<Buffer>> ReadLeft(SegmentPtr segment);

  static Task<> RollInTime(std::shared_ptr<PutLog> self, std::weak_ptr<Segment> segment);
  static Task<> EmptyAll(std::shared_ptr<PutLog> self);
  // REQUIRES: the lock emptying_, and a full file.
  Task<Status> EmptyOldest();
  // Durable on return. kUnavailable: for all but some that cannot be read now.
  Task<Status> MakeFiles(SegmentPtr segment);
  bool Has(ChunkId chunk) const;
  size_t replicas() const;

  Env& env_;
  const std::string dir_;
  FifoLock turns_;
  std::deque<EntryPtr> waiting_;
  SegmentPtr current_;
  std::deque<SegmentPtr> full_;  // oldest first
  FifoLock emptying_;
  std::unique_ptr<Volume> volume_;
  size_t hurried_ = 0;    // so many wait for a file to go
  bool running_ = false;  // EmptyAll
  bool failed_ = false;   // nothing more is written
  bool stuck_ = false;    // what was made of full files may be lost: they stay for the next start
  bool kept_ = false;     // so does one that may have a record of any chunk
  bool closed_ = false;
};

}  // namespace picket::cs
