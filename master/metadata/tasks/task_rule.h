// When background work may run (I660). It depends only on the master's state and on the effect of the work.
#pragma once

#include <cstdint>
#include <string_view>

namespace picket {

class MetaStore;
class Serving;

enum class TaskEffect : uint8_t {
  kObserves,          // reads, or changes only the master's memory and local files
  kVerifiesMetadata,  // reads the files of the store
  kPublishes,         // tells chunkservers that this master's metadata are the cluster's
  kKeepsRecords,      // changes rows that the cluster needs in safe mode too: keys, known servers, the retry cache
  kChangesMetadata,   // changes files, sessions, snapshots or the duties of servers
  kRecoversFiles,     // carries out a lease recovery that a client or another task has asked for
  kCopiesReplicas,
  kDeletesReplicas,
  kConvertsChunks,  // copies replicas and changes metadata
  kDeletesFiles,    // that no client has deleted
};

struct MasterState {
  // These last until the master is restarted.
  bool store_failed = false;
  bool history_lost = false;

  bool unreadable = false;  // the store
  bool read_only = false;   // the store
  bool quiet = false;       // manual safe mode, a full disk, or a lapsed tenure
  bool safe_mode = false;   // at startup or manual
  bool adopting = false;    // a restore has not yet adopted the newer replicas
};

struct TaskVerdict {
  enum class Action : uint8_t { kRun, kWait, kStop };
  Action action = Action::kRun;
  std::string_view reason;  // a literal; empty for kRun

  bool runs() const { return action == Action::kRun; }
};

TaskVerdict JudgeTask(const MasterState& state, TaskEffect effect);
// The same for the present state.
TaskVerdict JudgeTask(const MetaStore& store, const Serving& serving, TaskEffect effect);

}  // namespace picket
