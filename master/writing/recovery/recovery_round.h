// One attempt at recovering a chunk, as far as servers are concerned: BEGIN_RECOVERY to the participants, what
// they answered, and FINISH_RECOVERY to those that the plan names. Each participant has a task of its own:
//
//   asked until it answers or refuses ─▶ [plan] ─▶ the source finishes ─▶ the others finish ─▶ [commit]
//                                                                              │ still not finished:
//                                                                              └─ tried on for a while (D8)
//
// 1. BEGIN goes to the members only; of a chunk whose record is still sealed, to the replicas that the
//    servers' reports show as counted or between two committed sets (F1, F3).
// 2. Before each order the attempt is checked; after the commit: that the record is still as committed (F8).
// 3. A server that restarts between its answer and its order keeps its promise, which is durable (F5).
// 4. Damaged members take part only if all members are damaged, and each has only bad blocks. They count as unclean, and
//    all of them are sealed, so that a salvage finds every intact block (I1300).
// Runs on the master's executor.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "master/chunks/servers/orders.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/location_map.h"
#include "master/writing/leases/attempt.h"
#include "master/writing/recovery/recovery_plan.h"
#include "proto/chunkserver_master.pb.h"

namespace picket {

struct RecoverySeat {
  MemberAnswer answer;
  // In `members`, where an adopted one has none. Not a member: the record is sealed, and the content decides.
  std::optional<Incarnation> committed;
  Incarnation incarnation;     // that answered
  InstanceId instance;
  Version mark;                // before this attempt
  bool finished = false;
  bool corrupt = false;        // found so after it had finished
  int refusals = 0;            // to finish
  bool given_up = false;       // not waited for any more; still asked
  Error error;                 // the last one it gave
};

// Which of the replicas that are marked corrupt take part.
enum class DamagedReplicas {
  kNone,
  kComplete,  // those that have all they acknowledged, apart from bad blocks
  kAny,       // by an operator's decision
};

// Shared between the job and the tasks of its participants.
struct RecoveryRound {
  explicit RecoveryRound(Env& env) : changed(env) {}
  Attempt attempt;
  record::Chunk record;            // as the fencing batch left it
  std::optional<uint64_t> limit;   // of a truncation
  bool accept_loss = false;        // by an operator's decision
  DamagedReplicas damaged = DamagedReplicas::kNone;
  std::vector<RecoverySeat> seats;
  std::optional<RecoveryPlan> plan;  // being finished
  std::optional<Mono> committed;
  std::optional<Mono> give_way;    // from then on it does not wait: another chunk of the file needs a new attempt
  bool over = false;               // nobody listens any more
  std::string waiting_for;
  Signal changed;

  size_t finished() const;
};

class RecoveryRounds {
 public:
  struct Options {
    uint32_t min_write_replicas = 2;
    Nanos order_timeout = 10s;
    Nanos fill_timeout = 30s;   // of a FINISH: it may move the whole chunk
    Nanos linger = 200ms;       // for those about to answer, once enough have
    Nanos refusal_patience = 60s;  // for those who refuse, while too few have answered (D7)
    Nanos straggle = 60s;       // participants are finished that long after the commit
    std::function<bool(ChunkId)> is_lost = [](ChunkId) { return false; };  // see HealthView::CheckNotLost
  };
  RecoveryRounds(Env& env, ChunkTable& chunks, ServerTable& servers, LocationMap& locations, MetaStore& store,
                 Orders& orders, Attempts& attempts, Options options);

  // `slow`: did not finish as the source of an attempt before; not the source again where another can be.
  std::shared_ptr<RecoveryRound> Open(const Attempt& attempt, const record::Chunk& record,
                                      std::optional<uint64_t> limit, const std::vector<ServerId>& slow,
                                      DamagedReplicas damaged);
  // Asks, and waits as long as it takes, until there is something to do, which is any step but kWait. The refusal of
  // Attempts::Check; kUnavailable: it gives way, or one of the damaged members cannot take part.
  Task<Result<RecoveryPlan>> Gather(std::shared_ptr<RecoveryRound> round);
  // Orders the plan's participants to finish. On return the source has, and the others too unless they take
  // long. kUnavailable: the source has not, and the attempt is void.
  Task<Status> Finish(std::shared_ptr<RecoveryRound> round, RecoveryPlan plan);
  // After Finish: has the replicas read, so that their damage is known when the chunk is sealed.
  Task<> FindDamage(std::shared_ptr<RecoveryRound> round);
  // No wait can bring an intact replica: each participant has a damaged one or none, or is dead and decommissioned.
  bool HasNoIntactReplica(const RecoveryRound& round) const;

 private:
  static Task<> RunSeat(RecoveryRounds* self, std::shared_ptr<RecoveryRound> round, size_t i);
  // One step of a seat's task each; false: it has ended.
  Task<bool> Begin(std::shared_ptr<RecoveryRound> round, size_t i, Incarnation incarnation);
  Task<bool> FinishSeat(std::shared_ptr<RecoveryRound> round, size_t i, Incarnation incarnation);
  void AddSeat(const std::shared_ptr<RecoveryRound>& round, ServerId server,
               std::optional<Incarnation> committed);
  void AddReportedSeats(const std::shared_ptr<RecoveryRound>& round);
  void Take(RecoverySeat* seat, const RecoveryRound& round, Incarnation asked,
            const proto::BeginRecoveryResponse& response) const;
  bool StillValid(const RecoveryRound& round) const;
  bool MoreMayReport() const;
  bool AnyIsReporting() const;
  // For a round whose plan is to wait: what to do instead, if that would not end.
  std::optional<RecoveryPlan> PlanWithoutIntactReplica(const RecoveryRound& round) const;
  std::optional<RecoveryPlan> PlanForDamagedSeal(const RecoveryRound& round) const;
  RecoverySituation SituationOf(const RecoveryRound& round, Mono begun, Mono* patient_until) const;
  std::string WaitingFor(const RecoveryRound& round, const RecoveryPlan& plan) const;

  static constexpr Nanos kRetryPause = 250ms;
  static constexpr Nanos kRefusedPause = 5s;
  static constexpr int kFinishRefusals = 3;

  Env& env_;
  ChunkTable& chunks_;
  ServerTable& servers_;
  LocationMap& locations_;
  MetaStore& store_;
  Orders& orders_;
  Attempts& attempts_;
  const Options options_;
};

}  // namespace picket
