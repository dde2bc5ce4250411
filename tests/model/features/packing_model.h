// One small replica in the put log (docs/formats/chunkserver.md), one disk operation at a time. Its marks are raised,
// it is reopened, deleted and forgotten, while its segment is indexed and compacted. The process is killed or the power
// fails at any step, any number of times.
//
// Checked at every start:
//   I126  it finds no lower mark than was acknowledged or found before, and no tombstone whose removal succeeded
//   I209  an index entry that is not marked as outdated equals its record
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/model/features/small_model.h"
#include "tests/model/fields.h"

namespace picket::model {

// One bound, and the rules, which have the names of their mutation points.
struct PackingRules {
  int failures = 2;  // of writes and syncs

  int put_change_sync = 1;         // a changed head is synced before the answer
  int segment_index_outdated = 1;  // its index entry is marked as outdated first
  int segment_index_sync = 1;      // ... durably
  int compact_index = 1;           // compaction removes the index first
  int compact_sync = 1;            // it syncs the copy before it hides the original
  int compact_mark_sync = 1;       // it syncs the end mark
  int compact_hides = 1;           // no record changes while an end mark is missing
  int put_own = 1;                 // a replica's own files are synced before its record is released
  int put_released = 1;            // the record is released before the files change
  int put_outranked = 1;           // their first change skips the sequence number of a failed change of the record
  int put_strays = 1;              // files of a failed attempt go before the record changes
  int put_forget = 1;              // a tombstone stays while a record that could not be released is on the disk
  int put_replay_sync = 1;         // a start writes again what it finds
  int put_replay_mark = 1;         // ... end marks too
  int put_duplicate = 1;           // it releases all but one copy of a record
  int put_newer = 1;               // files with a higher sequence number win
  int put_replay_strays = 1;       // files that lose are removed
};
inline constexpr Field<PackingRules> kPackingBounds[] = {{"failures", &PackingRules::failures}};
inline constexpr Field<PackingRules> kPackingRules[] = {
    {"put_change_sync", &PackingRules::put_change_sync},
    {"segment_index_outdated", &PackingRules::segment_index_outdated},
    {"segment_index_sync", &PackingRules::segment_index_sync},
    {"compact_index", &PackingRules::compact_index},
    {"compact_sync", &PackingRules::compact_sync},
    {"compact_mark_sync", &PackingRules::compact_mark_sync},
    {"compact_hides", &PackingRules::compact_hides},
    {"put_own", &PackingRules::put_own},
    {"put_released", &PackingRules::put_released},
    {"put_outranked", &PackingRules::put_outranked},
    {"put_strays", &PackingRules::put_strays},
    {"put_forget", &PackingRules::put_forget},
    {"put_replay_sync", &PackingRules::put_replay_sync},
    {"put_replay_mark", &PackingRules::put_replay_mark},
    {"put_duplicate", &PackingRules::put_duplicate},
    {"put_newer", &PackingRules::put_newer},
    {"put_replay_strays", &PackingRules::put_replay_strays},
};

struct PackingState {
  static constexpr uint8_t kSegments = 3;
  static constexpr uint8_t kFiles = kSegments;  // as a place of the replica
  static constexpr uint8_t kNowhere = kSegments + 1;
  // kNothing to kForgotten are the life of the replica, in order. kReleased is a head without marks.
  enum Mark : uint8_t { kNothing, kSealed, kRaised, kReopened, kTombstone, kForgotten, kReleased, kOutdated };
  // What follows in the operation that has the log's turn.
  enum class Next : uint8_t {
    kIdle,
    kSyncEntry,
    kDropIndex,
    kWriteHead,
    kSyncHead,
    kWriteEntry,
    kSyncCopy,
    kSyncEndMark,
    kSyncFiles,
  };

  struct Head {
    Mark mark = kNothing;
    uint8_t sequence = 0;

    bool has_marks() const { return mark != kNothing && mark <= kTombstone; }
    bool operator==(const Head&) const = default;
  };
  // A failed sync leaves `cached` as it is but clean, so it may never reach the disk, or may have already.
  struct Sector {
    Head cached;
    Head stored;
    bool dirty = false;

    void Write(Head head) { *this = {head, stored, true}; }
    void Sync() { *this = {cached, dirty ? cached : stored, false}; }
    bool operator==(const Sector&) const = default;
  };
  // It holds at most one record of the chunk. An end mark over that record makes it free again.
  struct Segment {
    Sector head;
    Sector entry;
    // In memory.
    Head known;
    bool cut = false;  // it needs an end mark
    bool draining = false;
    bool stale = false;

    bool operator==(const Segment&) const = default;
  };

  std::array<Segment, kSegments> segments;
  Sector files;
  // In memory.
  uint8_t place = 0;
  bool strays = false;
  bool starting = false;
  Next next = Next::kIdle;
  uint8_t subject = 0;  // the segment of that operation
  uint8_t target = 0;   // of a copy
  Head change;
  // For the checks.
  Mark promised = kSealed;
  bool forgetting = false;
  uint8_t failures = 0;

  uint64_t Hash() const { return HashBytes(*this); }
};

class PackingModel {
 public:
  using State = PackingState;
  using Step = NamedStep<PackingState>;

  explicit PackingModel(PackingRules rules) : rules_(rules) {}
  State Initial() const;
  void Successors(const State& state, std::vector<Step>* out) const;
  std::string Check(const State&, const Step& step) const { return step.violation; }
  std::string CheckQuiet(const State&) const { return {}; }
  std::string Describe(const State& state) const;

 private:
  bool MayFail(const State& state) const { return state.failures < rules_.failures; }
  bool MayChange(const State& state) const;
  State BeginChange(State state, uint8_t segment, State::Head head) const;
  void Release(const State& state, uint8_t segment, std::vector<Step>* out) const;
  void Serve(const State& state, std::vector<Step>* out) const;
  void Tidy(const State& state, uint8_t segment, std::vector<Step>* out) const;
  void Continue(const State& state, std::vector<Step>* out) const;
  void Fail(const State& state, std::vector<Step>* out) const;
  void Restart(const State& state, bool power_cut, std::vector<Step>* out) const;
  Step Resolve(Step step, uint8_t winner) const;

  const PackingRules rules_;
};

}  // namespace picket::model
