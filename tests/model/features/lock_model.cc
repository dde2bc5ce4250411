#include "tests/model/features/lock_model.h"

namespace picket::model {
namespace {

using BoundSession = LockState::Session;

// The result is valid until the next step is added.
LockState& AddLockStep(const LockState& s, const char* who, const char* text, std::vector<LockModel::Step>* out) {
  out->push_back({{who, 0, text}, s});
  return out->back().next;
}

}  // namespace

void LockModel::JobSteps(const State& s, std::vector<Step>* out) const {
  const auto step = [&](const char* text) -> State& { return AddLockStep(s, "the job", text, out); };
  if (s.token_valid) {
    step("sends bytes to the replicas");
    if (s.successor_came) out->back().violation = "I391: a stream goes on after the successor got the lock";
  }
  if (!s.valid() && rules_.lock_checked != 0) return;
  step("renames a file");
  if (s.successor_came) out->back().violation = "I390: a change is made after the successor got the lock";
  step("asks for a session, and the request waits").open_suspended = true;
  if (s.session == BoundSession::kOpen) {
    State& next = step("closes the file");
    next.session = BoundSession::kNone;
    next.token_valid = next.bound = false;
  }
}

void LockModel::SuccessorSteps(const State& s, std::vector<Step>* out) const {
  const auto step = [&](const char* text) -> State& { return AddLockStep(s, "the successor", text, out); };
  step(s.moved ? "moves the lock's file back" : "moves the lock's file away").moved = !s.moved;
  if (s.valid()) return;
  if (s.order_row && rules_.lock_awaits_orders != 0) return;
  const bool found = s.bound && (!s.moved || rules_.lock_streams_by_path != 0);
  const bool begun = s.session == BoundSession::kRecovering && rules_.lock_awaits_finish == 0;
  if (found && !begun && rules_.lock_awaits_streams != 0) return;
  State& next = step("locks the path");
  next.successor_came = true;
  if (rules_.lock_moved_ends != 0) next.held = false;
}

void LockModel::MasterSteps(const State& s, std::vector<Step>* out) const {
  const auto step = [&](const char* text) -> State& { return AddLockStep(s, "the master", text, out); };
  step("ends the lock").held = false;
  if (s.open_suspended && s.session == BoundSession::kNone) {
    State& next = step("resumes the request for a session");
    next.open_suspended = false;
    if (s.valid() || rules_.lock_rechecked == 0) {
      next.session = BoundSession::kOpen;
      next.token_valid = true;
      next.bound = rules_.lock_binds_sessions != 0;
    }
  }
  if (s.session == BoundSession::kOpen) {
    // The others keep the generation, so the replicas go on accepting the job's token.
    step("drops the job from a session that others share").bound = s.bound && rules_.lock_dropped_stays != 0;
    step("begins a recovery").session = BoundSession::kRecovering;
  }
  if (s.session == BoundSession::kRecovering) {
    step("fences the replicas").token_valid = false;
    if (!s.token_valid) {
      State& next = step("finishes the recovery");
      next.session = BoundSession::kNone;
      next.bound = false;
    }
  }
  State& next = step("fails over");
  next.open_suspended = false;
  next.order_waits = false;
  if (rules_.sent_orders_durable == 0) next.order_row = false;
  if (rules_.lock_sessions_durable == 0) next.bound = false;
}

void LockModel::OrderSteps(const State& s, std::vector<Step>* out) const {
  const auto step = [&](const char* text) -> State& { return AddLockStep(s, "the master", text, out); };
  if (s.valid() && !s.order_row && !s.order_left) {
    State& next = step("records a purge of the job");
    next.order_row = next.order_waits = true;
  }
  if (s.order_waits) {
    State& next = step("resumes the purge");
    next.order_waits = false;
    // Its number is below that of a barrier that has removed its row.
    next.order_left = (s.valid() || rules_.order_rechecks == 0) && (s.order_row || rules_.order_barrier == 0);
    if (next.order_left && !s.valid()) out->back().violation = "I650: an order leaves after its lock has ended";
  }
  if (s.order_row && !s.valid()) {
    State& next = step("gets the answer to a barrier");
    next.order_row = false;
    if (rules_.order_barrier != 0) next.order_left = false;
  }
  if (s.order_left) {
    State& next = AddLockStep(s, "the chunkserver", "purges, and answers", out);
    next.order_left = next.order_row = false;
    if (s.successor_came) out->back().violation = "I651: an order is obeyed after the successor got the lock";
  }
}

void LockModel::Successors(const State& s, std::vector<Step>* out) const {
  JobSteps(s, out);
  SuccessorSteps(s, out);
  MasterSteps(s, out);
  OrderSteps(s, out);
}

std::string LockModel::Describe(const State& s) const {
  const char* const open = s.session == BoundSession::kOpen ? "; session open" : "; session recovering";
  return std::string("     lock ") + (s.held ? "held" : "ended") + (s.moved ? "; its file is moved" : "") +
         (s.successor_came ? "; the successor came" : "") + (s.session == BoundSession::kNone ? "" : open) +
         (s.token_valid ? "; token valid" : "") + "\n";
}

}  // namespace picket::model
