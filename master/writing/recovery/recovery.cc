#include "master/writing/recovery/recovery.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/base/shell_word.h"
#include "common/obs/log.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/tasks/task_rule.h"

namespace picket {
namespace {

// No further attempt can change it.
bool IsFinal(Code code) { return code == Code::kNotFound || code == Code::kReadOnly || code == Code::kHistoryLost; }
// The file was deleted, or something newer took over: look again at once.
bool IsOvertaken(Code code) {
  return code == Code::kSuperseded || code == Code::kStaleGeneration || code == Code::kNotLeaseHolder;
}

Status JoinIfAsked(Mutation* mutation, Batch* batch) {
  return mutation == nullptr ? Status() : mutation->Join(batch, [](Batch*) { return Status(); });
}

std::string_view StateName(MemberAnswer::State state) {
  switch (state) {
    case MemberAnswer::State::kWaiting: return "waiting";
    case MemberAnswer::State::kAnswered: return "answered";
    case MemberAnswer::State::kFailed: return "failed";
    case MemberAnswer::State::kGone: return "gone";
  }
  return "?";
}

// The phase of a job that only an operator gets going again.
constexpr char kStopped[] = "stopped";
constexpr char kCopyingPhase[] = "copying or decoding the chunk that is cut";
constexpr char kShorteningPhase[] = "removing the chunks beyond the new length";
constexpr size_t kScanPage = 256;
// Then it is looked at again: the copy goes on.
constexpr Nanos kCopyTime = 60s;

}  // namespace

Recoverer::Recoverer(Env& env, MetaStore& store, DutyHandle duty, Namespace& names, SessionTable& sessions,
                     OpenFiles& files, ChunkTable& chunks, ServerTable& servers, LocationMap& locations,
                     LeaseTable& leases, Orders& orders, Attempts& attempts, const ChunkView& view,
                     const Serving& serving, Options options)
    : env_(env),
      store_(store),
      duty_(duty),
      names_(names),
      sessions_(sessions),
      files_(files),
      chunks_(chunks),
      servers_(servers),
      locations_(locations),
      leases_(leases),
      attempts_(attempts),
      view_(view),
      serving_(serving),
      options_(options),
      rounds_(env, chunks, servers, locations, store, orders, attempts, options.rounds) {}

const RecoveryRound* Recoverer::Job::round() const {
  const auto weight = [](const auto& r) { return std::tuple(!r->committed, !r->over, !r->waiting_for.empty()); };
  return rounds.empty() ? nullptr : std::ranges::max(rounds, {}, weight).get();
}

std::shared_ptr<Recoverer::Job> Recoverer::Start(Ask ask, bool* mine) {
  const InodeId inode = ask.inode;
  if (ask.mutation) ask.mutation->BindTo(inode);
  auto found = jobs_.find(inode);
  *mine = found == jobs_.end();
  if (!*mine) {
    if (!ask.mutation) found->second->depends_on.reset();
    return found->second;
  }
  PICKET_LOG(env_, kInfo, "file {}: its write session is recovered ({})", ToString(inode), ask.reason);
  auto job = std::make_shared<Job>(env_, std::move(ask));
  jobs_[inode] = job;
  env_.Spawn(RunJob(this, job));
  return job;
}

Task<Result<std::shared_ptr<Recoverer::Job>>> Recoverer::Await(Ask ask, bool only_fence, bool* mine) {
  for (;;) {
    const std::shared_ptr<Job> job = Start(ask, mine);
    while (!job->result && !(only_fence && job->generation)) {
      const Nanos left = ask.deadline - env_.Now();
      if (left <= Nanos(0)) co_return Fail(Waiting(*job));
      co_await job->changed.WaitFor(left);
    }
    if (*mine || !job->refused) co_return job;
  }
}

Task<Result<Entry>> Recoverer::Recover(Ask ask) {
  bool mine = false;
  const auto awaited = co_await Await(std::move(ask), /*only_fence=*/false, &mine);
  if (!awaited) co_return Fail(awaited.error());
  const std::shared_ptr<Job>& job = *awaited;
  if (mine && *job->result && !job->then) co_return Fail(job->then.error());
  co_return *job->result;
}

Task<Result<Generation>> Recoverer::Begin(Ask ask) {
  bool mine = false;
  const auto awaited = co_await Await(std::move(ask), /*only_fence=*/true, &mine);
  if (!awaited) co_return Fail(awaited.error());
  const std::shared_ptr<Job>& job = *awaited;
  if (job->generation) co_return job->generation;
  if (!*job->result) co_return Fail(job->result->error());
  co_return Generation((*job->result)->inode.generation());
}

Task<Status> Recoverer::CancelTakeOver(Ask ask) {
  if (PICKET_MUTANT(takeover_recovery_wins)) co_return Status();
  // Too late to stop: the writer has the file again, and loses it to a new job.
  for (auto job = jobs_.find(ask.inode); job != jobs_.end() && job->second->handed_back; job = jobs_.find(ask.inode)) {
    auto ended = co_await Recover(ask);
    if (!ended && ended.error().code != Code::kNotFound) co_return Fail(ended.error());
  }
  PICKET_CO_TRY(store_.CheckWritable());
  Batch batch;
  if (ask.mutation) ask.mutation->BindTo(ask.inode);
  PICKET_CO_TRY(JoinIfAsked(ask.mutation.get(), &batch));
  if (sessions_.DropSuccessor(&batch, ask.inode, std::move(ask.reason))) PICKET_CO_TRY(duty_.Stage(std::move(batch)));
  co_return Status();
}

Error Recoverer::Waiting(const Job& job) const {
  std::string why = job.round() ? job.round()->waiting_for : std::string();
  if (why.empty()) why = job.failure.empty() ? job.phase : job.phase + "; the last attempt failed: " + job.failure;
  const auto path = names_.PathOf(job.ask.inode);
  const bool named = path && *path && IsVisibleToAll(names_, **path);
  Error error(Code::kWaitingFor, fmt::format("file {} is being recovered: {}",
                                             named ? (*path)->Quoted() : ToString(job.ask.inode), why));
  error.retry_after_ms = 1000;
  if (job.phase == kCopyingPhase && options_.copy_progresses && options_.copy_progresses(job.ask.inode)) {
    error.detail = ErrorDetail::kInProgress;
  }
  if (job.phase == kShorteningPhase && job.failure.empty()) error.detail = ErrorDetail::kInProgress;
  if (job.phase == kStopped) return error;  // the failure names the next step
  return std::move(error).WithNextStep(fmt::format(
      "recovery continues automatically once its chunkservers respond; see its progress with: picket lease show{}",
      named ? " " + ShellWord((*path)->ToString()) : " PATH"));
}

Task<> Recoverer::RunJob(Recoverer* self, std::shared_ptr<Job> job) {
  Nanos pause = self->options_.retry;
  while (!JudgeTask(self->store_, self->serving_, TaskEffect::kRecoversFiles).runs()) co_await self->env_.Sleep(100ms);
  for (;;) {
    auto outcome = co_await self->Attend(job);
    if (outcome || job->refused || IsFinal(outcome.error().code)) {
      job->result = std::move(outcome);
      break;
    }
    if (job->phase == kCopyingPhase && outcome.error().detail == ErrorDetail::kInProgress) continue;
    job->failure = outcome.error().ToString();
    if (outcome.error().code == Code::kIntegrity) job->phase = kStopped;
    PICKET_LOG(self->env_, kWarning, "file {}: attempt {} at its recovery: {}", ToString(job->ask.inode), job->attempts,
               job->failure);
    if (IsOvertaken(outcome.error().code)) {
      self->env_.Reached("recovery_superseded");
      continue;
    }
    if (job->accepted) pause = self->options_.retry;
    (void)co_await job->changed.WaitFor(pause);
    pause = std::min(2 * pause, self->options_.retry_most);
  }
  self->jobs_.erase(job->ask.inode);
  self->accepted_.erase(job->ask.inode);
  job->changed.NotifyAll();
}

Task<Result<Entry>> Recoverer::Attend(std::shared_ptr<Job> job) {
  co_await names_.link_paths().Await(job->ask.inode);
  job->rounds.clear();
  job->handed_back = false;
  if (!sessions_.IsOpen(job->ask.inode)) {
    auto entry = names_.Get(job->ask.inode);
    PICKET_CO_TRY(co_await store_.ReadBarrier());
    if (entry && Namespace::IsDetached(entry->inode)) {
      entry = Fail(Code::kNotFound, fmt::format("file {} was deleted", ToString(job->ask.inode)));
    }
    co_return entry;
  }
  PICKET_CO_TRY(co_await Shorten(job));
  PICKET_CO_TRY(co_await CopyCutChunk(job));
  auto begun = co_await Fence(job);
  if (!begun) co_return Fail(begun.error());
  if (begun->entry.inode.replaces() != 0) {
    auto abandoned = co_await Abandon(job);
    co_return abandoned;
  }
  PICKET_CO_TRY(co_await AgreeOnAll(job, std::move(begun->targets)));
  co_return job->closed;
}

Result<std::vector<Recoverer::Target>> Recoverer::FindTargets(const SessionTable::Session& session,
                                                              const record::Inode& file) const {
  std::optional<uint64_t> keep;
  if (file.has_truncate_to()) keep = file.truncate_to();
  const uint64_t size = file.chunk_size();
  // What is left of a chunk; nothing: it is not cut.
  const auto limit = [&](const record::Chunk& chunk) {
    std::optional<uint64_t> left;
    if (keep && (chunk.index() + 1) * size > *keep) left = *keep - chunk.index() * size;
    return left && (!chunk.sealed() || chunk.length() > *left) ? left : std::nullopt;
  };
  std::vector<Target> targets;
  for (const ChunkId id : session.open_chunks) {
    const auto record = chunks_.Get(id);
    if (!record) return Fail(record.error());
    if (!*record || (*record)->inode() != session.inode.value) continue;
    const record::Chunk& open = **record;
    if ((open.sealed() && open.minted() == open.current()) || (keep && open.index() * size >= *keep)) continue;
    targets.push_back({ChunkRow{id, open}, limit(open)});
    if (PICKET_MUTANT(recovery_every_chunk)) break;
  }
  if (targets.empty() && keep && *keep % size != 0) {
    auto boundary = chunks_.At(session.inode, *keep / size);
    if (!boundary) return Fail(boundary.error());
    if (*boundary && limit((*boundary)->record)) targets.push_back({**boundary, limit((*boundary)->record)});
  }
  return targets;
}

Task<Status> Recoverer::Shorten(std::shared_ptr<Job> job) {
  for (;;) {
    Batch batch;
    PICKET_CO_TRY(RemoveLastChunks(&batch, job->ask.inode));
    if (batch.empty()) co_return Status();
    PICKET_CO_TRY(serving_.Check());
    PICKET_CO_TRY(store_.CheckWritable());
    job->phase = kShorteningPhase;
    PICKET_CO_TRY(co_await duty_.Commit(std::move(batch)));
    job->failure.clear();
  }
}

Task<Status> Recoverer::CopyCutChunk(std::shared_ptr<Job> job) {
  if (!options_.make_writable) co_return Status();
  const auto session = sessions_.Find(job->ask.inode);
  auto entry = names_.Get(job->ask.inode);
  if (!session || !entry) co_return Status();
  if (job->ask.truncate_to && job->attempts == 0) entry->inode.set_truncate_to(*job->ask.truncate_to);
  const auto targets = FindTargets(*session, entry->inode);
  if (!targets) co_return Fail(targets.error());
  // A truncation has one. Chunks that a writer opened again were copied before that.
  if (targets->size() != 1 || !targets->front().chunk.record.sealed()) co_return Status();
  job->phase = kCopyingPhase;
  const Target& cut = targets->front();
  const Status copied = co_await options_.make_writable(job->ask.inode, {cut.chunk}, env_.Now() + kCopyTime);
  const bool lost = !copied && (copied.error().code == Code::kCorrupt || copied.error().code == Code::kIntegrity);
  if (lost && cut.limit) co_return co_await GiveUpTruncation(job);
  co_return copied;
}

Task<Result<Recoverer::Begun>> Recoverer::Fence(std::shared_ptr<Job> job) {
  const InodeId inode = job->ask.inode;
  // From here to Stage without a wait.
  PICKET_CO_TRY(serving_.Check());
  PICKET_CO_TRY(store_.CheckWritable());
  const auto session = sessions_.Find(inode);
  if (!session) co_return Fail(Code::kSuperseded, "the write session has already ended");
  auto entry = names_.Get(inode);
  if (!entry) co_return Fail(entry.error());
  if (job->ask.truncate_to && job->attempts == 0) entry->inode.set_truncate_to(*job->ask.truncate_to);
  auto targets = FindTargets(*session, entry->inode);
  if (!targets) co_return Fail(targets.error());
  for (const auto& [chunk, limit, attempt] : *targets) {
    if (chunk.record.sealed() && !session->HasOpen(chunk.id)) PICKET_CO_TRY(chunks_.CheckOwn(chunk.id, chunk.record));
  }
  job->accepted = false;
  const auto stopped = [&](const Target& t) { return t.chunk.record.integrity() && !LossIsAccepted(inode, t.chunk.id); };
  const bool all_stopped = !targets->empty() && std::ranges::all_of(*targets, stopped);
  if (all_stopped && session->recovering) co_return Fail(IsStopped(targets->front().chunk.id));
  Batch batch;
  if (!session->recovering) {
    const Status entitled = JoinIfAsked(job->depends_on.get(), &batch);
    job->refused = !entitled;
    PICKET_CO_TRY(entitled);
  }
  ++job->attempts;
  job->phase = "fencing";
  const bool fresh = !session->recovering || !PICKET_MUTANT(recovery_fresh_generation);
  const Generation generation =
      fresh ? sessions_.BeginRecovery(&batch, inode, job->ask.reason, job->ask.by_holder).generation
            : session->generation;
  entry->inode.set_generation(generation.value);
  for (Target& target : *targets) {
    if (stopped(target)) continue;
    target.chunk.record.set_integrity(false);
    target.attempt = attempts_.Fence(&batch, {target.chunk.id, inode, generation, kRecoveryHolder}, &target.chunk.record);
  }
  names_.PutUnchanged(&batch, *entry);
  if (!job->generation && job->ask.fenced) job->ask.fenced(&batch, *entry);
  auto committed = co_await duty_.Commit(std::move(batch));
  if (!committed) co_return Fail(committed.error());

  Begun begun{std::move(*entry), std::move(*targets)};
  TraceBegun(begun);
  job->generation = generation;
  job->changed.NotifyAll();
  if (all_stopped) co_return Fail(IsStopped(begun.targets.front().chunk.id));
  co_return begun;
}

void Recoverer::TraceBegun(const Begun& begun) {
  ProtocolEvent event;
  event.kind = ProtocolEvent::Kind::kRecoveryBegun;
  event.generation = Generation(begun.entry.inode.generation());
  event.value = begun.entry.id.value;
  for (const Target& target : begun.targets) {
    if (!target.attempt) continue;
    event.chunk = target.chunk.id;
    event.version = target.attempt->to;
    record::Chunk minted = target.chunk.record;
    minted.set_current(minted.minted());
    TraceChunk(env_, ProtocolEvent::Kind::kVersionMinted, target.chunk.id, minted);
  }
  env_.Trace(event);
}

Task<Status> Recoverer::AgreeOnAll(std::shared_ptr<Job> job, std::vector<Target> targets) {
  if (targets.empty()) co_return co_await Commit(job, nullptr, {});
  std::vector<Task<Status>> all;
  for (Target& target : targets) {
    const ChunkId chunk = target.chunk.id;
    const bool any = LossIsAccepted(job->ask.inode, chunk) && accepted_.at(job->ask.inode).at(chunk);
    all.push_back(Agree(job, std::move(target), any ? DamagedReplicas::kAny : DamagedReplicas::kNone));
  }
  co_return co_await AllSucceed(&env_, std::move(all));
}

Task<Status> Recoverer::GiveUpTruncation(std::shared_ptr<Job> job) {
  PICKET_CO_TRY(serving_.Check());
  PICKET_CO_TRY(store_.CheckWritable());
  auto entry = names_.Get(job->ask.inode);
  if (!entry) co_return Fail(entry.error());
  entry->inode.clear_truncate_to();
  job->uncut = true;
  ++job->attempts;  // only the first one takes the length from the request
  Batch batch;
  names_.PutUnchanged(&batch, *entry);
  PICKET_CO_TRY(co_await duty_.Commit(std::move(batch)));
  co_return Fail(Code::kSuperseded, "the truncation is given up, because the chunk that it cuts is lost");
}

Task<Status> Recoverer::Agree(std::shared_ptr<Job> job, Target target, DamagedReplicas damaged) {
  auto& [chunk, record] = target.chunk;
  if (!target.attempt) co_return Fail(IsStopped(chunk));
  struct Ender {  // late answers find nobody
    std::shared_ptr<RecoveryRound> round;
    ~Ender() { round->over = round->over || !round->committed; }
  };
  const bool accepted = LossIsAccepted(job->ask.inode, chunk);
  const Ender ender{rounds_.Open(*target.attempt, record, target.limit, job->slow, damaged)};
  const std::shared_ptr<RecoveryRound>& round = ender.round;
  round->accept_loss = accepted;
  job->rounds.push_back(round);
  if (job->accepted) round->give_way = env_.Now();
  job->phase = "asking";
  auto plan = co_await rounds_.Gather(round);
  if (!plan) co_return Fail(plan.error());
  if (plan->step == RecoveryPlan::Step::kIntegrity) co_return co_await Stop(*round, plan->why);
  if (plan->step == RecoveryPlan::Step::kAllDamaged) {
    PICKET_LOG(env_, kWarning, "chunk {}: every replica is damaged, so it is recovered from those", ToString(chunk));
    std::erase(job->rounds, round);
    co_return co_await Agree(job, std::move(target), DamagedReplicas::kComplete);
  }
  if (plan->step == RecoveryPlan::Step::kLost && target.limit) co_return co_await GiveUpTruncation(job);
  if (plan->step == RecoveryPlan::Step::kFinish) {
    job->phase = "finishing";
    if (target.limit || round->accept_loss) {
      record.set_current(target.attempt->to.value);
      record.set_length(plan->length);
      TraceChunk(env_, ProtocolEvent::Kind::kChunkTruncated, chunk, record);
    }
    if (Status finished = co_await rounds_.Finish(round, *plan); !finished) {
      if (finished.error().server != 0) job->slow.push_back(ServerId(finished.error().server));
      job->WantNewAttempt(env_.Now() + options_.retry);
      co_return finished;
    }
    if (damaged != DamagedReplicas::kNone) co_await rounds_.FindDamage(round);
  }
  job->phase = "committing";
  if (env_.Buggify("recovery_lingers")) co_await env_.Sleep(1s);
  co_return co_await Commit(job, round, std::move(*plan));
}

bool Recoverer::LossIsAccepted(InodeId inode, ChunkId chunk) const {
  const auto found = accepted_.find(inode);
  return found != accepted_.end() && found->second.contains(chunk);
}

void Recoverer::AcceptLoss(InodeId inode, ChunkId chunk, bool take_damaged) {
  accepted_[inode][chunk] = take_damaged;
  bool mine = false;
  Ask ask;
  ask.inode = inode;
  ask.reason = "an operator accepted the loss";
  const std::shared_ptr<Job> job = Start(std::move(ask), &mine);
  job->accepted = true;
  job->WantNewAttempt(env_.Now());
  job->changed.NotifyAll();
}

bool Recoverer::LacksReplicas(InodeId inode, ChunkId chunk) const {
  const auto found = jobs_.find(inode);
  return found != jobs_.end() && std::ranges::any_of(found->second->rounds, [&](const auto& round) {
           return round->attempt.writer.chunk == chunk && !round->waiting_for.empty() && rounds_.HasNoIntactReplica(*round);
         });
}

bool Recoverer::Describe(InodeId inode, proto::LeaseInfo* out) const {
  const auto found = jobs_.find(inode);
  if (found == jobs_.end()) return false;
  const Job& job = *found->second;
  out->set_recovering(true);
  out->set_reason(job.ask.reason);
  out->set_attempts(job.attempts);
  out->set_phase(job.phase);
  if (job.round() == nullptr || (job.round()->committed && job.phase == kStopped)) {
    out->set_waiting_for(job.failure);
    return true;
  }
  const RecoveryRound& round = *job.round();
  out->set_open_chunk(round.attempt.writer.chunk.value);
  out->set_attempt(round.attempt.id.value);
  out->set_recovery_version(round.attempt.to.value);
  if (!round.over && !round.waiting_for.empty()) out->set_phase("waiting");
  out->set_waiting_for(round.over ? job.failure : round.waiting_for);
  for (const RecoverySeat& seat : round.seats) {
    proto::LeaseInfo::Answer* answer = out->add_answers();
    answer->set_server(seat.answer.server.value);
    answer->set_state(std::string(StateName(seat.answer.state)));
    answer->set_clean(seat.answer.clean);
    answer->set_version(seat.mark.value);
    answer->set_length(seat.answer.length);
    answer->set_sealed(static_cast<bool>(seat.answer.sealed_generation));
    answer->set_sealed_generation(seat.answer.sealed_generation.value);
    answer->set_error(seat.error.message);
  }
  return true;
}

void Recoverer::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = kTaskName,
              .effect = TaskEffect::kChangesMetadata,
              .duty = MasterDuty::kLeaseRecovery,
              .interval = options_.scan_interval,
              .starts_at_once = true,
              .step = std::bind_front(&Recoverer::Step, this)});
}

StepResult Recoverer::Step(const TaskContext& task) {
  // After a pause of the master, renewals are still on their way: nobody is silent before they had the time to come.
  if (task.late() >= options_.scan_interval && !PICKET_MUTANT(scan_after_pause)) co_return NextStep::Idle();
  co_await Scan(task);
  co_await RemoveEndedDelays(task);
  co_return NextStep::Idle();
}

bool Recoverer::HelpsReaders(ChunkId chunk) const {
  // Soon after a start, servers that have it may not have said so yet.
  if (env_.Now() < servers_.complete_by()) return false;
  auto record = chunks_.Get(chunk);
  if (!record || !*record) return false;
  const ChunkRow row{chunk, std::move(**record)};
  // With every member away there is nobody to ask: it would fence the writer, who may be back before them, for nothing.
  // Above all when it is this master that was cut off from everybody.
  return view_.RedundancyOf(chunk, row.record).missing() &&
         (view_.HasLiveMember(row) || PICKET_MUTANT(recovery_live_member));
}

std::string Recoverer::ReasonToRecover(const SessionTable::Session& session) const {
  if (session.recovering) return session.reason.empty() ? "resumed after a restart of the master" : session.reason;
  if (std::string barred = options_.barred ? options_.barred(session) : ""; !barred.empty()) return barred;
  if (const Status held = sessions_.CheckLocks(session); !held && held.error().code == Code::kStaleLock) {
    if (!PICKET_MUTANT(lock_ends_streams)) return held.error().message;
  }
  const Nanos silent = env_.Now() - session.renewed();
  if (silent >= session.hard_limit) return "the lease was not renewed within its hard limit (hard_limit)";
  if (silent < session.soft_limit) return "";
  if (session.evict) return "its lease was not renewed (soft_limit), and another write needed its quota or its name";
  if (session.lock) return "the lock was not renewed in time (--ttl, or soft_limit)";
  const bool helps = std::ranges::any_of(session.open_chunks, [this](ChunkId chunk) { return HelpsReaders(chunk); });
  return helps ? "its open chunk is unreadable, and the lease was not renewed (soft_limit)" : "";
}

Task<> Recoverer::Scan(const TaskContext& task) {
  auto busy = static_cast<size_t>(std::ranges::count_if(jobs_, [](const auto& job) { return !job.second->waits(); }));
  SessionTable::Overdue soft;
  SessionTable::Overdue hard;
  for (InodeId after;;) {
    const Mono now = env_.Now();
    const std::vector<SessionTable::Session> page = sessions_.List(after, kScanPage);
    for (const SessionTable::Session& session : page) {
      soft.Count(session, SessionTable::Limit::kSoft, now);
      hard.Count(session, SessionTable::Limit::kHard, now);
      if (!jobs_.contains(session.inode)) Examine(session, now, &busy);
    }
    if (page.size() < kScanPage) break;
    after = page.back().inode;
    co_await env_.Sleep(0ns);
    // After a pause of the master, renewals are still on their way.
    const bool paused = env_.Now() - now >= options_.scan_interval && !PICKET_MUTANT(scan_after_pause);
    if (paused || !task.MayGoOn()) co_return;
  }
  sessions_.NoteExpired(soft, hard);
}

void Recoverer::Examine(const SessionTable::Session& session, Mono now, size_t* busy) {
  Ask ask;
  ask.inode = session.inode;
  ask.reason = ReasonToRecover(session);
  if (ask.reason.empty()) {
    for (const SessionTable::Holder& holder : session.holders) {
      // Nobody waits for the last one, before its session's limit.
      if (session.holders.size() == 1 || now - holder.renewed < session.soft_limit) continue;
      env_.Spawn(DropHolder(session.inode, holder.client, session.lock));
    }
    return;
  }
  if (*busy >= options_.scanned_jobs) return;
  bool mine = false;
  Start(std::move(ask), &mine);
  ++*busy;
}

// Otherwise their rows would pile up, and each new master would begin them all again.
Task<> Recoverer::RemoveEndedDelays(const TaskContext& task) {
  for (InodeId after; task.MayGoOn();) {
    Batch batch;
    after = sessions_.RemoveEndedDelays(&batch, after);
    if (!batch.empty() && !duty_.Stage(std::move(batch))) co_return;
    if (!after) co_return;
    co_await env_.Sleep(0ns);
  }
}

Task<> Recoverer::DropHolder(InodeId inode, ClientId holder, bool delayed) {
  const auto session = sessions_.Find(inode);
  if (!session || session->recovering || session->holders.size() < 2 || !session->Holds(holder)) co_return;
  if (!store_.CheckWritable()) co_return;
  PICKET_LOG(env_, kInfo, "file {}: client {} does not share it any more: it stopped renewing", ToString(inode),
             ToString(holder));
  sessions_.Record({.kind = FencingEvent::Kind::kTakeover,
                    .token = session->generation.value,
                    .holder = holder,
                    .inode = inode,
                    .detail = "it stopped renewing its shared lease"});
  Batch batch;
  sessions_.Leave(&batch, inode, holder, delayed);
  auto committed = co_await duty_.Commit(std::move(batch));
  if (!committed) PICKET_LOG(env_, kWarning, "file {}: {}", ToString(inode), committed.error().ToString());
}

}  // namespace picket
