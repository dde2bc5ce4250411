// Changes under a lock (I390 to I392): one job that holds a lock and changes other files under it, a successor that
// wants the lock, and a master that may fail over at any step. The job can pause anywhere, and never learns that it has
// lost the lock. The model `chunk` justifies that a finished recovery stops a writer at the replicas.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tests/model/features/small_model.h"
#include "tests/model/fields.h"

namespace picket::model {

struct LockRules {
  int lock_checked = 1;           // a change under a lock that has ended is refused
  int lock_rechecked = 1;         // ... also if it was admitted before the end
  int lock_binds_sessions = 1;    // a session names the locks under which it was opened
  int lock_sessions_durable = 1;  // ... also after a fail-over
  int lock_dropped_stays = 1;     // ... and after its holder was dropped from a session that others share
  int lock_awaits_streams = 1;    // the next holder waits for those sessions
  int lock_awaits_finish = 1;     // ... until their recovery has finished, and not only begun
  int lock_streams_by_path = 1;   // ... also if the path leads to another file now
  int lock_moved_ends = 1;        // locking the path ends the lock on a file that was moved away from it
  int order_rechecks = 1;         // an order leaves only in a step that has checked the lock
  int lock_awaits_orders = 1;     // the next holder waits for an order that has left
  int sent_orders_durable = 1;    // ... also after a fail-over
  int order_barrier = 1;          // a chunkserver refuses an order that a barrier has overtaken
};
inline constexpr Field<LockRules> kLockRules[] = {
    {"lock_checked", &LockRules::lock_checked},
    {"lock_rechecked", &LockRules::lock_rechecked},
    {"lock_binds_sessions", &LockRules::lock_binds_sessions},
    {"lock_sessions_durable", &LockRules::lock_sessions_durable},
    {"lock_dropped_stays", &LockRules::lock_dropped_stays},
    {"lock_awaits_streams", &LockRules::lock_awaits_streams},
    {"lock_awaits_finish", &LockRules::lock_awaits_finish},
    {"lock_streams_by_path", &LockRules::lock_streams_by_path},
    {"lock_moved_ends", &LockRules::lock_moved_ends},
    {"order_rechecks", &LockRules::order_rechecks},
    {"lock_awaits_orders", &LockRules::lock_awaits_orders},
    {"sent_orders_durable", &LockRules::sent_orders_durable},
    {"order_barrier", &LockRules::order_barrier},
};

struct LockState {
  enum class Session : uint8_t { kNone, kOpen, kRecovering };
  // The master's durable state.
  bool held = true;    // the job's session on the lock's file
  bool moved = false;  // that file is not at the locked path
  Session session = Session::kNone;
  bool bound = false;           // the session names the lock
  bool successor_came = false;  // it has or has had the lock
  // The master's memory.
  bool open_suspended = false;  // an OPEN_FILE of the job was admitted and waits
  // The replicas.
  bool token_valid = false;
  // A purge of the job.
  bool order_row = false;    // durable at the master
  bool order_waits = false;  // for the sync of that row
  bool order_left = false;   // and may still be obeyed

  bool valid() const { return held && !moved; }
  uint64_t Hash() const { return HashBytes(*this); }
};

class LockModel {
 public:
  using State = LockState;
  using Step = NamedStep<LockState>;

  explicit LockModel(LockRules rules) : rules_(rules) {}
  State Initial() const { return {}; }
  void Successors(const State& state, std::vector<Step>* out) const;
  std::string Check(const State&, const Step& step) const { return step.violation; }
  std::string CheckQuiet(const State&) const { return {}; }
  std::string Describe(const State& state) const;

 private:
  void JobSteps(const State& state, std::vector<Step>* out) const;
  void SuccessorSteps(const State& state, std::vector<Step>* out) const;
  void OrderSteps(const State& state, std::vector<Step>* out) const;
  void MasterSteps(const State& state, std::vector<Step>* out) const;

  const LockRules rules_;
};

}  // namespace picket::model
