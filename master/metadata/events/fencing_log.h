// The latest grants, takeovers and refusals of this master's term, in memory. Grants have a buffer of their own, so
// that ordinary writes do not displace the rarer events. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "common/env/env.h"

namespace picket {

// proto::FencingEvent describes the fields.
struct FencingEvent {
  enum class Kind : uint8_t { kGrant, kTakeover, kRefusal };
  enum class Subject : uint8_t { kGeneration, kVersion, kEpoch };

  Kind kind = Kind::kGrant;
  Subject subject = Subject::kGeneration;
  uint64_t token = 0;
  uint64_t mark = 0;
  ClientId holder = {};
  InodeId inode = {};
  ChunkId chunk = {};
  ServerId server = {};
  std::string detail = {};
  std::string user = {};
  std::string writer_id = {};
  uint32_t count = 1;
  uint64_t sequence = 0;  // set by the log
  int64_t time_ns = 0;    // the same
};

class FencingLog {
 public:
  static constexpr size_t kMaxGrants = 4096;
  static constexpr size_t kMaxIncidents = 4096;  // takeovers and refusals
  static constexpr size_t kMaxSearched = 256;    // of each buffer, for an earlier event of a holder
  static constexpr size_t kMaxExpected = 4096;   // refusals
  static constexpr Nanos kRepeatWindow = 10s;    // in which a guard's refusals of one user are one event

  explicit FencingLog(Env& env) : env_(env) {}

  // `age`: how long ago it happened. A refusal takes the user and writer id from an earlier event of its holder.
  void Add(FencingEvent event, Nanos age = Nanos(0));
  // A snapshot is about to outdate that version and all earlier ones. The holder only has to ask for the next, so the
  // refusal that tells it so is no event.
  void ExpectRefusal(ChunkId chunk, ClientId holder, uint64_t version);
  // Whether one of the latest takeovers withdrew that holder's right to the file.
  bool WasFenced(InodeId inode, ClientId holder) const;

  struct Query {
    uint64_t after = 0;
    size_t newest = 0;  // of each buffer; 0: all
    bool grants = true;
  };
  // In the order of their sequence numbers. Valid until the next Add.
  std::vector<const FencingEvent*> Find(const Query& query) const;
  // Whether events that the query asks for have been displaced.
  bool Missed(const Query& query) const;
  uint64_t last_sequence() const { return last_sequence_; }

  void CountDropped(uint64_t refusals) { dropped_ += refusals; }
  uint64_t dropped() const { return dropped_; }

 private:
  struct Ring {
    std::deque<FencingEvent> events;
    uint64_t displaced = 0;  // the sequence number of the latest event that had to go

    const FencingEvent* LatestOf(InodeId inode, ClientId holder, FencingEvent::Kind kind) const;
  };

  struct Expected {
    ChunkId chunk;
    ClientId holder;
    uint64_t version = 0;
  };

  bool IsRepeatedGuardRefusal(const FencingEvent& event) const;
  bool IsExpected(const FencingEvent& event) const;
  void NameRefusedMount(FencingEvent* refusal) const;

  Env& env_;
  Ring grants_;
  Ring incidents_;
  std::deque<Expected> expected_;
  uint64_t last_sequence_ = 0;
  uint64_t dropped_ = 0;
};

}  // namespace picket
