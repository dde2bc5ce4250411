// Name leases (I1020 to I1027, I1100): one name, which other clients and the mount itself rename, a mount with its
// kernel's cache, and a master that restarts, fails over or resigns. Each rename gives the name a new version.
//
// Time passes in ticks, whether or not the mount takes a step, so it can be paused anywhere. With `stopped_clocks` it
// also passes without the mount's and the kernel's timers. Messages are lost or arbitrarily late. Mounts do not affect
// each other, so one stands for all. One promise stands for both kinds, and a poll is not parked.
// With `directory`, the kernel has the name's directory in use, at a place that only the mount's visit changes.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/model/features/small_model.h"
#include "tests/model/fields.h"

namespace picket::model {

struct NameRules {
  int name_lease_needed = 1;       // a cached name is used only under a live lease
  int name_promise_needed = 1;     // ... and only under a promise
  int name_lease_from_send = 1;    // the mount counts a lease from when it sent the poll
  int name_entry_in_lease = 1;     // the kernel's entry ends before the lease
  int name_return_waits = 1;       // a lease is returned only when the kernel has no entry
  int name_polls_ordered = 1;      // a poll that a later one has overtaken returns no lease
  int name_change_waits = 1;       // a change is answered when its recall is confirmed, or the lease is over
  int name_read_waits = 1;         // ... and so is a read of the changed entry
  int name_promise_stands = 1;     // a promise stands until then
  int name_new_promise_stays = 1;  // a confirmation does not end a promise that was granted after the recall
  int name_own_change_keeps = 1;   // the mount's own change ends no promise
  int name_confirm_waits = 1;      // the mount confirms when the kernel's entry has gone
  int name_recalls_first = 1;      // it applies a poll's recalls before the renewal
  int name_overtaken = 1;          // it keeps no answer that a recall has overtaken
  int name_busy_is_brief = 1;      // in a directory that was recalled, the kernel gets no time for a file's name
  int name_brief_period = 1;   // such a brief promise ends when the mount gives it up, and not by the master's clock
  int name_wait_bounded = 1;   // a lease is not prolonged beyond a lease's time after the oldest change that waits
  int name_lapse_at_end = 1;   // ... instead of forgetting the holder then, while its lease runs
  int name_lapse_forgets = 1;  // a holder is forgotten if a change waits at the end of its lease, or comes later
  int name_fence = 1;          // a request of an unknown holder is refused
  int name_retire = 1;         // a mount that learns of that retires the nodes whose names have changed
  int name_restart_waits = 1;  // a single master waits for the leases from before its start
  int name_row_first = 1;      // ... of which a row tells that is written before the first grant
  int name_within_tenure = 1;  // a group's master gives no lease beyond its tenure, so its successor need not wait
  int name_resign_waits = 1;   // ... and resigns only when its leases are over
  int name_move_waits = 1;     // the move of a directory also waits for a holder that has returned its lease
  int name_follows_move = 1;   // ... which confirms it when the kernel has moved the directory

  int group = 0;
  int directory = 0;
  int stopped_clocks = 0;
  int renames = 2;
  int restarts = 0;
};
inline constexpr Field<NameRules> kNameRules[] = {
    {"name_lease_needed", &NameRules::name_lease_needed},
    {"name_promise_needed", &NameRules::name_promise_needed},
    {"name_lease_from_send", &NameRules::name_lease_from_send},
    {"name_entry_in_lease", &NameRules::name_entry_in_lease},
    {"name_return_waits", &NameRules::name_return_waits},
    {"name_polls_ordered", &NameRules::name_polls_ordered},
    {"name_change_waits", &NameRules::name_change_waits},
    {"name_read_waits", &NameRules::name_read_waits},
    {"name_promise_stands", &NameRules::name_promise_stands},
    {"name_new_promise_stays", &NameRules::name_new_promise_stays},
    {"name_own_change_keeps", &NameRules::name_own_change_keeps},
    {"name_confirm_waits", &NameRules::name_confirm_waits},
    {"name_recalls_first", &NameRules::name_recalls_first},
    {"name_overtaken", &NameRules::name_overtaken},
    {"name_busy_is_brief", &NameRules::name_busy_is_brief},
    {"name_brief_period", &NameRules::name_brief_period},
    {"name_wait_bounded", &NameRules::name_wait_bounded},
    {"name_lapse_at_end", &NameRules::name_lapse_at_end},
    {"name_lapse_forgets", &NameRules::name_lapse_forgets},
    {"name_fence", &NameRules::name_fence},
    {"name_retire", &NameRules::name_retire},
    {"name_restart_waits", &NameRules::name_restart_waits},
    {"name_row_first", &NameRules::name_row_first},
    {"name_within_tenure", &NameRules::name_within_tenure},
    {"name_resign_waits", &NameRules::name_resign_waits},
    {"name_move_waits", &NameRules::name_move_waits},
    {"name_follows_move", &NameRules::name_follows_move},
};
inline constexpr Field<NameRules> kNameBounds[] = {
    {"group", &NameRules::group},
    {"directory", &NameRules::directory},
    {"stopped_clocks", &NameRules::stopped_clocks},
    {"renames", &NameRules::renames},
    {"restarts", &NameRules::restarts},
};

// Versions and holders count from 1, so that 0 is none. Times are the ticks that are left.
struct NameState {
  static constexpr uint8_t kMaxRecalls = 2;
  static constexpr uint8_t kMaxHolders = 2;
  static constexpr uint8_t kMaxVersions = 3;

  // What the master keeps in memory about the holder.
  struct Holder {
    uint8_t id = 0;
    bool returned = true;
    uint8_t lease = 0;
    bool promised = false;
    bool brief = false;
    uint8_t period = 0;  // of that
    uint8_t first_period = 0;
    uint8_t promise_recall = 0;
    uint8_t issued = 0;
    std::array<uint8_t, kMaxVersions + 1> recall_of = {};  // by version: what its answer waits for
    std::array<uint8_t, kMaxVersions + 1> patience = {};   // ... and for how long it should
    bool busy = false;
  };
  struct Poll {
    uint8_t holder = 0;  // 0: no poll
    uint8_t confirmed = 0;
    bool returns = false;
    uint8_t first_period = 0;
  };
  struct PollAnswer {
    uint8_t holder = 0;  // 0: no answer
    uint8_t lease = 0;
    uint8_t issued = 0;
  };
  // The answer to a lookup or to the mount's own rename.
  struct Answer {
    uint8_t version = 0;
    uint8_t holder = 0;
    uint8_t after_recall = 0;
    bool promised = false;
    bool brief = false;
    bool own_rename = false;
    uint8_t period = 0;
  };
  // A call that began after the name's version was outdated, and that the old name has directed to its node.
  enum class Misled : uint8_t { kNone, kInKernel, kSent };

  uint8_t version = 1;
  uint8_t acknowledged = 1;
  uint8_t term = 1;
  uint8_t holders = 0;
  uint8_t tenure = 0;
  uint8_t start_wait = 0;
  bool row = false;
  Holder at_master;

  Poll poll;
  Poll late_poll;
  bool late_is_overtaken = false;  // the master has seen a later one
  PollAnswer poll_answer;
  Answer answer;

  uint8_t holder = 0;
  uint8_t lease = 0;
  uint8_t poll_age = 0;
  uint8_t received = 0;
  uint8_t confirmed = 0;
  uint8_t cached = 0;
  bool cached_is_brief = false;
  uint8_t period = 0;
  uint8_t entry = 0;  // in the kernel
  uint8_t entry_time = 0;
  bool entry_recalled = false;
  bool entry_retired = false;  // its node is
  bool clock_has_stopped = false;
  uint8_t place = 0;         // the version of the directory's place in the kernel
  uint8_t place_holder = 0;  // to which that was promised
  bool moving = false;

  Misled misled = Misled::kNone;
  uint8_t misled_holder = 0;  // what its request states

  uint64_t Hash() const { return HashBytes(*this); }
};

class NameModel {
 public:
  using State = NameState;
  using Step = NamedStep<NameState>;

  explicit NameModel(NameRules rules) : rules_(rules) {}
  State Initial() const { return {}; }
  void Successors(const State& state, std::vector<Step>* out) const;
  std::string Check(const State&, const Step& step) const { return step.violation; }
  std::string CheckQuiet(const State&) const { return {}; }
  std::string Describe(const State& state) const;

 private:
  void ReturnLease(State::Holder* holder) const;
  void Lapse(State::Holder* holder) const;
  void Recall(State::Holder* holder) const;
  Step Tick(State state, bool for_mount) const;
  State::Answer Grant(State* state) const;
  void Confirm(State::Holder* holder, const State::Poll& poll) const;
  State Serve(State state, const State::Poll& poll, bool late) const;
  State ApplyPollAnswer(State state) const;

  void ChangeSteps(const State& state, std::vector<Step>* out) const;
  void AnswerSteps(const State& state, std::vector<Step>* out) const;
  void MasterSteps(const State& state, std::vector<Step>* out) const;
  void TermSteps(const State& state, std::vector<Step>* out) const;
  void PollSteps(const State& state, std::vector<Step>* out) const;
  void MountSteps(const State& state, std::vector<Step>* out) const;
  void CallSteps(const State& state, std::vector<Step>* out) const;
  void PlaceSteps(const State& state, std::vector<Step>* out) const;

  const NameRules rules_;
  const bool waits_for_idle_ = rules_.directory != 0 && rules_.name_move_waits != 0;
};

}  // namespace picket::model
