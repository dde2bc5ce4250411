// Snapshots under a writer (I123, I125, I255, I256): one chunk with two replicas, one writer, and a master that may
// fail over at any step. A packet is one byte, so a seal can fall anywhere, also inside a record. Packets and seals
// that were sent can arrive at any later time. A grant is one step, which the model `chunk` justifies.
//
// The hold on the tree is left out. It only ensures progress, and a file can escape it by a rename.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/model/features/small_model.h"
#include "tests/model/fields.h"

namespace picket::model {

struct SuspensionRules {
  int snapshot_suspends = 1;  // a snapshot waits until the chunk is sealed, or empty and fenced
  int suspend_private = 1;    // the version that the master took is given to no writer
  int suspend_newest = 1;     // what the master learned counts only while that version is the newest
  int suspend_durable = 1;    // the list of suspended chunks survives a fail-over
  int suspend_resumes = 1;    // a grant reopens a suspended chunk
  int suspend_retry = 1;      // the writer's outdated seal is refused with an error that it retries
  int resume_copies = 1;      // the snapshot gets a copy before the chunk is reopened
  int empty_kept = 1;         // an empty chunk is not dropped
  int empty_hidden = 1;       // ... and the snapshot does not show it
};
inline constexpr Field<SuspensionRules> kSuspensionRules[] = {
    {"snapshot_suspends", &SuspensionRules::snapshot_suspends}, {"suspend_private", &SuspensionRules::suspend_private},
    {"suspend_newest", &SuspensionRules::suspend_newest},       {"suspend_durable", &SuspensionRules::suspend_durable},
    {"suspend_resumes", &SuspensionRules::suspend_resumes},     {"suspend_retry", &SuspensionRules::suspend_retry},
    {"resume_copies", &SuspensionRules::resume_copies},         {"empty_kept", &SuspensionRules::empty_kept},
    {"empty_hidden", &SuspensionRules::empty_hidden},
};

struct SuspensionState {
  struct Replica {
    uint8_t length = 0;
    bool sealed = false;
  };
  std::array<Replica, 2> replicas;
  // The network. Replicas refuse messages of older versions, so only those of the newest are kept.
  uint8_t sent = 0;   // packets up to this length
  uint8_t seals = 0;  // a bit for each length
  // The master's durable state.
  uint8_t version = 1;
  bool sealed = false;
  bool suspended = false;
  bool dropped = false;
  bool shown = false;  // a snapshot shows the chunk itself, and not a copy
  uint8_t shown_length = 0;
  // The master's memory: its own grant, and whether all replicas have answered its seal.
  uint8_t own_version = 0;
  uint8_t own_length = 0;
  bool own_sealed = false;
  // The writer.
  uint8_t token = 1;
  uint8_t acked = 0;
  bool writer_sealed = false;
  bool closed = false;

  uint64_t Hash() const { return HashBytes(*this); }
};

class SuspensionModel {
 public:
  using State = SuspensionState;
  using Step = NamedStep<SuspensionState>;

  explicit SuspensionModel(SuspensionRules rules) : rules_(rules) {}
  State Initial() const { return {}; }
  void Successors(const State& state, std::vector<Step>* out) const;
  std::string Check(const State& state, const Step& step) const;
  std::string CheckQuiet(const State&) const { return {}; }
  std::string Describe(const State& state) const;

 private:
  void WriterSteps(const State& state, std::vector<Step>* out) const;
  void MasterSteps(const State& state, std::vector<Step>* out) const;

  const SuspensionRules rules_;
};

}  // namespace picket::model
