// Master directories that are restored from each other's backups while the earlier ones go on starting (I230 to I234,
// I1460).
//
// A directory stands for a single master or a whole group: a start and a fail-over both begin an epoch. An epoch's
// nonce is the directory that began it. Revisions are left out, so a loss within one epoch is not noticed here.
// A decision is a restore or an adoption. The checks use the order of decisions, which the protocol cannot see.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/model/features/small_model.h"
#include "tests/model/fields.h"

namespace picket::model {

struct RestoreRules {
  int restore_timeline = 1;       // a restore begins a timeline
  int fence_timeline = 1;         // a command of an earlier timeline does not raise a chunkserver's mark
  int adoption_timeline = 1;      // an adoption does not cover the marks of later timelines
  int adopt_above_timelines = 1;  // an adoption's timeline is above every one seen, whatever the clock says
  int ask_servers = 1;            // a master that starts asks the chunkservers for their marks
  int close_groups = 1;           // `group create` closes the cluster's other groups
  int create_compare = 1;         // ... and fails if another one was created meanwhile
  int confirm_first = 1;          // a master acknowledges changes only while chunkservers confirm its history
  int confirm_by_half = 1;        // ... and after a start, half of them must do so

  int changes = 0;  // 1: masters acknowledge changes, and lose contact with the chunkservers
  int servers = 1;
  int decisions = 2;
  int epochs = 4;
  int groups = 0;  // 1: restored directories run `group create` on the first one's etcd
  int clock = 1;   // 0: the clocks are behind, and do not order timelines
};
inline constexpr Field<RestoreRules> kRestoreRules[] = {
    {"restore_timeline", &RestoreRules::restore_timeline},
    {"fence_timeline", &RestoreRules::fence_timeline},
    {"adoption_timeline", &RestoreRules::adoption_timeline},
    {"adopt_above_timelines", &RestoreRules::adopt_above_timelines},
    {"ask_servers", &RestoreRules::ask_servers},
    {"close_groups", &RestoreRules::close_groups},
    {"create_compare", &RestoreRules::create_compare},
    {"confirm_first", &RestoreRules::confirm_first},
    {"confirm_by_half", &RestoreRules::confirm_by_half},
};
inline constexpr Field<RestoreRules> kRestoreBounds[] = {
    {"servers", &RestoreRules::servers}, {"decisions", &RestoreRules::decisions}, {"epochs", &RestoreRules::epochs},
    {"groups", &RestoreRules::groups},   {"clock", &RestoreRules::clock},         {"changes", &RestoreRules::changes},
};

struct RestoreState {
  static constexpr size_t kMaxEpoch = 6;
  static constexpr size_t kMaxServers = 3;
  struct Term {
    uint8_t epoch = 0;  // 0: none
    uint8_t nonce = 0;
    uint8_t timeline = 0;
    bool adopted = false;
    uint8_t decision = 0;
  };
  enum class Group : uint8_t { kNone, kCreating, kOpen, kClosed };
  struct Directory {
    std::array<Term, kMaxEpoch + 1> terms = {};  // by epoch
    uint8_t epoch = 0;                           // 0: it does not exist
    std::array<bool, kMaxServers> admitted = {};
    std::array<Term, kMaxServers> refused = {};  // the servers' marks
    Group group = Group::kNone;
    uint8_t current_read = 0;
    std::array<bool, kMaxServers> witnesses = {};  // since the start
    bool lapsed = false;                           // it has lost contact for longer than its lease
    // For the check: the servers had left its history when it began to ask. A change within the lease may be lost, like
    // one just before a crash.
    bool replaced = false;
  };
  std::array<Directory, 3> directories = {};
  std::array<Term, kMaxServers> marks = {};
  uint8_t decisions = 0;
  uint8_t current = 0;  // the key in etcd

  uint64_t Hash() const { return HashBytes(*this); }
};

class RestoreModel {
 public:
  using State = RestoreState;
  using Step = NamedStep<RestoreState>;

  explicit RestoreModel(RestoreRules rules);
  State Initial() const;
  void Successors(const State& state, std::vector<Step>* out) const;
  std::string Check(const State& before, const Step& step) const;
  std::string CheckQuiet(const State&) const { return {}; }
  std::string Describe(const State& state) const;

 private:
  bool Explains(const State::Directory& directory, const State::Term& mark) const;
  uint8_t TimelineAbove(const State& state, uint8_t timeline) const;
  void Start(State state, size_t d, State::Term term, const char* text, std::vector<Step>* out) const;
  void Restore(const State& state, size_t d, std::vector<Step>* out) const;
  void Adopt(State state, size_t d, std::vector<Step>* out) const;
  void Meet(const State& state, size_t d, size_t server, std::vector<Step>* out) const;
  size_t CountFollowersOfLater(const State& state, size_t d) const;
  void Change(const State& state, size_t d, std::vector<Step>* out) const;
  void CreateGroup(State state, size_t d, std::vector<Step>* out) const;

  const RestoreRules rules_;
  const size_t servers_;
};

}  // namespace picket::model
