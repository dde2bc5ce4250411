// The seam between the product and the world (design §8). One Env per event loop in production,
// one per node incarnation in the simulator. Product code reads time and randomness only through
// it, suspends only through OneShot and what is built on it, and starts tasks only through Spawn.
//
// Everything runs on the executor, one thread; no member is thread-safe except where it says so.
// Teardown (orderly in production, a crash in the simulator) never resumes suspended tasks: it
// destroys their frames, then the objects they used. So a task may use the object that spawned it
// without keeping it alive, and destructors must not assume that Env still does anything: every
// operation on a dead Env is a silent no-op.
//
// A step that needs the disk in the middle of a LevelDB read is parked (cache_misses.h). Another thread makes the read,
// and the executor meanwhile runs only vital tasks. To all other code the step stays atomic (I721).
#pragma once

#include <cstdint>
#include <exception>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "common/env/buffer.h"
#include "common/env/fs.h"
#include "common/env/net.h"
#include "common/env/task.h"

namespace picket {

enum class LogLevel : uint8_t { kDebug, kInfo, kWarning, kError };

// A step of the protocol, told to whoever watches: nobody in production, checkers and the trace
// hash in the simulator. Fields that do not apply are 0.
struct ProtocolEvent {
  enum class Kind : uint8_t {
    kEpochActivated,     // value = epoch number
    kVersionMinted,      // master, before use
    kVersionCommitted,   // master: `current` moved; value = number of members
    kLeaseGranted,       // master: server = primary
    kGenerationMinted,   // master; value = inode
    kMarkRaised,         // chunkserver: durable mark on a replica; value = its length
    kReplicaCreated,     // chunkserver, durable
    kReplicaDeleted,     // chunkserver: moved to quarantine
    kMutationApplied,    // chunkserver: value = serial, length = the end of the bytes
    kReplicaTruncated,   // chunkserver, by a master's order: length = new length
    kReplicaSealed,      // chunkserver: length, value = digest
    kMutationRefused,    // chunkserver: value = Code
    kAcknowledged,       // client library: length bytes of the chunk are acknowledged
    kChunkSealed,        // master: committed seal; length, value = digest
    kOverwriteApplied,   // chunkserver: value = serial, length = the end of the replaced bytes
    kChunkTruncated,     // master: acknowledged bytes are taken away on purpose; length = what is left
    kRecoveryBegun,      // master: a fresh generation fences the writer; value = inode
    kRecordAcknowledged, // client library: length = offset of the frame in the chunk, value = sequence
    kFragmentCommitted,  // master: `chunk` is a fragment; length = its index, value = the ID of its chunk
    kChunkCoded,         // master: committed, after the events of its fragments; length, value = k << 32 | m
  };
  Kind kind;
  ServerId server;
  ChunkId chunk;
  Version version;
  Generation generation;
  uint64_t length = 0;
  uint64_t value = 0;
};

using TimerId = uint64_t;

class CallObserver;  // common/rpc/call_observer.h
class Congestion;    // common/rpc/congestion.h
class KnownMasters;  // common/rpc/known_masters.h

// Base of every suspended waiter; linked in its Env so that teardown can destroy the frame.
class WaiterHook {
 public:
  virtual void Abandon() = 0;

 protected:
  ~WaiterHook() = default;

 private:
  friend class Env;
  WaiterHook* prev_ = nullptr;
  WaiterHook* next_ = nullptr;
};

// Responses that may not leave yet. Whoever owns this calls each of them when they may, and destroys it.
using HeldResponses = std::vector<Fn>;

// A request that pays for the executor's time. The tasks that start or wait while it runs are its own as long as it lives.
class WorkOwner : public std::enable_shared_from_this<WorkOwner> {
 public:
  // Resumes one of those tasks, inside this call.
  virtual void Resume(Suspended task) = 0;
  virtual Task<> AwaitTurn() = 0;

  // The request's response waits for each of these that still exists.
  std::vector<std::weak_ptr<HeldResponses>> holds;

 protected:
  ~WorkOwner() = default;
};

class Env {
 public:
  virtual ~Env() = default;

  // Runs `fn` on the executor, never inside this call.
  virtual void Post(Fn fn) = 0;
  // The same, after the input that has arrived by now has been handed to its readers.
  virtual void PostAfterInput(Fn fn) { At(Now(), std::move(fn)); }
  virtual Mono Now() = 0;
  // Nanoseconds since the Unix epoch: for display, file times and logs; may jump. Never for leases.
  virtual int64_t WallNanos() = 0;
  virtual uint64_t Random() = 0;
  // Bytes fit for keys and nonces. (The simulator's are seeded like all else.)
  virtual std::string RandomBytes(size_t n) = 0;
  // Runs `fn` once on the executor, never before `when` on this node's clock.
  virtual TimerId At(Mono when, Fn fn) = 0;
  virtual void Cancel(TimerId id) noexcept = 0;  // destroys fn; unknown or fired ids are ignored
  // Runs `fn` where blocking is allowed (production: a worker thread; the simulator: inline, then the
  // simulated I/O time passes) and resumes when it is done. Only for LevelDB; files have File.
  virtual Task<> Offload(Fn fn) = 0;
  // The same for work that only reads, such as a look-up in LevelDB or hashing. It waits neither for Offload nor for a
  // few others of its kind.
  virtual Task<> OffloadRead(Fn fn) { return Offload(std::move(fn)); }
  // Runs `fn`, a pure function of memory that it owns, and resumes when it is done. Production: on an I/O thread. The
  // simulator: inline, and then a seeded time passes. `fn` may outlive the caller, and be destroyed on any thread.
  // Computed (compute.h) is the usual way to call it.
  virtual Task<> Compute(Fn fn);
  // Whether work on so many bytes should leave the executor now.
  virtual bool WorthAThread(size_t /*bytes*/) { return false; }
  // How many threads there are for such work; 0: the executor does it all.
  virtual size_t io_threads() const { return 0; }
  // An uninitialised buffer, from a pool where that pays.
  virtual Buffer Allocate(size_t size) = 0;
  virtual Net& net() = 0;
  virtual Fs& fs() = 0;
  virtual void Log(LogLevel level, std::string_view message) = 0;
  virtual bool LogEnabled(LogLevel level) = 0;
  virtual void Trace(const ProtocolEvent&) {}
  // A bug of ours: an exception left a task, or a promise of the product is broken. Ends the process
  // (production) or fails the run (simulator) after logging `what`. Returns only in the simulator.
  virtual void Fatal(std::string what) = 0;
  // The simulator turns rare paths on by name, seeded per site; production never does.
  virtual bool Buggify(std::string_view /*site*/) { return false; }
  // A rare path was taken. The simulator counts them, so that a campaign knows what it never reached.
  virtual void Reached(std::string_view /*mark*/) {}

  // Told about every outgoing RPC; null by default. It must outlive the teardown.
  CallObserver* call_observer() const { return call_observer_; }
  void set_call_observer(CallObserver* observer) { call_observer_ = observer; }
  // What the connections of this process have learned about the network; null until first used.
  std::shared_ptr<Congestion>& congestion() { return congestion_; }
  // The list of masters that all MasterChannels share; null unless the program keeps one.
  std::shared_ptr<KnownMasters>& known_masters() { return known_masters_; }

  // Starts a task. An exception that leaves it is Fatal.
  void Spawn(Task<> task);
  // Spawn, but production runs the task inside this call until it first waits.
  virtual void SpawnNow(Task<> task) { Spawn(std::move(task)); }
  // A duration of 0 ends a step of long work, and includes AwaitTurn.
  Task<> Sleep(Nanos duration);

  // A vital task also runs while a step is parked, and so do its ScopedTimers and the tasks that it spawns. It must not
  // touch the metadata, or anything else that such a step may have left half changed.
  void SpawnVital(Task<> task);
  // The calling task is vital between these two. The second waits for a parked step. REQUIRES: it was not vital before.
  void BeginVital() { vital_ = true; }
  Task<> EndVital();
  // Lets a vital task call ordinary code: at once, or after the parked step.
  void CallOrdinary(Fn fn);
  virtual bool parked() const { return false; }
  // In a task of a WorkOwner: waits while other users' work is due first. Without contention it does not suspend.
  Task<> AwaitTurn();
  WorkOwner* work_owner() const { return work_owner_; }
  // Sets the owner of what runs now, which may be null, and returns the previous one.
  WorkOwner* ExchangeWorkOwner(WorkOwner* owner) { return std::exchange(work_owner_, owner); }

  // Destroys every suspended task of this Env.
  void AbandonAll();
  // How many tasks are suspended in a OneShot now.
  size_t WaiterCount() const;

 protected:
  Suspended AsSpawned(Task<> task);

 private:
  template <class T>
  friend class OneShot;
  friend class ScopedTimer;
  // Post and At, for what also runs while a step is parked.
  virtual void PostVital(Fn fn) { Post(std::move(fn)); }
  virtual TimerId AtVital(Mono when, Fn fn) { return At(when, std::move(fn)); }
  void Resume(Suspended&& task, bool vital, std::weak_ptr<WorkOwner>&& owner) {
    if (vital) return ResumeVital(std::move(task));
    owner.expired() ? Post(std::move(task)) : ResumeFor(std::move(owner), std::move(task));
  }
  void ResumeVital(Suspended task);
  std::weak_ptr<WorkOwner> CurrentOwner() const {
    return work_owner_ != nullptr && !parked() ? work_owner_->weak_from_this() : std::weak_ptr<WorkOwner>();
  }
  void ResumeFor(std::weak_ptr<WorkOwner>&& owner, Suspended&& task);
  void Link(WaiterHook* w);
  void Unlink(WaiterHook* w);
  bool vital_ = false;  // of the task that is running
  WaiterHook* waiters_ = nullptr;
  WorkOwner* work_owner_ = nullptr;
  CallObserver* call_observer_ = nullptr;
  std::shared_ptr<Congestion> congestion_;
  std::shared_ptr<KnownMasters> known_masters_;
};

// A timer that is cancelled at the end of its scope.
class ScopedTimer {
 public:
  ScopedTimer(Env& env, Nanos after, Fn fn)
      : env_(env),
        id_(env.vital_ ? env.AtVital(env.Now() + after, std::move(fn)) : env.At(env.Now() + after, std::move(fn))) {}
  ~ScopedTimer() { env_.Cancel(id_); }
  ScopedTimer(const ScopedTimer&) = delete;

 private:
  Env& env_;
  const TimerId id_;
};

}  // namespace picket
