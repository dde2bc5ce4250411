// What the writes of one session will cost under its file's quotas, and whether a further one fits (I940).
//
// The master counts only sealed chunks towards a quota. So the account keeps a *debt* for each chunk whose writes may
// not be sealed yet: the bytes that the quota will be charged for its growth, and for the copy that a snapshot retains.
// A write fits if it needs no more than the quota's free bytes (its *room*), less the debts of all sessions of this
// mount. Chunk sizes that the master has not reported are estimated so that the debt is never too low. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "common/base/error.h"
#include "proto/client_master.pb.h"

namespace picket::mount {

// One quota, as the mount's sessions share it.
struct QuotaRoom {
  bool size = false;  // it is the size of a volume, which counts one replica and no snapshot
  size_t accounts = 0;
  uint64_t free_bytes = 0;  // as the master last reported, less the debts that it has counted since
  uint64_t debt_bytes = 0;
  uint64_t answered_revision = 0;
  uint64_t paid_revision = 0;  // a response from before it lacks some of those debts
  std::optional<Error> refusal;
};
using QuotaRooms = std::map<std::pair<uint64_t, bool>, std::shared_ptr<QuotaRoom>>;  // by directory and `size`

class RoomAccount {
 public:
  static constexpr size_t kMaxAskedChunks = 256;
  struct Range {
    uint64_t begin = 0;
    uint64_t end = 0;
  };

  // `rooms` must outlive the account.
  RoomAccount(QuotaRooms& rooms, const proto::FileStatus& file, const proto::Room& room, uint64_t revision);
  RoomAccount(const RoomAccount&) = delete;

  bool Fits(Range write) const { return !unknown_ && Exceeded(write) == nullptr; }
  // The quota that has no room for the write, or null.
  const QuotaRoom* Exceeded(Range write) const;
  // Whether the cost of the write is based on sizes from the master, and not on estimates.
  bool Knows(Range write) const;
  void Charge(Range write);
  void Cut(uint64_t length);

  // Forgets the chunks that the master has counted by `revision`: those for whose bytes `is_unsealed` is false.
  void Settle(const std::function<bool(Range)>& is_unsealed, uint64_t revision);
  // The session has ended.
  void Close(uint64_t revision);

  // The chunks to ask about, those of `write` first.
  std::vector<uint64_t> Question(Range write);
  void Learn(const proto::Room& room, const std::vector<uint64_t>& indexes, uint64_t revision);

  // The size of a volume is its only limit.
  bool HasOnlySize() const { return !unknown_ && quotas_.size() == 1 && quotas_.begin()->second->size; }
  bool OwesTo(const QuotaRoom& quota) const;
  // What it owes to the size of a volume; 0 outside one.
  uint64_t SizeDebt() const;
  uint64_t dense_length() const { return dense_length_; }
  // Whether asking the master might lower the debt.
  bool HasEstimates() const;
  // Whether the last response is from before that revision. If the writer has sealed a chunk since then and has written
  // to it again, both the master and this account count it.
  bool IsOlderThan(uint64_t revision) const { return answered_revision_ < revision; }

 private:
  struct Chunk {
    uint64_t stored = 0;
    uint64_t copy_bytes = 0;
    uint64_t end = 0;  // of this session's writes; 0: there are none
    bool estimated = false;
  };

  struct Debt {
    uint64_t bytes = 0;
    uint64_t size = 0;

    uint64_t To(const QuotaRoom& quota) const { return quota.size ? size : bytes; }
    Debt operator+(Debt other) const { return {bytes + other.bytes, size + other.size}; }
    Debt operator-(Debt other) const { return {bytes - other.bytes, size - other.size}; }
  };

  Chunk ChunkAt(uint64_t index) const;
  Debt DebtOf(const Chunk& chunk) const;
  Debt CostOf(Range write) const;
  // The chunk as it is after the write.
  Chunk Written(uint64_t index, Range write) const;
  uint64_t FirstOf(Range write) const { return write.begin / chunk_size_; }
  uint64_t EndOf(Range write) const { return (write.end + chunk_size_ - 1) / chunk_size_; }
  // Recomputes the debt. If it has fallen, the master has counted the difference at `revision`, so the room shrinks.
  void Recount(uint64_t revision);
  void Join(const proto::Room& room, uint64_t revision);
  void Leave();

  QuotaRooms& rooms_;
  const uint64_t chunk_size_;
  uint64_t length_;
  uint64_t dense_length_;  // the file has no hole below it
  uint32_t replication_ = 1;
  bool snapshots_ = false;
  bool unknown_ = false;
  uint64_t answered_revision_ = 0;
  Debt debt_;
  std::map<uint64_t, Chunk> chunks_;  // by index
  QuotaRooms quotas_;
};

}  // namespace picket::mount
