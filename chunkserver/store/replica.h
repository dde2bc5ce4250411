// A replica that is in use. Runs on the chunkserver's executor.
#pragma once

#include <algorithm>
#include <list>
#include <memory>
#include <optional>

#include "chunkserver/replica/replica_file.h"
#include "chunkserver/store/disk.h"
#include "chunkserver/store/inventory.h"

namespace picket::cs {

// How a packet comes to the other members: each passes it on to the next, or the primary sends it to all.
enum class Route : uint8_t { kChain, kStar };

// One chunk's place on this server: its lock, its files, and what this boot knows about its version.
// Everything but `chunk` and `lock()` is read and changed with the lock held. ReplicaDirectory must keep each field.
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
  static constexpr Nanos kRereadAfter = 1min;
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
  friend class ReplicaDirectory;
  FifoLock lock_;
  std::optional<std::list<Replica*>::iterator> place_;  // among the loaded
  Inventory::Share share_;
};

using ReplicaPtr = std::shared_ptr<Replica>;

}  // namespace picket::cs
