// Reads every replica of this server again once in a period, at a bounded rate: rot is found, and repaired by the
// master, while there are good replicas to repair it from (design §5).
//
// 1. A replica is read in steps, each inside the chunk's critical section: what is being written, sealed, filled or
//    cut is never called bad (HDFS-2525, HDFS-5809). No step holds a writer up for more than kStep.
// 2. What is bad becomes CORRUPT, loudly, and serves only a salvage. The master copies a good replica, here in its
//    place when no other server is fit, and orders this one deleted only when enough others count. Its bytes stay in
//    quarantine. While it is here, each pass reads it again, and clears the mark if it is whole.
//    One that the disk cannot read is bad only when it stays so for minutes; meanwhile no other is judged.
// 3. A finding is healed when the replica here is good again, or when the master had it deleted.
// 4. A pass spreads over most of the period. A restart goes on with it where it was, but for the last minute.
// Runs on the chunkserver's executor.
#pragma once

#include <string>

#include "chunkserver/maintenance/scrub_log.h"
#include "chunkserver/store/change_log.h"
#include "chunkserver/store/replica_store.h"
#include "common/env/step_pacer.h"
#include "common/env/sync.h"

namespace picket::cs {

class Scrubber {
 public:
  struct Options {
    Nanos period = 24h * 14;        // 0: nothing is read, unless it is asked for
    uint64_t bytes_per_second = 0;  // at most; 0: no limit
  };
  Scrubber(Env& env, ReplicaStore& store, ChangeLog& changes, Options options)
      : env_(env), store_(store), changes_(changes), options_(std::move(options)), wake_(env) {}

  // Until Stop.
  Task<> Run();
  void Stop() {
    stopped_ = true;
    wake_.NotifyAll();
  }
  // Reads everything from now on, at the full rate. Nothing when that is under way.
  void Now();
  proto::ScrubStatus Describe() const;
  // For each replica that has changed. One that a reader finds corrupt may be repaired long before the next Look.
  void Notice(ChunkId chunk);
  const ScrubLog& log() const { return log_; }

  static constexpr uint64_t kStep = 1 << 20;
  static constexpr Nanos kLookEvery = 1min;   // at all replicas, and saves
  static constexpr Nanos kHealEvery = 5s;     // at what is not healed
  static constexpr int kReadAttempts = 3;     // of what cannot be read, with a pause between them
  static constexpr Nanos kReadAgain = 1min;
  static constexpr size_t kPage = 10000;      // replicas looked at without a pause
  static constexpr size_t kStepsAtOnce = 32;  // likewise; a step over cached bytes does not suspend

 private:
  // On the first disk that serves.
  std::string File() const;
  Task<> Load();
  Task<> Save();
  // What is left to read, and what others have found corrupt.
  Task<> Look();
  void CheckHealed();
  // Begins the next pass if it is time.
  void BeginIfDue();
  // When the next step may run; max: not before something changes.
  Mono DueAt() const;
  uint64_t Rate() const;
  Task<> Step();
  // Whether to wait and try the same once more.
  bool ReadAgain();
  // False when the replica is bad, and says why.
  Task<bool> ReadOn(const LockedReplica& locked, std::string* why);
  // Reads a replica that is marked corrupt, all at once: nobody writes it.
  Task<> Recheck(ReplicaPtr replica);
  // Counts against the replica's disk.
  void Found(ChunkId chunk, const std::string& why);
  std::string State() const;

  Env& env_;
  ReplicaStore& store_;
  ChangeLog& changes_;
  const Options options_;
  Signal wake_;
  ScrubLog log_;
  bool stopped_ = false;
  bool dirty_ = false;     // log_ has changed since it was saved
  bool complained_ = false;
  int unreadable_ = 0;     // times running
  uint64_t left_ = 0;      // bytes of this pass, about
  uint64_t replicas_ = 0;  // here, at the last look
  Mono last_step_ = Mono::min();
  uint64_t last_bytes_ = 0;
  StepPacer pacer_{env_, kPage};  // since the last pause
};

}  // namespace picket::cs
