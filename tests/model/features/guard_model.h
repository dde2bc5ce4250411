// Guards (I670 to I674): one directory that gets a guard, and one file with up to two names, each of which is inside
// it, outside it or in the trash. The lock's holder and a stranger act on the file, and the master may fail over at any
// step. The model `locks` justifies that a bound session ends with its lock, and that a former holder is a stranger.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/model/features/small_model.h"
#include "tests/model/fields.h"

namespace picket::model {

struct GuardRules {
  int guard_checked = 1;         // a change in the tree needs the lock
  int guard_rechecked = 1;       // ... also after a wait
  int guard_trashed_name = 1;    // ... and through a trashed name of a guarded file
  int guard_no_inner_lock = 1;   // no file in the tree is locked, because that session would be unbound
  int guard_link = 1;            // no link is made across the border
  int guard_move = 1;            // a rename across the border needs a survey
  int guard_restore = 1;         // ... and so does one from the trash to anywhere
  int guard_survey_links = 1;    // a survey finds names on the other side
  int guard_survey_writers = 1;  // ... and unbound sessions
  int guard_survey_pending = 1;  // ... also of files that have no name yet
  int guard_survey_shared = 1;   // ... and takes every shared session for unbound
  int guard_survey_changes = 1;  // ... and looks again at what changes meanwhile
  int guard_arming_durable = 1;  // a new master arms an unfinished guard anew
  int guard_pinned = 1;          // the directory, the lock file and their ancestors stay
  int guard_lock_closed = 1;     // a lock file that its creator could still abandon gets no guard
};
inline constexpr auto kGuardRules = std::to_array<Field<GuardRules>>({
    {"guard_checked", &GuardRules::guard_checked},
    {"guard_rechecked", &GuardRules::guard_rechecked},
    {"guard_trashed_name", &GuardRules::guard_trashed_name},
    {"guard_no_inner_lock", &GuardRules::guard_no_inner_lock},
    {"guard_link", &GuardRules::guard_link},
    {"guard_move", &GuardRules::guard_move},
    {"guard_restore", &GuardRules::guard_restore},
    {"guard_survey_links", &GuardRules::guard_survey_links},
    {"guard_survey_writers", &GuardRules::guard_survey_writers},
    {"guard_survey_pending", &GuardRules::guard_survey_pending},
    {"guard_survey_shared", &GuardRules::guard_survey_shared},
    {"guard_survey_changes", &GuardRules::guard_survey_changes},
    {"guard_arming_durable", &GuardRules::guard_arming_durable},
    {"guard_pinned", &GuardRules::guard_pinned},
    {"guard_lock_closed", &GuardRules::guard_lock_closed},
});

struct GuardState {
  enum class Guard : uint8_t { kNone, kArming, kArmed };
  enum class Place : uint8_t { kNowhere, kOutside, kInside, kTrash };
  enum class Session : uint8_t { kNone, kOpen, kRecovering };
  struct File {
    std::array<Place, 2> names{};
    bool pending = false;  // it gets its first name when it is closed
    Session session = Session::kNone;
    bool shared = false;
    bool unbound_holder = false;  // the session lists a holder that is not bound to the lock

    bool IsAt(Place place) const { return names[0] == place || names[1] == place; }
    bool operator==(const File&) const = default;
  };
  // The master's durable state.
  Guard guard = Guard::kNone;
  File file;
  bool lock_unfinished = true;  // the session that created the lock file is open
  // The master's memory.
  bool arming_surveyed = false;
  std::array<Place, 2> move_surveyed{};  // where each name was found fit to go
  bool open_suspended = false;           // an OPEN_FILE of the stranger was admitted and waits
  // The replicas accept a token that does not end with the lock.
  bool unbound_token = false;

  bool protects_file() const { return guard == Guard::kArmed && file.IsAt(Place::kInside); }
  uint64_t Hash() const { return HashBytes(*this); }
};

class GuardModel {
 public:
  using State = GuardState;
  using Step = NamedStep<GuardState>;

  explicit GuardModel(GuardRules rules) : rules_(rules) {}
  static State Initial() { return {}; }
  void Successors(const State& state, std::vector<Step>* out) const;
  static std::string Check(const State& state, const Step& step);
  static std::string CheckQuiet(const State& /*state*/) { return {}; }
  static std::string Describe(const State& state);

 private:
  bool MayChange(const State& state, bool holder, State::Place place) const;
  bool PassesSurvey(const State::File& file) const;
  void WriterSteps(const State& state, bool holder, State::Place place, std::vector<Step>* out) const;
  void NameSteps(const State& state, bool holder, size_t name, std::vector<Step>* out) const;
  void MoveSteps(const State& state, bool holder, size_t name, State::Place to, std::vector<Step>* out) const;
  void SessionSteps(const State& state, std::vector<Step>* out) const;
  void GuardSteps(const State& state, std::vector<Step>* out) const;

  const GuardRules rules_;
};

}  // namespace picket::model
