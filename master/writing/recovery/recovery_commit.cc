// What a recovery comes to, in the master's tables: the batch that closes the file (recovery.h).
#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "master/writing/recovery/recovery.h"

namespace picket {
namespace {

constexpr size_t kChunksPage = 1000;

// The index of the first chunk that lies wholly beyond the length of the truncation.
uint64_t FirstChunkCutOff(const record::Inode& file) {
  return (file.truncate_to() + file.chunk_size() - 1) / file.chunk_size();
}

void TraceRecoveredSeal(Env& env, const RecoveryRound& round, const RecoveryPlan& plan) {
  const ChunkId chunk = round.attempt.writer.chunk;
  if (plan.step != RecoveryPlan::Step::kFinish) return;
  record::Chunk sealed = round.record;
  sealed.set_current(round.attempt.to.value);
  sealed.set_length(plan.length);
  TraceChunk(env, ProtocolEvent::Kind::kVersionCommitted, chunk, sealed, round.finished());
  TraceChunk(env, ProtocolEvent::Kind::kChunkSealed, chunk, sealed, plan.digest);
}

}  // namespace

Task<Status> Recoverer::Commit(std::shared_ptr<Job> job, std::shared_ptr<RecoveryRound> round, RecoveryPlan plan) {
  const InodeId inode = job->ask.inode;
  co_await names_.link_paths().Await(inode);
  // From here to Stage without a wait (F8).
  if (round) {
    auto record = attempts_.Check(round->attempt);
    if (!record && !PICKET_MUTANT(recovery_commit_checks)) co_return Fail(record.error());
  } else {
    PICKET_CO_TRY(sessions_.CheckWriter(inode, job->generation, kRecoveryHolder));
  }
  auto entry = names_.Get(inode);
  if (!entry) co_return Fail(entry.error());
  const auto left = FindTargets(sessions_.Find(inode).value_or(SessionTable::Session()), entry->inode);
  if (!left) co_return Fail(left.error());
  Batch batch;
  if (round) PICKET_CO_TRY(SealChunk(&batch, &*entry, *round, plan));
  const bool closes = !round || left->size() <= 1 || PICKET_MUTANT(recovery_closes_last);
  if (closes) {
    const EventKind event = entry->inode.has_truncate_to() ? EventKind::kTruncate : EventKind::kClose;
    PICKET_CO_TRY(Truncate(&batch, &*entry));
    PICKET_CO_TRY(Close(&batch, &*entry, job.get(), round != nullptr, event));
  } else {
    env_.Reached("recovery_of_several");
    sessions_.RemoveOpenChunk(&batch, inode, round->attempt.writer.chunk);
    names_.PutInode(&batch, &*entry);
  }
  // The census and fsck see the sealed record before it is durable, and must find its replicas.
  if (round && !PICKET_MUTANT(recovery_notes_when_staged)) NoteSealed(*round, plan);
  if (round) round->committed = env_.Now();  // the participants see the batch from now on, not the attempt
  auto committed = co_await duty_.Commit(std::move(batch));
  if (!committed) {
    if (round) round->over = true;
    co_return Fail(committed.error());
  }

  if (round) {
    leases_.Void(round->attempt.writer.chunk);
    TraceRecoveredSeal(env_, *round, plan);
    NoteSealed(*round, plan);  // further replicas may have finished meanwhile
  }
  if (!closes) co_return Status();
  PICKET_LOG(env_, kInfo, "file {}: recovered and {} at {} bytes", ToString(inode),
             job->handed_back ? "handed back to its writer" : "closed", entry->inode.length());
  job->closed = std::move(*entry);
  co_return Status();
}

Status Recoverer::Close(Batch* batch, Entry* entry, Job* job, bool sealed_one, EventKind event) {
  const auto session = sessions_.Find(entry->id);
  // From here on what is in memory changes with the batch: nothing fails.
  // A writer must not go on after bytes that it was told are stored have been given up.
  if (session && session->successor && !accepted_.contains(entry->id)) {
    entry->inode.set_generation(sessions_.HandBack(batch, entry->id).generation.value);
    names_.PutInode(batch, entry);
    job->handed_back = true;
    return {};
  }
  sessions_.Drop(batch, entry->id, true);
  if (sealed_one || !session || (!session->lock && session->mode != proto::SHARED_LOCK)) {
    auto closed = files_.Close(batch, std::move(*entry), 0, event);
    if (!closed) return Fail(closed.error());
    *entry = std::move(*closed);
  } else {
    names_.PutUnchanged(batch, *entry);
  }
  if (job->ask.then && !(job->uncut && job->ask.truncate_to)) job->then = job->ask.then(batch, entry);
  return {};
}

Status Recoverer::SealChunk(Batch* batch, Entry* entry, const RecoveryRound& round, const RecoveryPlan& plan) {
  const ChunkId chunk = round.attempt.writer.chunk;
  if (plan.step == RecoveryPlan::Step::kLost && round.record.sealed()) return {};
  if (plan.step == RecoveryPlan::Step::kDrop) {
    auto count = chunks_.CountBelow(entry->id, round.record.index());
    if (!count) return Fail(count.error());
    chunks_.TurnToGarbage(batch, chunk, round.record);
    if (round.record.index() + 1 >= entry->inode.chunk_count()) entry->inode.set_chunk_count(*count);
    return {};
  }
  record::Chunk sealed = round.record;
  sealed.set_sealed(true);
  sealed.set_current(round.attempt.to.value);
  sealed.set_length(plan.length);
  sealed.set_digest(plan.digest);
  sealed.clear_members();
  chunks_.Put(batch, chunk, sealed);
  NoteSealedLength(&entry->inode, round.record, plan.length);
  return {};
}

Status Recoverer::RemoveLastChunks(Batch* batch, InodeId inode) {
  const auto session = sessions_.Find(inode);
  if (!session || !session->recovering) return {};
  auto entry = names_.Get(inode);
  if (!entry) return Fail(entry.error());
  record::Inode& file = entry->inode;
  if (!file.has_truncate_to()) return {};
  const auto cut = chunks_.CutLastChunks(batch, inode, &file, FirstChunkCutOff(file));
  if (!cut) return Fail(cut.error());
  if (*cut) names_.PutInode(batch, &*entry);
  return {};
}

Status Recoverer::Truncate(Batch* batch, Entry* entry) {
  record::Inode& file = entry->inode;
  if (!file.has_truncate_to()) return {};
  const uint64_t first_gone = FirstChunkCutOff(file);
  for (uint64_t from = first_gone;;) {
    auto page = chunks_.OfFile(entry->id, from, kChunksPage);
    if (!page) return Fail(page.error());
    for (ChunkRow& chunk : *page) {
      file.set_stored_bytes(file.stored_bytes() - chunk.record.length());
      from = chunk.record.index() + 1;
      chunks_.TurnToGarbage(batch, chunk.id, std::move(chunk.record));
    }
    if (page->size() < kChunksPage) break;
  }
  auto count = chunks_.CountBelow(entry->id, std::min(first_gone, file.chunk_count()));
  if (!count) return Fail(count.error());
  file.set_chunk_count(*count);
  file.set_length(std::min(file.length(), file.truncate_to()));
  file.clear_truncate_to();
  return {};
}

Task<Result<Entry>> Recoverer::Abandon(std::shared_ptr<Job> job) {
  const InodeId inode = job->ask.inode;
  auto entry = names_.Get(inode);
  if (!entry) co_return Fail(entry.error());
  Batch batch;
  PICKET_CO_TRY(files_.Abandon(&batch, inode, job->generation, kRecoveryHolder));
  auto committed = co_await duty_.Commit(std::move(batch));
  if (!committed) co_return Fail(committed.error());
  PICKET_LOG(env_, kInfo, "file {}: the overwrite of {} is abandoned", ToString(inode),
             Quoted(entry->inode.replaces_name()));
  co_return entry;
}

void Recoverer::NoteSealed(const RecoveryRound& round, const RecoveryPlan& plan) {
  const ChunkId chunk = round.attempt.writer.chunk;
  if (plan.step == RecoveryPlan::Step::kDrop) return;
  // The servers say it themselves with their next heartbeats; readers need not wait for that.
  for (const RecoverySeat& seat : round.seats) {
    const Server* server = servers_.Find(seat.answer.server);
    if (!seat.finished || server == nullptr || server->incarnation != seat.incarnation) continue;
    if (locations_.IsReportedCorrupt(chunk, server->id, round.attempt.to) && !PICKET_MUTANT(recovery_keeps_damage))
      continue;
    Replica replica;
    replica.server = server->id;
    replica.session = server->session;
    replica.version = round.attempt.to;
    replica.generation = round.attempt.writer.generation;
    replica.state = seat.corrupt ? proto::CORRUPT : proto::SEALED;
    replica.length = plan.length;
    replica.digest = plan.digest;
    replica.instance = seat.instance;
    locations_.Update(chunk, replica);
    locations_.attention().Add(chunk);
  }
}

Task<Status> Recoverer::Stop(const RecoveryRound& round, std::string why) {
  const ChunkId chunk = round.attempt.writer.chunk;
  auto record = attempts_.Check(round.attempt);
  if (!record) co_return Fail(record.error());
  record->set_integrity(true);
  Batch batch;
  chunks_.Put(&batch, chunk, *record);
  auto committed = co_await duty_.Commit(std::move(batch));
  if (!committed) co_return Fail(committed.error());
  PICKET_LOG(env_, kError, "INTEGRITY: chunk {} is frozen: {}", ToString(chunk), why);
  Error error = IsStopped(chunk);
  error.message = fmt::format("chunk {}: {}", ToString(chunk), why);
  co_return Fail(std::move(error));
}

}  // namespace picket
