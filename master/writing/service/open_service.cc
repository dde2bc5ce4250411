#include "master/writing/service/open_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/inode_path.h"
#include "common/base/mutation.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/set_id.h"
#include "master/metadata/namespace/events.h"
#include "master/metadata/namespace/quota/quota_limits.h"
#include "master/writing/files/file_limits.h"
#include "master/writing/files/file_room.h"
#include "master/writing/files/lock_marks.h"
#include "master/writing/files/session_access.h"

namespace picket {
namespace {

constexpr size_t kStreamsEndedAtOnce = 64;
constexpr Nanos kUnknownTurnPause = 50ms;
constexpr Nanos kHoldingsPause = 10ms;

uint32_t InMillis(Nanos n) { return static_cast<uint32_t>(n / 1ms); }

Error HoldingsRemain(const Path& path) {
  return Error(Code::kWaitingFor, fmt::format("the mount of the last holder of {} is being released", path.Quoted()))
      .WithNextStep("try again; 'picket lease mounts' shows it");
}

bool OnlyAppends(const proto::OpenRequest& request) {
  return request.only_appends() || request.mode() == proto::RECORD_APPEND;
}

// Refuses early what the first write would meet, so that no session is left behind.
Status CheckQuotaToOpen(const Namespace& names, const proto::OpenRequest& request, const Entry& file) {
  if (!OnlyAppends(request)) return QuotaLimits(names, request.checks_room()).CheckOpen(file);
  const QuotaLimits limits(names);
  PICKET_TRY(limits.CheckGrowth(file));
  return limits.CheckCopyOnWrite(file, file.inode.length() / file.inode.chunk_size());
}

// The index of the first chunk that the session can change.
uint64_t FirstWritable(const proto::OpenRequest& request, const record::Inode& file) {
  return OnlyAppends(request) && file.chunk_count() > 0 ? file.chunk_count() - 1 : 0;
}

}  // namespace

OpenService::OpenService(Env& env, MetaStore& store, Changes changes, Namespace& names, SessionTable& sessions,
                         OpenFiles& files, ChunkTable& chunks, Options options)
    : env_(env),
      store_(store),
      changes_(changes),
      names_(names),
      sessions_(sessions),
      files_(files),
      chunks_(chunks),
      options_(std::move(options)) {}

void OpenService::Register(RpcServer* server) {
  turns_.Register(server);
  server->Handle<proto::OPEN_FILE>([this](auto request, Mono deadline) { return Open(std::move(request), deadline); });
  server->Handle<proto::RELEASE>([this](auto request, Mono deadline) { return Release(std::move(request), deadline); });
}

Result<SessionTable::Spec> OpenService::SpecOf(const proto::OpenRequest& request) const {
  SessionTable::Spec spec;
  spec.mode = request.mode();
  if (spec.mode != proto::EXCLUSIVE && spec.mode != proto::RECORD_APPEND && spec.mode != proto::SHARED_LOCK) {
    return Fail(Code::kInvalidArgument, fmt::format("there is no write session of mode {}", static_cast<int>(request.mode())));
  }
  spec.lock = request.lock() || spec.mode == proto::SHARED_LOCK;
  if (spec.lock && spec.mode == proto::RECORD_APPEND) {
    return Fail(Code::kInvalidArgument, "a lock is exclusive or shared, not for record append");
  }
  // A lock that is relative to an inode could move away from its mark, and stay valid.
  if (request.has_outside_token() && (!spec.lock || spec.mode != proto::EXCLUSIVE || !request.path().starts_with('/'))) {
    return Fail(Code::kInvalidArgument, "an outside token needs an exclusive lock on an absolute path");
  }
  spec.holder = ClientId(request.holder());
  spec.writer_id = request.writer_id();
  spec.limits = request.limits();
  spec.lock_delay_ms = request.lock_delay_ms();
  spec.user = SessionUserOf(names_, request.caller());
  sessions_.SetFences(request.caller(), &spec);
  if (spec.lock && request.path().starts_with(kAtPathPrefix)) {
    spec.locked_path = request.path();
  } else if (spec.lock) {
    const auto path = Path::Parse(request.path());  // a sequencer names an absolute path
    if (!path) return Fail(path.error());
    spec.locked_path = path->ToString();
  }
  PICKET_TRY(sessions_.CheckSpec(spec));
  return spec;
}

std::optional<Error> OpenService::Delayed(const Path& path, InodeId inode) const {
  const Nanos left = sessions_.LockDelayLeft(inode);
  if (left <= Nanos(0) || PICKET_MUTANT(lock_delayed)) return std::nullopt;
  Error error(Code::kLockDelayed, fmt::format("the lock of {} was not released by its last holder; nobody gets it for "
                                              "another {} ms (the holder's --lock-delay, or the master's lock_delay)",
                                              path.Quoted(), InMillis(left)));
  error.retry_after_ms = InMillis(left) + 1;
  return std::move(error).WithNextStep("wait: what the last holder sent may still be on its way");
}

SessionTable::Session OpenService::OpenIn(Batch* batch, const Call& call, Entry* entry) {
  SessionTable::Spec spec = call.spec;
  spec.inode = entry->id;
  spec.chunk_count = entry->inode.chunk_count();
  SessionTable::Session session = sessions_.Open(batch, spec);
  entry->inode.set_generation(session.generation.value);
  if (spec.lock && spec.mode != proto::SHARED_LOCK && names_.guards().IsLock(entry->id))
    entry->inode.set_times_locked(entry->inode.times_locked() + 1);
  entry->inode.clear_write_clears_set_id();
  // The holder of an exclusive lock may write too.
  if (spec.mode != proto::SHARED_LOCK && ClearSetIdOnWrite(names_, call.request.caller(), &entry->inode))
    names_.PutInode(batch, entry);
  else
    names_.PutUnchanged(batch, *entry);
  return session;
}

Result<OpenService::Step> OpenService::Make(Batch* batch, const proto::OpenRequest& request, Resolved* at,
                                            const SessionTable::Spec& spec) {
  OpenFiles::CreateSpec file;
  file.parents = request.parents();
  if (request.has_parents_mode()) file.parents_mode &= request.parents_mode();
  file.as = Namespace::Ownership::Of(request, request.permissions());
  PICKET_TRY(CheckOwnership(file.as));
  file.replication = request.replication();
  file.chunk_size = request.chunk_size();
  file.default_replication = options_.default_replication;
  file.default_chunk_size = options_.default_chunk_size;
  PICKET_TRY(CheckWishes(file.replication, file.chunk_size));
  file.conditions = request.conditions();
  file.session = spec;
  Step step;
  auto made = files_.Create(batch, file, at);
  if (!made) return Fail(made.error());
  step.entry = std::move(made->entry);
  step.opened = std::move(made->session);
  return step;
}

Result<OpenService::Step> OpenService::Look(Batch* batch, Call* call) {
  auto at = CheckAccess(names_, call->request);
  if (!at) return Fail(at.error());
  call->path = at->path;
  PICKET_TRY(CheckOutsideTrash(at->path));
  if (at->target || !call->request.create()) {
    PICKET_TRY(files_.CheckTarget(call->request.conditions(), *at));
    if (at->target->is_directory()) return Fail(Code::kIsDirectory, fmt::format("{} is a directory", at->path.Quoted()));
  }
  return call->spec.lock ? LookAtLock(batch, call, &*at) : LookAtWrite(batch, call, &*at);
}

Result<Claim> OpenService::ClaimOf(const SessionTable::Spec& spec, const Resolved& at, bool outranks) const {
  const auto session = sessions_.Find(at.id);
  auto claim = JudgeClaim(at.path, session ? &*session : nullptr, spec, env_.Now(), outranks);
  // One that is about to begin would fence whoever is let in now.
  if (claim && options_.recovery_runs(at.id) && !PICKET_MUTANT(open_awaits_recovery)) claim->way = Claim::Way::kAwait;
  return claim;
}

std::string OpenService::DescribeSuspendedLocks() const { return LockMarks(names_).DescribeSuspension(met_suspension_); }

Result<OpenService::Step> OpenService::LookAtLock(Batch* batch, Call* call, Resolved* at) {
  const proto::OpenRequest& request = call->request;
  const auto outranks = LockMarks(names_).Judge(batch, request, at->path, at->target_or_null());
  if (!outranks && outranks.error().detail == ErrorDetail::kMarkSuspended) met_suspension_ = true;
  if (!outranks) return Fail(outranks.error());
  const auto claim = ClaimOf(call->spec, *at, *outranks);
  if (*outranks) {
    turns_.Dismiss(at->path);
  } else {
    const LockQueue::Turn turn = turns_.Join(request, call->spec, *at, claim && claim->own_writer, &call->place);
    if (!claim) return Fail(claim.error());
    if (auto delayed = claim->way == Claim::Way::kFree ? Delayed(at->path, at->id) : std::nullopt) return Fail(*delayed);
    // A caller that may not ask again is not refused for the sake of a waiter that has gone.
    if (turn == LockQueue::Turn::kUnknown && !request.will_wait() && env_.Now() < call->deadline) {
      return Step{.awaits_turn = true};
    }
    if (turn != LockQueue::Turn::kNow) return Fail(LockTurns::Behind(at->path));
  }
  if (at->target) return Take(batch, *call, std::move(*at->target), *claim, *outranks);
  if (Step step = LeftBehind(call->spec, InodeId()); step.awaits_last_holder()) return step;
  return Make(batch, request, at, call->spec);
}

Result<OpenService::Step> OpenService::LookAtWrite(Batch* batch, Call* call, Resolved* at) {
  const proto::OpenRequest& request = call->request;
  if (!at->target) return Make(batch, request, at, call->spec);
  Entry& entry = *at->target;
  PICKET_TRY(CheckQuotaToOpen(names_, request, entry));
  const auto claim = ClaimOf(call->spec, *at, /*outranks=*/false);
  if (!claim) return Fail(claim.error());
  Searched* const searched = &call->searched;
  if (!request.reopens_by_index()) {
    if (searched->generation != entry.inode.generation()) *searched = {entry.inode.generation(), 0};
    uint64_t rest = 0;
    auto shared = chunks_.SharedOf(entry.id, std::max(FirstWritable(request, entry.inode), searched->below), &rest);
    if (!shared) return Fail(shared.error());
    // An appender goes on in a new chunk after a full one, so decoding that would be wasted.
    std::erase_if(*shared, [&](const ChunkRow& chunk) {
      return OnlyAppends(request) && chunk.record.has_coding() && chunk.record.length() == entry.inode.chunk_size();
    });
    if (!shared->empty()) return Step{.entry = std::move(entry), .shared = std::move(*shared)};
    if (rest != 0) {
      searched->below = rest;
      return Step{.searches_on = true};
    }
  }
  return Take(batch, *call, std::move(entry), *claim, /*outranks=*/false);
}

OpenService::Step OpenService::Take(Batch* batch, const Call& call, Entry entry, const Claim& claim, bool outranks) {
  const SessionTable::Spec& spec = call.spec;
  const auto session = sessions_.Find(entry.id);
  if (claim.way == Claim::Way::kAwait) return Step{.entry = std::move(entry), .await = true};
  if (claim.way == Claim::Way::kTakeOver) {
    if (!session->open_chunks.empty()) {
      return Step{.entry = std::move(entry), .recover = claim.reason, .own_writer = claim.own_writer};
    }
    // Nothing is unsealed under it: it ends here.
    const bool delays = !claim.own_writer && !outranks;
    sessions_.NoteEnd(entry.id, claim.reason);
    sessions_.Drop(batch, entry.id, delays);
    if (!session->lock) NoteEventAtEachName(names_, batch, EventOf(EventKind::kClose, entry), entry, call.path);
    if (auto delayed = spec.lock && delays ? Delayed(call.path, entry.id) : std::nullopt) return Step{.refusal = delayed};
  }
  if (auto flock = FlockAgainst(batch, call, entry.id)) return Step{.refusal = std::move(flock)};
  Step step;
  if (claim.way == Claim::Way::kJoin) {
    SessionTable::Spec joined = spec;
    joined.inode = entry.id;
    joined.mode = session->mode;
    step.opened = sessions_.Join(batch, joined);
    if (!spec.lock && ClearSetIdOnWrite(names_, call.request.caller(), &entry.inode)) names_.PutInode(batch, &entry);
  } else {
    step = LeftBehind(spec, entry.id);
    step.holdings = spec.lock && !step.awaits_last_holder() && options_.end_holdings(batch, entry.id);
    if (!step.awaits_last_holder() && !step.holdings) step.opened = OpenIn(batch, call, &entry);
    if (!spec.lock) NoteEventAtEachName(names_, batch, EventOf(EventKind::kAppend, entry), entry, call.path);
  }
  step.entry = std::move(entry);
  return step;
}

Task<Result<proto::OpenResponse>> OpenService::Open(proto::OpenRequest request, Mono deadline) {
  Call call{std::move(request), deadline};
  auto answer = co_await Serve(&call);
  if (call.place) turns_.Finish(call.request, call.place, answer ? nullptr : &answer.error());
  if (!answer) co_return answer;
  co_return co_await Complete(std::move(call.request), std::move(*answer));
}

Task<Result<proto::OpenResponse>> OpenService::Serve(Call* call) {
  auto spec = SpecOf(call->request);
  Status good = spec ? Status() : Fail(spec.error());
  if (spec) call->spec = std::move(*spec);
  for (;;) {
    // At each turn: a recovery that an earlier call of this request began may have opened its session.
    auto admitted = co_await changes_.Admit<proto::OpenResponse>(call->request, proto::OPEN_FILE, call->deadline);
    if (!admitted) co_return Fail(admitted.error());
    if (admitted->answer) co_return std::move(*admitted->answer);
    Mutation& mutation = admitted->mutation;
    auto step = mutation.Apply([&](Batch* batch) -> Result<Step> {
      PICKET_TRY(good);
      auto next = Look(batch, call);
      if (next && next->opened) next->answer = Grant(batch, mutation, *call, *next->entry, *next->opened);
      return next;
    });
    if (!step) co_return Fail(co_await mutation.Refuse(step.error()));
    if (step->refusal) co_return Fail(co_await mutation.Refuse(*step->refusal));
    if (step->answer) co_return co_await mutation.Finish<proto::OpenResponse>(std::move(*step->answer));
    if (step->searches_on || step->awaits_turn) {
      co_await env_.Sleep(step->awaits_turn ? kUnknownTurnPause : 0ns);
    } else if (step->holdings) {
      PICKET_CO_TRY(co_await mutation.Durable());
      if (env_.Now() >= call->deadline) good = Fail(HoldingsRemain(call->path));
      co_await env_.Sleep(kHoldingsPause);
    } else if (!step->shared.empty()) {
      good = co_await options_.make_writable(step->entry->id, std::move(step->shared), call->deadline);
    } else if (step->awaits_last_holder()) {
      PICKET_CO_TRY(co_await mutation.Durable());
      good = co_await AwaitLastHolder(std::move(*step), call->spec.locked_path, call->deadline);
    } else {
      // Without a wait before it, so that the recovery meets the session that was judged.
      auto claimed = co_await Claimed(mutation.ForJob(call->request), *call, std::move(*step));
      if (!claimed) co_return Fail(co_await mutation.Refuse(claimed.error()));
      if (*claimed) co_return std::move(**claimed);
      // It is closed, and somebody else may have it by now.
    }
  }
}

std::vector<std::pair<InodeId, Generation>> OpenService::StreamsBefore(const SessionTable::Spec& spec,
                                                                       InodeId lock) const {
  if (!spec.lock || PICKET_MUTANT(lock_awaits_streams)) return {};
  return sessions_.OpenedUnder(lock, spec.locked_path);
}

OpenService::Step OpenService::LeftBehind(const SessionTable::Spec& spec, InodeId lock) const {
  return {.streams = StreamsBefore(spec, lock), .orders = spec.lock && changes_.HasOrdersUnder(lock, spec.locked_path)};
}

std::optional<Error> OpenService::FlockAgainst(Batch* batch, const Call& call, InodeId file) const {
  if (!call.spec.lock || !options_.flock_against) return std::nullopt;
  return options_.flock_against(batch, call.path, file, call.spec);
}

Task<Status> OpenService::AwaitLastHolder(Step step, std::string path, Mono deadline) {
  const InodeId file = step.entry ? step.entry->id : InodeId();
  if (step.streams.empty()) co_return co_await changes_.SettleOrders(file, path, deadline);
  env_.Reached("lock_awaits_streams");
  Status outcome;
  const auto end = [&](size_t i) {
    return EndStream(step.streams[i].first, step.streams[i].second, path, deadline, &outcome);
  };
  co_await InLanes(&env_, kStreamsEndedAtOnce, step.streams.size(), end);
  co_return outcome;
}

Task<> OpenService::EndStream(InodeId file, Generation first_generation, std::string path, Mono deadline,
                              Status* outcome) const {
  if (sessions_.OfFirstGeneration(first_generation) != file) co_return;  // it has ended meanwhile
  Recoverer::Ask ask;
  ask.inode = file;
  ask.reason = fmt::format("the lock of {} is no longer held: another client is taking it", Quoted(path));
  ask.deadline = deadline;
  auto closed = co_await options_.recover(std::move(ask));
  if (closed || closed.error().code == Code::kNotFound) co_return;
  closed.error().message =
      fmt::format("the last holder of {} was writing under it, and {}", Quoted(path), closed.error().message);
  *outcome = Fail(std::move(closed).error());
}

proto::OpenResponse OpenService::Grant(Batch* batch, const Mutation& mutation, const Call& call, const Entry& entry,
                                       const SessionTable::Session& session) {
  if (session.lock && options_.sequencer) {
    sessions_.NoteSequencer(batch, options_.sequencer(call.request.path(), session, call.spec.holder));
  }
  proto::OpenResponse answer = Answer(entry, session);
  mutation.Remember(batch, &answer);
  return answer;
}

bool OpenService::MayLockRecovered(Batch* batch, const Call& call, const Entry& closed, bool own_writer) const {
  // A mark may have been set or raised during the recovery.
  if (call.request.has_outside_token() || !LockMarks(names_).Judge(batch, call.request, call.path, &closed)) {
    return PICKET_MUTANT(mark_rechecked);
  }
  // A lock that was not released: its delay has just begun.
  if (!own_writer && sessions_.LockDelayLeft(closed.id) > Nanos(0)) return false;
  return !LeftBehind(call.spec, closed.id).awaits_last_holder() && !options_.end_holdings(batch, closed.id) &&
         !FlockAgainst(batch, call, closed.id);
}

Task<Result<std::optional<proto::OpenResponse>>> OpenService::Claimed(std::shared_ptr<Mutation> job, Call call, Step step) {
  auto answer = std::make_shared<std::optional<proto::OpenResponse>>();
  Recoverer::Ask ask;
  ask.inode = step.entry->id;
  ask.deadline = call.deadline;
  ask.reason = step.await ? "lease recovery for " + DescribeUser(call.spec.user) : step.recover;
  if (!step.await) {
    ask.mutation = job;
    ask.then = [this, answer, job, call, own_writer = step.own_writer, anonymous = step.entry->anonymous](Batch* closing,
                                                                                                         Entry* closed) {
      return job->Join(closing, [&](Batch* batch) -> Status {
        closed->anonymous = anonymous || Namespace::HasOtherNames(closed->inode);
        if (call.spec.lock && !MayLockRecovered(batch, call, *closed, own_writer)) return {};
        if (!call.spec.lock) PICKET_TRY(NoteEventOf(names_, batch, EventKind::kAppend, *closed));
        const SessionTable::Session session = OpenIn(batch, call, closed);
        answer->emplace(Grant(batch, *job, call, *closed, session));
        return {};
      });
    };
  }
  auto closed = co_await options_.recover(std::move(ask));
  if (!closed && closed.error().code != Code::kNotFound) co_return Fail(closed.error());
  co_return std::move(*answer);
}

proto::OpenResponse OpenService::Answer(const Entry& entry, const SessionTable::Session& session) const {
  proto::OpenResponse response;
  *response.mutable_status() = ToFileStatus(entry, true, session.holder());
  response.set_generation(session.generation.value);
  response.set_soft_limit_ms(InMillis(session.soft_limit));
  response.set_hard_limit_ms(InMillis(session.hard_limit));
  response.set_min_write_replicas(std::min(entry.inode.replication(), options_.min_write_replicas));
  return response;
}

Task<Result<proto::OpenResponse>> OpenService::Complete(proto::OpenRequest request, proto::OpenResponse response) const {
  response.set_live_servers(options_.live_servers ? options_.live_servers() : 0);
  const InodeId inode(response.status().inode());
  const auto session = sessions_.Find(inode);
  // It may be over when a retry asks for the answer: then the generation says it.
  if (session && session->generation.value == response.generation()) {
    auto entry = names_.Get(inode);
    if (!entry) co_return Fail(entry.error());
    if (request.checks_room()) *response.mutable_room() = RoomAtOpen(names_, inode, entry->inode.replication());
    if (entry->inode.chunk_count() > 0 && options_.describe) {
      auto last = chunks_.At(inode, entry->inode.chunk_count() - 1);
      if (!last) co_return Fail(last.error());
      if (*last) *response.mutable_last_chunk() = options_.describe(**last);
    }
    const SessionTable::Holder* const holder = sessions_.FindHolder(inode, ClientId(request.holder()));
    if (holder != nullptr && holder->sequencer) {
      *response.mutable_sequencer() = *holder->sequencer;
    } else if (session->lock && options_.sequencer) {
      *response.mutable_sequencer() = options_.sequencer(request.path(), *session, ClientId(request.holder()));
    }
    PICKET_CO_TRY(co_await store_.ReadBarrier());
  }
  co_return response;
}

Result<OpenService::Step> OpenService::LookAtRelease(Batch* batch, const proto::ReleaseRequest& request) {
  const InodeId inode(request.inode());
  const ClientId holder(request.holder());
  PICKET_TRY(CheckSessionUser(names_, sessions_, request));
  PICKET_TRY(sessions_.CheckWriter(inode, Generation(request.generation()), holder));
  auto entry = names_.Get(inode);
  if (!entry) return Fail(entry.error());
  const SessionTable::Session session = *sessions_.Find(inode);
  Step step;
  if (session.holders.size() > 1) {
    sessions_.Unbind(batch, inode, holder);
    sessions_.Leave(batch, inode, holder);
    return step;
  }
  if (!session.shared() && !session.lock) {
    return Fail(Error(Code::kInvalidArgument, fmt::format("session {} of file {} is of a single writer, which closes the file",
                                                          session.generation.ToString(), ToString(inode)))
                    .WithNextStep("close the file instead"));
  }
  if (!session.open_chunks.empty()) {
    step.recover = fmt::format("closed by its last holder, client {}", ToString(holder));
    step.entry = std::move(*entry);
    return step;
  }
  if (session.mode == proto::RECORD_APPEND) {
    PICKET_TRY(files_.CheckAllSealed(*entry));
    auto closed = files_.Close(batch, std::move(*entry), 0);
    if (!closed) return Fail(closed.error());
    return step;
  }
  // Who held it alone and says that nothing is on its way ends a delay too.
  if (session.shared()) sessions_.Drop(batch, inode);
  else sessions_.Forget(batch, inode);
  return step;
}

Task<Status> OpenService::Ended(proto::ReleaseRequest request, Mono deadline) const {
  Recoverer::Ask ask;
  ask.inode = InodeId(request.inode());
  ask.reason = "released by client " + ToHex(request.holder());
  ask.deadline = deadline;
  auto closed = co_await options_.recover(std::move(ask));
  if (!closed && closed.error().code != Code::kNotFound) co_return Fail(closed.error());
  co_return Status();
}

Task<Result<proto::ReleaseResponse>> OpenService::Release(proto::ReleaseRequest request, Mono deadline) {
  // A lock can be given back after those under which it was taken have ended.
  if (request.has_caller()) request.mutable_caller()->clear_sequencers();
  auto admitted = co_await changes_.Admit<proto::ReleaseResponse>(request, proto::RELEASE);
  if (!admitted) co_return Fail(admitted.error());
  if (admitted->answer) {
    const auto session = sessions_.Find(InodeId(request.inode()));
    if (session && session->recovering && session->generation.value > request.generation()) {
      PICKET_CO_TRY(co_await Ended(request, deadline));
    }
    co_return std::move(*admitted->answer);
  }
  Mutation& mutation = admitted->mutation;
  proto::ReleaseResponse response;
  auto step = mutation.Apply([&](Batch* batch) {
    auto next = LookAtRelease(batch, request);
    if (next && next->recover.empty()) mutation.Remember(batch, &response);
    return next;
  });
  if (!step) co_return Fail(co_await mutation.Refuse(step.error()));
  if (step->recover.empty()) co_return co_await mutation.Finish<proto::ReleaseResponse>(response);
  auto answer = std::make_shared<std::optional<proto::ReleaseResponse>>();
  Recoverer::Ask ask;
  ask.inode = step->entry->id;
  ask.reason = std::move(step->recover);
  ask.by_holder = true;
  ask.deadline = deadline;
  // The release is done when nobody can write under it any more; the answer waits for the end.
  ask.fenced = [answer, job = mutation.ForJob(request)](Batch* batch, const Entry&) {
    job->Remember(batch, &answer->emplace());
  };
  ask.then = [this](Batch* batch, Entry* closed) -> Status {
    sessions_.Forget(batch, closed->id);  // it was released: no lock-delay
    return {};
  };
  auto closed = co_await options_.recover(std::move(ask));
  if (!closed) co_return Fail(closed.error());
  if (*answer) co_return std::move(**answer);
  // Somebody else began it: closed all the same, and the answer is kept here.
  co_return co_await mutation.Answer(response);
}

}  // namespace picket
