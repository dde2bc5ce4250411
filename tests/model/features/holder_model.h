// What a job holds on a mount ends with its lock (I1006).
//
// One job works under a guard's lock, with a file lock and a write session. Its mount was either given the sequencer,
// or took the lock through flock(2). The job can pause anywhere, and never learns that it has lost the lock. A
// successor wants the guard's lock, a reader wants the file lock, and the master may fail over at any step. The model
// `locks` justifies that changes and sessions are fenced by their sequencer.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tests/model/features/small_model.h"
#include "tests/model/fields.h"

namespace picket::model {

struct HolderRules {
  int range_names_lock = 1;        // a file lock records its sequencer, and is freed when that has ended
  int range_lock_durable = 1;      // ... also after a fail-over
  int range_checked = 1;           // a file lock is refused under a lock that has ended, whatever the attachment
  int range_rechecked = 1;         // ... also if the request has waited for a reader
  int range_after_recovery = 1;    // it is freed only when the holder's sessions are recovered
  int successor_awaits_range = 1;  // the next holder waits until it is freed
  int process_keeps_lock = 1;      // a process that began under an earlier flock is not given a later one
};
inline constexpr Field<HolderRules> kHolderRules[] = {
    {"range_names_lock", &HolderRules::range_names_lock},
    {"range_lock_durable", &HolderRules::range_lock_durable},
    {"range_checked", &HolderRules::range_checked},
    {"range_rechecked", &HolderRules::range_rechecked},
    {"range_after_recovery", &HolderRules::range_after_recovery},
    {"successor_awaits_range", &HolderRules::successor_awaits_range},
    {"process_keeps_lock", &HolderRules::process_keeps_lock},
};

struct HolderState {
  enum class Lock : uint8_t { kJob, kFree, kSuccessor, kSameScheduler };
  enum class Range : uint8_t { kFree, kJob, kReader };
  enum class Session : uint8_t { kNone, kOpen, kRecovering };
  // The master's durable state.
  Lock lock = Lock::kJob;
  Range range = Range::kFree;
  bool range_named = false;  // it records the job's sequencer
  Session session = Session::kNone;
  // The master's memory.
  bool range_waits = false;  // a LOCK_RANGE of the job was admitted
  // The replicas.
  bool token_valid = false;

  uint64_t Hash() const { return HashBytes(*this); }
};

class HolderModel {
 public:
  using State = HolderState;
  using Step = NamedStep<HolderState>;

  explicit HolderModel(HolderRules rules) : rules_(rules) {}
  State Initial() const { return {}; }
  void Successors(const State& state, std::vector<Step>* out) const;
  std::string Check(const State&, const Step& step) const { return step.violation; }
  std::string CheckQuiet(const State& state) const;
  std::string Describe(const State& state) const;

 private:
  void JobSteps(const State& state, std::vector<Step>* out) const;
  void OthersSteps(const State& state, std::vector<Step>* out) const;
  void MasterSteps(const State& state, std::vector<Step>* out) const;

  const HolderRules rules_;
};

}  // namespace picket::model
