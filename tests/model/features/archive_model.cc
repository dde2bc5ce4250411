#include "tests/model/features/archive_model.h"

#include <algorithm>

namespace picket::model {

void ArchiveModel::Successors(const State& state, std::vector<Step>* out) const {
  constexpr uint8_t kRevisions = 3;
  constexpr uint8_t kEpochs = 3;
  const auto step = [&](bool enabled, const char* who, const char* text, auto change) {
    if (!enabled) return;
    Step next{{who, 0, text}, state};
    change(next.next);
    out->push_back(next);
  };
  step(state.staged < kRevisions, "the master", "stages a change", [](State& s) { ++s.staged; });
  step(state.committed < state.staged, "the master", "commits", [](State& s) { ++s.committed; });
  step(state.epoch < kEpochs && state.restored_epoch == 0, "the master", "restarts", [](State& s) {
    ++s.epoch;
    s.staged = s.committed;
    s.writes_base = false;
  });
  // Each order that is admitted raises the mark.
  const bool admitted = state.epoch >= state.mark;
  const auto order = [&](bool enabled, const char* text, auto change) {
    step(enabled, "the master", text, [&](State& s) {
      s.mark = std::max(s.mark, s.epoch);
      change(s);
    });
  };
  const bool writes = admitted || rules_.fenced == 0;
  const uint8_t sendable = rules_.committed_only != 0 ? state.committed : state.staged;
  step(!state.full && !state.purged, "other software", "fills the disk", [](State& s) { s.full = true; });
  order(writes && state.has_room() && state.archived < sendable, "archives an entry", [](State& s) {
    ++s.archived;
    s.has_spare = !s.full;
  });
  order(writes && !state.full && !state.writes_base, "begins a base", [this](State& s) {
    s.writes_base = true;
    s.has_base = s.has_base && rules_.base_stays != 0;
  });
  order(writes && !state.full && state.writes_base, "completes the base", [](State& s) {
    s.writes_base = false;
    s.has_base = true;
  });
  // An entry before the deletion may have used the spare room up.
  step(state.full && state.has_spare, "an earlier entry", "uses the spare room", [](State& s) { s.has_spare = false; });
  order(admitted && !state.purged && MayPurge(state) && state.restored_epoch == 0, "lets the replica be purged",
        [](State& s) {
          s.purged = true;
          s.purged_without_room = !s.has_room();
          s.full = false;
        });
  step(state.restored_epoch == 0 && state.has_base, "the operator", "restores", [this](State& s) {
    s.restored_epoch = s.mark + (rules_.epoch_leaps != 0 ? kEpochs : 1);
    s.restored_revision = s.archived;
  });
  step(state.restored_epoch > state.mark, "the chunkserver", "registers with the restored master",
       [](State& s) { s.mark = s.restored_epoch; });
}

bool ArchiveModel::MayPurge(const State& state) const {
  const bool without_room = rules_.spare_used_first != 0 ? !state.has_room() : state.full;
  const bool waits = rules_.purge_after_archive != 0 && (rules_.purge_without_room == 0 || !without_room);
  return (waits ? state.archived : state.committed) >= 1;
}

std::string ArchiveModel::CheckQuiet(const State& state) const {
  const bool stuck = state.committed >= 1 && !state.purged && !state.has_room() && !MayPurge(state);
  return stuck ? "I1042: the purge waits for the archive, which waits for the room that the purge would make" : "";
}

std::string ArchiveModel::Check(const State& before, const Step& step) {
  const State& s = step.next;
  if (s.archived > s.committed) return "I450: the archive has an entry that is not committed";
  if (!s.has_base) return "I450: the archive has no complete base";
  if (s.epoch < before.mark && s.archived != before.archived) return "I451: a replaced master writes to the archive";
  if (s.restored_epoch == 0) return "";
  if (s.purged && !s.purged_without_room && s.restored_revision == 0) {
    return "I452: the restored metadata need a replica that was purged";
  }
  return s.restored_epoch <= s.epoch ? "I455: the restored master repeats an epoch" : "";
}

std::string ArchiveModel::Describe(const State& state) {
  using std::to_string;
  return "committed " + to_string(state.committed) + ", archived " + to_string(state.archived) + ", epoch " +
         to_string(state.epoch) + ", mark " + to_string(state.mark) + ", restored in epoch " +
         to_string(state.restored_epoch);
}

}  // namespace picket::model
