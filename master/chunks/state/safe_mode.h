// Safe mode: what the master leaves alone while it does not know its cluster yet (GFS §4.5, HDFS safe mode), and
// while an operator has asked for quiet.
//
// STARTING, from the activation on: no replica is deleted or copied and no consent to a purge is given. Reads,
// changes to names and writes go on; a write that needs replicas that are not reported is refused as at any time.
// Whether chunkservers have confirmed the master's history is a separate question (confirmation.h).
// 1. It ends when enough of the chunks that must exist are reported (`threshold`), and `extension` later: servers
//    that come a little after the others must not find their replicas copied already. When enough are reported no
//    more, the extension begins anew. There is none once every known server has reported.
// 2. It ends at once when every chunk that must exist has its goal of reported replicas and every registered
//    server has reported in full: whoever is still away can only bring more than is needed, so there is nothing
//    that waiting could prevent. So a cluster without a chunk never waits, and a restarted master of a healthy one
//    waits for its reports only.
// 3. A chunk must exist when its record is sealed and belongs to a file. Garbage is meant to vanish. An unsealed
//    chunk is its writer's, or lease recovery's: it may rightly have no replica yet, and whoever needs one waits for
//    its members by name; to wait for it here as well would hold up everybody for one stalled writer (HDFS-5283).
// 4. A chunk is reported when a replica of it, told by a server that is not dead, in its present session, counts or
//    is between two sets (replica_judge): never a member's promise of an earlier time, and each chunk once (HDFS-6094).
//    A coded chunk is reported with k distinct fragments, and at its goal with all. Fragments are not counted as chunks.
// 5. Whole counts only: each walks the records as they are, in bounded steps. Nothing is added up from events, so
//    that deletes, seals and open files during the start cannot leave a wrong total (HDFS-2815, 3921, 5428, 5504).
// 6. It does not end while live servers are reporting, or wait for their turn: what they have would be copied for nothing.
// 7. At the first start after a restore it ends when every known server has reported. Older metadata name chunks that
//    were deleted since, and waiting brings none of them back.
//
// MANUAL, by an operator: besides, nothing is changed: every mutation is refused (SAFE_MODE), but for the ends of
// what runs: a session may be renewed, its last chunk sealed and its file closed; recoveries that run come to their
// end, and none begins. It is durable: the next master begins in it. When it is left, a start that was not finished
// goes on.
// Runs on the master's executor.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "master/chunks/servers/known_servers.h"
#include "master/chunks/servers/report_progress.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/chunk_view.h"
#include "master/metadata/store/meta_store.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/metadata/txn/serving.h"
#include "proto/client_master.pb.h"
#include "proto/repair.pb.h"
#include "proto/rpc.pb.h"

namespace picket {

// One walk over all chunks.
struct SafeModeCount {
  static constexpr size_t kMaxMissing = 100;

  uint64_t chunks = 0;           // that must exist
  uint64_t reported = 0;
  uint64_t at_goal = 0;          // reported as often as their goal says
  std::vector<ChunkId> missing;  // the first kMaxMissing that are not reported, in the order of ids
  bool after_all_reports = false;  // every known server had reported when it began

  uint64_t missing_count() const { return chunks - reported; }
};
// How many of `chunks` are enough.
uint64_t EnoughChunks(uint64_t chunks, double threshold);

class SafeMode {
 public:
  struct Options {
    double threshold = 0.999;  // 0 … 1
    Nanos extension = 30s;
  };
  SafeMode(Env& env, MetaStore& store, ChunkTable& chunks, ServerTable& servers, const ChunkView& view,
           KnownServers& known, Serving& serving, Options options);

  // After MetaStore::Open: whether an operator had entered it.
  Status Load();
  // Counts until the start is over.
  void AddTasks(TaskRunner* tasks);

  proto::SafeModeResponse::Mode mode() const;
  // The start is not over, whatever an operator says besides.
  bool starting() const { return starting_; }
  // Orders to delete a replica, records of garbage to forget, replicas in quarantine to purge.
  bool MayDelete() const;
  // What MayDelete forbids, as a refusal: kSafeMode with the next step.
  Status CheckDelete() const;
  // Something new may be begun: kSafeMode while an operator wants quiet.
  Status MayChange() const;
  // The same for a mutation: ends of what runs are no beginnings.
  Status MayChange(proto::Method method) const;
  // A mode ended or began.
  Signal& changed() { return changed_; }

  // The last whole one of this start; null: none is finished yet.
  const SafeModeCount* count() const { return count_ ? &*count_ : nullptr; }
  bool first_count_runs() const { return starting_ && !count_ && !store_.failed(); }
  const Options& options() const { return options_; }
  // Until the start ends; 0 unless enough are reported.
  Nanos extension_left() const;
  // Every server that the cluster knows has registered and reported, so waiting brings no further replica.
  bool HasHeardAll() const;
  // The last count found fewer chunks than the start needs, and no report is under way or has yet to be counted.
  bool LacksChunks() const;
  // One line for a report: "off", or the mode and what it waits for.
  std::string Describe() const;

  // Into `batch`; what is asked from then on.
  void Enter(Batch* batch);
  // Ends MANUAL; else STARTING, if no chunk is missing. kConflict with the missing ones.
  Status Leave(Batch* batch);
  // Ends both, and vouches for a history that the chunkservers have not confirmed.
  void ForceExit(Batch* batch);

  static constexpr size_t kStep = 256;       // chunks looked at between two turns
  static constexpr Nanos kInterval = 200ms;  // between two counts, and …
  static constexpr int kPauses = 1;          // … as long as the last one took, that many times
  static constexpr int kIdlePauses = 9;      // the same, when it found no more than the one before, or servers are reporting

 private:
  // While servers are reporting it leaves them most of the time, and it begins again when one has finished.
  Task<Result<SafeModeCount>> Count();
  bool EveryServerReported() const;
  bool IsFirstStartAfterRestore() const;
  // What the count means now.
  void Judge(const SafeModeCount& count);
  void EndStart(std::string_view why);
  void SetManual(bool manual);
  StepResult Step();

  Env& env_;
  MetaStore& store_;
  ChunkTable& chunks_;
  ServerTable& servers_;
  const ChunkView& view_;
  KnownServers& known_;
  Serving& serving_;
  const Options options_;
  bool starting_ = true;
  bool manual_ = false;
  std::optional<SafeModeCount> count_;
  std::optional<Mono> enough_since_;
  ReportProgress reports_{env_, servers_};
  Signal changed_;
};

}  // namespace picket
