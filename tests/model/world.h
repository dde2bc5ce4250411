// The state of the chunk model: a master with its durable record, up to three chunkservers with a replica of each
// chunk, two writers, and a network that is the set of all messages ever sent: any of them may be delivered at any
// later time, any number of times, or never. That is loss, duplication, reordering and pauses in one rule; a crash
// between persisting and sending is a message that never arrives. There are no clocks: a grant or a recovery may
// begin at any moment, which is the strongest adversary that a lease could have.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/model/content.h"
#include "tests/model/rules.h"

namespace picket::model {

inline constexpr int kServers = 3;
inline constexpr int kChunks = 2;

// A set of servers, of operations, …
using Mask = uint8_t;
constexpr bool Has(Mask mask, int i) { return (mask >> i & 1) != 0; }
constexpr Mask Bit(int i) { return static_cast<Mask>(1 << i); }
constexpr uint64_t Count(Mask mask) { return static_cast<uint64_t>(std::popcount(mask)); }

// kDamaged has bad blocks, but its checksums describe all that it had. kInDoubt may have lost operations too.
enum class ReplicaState : uint8_t { kNone, kCreating, kOpen, kSealed, kRecovering, kTombstone, kDamaged, kInDoubt };

// What a replica knows as primary; volatile.
struct Lease {
  uint8_t version = 0;  // 0: not primary
  Mask members = 0;
  uint8_t generation = 0;
  std::array<uint8_t, kServers> incarnations{};
  std::array<Mask, Content::kMaxOperations> applied_at{};  // of each operation

  bool operator==(const Lease&) const = default;
};

struct Replica {
  // Durable, in the slot.
  uint8_t version = 0;
  uint8_t generation = 0;
  ReplicaState state = ReplicaState::kNone;
  uint8_t instance = 0;
  uint8_t sealed_generation = 0;  // of the seal that its content is of; 0: none
  uint8_t synced = 0;        // operations of `content` that a power cut leaves
  Content content;
  // Volatile.
  uint8_t known_acked = 0;    // operations
  uint8_t readable_from = 0;  // the version that its content is known to be of; 0: not known
  Lease lease;

  bool Held() const {
    return state == ReplicaState::kOpen || state == ReplicaState::kSealed || state == ReplicaState::kRecovering;
  }
  // New marks, by an order. Whoever was primary is none any more. A recovery remembers a seal, anything else ends it.
  void Raise(uint8_t to_version, uint8_t to_generation, ReplicaState to_state) {
    const bool of_seal = state == ReplicaState::kSealed || state == ReplicaState::kRecovering;
    if (to_state != ReplicaState::kRecovering || !of_seal) sealed_generation = 0;
    version = to_version;
    generation = to_generation;
    state = to_state;
    lease = {};
  }
};

struct Server {
  uint8_t epoch = 0;        // its mark
  uint8_t incarnation = 0;
  bool lost = false;        // its disk is gone for good

  bool operator==(const Server&) const = default;
};

struct ChunkRecord {
  uint8_t minted = 0;
  uint8_t current = 0;
  Mask members = 0;         // while unsealed
  std::array<uint8_t, kServers> incarnations{};
  bool sealed = false;
  Content content;          // of a sealed chunk
  uint8_t floor = 0;        // its length at the last committed seal: never less
};

enum class FileState : uint8_t { kFirstWriter, kRecovery, kClosed, kDeleted, kSecondWriter };

struct Record {
  std::array<ChunkRecord, kChunks> chunks;
  uint8_t chunk_count = 1;
  uint8_t generation = 0;
  FileState file = FileState::kFirstWriter;
  uint8_t epoch = 0;
  uint8_t revision = 0;
  uint8_t keep = Content::kMaxLength;  // operations that a truncation under way leaves in the last chunk
};

enum class Phase : uint8_t { kNone, kAsking, kSetting };

struct Answer {
  Content content;
  uint8_t version_before = 0;
  uint8_t incarnation = 0;
  uint8_t known_acked = 0;
  uint8_t sealed_generation = 0;
};

// A grant or a recovery of one chunk, in the master's memory.
struct Attempt {
  Phase phase = Phase::kNone;
  uint8_t to = 0;
  uint8_t from = 0;
  uint8_t generation = 0;
  bool reopens = false;  // the record was sealed when it began
  Mask asked = 0;
  Mask answered = 0;     // and takes part
  Mask done = 0;         // and was made equal, or sealed
  Content target;
  std::array<Answer, kServers> answers;
};

struct Master {
  Record record;  // durable
  std::array<Attempt, kChunks> grants;
  std::array<Attempt, kChunks> recoveries;
  Mask registered = 0;
  std::array<Mask, kChunks> delete_ordered{};
};

enum class Kind : uint8_t {
  kAdvance,
  kAdvanceAnswer,
  kCreate,          // a joiner, still to be filled
  kAdvanceSet,      // with content: made equal and raised in one step
  kReconcile,       // the same at the version that is then granted, without the rule reconcile_version
  kSetAnswer,
  kLease,
  kForward,
  kForwardAnswer,
  kBegin,
  kBeginAnswer,
  kFinish,
  kFinishAnswer,
  kSeal,
  kSealAnswer,
  kDelete,
  kCopy,
};

// Fields that a kind does not use are 0, so that equal messages are equal.
struct Message {
  Kind kind = Kind::kAdvance;
  uint8_t chunk = 0;
  uint8_t server = 0;  // to it, or from it
  uint8_t version = 0;
  uint8_t from = 0;
  uint8_t generation = 0;
  uint8_t epoch = 0;
  uint8_t incarnation = 0;
  std::array<uint8_t, kServers> incarnations{};
  Mask members = 0;
  uint8_t primary = 0;
  uint8_t operation = 0;
  uint8_t position = 0;  // of the operation; of SEAL: the length; of BEGIN: what a truncation leaves
  uint8_t known_acked = 0;
  uint8_t sealed_generation = 0;
  ReplicaState state = ReplicaState::kNone;  // of a copy
  uint8_t instance = 0;
  uint8_t losses = 0;    // of disks, when a delete was ordered
  Content content;

  bool operator==(const Message&) const = default;
  auto operator<=>(const Message&) const = default;
  std::string ToString() const;
};

// What has happened so far, against the bounds.
struct Used {
  uint8_t recoveries = 0, master_crashes = 0, power_cuts = 0, disk_losses = 0, clones = 0, deletes = 0, restores = 0;
  uint8_t takeovers = 0, joiners = 0, restarts = 0, truncations = 0, damages = 0;
  std::array<uint8_t, kChunks> seals{};
};

// What the clients know, and what the checks need to remember.
struct Truth {
  // Operations that must not be lost: acknowledged, or part of a committed seal, which readers see.
  std::array<Mask, kChunks> acked{};
  std::array<Mask, kChunks> cut{};  // by truncations
  std::array<uint8_t, kChunks> first_writer_version{};  // that it was granted last
  std::array<uint8_t, kChunks> highest_minted{};
  uint8_t second_generation = 0;  // of the second writer's session; 0: it has none
};

// A reader of the first chunk that has cached the master's answer.
struct CachedReader {
  uint8_t version = 0;  // 0: it has not asked yet
  Mask listed = 0;      // the replicas that it was sent to
  Mask acked = 0;       // the operations that were acknowledged when it asked
};

struct World {
  Master master;
  Master old_master;  // after a takeover: with what it knew then
  Record backup;
  bool has_backup = false;
  std::array<Server, kServers> servers;
  std::array<std::array<Replica, kServers>, kChunks> replicas;
  Truth truth;
  CachedReader reader;
  Used used;
  std::vector<Message> network;  // sorted

  void Send(const Message& message);
  bool HasOldMaster() const { return used.takeovers > 0; }
  // Started from older metadata, and noticed by every server's mark.
  bool Refused(const Rules& rules) const { return rules.history != 0 && used.restores > 0; }
  // Of everything: equal worlds have equal hashes.
  uint64_t Hash() const;
};

World InitialWorld(const Configuration& config);

// What the master counts as current: of a sealed chunk by version, length and digest, else by membership.
bool Counts(const Configuration& config, const World& world, const Record& record, int chunk, int server);
// Of a sealed chunk, raised by an attempt that is not committed: has its bytes.
bool IsBetween(const World& world, const Record& record, int chunk, int server);

// One line for a trace.
std::string Describe(const Configuration& config, const World& world);

}  // namespace picket::model
