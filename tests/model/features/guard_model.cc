#include "tests/model/features/guard_model.h"

namespace picket::model {
namespace {

using GuardPhase = GuardState::Guard;
using GuardPlace = GuardState::Place;
using GuardSession = GuardState::Session;

// The result is valid until the next step is added.
GuardState& AddGuardStep(const GuardState& s, const char* who, const char* text, std::vector<GuardModel::Step>* out) {
  out->push_back({{who, 0, text}, s});
  return out->back().next;
}

const char* GuardActor(bool holder) { return holder ? "the holder" : "the stranger"; }

void AddGuardWriter(bool bound, GuardState* s) {
  s->file.session = GuardSession::kOpen;
  if (!bound) s->file.unbound_holder = s->unbound_token = true;
}

bool CrossesGuard(const GuardState::File& file) {
  return file.IsAt(GuardPlace::kInside) && file.IsAt(GuardPlace::kOutside);
}

}  // namespace

bool GuardModel::MayChange(const State& state, bool holder, GuardPlace place) const {
  if (holder || state.guard == GuardPhase::kNone || rules_.guard_checked == 0) return true;
  if (place == GuardPlace::kTrash && rules_.guard_trashed_name != 0) return !state.file.IsAt(GuardPlace::kInside);
  return place != GuardPlace::kInside;
}

bool GuardModel::PassesSurvey(const State::File& file) const {
  if (CrossesGuard(file) && rules_.guard_survey_links != 0) return false;
  if (!file.IsAt(GuardPlace::kInside) || rules_.guard_survey_writers == 0) return true;
  if (file.pending && rules_.guard_survey_pending == 0) return true;
  return !file.unbound_holder && (!file.shared || rules_.guard_survey_shared == 0);
}

void GuardModel::WriterSteps(const State& state, bool holder, GuardPlace place, std::vector<Step>* out) const {
  const auto step = [&](const char* text) -> State& { return AddGuardStep(state, GuardActor(holder), text, out); };
  if (!MayChange(state, holder, place)) return;
  if (state.file == State::File()) {
    State& next = step("begins a file that is published at its close");
    next.file = {.names = {place}, .pending = true};
    AddGuardWriter(holder, &next);
  }
  if (state.file.pending || !state.file.IsAt(place)) return;
  if (!holder) step("asks for a session, and the request waits").open_suspended = true;
  if (state.file.session == GuardSession::kOpen && !state.file.shared && holder) {
    step("joins the session").file.shared = true;
  }
  if (state.file.session != GuardSession::kNone) return;
  AddGuardWriter(holder, &step("opens the file"));
  if (MayChange(state, false, place) || rules_.guard_no_inner_lock == 0) AddGuardWriter(false, &step("locks the file"));
}

void GuardModel::NameSteps(const State& state, bool holder, size_t name, std::vector<Step>* out) const {
  const auto step = [&](const char* text) -> State& { return AddGuardStep(state, GuardActor(holder), text, out); };
  const GuardPlace place = state.file.names[name];
  if (place == GuardPlace::kNowhere) return;
  for (const GuardPlace to : {GuardPlace::kOutside, GuardPlace::kInside, GuardPlace::kTrash}) {
    if (to != place) MoveSteps(state, holder, name, to, out);
  }
  if (state.file.pending || !MayChange(state, holder, place)) return;
  step("changes the file's attributes");
  if (!holder && state.protects_file()) out->back().violation = "I670: a guarded file is changed without the lock";
  if (state.file.names[1 - name] != GuardPlace::kNowhere) {
    step("removes a name").file.names[name] = GuardPlace::kNowhere;
    return;
  }
  for (const GuardPlace to : {GuardPlace::kOutside, GuardPlace::kInside}) {
    const bool refused = to != place && state.guard != GuardPhase::kNone && rules_.guard_link != 0;
    if (place == GuardPlace::kTrash || refused || !MayChange(state, holder, to)) continue;
    step("links the file").file.names[1 - name] = to;
  }
}

// The request names a directory above the file, so only a survey sees the file's session and its other name.
void GuardModel::MoveSteps(const State& state, bool holder, size_t name, GuardPlace to, std::vector<Step>* out) const {
  const auto step = [&](const char* text) -> State& { return AddGuardStep(state, GuardActor(holder), text, out); };
  const bool crosses = state.file.names[name] == GuardPlace::kInside || to == GuardPlace::kInside;
  if (crosses && !MayChange(state, holder, GuardPlace::kInside)) return;
  State::File moved = state.file;
  moved.names[name] = to;
  const bool surveyed = state.guard != GuardPhase::kNone && to != GuardPlace::kTrash &&
                        (crosses ? rules_.guard_move : rules_.guard_restore) != 0;
  if (!surveyed || state.move_surveyed[name] == to) {
    step("moves a directory with a name of the file").file = moved;
  } else if (PassesSurvey(moved)) {
    step("asks for a rename, whose survey passes the file").move_surveyed[name] = to;
  }
}

void GuardModel::SessionSteps(const State& state, std::vector<Step>* out) const {
  const auto step = [&](const char* text) -> State& { return AddGuardStep(state, "the master", text, out); };
  const State::File& file = state.file;
  if (file.session == GuardSession::kNone && state.open_suspended) {
    State& next = step("resumes the request for a session");
    next.open_suspended = false;
    const bool refused = file.IsAt(GuardPlace::kInside) && !MayChange(state, false, GuardPlace::kInside);
    if (!refused || rules_.guard_rechecked == 0) AddGuardWriter(false, &next);
  }
  if (file.session == GuardSession::kOpen) {
    // The others keep the generation, so the replicas go on accepting the dropped holder's token.
    if (file.shared) step("drops a silent holder from the session").file.unbound_holder = false;
    step("begins a recovery").file.session = GuardSession::kRecovering;
  }
  if (file.session == GuardSession::kNone) return;
  step("has the chunk sealed").unbound_token = false;
  if (!state.unbound_token) step("closes the file").file = {.names = file.names};
}

void GuardModel::GuardSteps(const State& state, std::vector<Step>* out) const {
  const auto step = [&](const char* text) -> State& { return AddGuardStep(state, "the master", text, out); };
  step("closes the new lock file").lock_unfinished = false;
  if (state.guard != GuardPhase::kNone) {
    State& next = step("removes the guard");
    next.guard = GuardPhase::kNone;
    next.arming_surveyed = false;
  } else if (!state.lock_unfinished || rules_.guard_lock_closed == 0) {
    step("commits the guard as arming").guard = GuardPhase::kArming;
  }
  if (state.guard == GuardPhase::kArming) {
    if (PassesSurvey(state.file)) step("surveys the file").arming_surveyed = true;
    if (state.arming_surveyed) step("commits the guard as armed").guard = GuardPhase::kArmed;
  }
  if (state.guard == GuardPhase::kArmed && (state.lock_unfinished || rules_.guard_pinned == 0)) {
    step(state.lock_unfinished ? "lets the creator abandon the lock file" : "renames an ancestor");
    out->back().violation = "I673: the path of the directory or of the lock leads elsewhere";
  }
  State& next = step("fails over");
  next.arming_surveyed = next.open_suspended = false;
  next.move_surveyed = {};
  if (state.guard == GuardPhase::kArming && rules_.guard_arming_durable == 0) next.guard = GuardPhase::kArmed;
}

void GuardModel::Successors(const State& state, std::vector<Step>* out) const {
  for (const bool holder : {false, true}) {
    for (const size_t name : {0U, 1U}) NameSteps(state, holder, name, out);
    for (const GuardPlace place : {GuardPlace::kOutside, GuardPlace::kInside}) WriterSteps(state, holder, place, out);
  }
  SessionSteps(state, out);
  GuardSteps(state, out);
  for (Step& step : *out) {
    if (step.next.file == state.file || rules_.guard_survey_changes == 0) continue;
    step.next.arming_surveyed = false;
    step.next.move_surveyed = {};
  }
}

std::string GuardModel::Check(const State& /*state*/, const Step& step) {
  if (*step.violation != '\0' || !step.next.protects_file()) return step.violation;
  if (step.next.unbound_token)
    return "I671: the replicas of a guarded file accept a writer that is not bound to the lock";
  return CrossesGuard(step.next.file) ? "I672: a guarded file has a name outside" : "";
}

std::string GuardModel::Describe(const State& state) {
  constexpr std::array kGuards{"     no guard", "     arming", "     armed"};
  constexpr std::array kPlaces{"", "; a name outside", "; a name inside", "; a name in the trash"};
  constexpr std::array kSessions{"", "; session open", "; session recovering"};
  std::string text = kGuards.at(static_cast<size_t>(state.guard));
  for (const GuardPlace place : state.file.names) text += kPlaces.at(static_cast<size_t>(place));
  return text + (state.file.pending ? " (pending)" : "") + kSessions.at(static_cast<size_t>(state.file.session)) +
         (state.unbound_token ? "; an unbound token is valid\n" : "\n");
}

}  // namespace picket::model
