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
#include "master/writing/files/session_access.h"

namespace picket {
namespace {

constexpr size_t kStreamsEndedAtOnce = 64;

uint32_t InMillis(Nanos n) { return static_cast<uint32_t>(n / 1ms); }

bool OnlyAppends(const proto::OpenRequest& request) {
  return request.only_appends() || request.mode() == proto::RECORD_APPEND;
}

// Refuses early what the first write would meet, so that no session is left behind.
Status CheckQuotaToOpen(const Namespace& names, const proto::OpenRequest& request, const Entry& file) {
  const QuotaLimits limits(names);
  if (!OnlyAppends(request)) return limits.CheckRewrite(file);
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

SessionTable::Session OpenService::OpenIn(Batch* batch, SessionTable::Spec spec, Entry* entry) {
  spec.inode = entry->id;
  spec.chunk_count = entry->inode.chunk_count();
  SessionTable::Session session = sessions_.Open(batch, spec);
  entry->inode.set_generation(session.generation.value);
  // The holder of an exclusive lock may write too.
  if (spec.mode != proto::SHARED_LOCK && ClearSetIdOnWrite(spec.user, &entry->inode))
    names_.PutInode(batch, entry);
  else
    names_.PutUnchanged(batch, *entry);
  return session;
}

Result<OpenService::Step> OpenService::Make(const proto::OpenRequest& request, Resolved* at,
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
  auto made = files_.Create(&step.batch, file, at);
  if (!made) return Fail(made.error());
  step.entry = std::move(made->entry);
  step.opened = std::move(made->session);
  return step;
}

Result<OpenService::Step> OpenService::Look(const proto::OpenRequest& request, const SessionTable::Spec& spec,
                                            Searched* searched) {
  auto at = CheckAccess(names_, request);
  if (!at) return Fail(at.error());
  const Path& path = at->path;
  PICKET_TRY(CheckOutsideTrash(path));
  if (!at->target && request.create()) {
    auto streams = StreamsBefore(spec, InodeId());
    if (!streams.empty()) return Step{.streams = std::move(streams)};
    return Make(request, &*at, spec);
  }
  PICKET_TRY(files_.CheckTarget(request.conditions(), *at));
  const auto session = sessions_.Find(at->id);
  Entry& entry = *at->target;
  if (entry.is_directory()) return Fail(Code::kIsDirectory, fmt::format("{} is a directory", path.Quoted()));
  if (!spec.lock) PICKET_TRY(CheckQuotaToOpen(names_, request, entry));
  auto claim = JudgeClaim(path, session ? &*session : nullptr, spec, env_.Now());
  if (!claim) return Fail(claim.error());
  if (!spec.lock && !request.reopens_by_index()) {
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
  // One that is about to begin would fence whoever is let in now.
  if (options_.recovery_runs(entry.id) && !PICKET_MUTANT(open_awaits_recovery)) claim->way = Claim::Way::kAwait;

  Step step;
  step.own_writer = claim->own_writer;
  switch (claim->way) {
    case Claim::Way::kAwait:
      step.await = true;
      break;
    case Claim::Way::kJoin: {
      SessionTable::Spec joined = spec;
      joined.inode = entry.id;
      joined.mode = session->mode;
      step.opened = sessions_.Join(&step.batch, joined);
      if (!spec.lock && ClearSetIdOnWrite(spec.user, &entry.inode)) names_.PutInode(&step.batch, &entry);
      break;
    }
    case Claim::Way::kTakeOver:
      if (!session->open_chunks.empty()) {
        step.recover = claim->reason;
        break;
      }
      // Nothing is unsealed under it: it ends here.
      sessions_.NoteEnd(entry.id, claim->reason);
      sessions_.Drop(&step.batch, entry.id, !claim->own_writer);
      if (!session->lock) NoteEventAtEachName(names_, &step.batch, EventOf(EventKind::kClose, entry), entry, path);
      if (spec.lock && !claim->own_writer) step.refusal = Delayed(path, entry.id);
      if (!step.refusal) step.streams = StreamsBefore(spec, entry.id);
      if (!step.refusal && step.streams.empty()) step.opened = OpenIn(&step.batch, spec, &entry);
      break;
    case Claim::Way::kFree:
      if (auto delayed = spec.lock ? Delayed(path, entry.id) : std::nullopt) return Fail(std::move(*delayed));
      step.streams = StreamsBefore(spec, entry.id);
      if (step.streams.empty()) step.opened = OpenIn(&step.batch, spec, &entry);
      break;
  }
  if (step.opened && !spec.lock && claim->way != Claim::Way::kJoin) {
    NoteEventAtEachName(names_, &step.batch, EventOf(EventKind::kAppend, entry), entry, path);
  }
  step.entry = std::move(entry);
  return step;
}

Task<Result<proto::OpenResponse>> OpenService::Open(proto::OpenRequest request, Mono deadline) {
  auto spec = SpecOf(request);
  Status good = spec ? Status() : Fail(spec.error());
  for (Searched searched;;) {
    // At each turn: a recovery that an earlier call of this request began may have opened its session.
    auto admitted = co_await changes_.Admit<proto::OpenResponse>(request, proto::OPEN_FILE);
    if (!admitted) co_return Fail(admitted.error());
    if (admitted->answer) {
      auto again = co_await Complete(std::move(request), std::move(*admitted->answer));
      co_return again;
    }
    // From here to Stage without a co_await: what is read is what is changed.
    Result<Step> step = good ? Look(request, *spec, &searched) : Fail(good.error());
    if (step && step->searches_on) {
      co_await env_.Sleep(0ns);
      continue;
    }
    if (step && !step->shared.empty()) {
      good = co_await options_.make_writable(step->entry->id, std::move(step->shared), deadline);
      continue;
    }
    if (step && !step->streams.empty()) {
      good = co_await EndStreams(std::move(*step), spec->locked_path, deadline);
      continue;
    }
    if (step && step->opened) {
      IssueSequencer(&step->batch, request.path(), *step->opened, spec->holder);
      auto answer = co_await changes_.Commit(std::move(step->batch), request.mutation(), proto::OPEN_FILE,
                                             Answer(*step->entry, *step->opened));
      if (!answer) co_return Fail(answer.error());
      auto complete = co_await Complete(std::move(request), std::move(*answer));
      co_return complete;
    }
    if (step && step->refusal) {
      auto ended = co_await store_.Commit(std::move(step->batch));
      if (!ended) co_return Fail(ended.error());
    }
    if (!step || step->refusal) {
      auto refusal = co_await changes_.Refuse(request.mutation(), step ? *step->refusal : step.error());
      co_return Fail(std::move(refusal));
    }
    auto claimed = co_await Claimed(request, *spec, std::move(*step), deadline);
    if (!claimed) {
      auto refusal = co_await changes_.Refuse(request.mutation(), claimed.error());
      co_return Fail(std::move(refusal));
    }
    if (*claimed) {
      auto complete = co_await Complete(std::move(request), std::move(**claimed));
      co_return complete;
    }
    // It is closed, and somebody else may have it by now.
  }
}

std::vector<std::pair<InodeId, Generation>> OpenService::StreamsBefore(const SessionTable::Spec& spec,
                                                                       InodeId lock) const {
  if (!spec.lock || PICKET_MUTANT(lock_awaits_streams)) return {};
  return sessions_.OpenedUnder(lock, spec.locked_path);
}

Task<Status> OpenService::EndStreams(Step step, std::string path, Mono deadline) {
  env_.Reached("lock_awaits_streams");
  if (!step.batch.empty()) PICKET_CO_TRY(co_await store_.Commit(std::move(step.batch)));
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

void OpenService::IssueSequencer(Batch* batch, const std::string& path, const SessionTable::Session& session,
                                 ClientId holder) {
  if (session.lock && options_.sequencer) sessions_.NoteSequencer(batch, options_.sequencer(path, session, holder));
}

Task<Result<std::optional<proto::OpenResponse>>> OpenService::Claimed(proto::OpenRequest request,
                                                                      SessionTable::Spec spec, Step step, Mono deadline) {
  auto answer = std::make_shared<std::optional<proto::OpenResponse>>();
  Recoverer::Ask ask;
  ask.inode = step.entry->id;
  ask.deadline = deadline;
  ask.reason = step.await ? "lease recovery for " + DescribeUser(spec.user) : step.recover;
  if (!step.await) {
    ask.then = [this, answer, spec, own_writer = step.own_writer, mutation = request.mutation(),
                caller = request.caller(), path = request.path(),
                anonymous = step.entry->anonymous](Batch* batch, Entry* closed) -> Status {
      if (!PICKET_MUTANT(attachment_rechecked)) PICKET_TRY(changes_.CheckFences(caller));
      closed->anonymous = anonymous || Namespace::HasOtherNames(closed->inode);
      // A lock that was not released: its delay has just begun.
      if (spec.lock && !own_writer && sessions_.LockDelayLeft(closed->id) > Nanos(0)) return {};
      if (!StreamsBefore(spec, closed->id).empty()) return {};
      if (!spec.lock) PICKET_TRY(NoteEventOf(names_, batch, EventKind::kAppend, *closed));
      const SessionTable::Session session = OpenIn(batch, spec, closed);
      IssueSequencer(batch, path, session, spec.holder);
      answer->emplace(Answer(*closed, session));
      changes_.Remember(batch, mutation, proto::OPEN_FILE, &**answer);
      return {};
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

Result<OpenService::Step> OpenService::LookAtRelease(const proto::ReleaseRequest& request) {
  const InodeId inode(request.inode());
  const ClientId holder(request.holder());
  PICKET_TRY(CheckSessionUser(names_, sessions_, request));
  PICKET_TRY(sessions_.CheckWriter(inode, Generation(request.generation()), holder));
  auto entry = names_.Get(inode);
  if (!entry) return Fail(entry.error());
  const SessionTable::Session session = *sessions_.Find(inode);
  Step step;
  if (session.holders.size() > 1) {
    sessions_.Unbind(&step.batch, inode, holder);
    sessions_.Leave(&step.batch, inode, holder);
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
    auto closed = files_.Close(&step.batch, std::move(*entry), 0);
    if (!closed) return Fail(closed.error());
    return step;
  }
  // Who held it alone and says that nothing is on its way ends a delay too.
  if (session.shared()) sessions_.Drop(&step.batch, inode);
  else sessions_.Forget(&step.batch, inode);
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
  auto step = LookAtRelease(request);
  if (!step) {
    auto refusal = co_await changes_.Refuse(request.mutation(), step.error());
    co_return Fail(std::move(refusal));
  }
  if (!step->recover.empty()) {
    auto answer = std::make_shared<std::optional<proto::ReleaseResponse>>();
    Recoverer::Ask ask;
    ask.inode = step->entry->id;
    ask.reason = std::move(step->recover);
    ask.deadline = deadline;
    // The release is done when nobody can write under it any more; the answer waits for the end.
    ask.fenced = [this, answer, mutation = request.mutation()](Batch* batch, const Entry&) {
      changes_.Remember(batch, mutation, proto::RELEASE, &answer->emplace());
    };
    ask.then = [this](Batch* batch, Entry* closed) -> Status {
      sessions_.Forget(batch, closed->id);  // it was released: no lock-delay
      return {};
    };
    auto closed = co_await options_.recover(std::move(ask));
    if (!closed) co_return Fail(closed.error());
    if (*answer) co_return std::move(**answer);
    // Somebody else began it: closed all the same, and the answer is kept here.
  }
  auto answer = co_await changes_.Commit(std::move(step->batch), request.mutation(), proto::RELEASE,
                                         proto::ReleaseResponse());
  co_return answer;
}

}  // namespace picket
