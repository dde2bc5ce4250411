#include "master/metadata/tasks/task_rule.h"

#include "common/base/mutation.h"
#include "master/metadata/store/meta_store.h"
#include "master/metadata/txn/serving.h"

namespace picket {
namespace {

// The states that hold up work with some effect.
MasterState ObstaclesOf(TaskEffect effect) {
  switch (effect) {
    case TaskEffect::kObserves:
      return {};
    case TaskEffect::kVerifiesMetadata:
      return {.unreadable = true};
    case TaskEffect::kPublishes:
      return {.history_lost = true, .unreadable = true};
    case TaskEffect::kKeepsRecords:
      return {.store_failed = true, .read_only = true};
    case TaskEffect::kChangesMetadata:
      return {.store_failed = true, .history_lost = true, .read_only = true, .quiet = true, .adopting = true};
    // A client may be waiting, so it gets an error if the master cannot change anything.
    case TaskEffect::kRecoversFiles:
      return {.adopting = true};
    // Locations are only in memory, so copies and deletions go on while the master's disk is full.
    case TaskEffect::kCopiesReplicas:
      return {.store_failed = true, .history_lost = true, .safe_mode = true};
    case TaskEffect::kDeletesReplicas:
      return {.store_failed = true, .history_lost = true, .safe_mode = !PICKET_MUTANT(quiet_deletes), .adopting = true};
    case TaskEffect::kConvertsChunks:
    case TaskEffect::kDeletesFiles:
      break;
  }
  return {.store_failed = true,
          .history_lost = true,
          .read_only = true,
          .quiet = true,
          .safe_mode = true,
          .adopting = true};
}

}  // namespace

TaskVerdict JudgeTask(const MetaStore& store, const Serving& serving, TaskEffect effect) {
  const MasterState state{.store_failed = store.failed(),
                          .history_lost = !serving.Check(),
                          .unreadable = !store.CheckReadable(),
                          .read_only = !store.CheckWritable(),
                          .quiet = serving.quiet(),
                          .safe_mode = serving.safe_mode(),
                          .adopting = serving.adopting()};
  return JudgeTask(state, effect);
}

TaskVerdict JudgeTask(const MasterState& state, TaskEffect effect) {
  using enum TaskVerdict::Action;
  const MasterState obstacles = ObstaclesOf(effect);
  const auto meets = [&](bool MasterState::* flag) { return state.*flag && obstacles.*flag; };
  if (meets(&MasterState::history_lost)) return {kStop, "history lost"};
  if (meets(&MasterState::store_failed)) return {kStop, "stopped: the metadata store has failed"};
  if (meets(&MasterState::safe_mode)) return {kWait, "safe mode"};
  if (meets(&MasterState::unreadable)) return {kWait, "the master cannot read its metadata"};
  if (meets(&MasterState::read_only) || meets(&MasterState::quiet))
    return {kWait, "the master cannot change its metadata"};
  if (meets(&MasterState::adopting)) return {kWait, "the cluster is being restored"};
  return {};
}

}  // namespace picket
