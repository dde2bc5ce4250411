#include "master/writing/write/chunk_copier.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "master/chunks/fragments/build_request.h"
#include "master/metadata/namespace/quota/quota_limits.h"
#include "master/metadata/store/keys.h"
#include "master/writing/leases/attempt.h"

namespace picket {
namespace {

constexpr int kMaxSpareRounds = 3;

std::string_view WhyCopied(bool shared, bool coded) {
  if (coded) return "erasure-coded";
  return shared ? "shared by copies" : "in a snapshot";
}

Error TooFew(ChunkId chunk, std::string_view kind, size_t servers, size_t wanted, const std::string& why) {
  Error error(Code::kUnavailable,
              fmt::format("chunk {} is {} and must be copied before it is changed, but only {} of the required {} "
                          "servers are up and have room for it{}",
                          ToString(chunk), kind, servers, wanted, why));
  error.retry_after_ms = 1000;
  return std::move(error).WithNextStep("see which servers are missing with: picket admin report");
}

// Then each copy is put together from the intact blocks of the damaged replicas or fragments.
bool NeedsSalvage(const Redundancy& redundancy) {
  return !redundancy.CanBeRead(&Redundancy::valid) && redundancy.MayBeSalvaged() && !PICKET_MUTANT(copy_salvages);
}

bool HoldsTheSame(const record::Chunk& a, const record::Chunk& b) {
  if (PICKET_MUTANT(snapshot_copy_same)) return true;
  return a.inode() == b.inode() && a.index() == b.index() && a.sealed() && b.sealed() && a.current() == b.current() &&
         a.length() == b.length() && a.digest() == b.digest();
}

}  // namespace

Result<std::optional<record::Chunk>> ChunkCopier::Original(Subject subject) const {
  auto place = chunks_.At(subject.file, subject.index);
  if (!place) return Fail(place.error());
  if (!*place || (*place)->id != subject.chunk) return std::nullopt;
  record::Chunk& record = (*place)->record;
  if (!subject.shared) {
    const auto shown = snapshots_.ShowsNow(keys::FileChunk(subject.file, subject.index));
    if (!shown) return Fail(shown.error());
    return *shown && record.sealed() ? std::optional(std::move(record)) : std::nullopt;
  }
  const auto file = names_.Get(subject.file);
  if (!file) return Fail(file.error());
  // The lower goal: only as many servers as the shared chunk has can copy it. GoalChanges raises the copy's afterwards.
  const uint32_t factor = file->inode.replication();
  record.set_replication(subject.coded ? factor : std::min(record.replication(), factor));
  return std::optional(std::move(record));
}

Status ChunkCopier::CheckQuota(InodeId file, const std::function<Status(const Entry&)>& check) const {
  if (names_.quotas().all().empty() || PICKET_MUTANT(quota_unshare)) return {};
  const auto entry = names_.Get(file);
  if (!entry) return entry.error().code == Code::kNotFound ? Status() : Fail(entry.error());
  // A truncation was checked when it began, and cannot be refused any more.
  return entry->inode.has_truncate_to() ? Status() : check(*entry);
}

Status ChunkCopier::CheckQuota(const Subject& subject) const {
  const QuotaLimits limits(names_, subject.accepted);
  return CheckQuota(subject.file, [&](const Entry& entry) { return limits.CheckCopyOnWrite(entry, subject.index); });
}

Task<Status> ChunkCopier::CheckQuotaInSteps(InodeId file, std::span<const Subject> subjects, StepPacer* pacer) const {
  if (names_.quotas().all().empty()) co_return Status();
  const QuotaLimits limits(names_, subjects.front().accepted);
  QuotaLimits::Retained retained;
  for (const Subject& subject : subjects) {
    co_await pacer->Pace();
    const auto add = [&](const Entry& entry) { return limits.AddCopyOnWrite(entry, subject.index, &retained); };
    PICKET_CO_TRY(CheckQuota(file, add));
  }
  co_return CheckQuota(file, [&](const Entry& entry) { return limits.CheckRetained(entry, retained); });
}

Status ChunkCopier::CheckNotQuiet() const {
  if (!serving_.quiet()) return {};
  PICKET_TRY(store_.CheckWritable());
  if (serving_.lapsed()) return Fail(Code::kUnavailable, "chunks cannot be copied while this master has no lease");
  return Fail(Code::kSafeMode, "chunks cannot be copied in safe mode");
}

Task<Status> ChunkCopier::MakeWritableFor(InodeId file, std::vector<ChunkRow> chunks, Mono deadline, bool accepted) {
  std::vector<Subject> subjects;
  StepPacer pacer(env_, chunks_.StepSize(StepPacer::kItems));
  for (const ChunkRow& chunk : chunks) {
    co_await pacer.Pace();  // Copy checks each subject again
    const auto references = chunks_.References(chunk.id);
    if (!references) co_return Fail(references.error());
    const Subject subject{chunk.id, file, chunk.record.index(), *references > 0,
                          *references > 0 && chunk.record.has_coding(), accepted};
    const auto original = Original(subject);
    if (!original) co_return Fail(original.error());
    if (!*original) continue;
    subjects.push_back(subject);
  }
  if (subjects.empty()) co_return Status();
  PICKET_CO_TRY(CheckNotQuiet());
  PICKET_CO_TRY(co_await CheckQuotaInSteps(file, subjects, &pacer));
  NoteAwaited(file);
  Status all;
  size_t left = subjects.size();
  // A caller's last attempt has little time, and should still learn why a copy fails at once.
  const Mono end = std::max(deadline, env_.Now() + 1ms);
  const auto copy = [&](size_t i) { return AwaitJob(subjects[i], end, &all, &left); };
  co_await InLanes(&env_, kCopiedAtOnce, subjects.size(), copy);
  NoteAwaited(file);
  co_return all;
}

Task<Status> ChunkCopier::Decode(InodeId file, ChunkRow chunk) {
  const Subject subject{chunk.id, file, chunk.record.index(), true, true};
  PICKET_CO_TRY(CheckQuota(subject));
  const size_t as_safe = PICKET_MUTANT(decode_keeps_margin) ? 0 : CodeOf(chunk.record).parity + 1;
  const std::shared_ptr<Job> job = JobFor(subject, std::max<size_t>(min_write_replicas_, as_safe));
  while (!job->result) co_await job->ended.Wait();
  co_return *job->result;
}

Task<Status> ChunkCopier::Recreate(ChunkRow missing, ChunkRow same) {
  PICKET_CO_TRY(serving_.Check());
  const bool coded = same.record.has_coding();
  auto holders = HoldersOf({.chunk = same.id, .file = {}, .shared = true, .coded = coded}, same.record, 1, "");
  if (!holders) co_return Fail(Code::kUnavailable, "too few of the chunkservers that have it are running");
  const auto job = std::make_shared<Job>(this, InodeId());
  std::shared_ptr<Copies> copies;
  if (coded) {
    copies = co_await FillByDecoding(job, same, 1, missing.id, missing.record);
  } else {
    copies =
        co_await Fill(job, std::move(*holders), 1, same.id, Version(same.record.current()), missing.id, missing.record);
  }
  if (copies->made == 0) co_return Fail(Code::kUnavailable, "no chunkserver could copy it" + copies->failures);
  locations_.attention().Add(missing.id);
  co_return Status();
}

void ChunkCopier::NoteAwaited(InodeId file) {
  std::erase_if(awaited_, [this](const auto& entry) { return entry.second.until <= env_.Now(); });
  awaited_[file] = {env_.Now() + kAwaitedFor, store_.revision()};
}

bool ChunkCopier::IsAwaited(const Entry& file) const {
  const auto found = awaited_.find(file.id);
  return found != awaited_.end() && env_.Now() < found->second.until &&
         file.inode.mod_revision() <= found->second.revision && !PICKET_MUTANT(coding_yields_to_opener);
}

void ChunkCopier::Job::OnProgress(uint64_t server) {
  if (result || !file) return;
  moved[ServerId(server)] = copier->progress_[file].at = copier->env_.Now();
}

bool ChunkCopier::IsProgressing(InodeId file) const {
  const auto found = progress_.find(file);
  return found != progress_.end() && env_.Now() < found->second.at + kProgressLasts &&
         found->second.wasted_copies < kMaxWastedCopies;
}

void ChunkCopier::NoteOutcome(const Job& job, bool copied) {
  if (copied) {
    progress_[job.file] = {.at = env_.Now()};
  } else if (!job.moved.empty()) {
    FileProgress& progress = progress_[job.file];
    progress = {.at = env_.Now(), .wasted_copies = progress.wasted_copies + 1};
  }
  std::erase_if(progress_, [this](const auto& entry) {
    return entry.second.at + (entry.second.wasted_copies > 0 ? kWasteRememberedFor : kProgressLasts) <= env_.Now();
  });
}

bool ChunkCopier::WorksForOthers(ServerId server, const Job& job) const {
  return std::ranges::any_of(jobs_, [&](const auto& entry) {
    const Job& other = *entry.second;
    const auto moved = other.moved.find(server);
    return &other != &job && moved != other.moved.end() && env_.Now() < moved->second + kProgressLasts;
  });
}

std::shared_ptr<ChunkCopier::Job> ChunkCopier::JobFor(Subject subject, size_t min_replicas) {
  std::shared_ptr<Job> job = jobs_[subject];
  if (!job) {
    job = jobs_[subject] = std::make_shared<Job>(this, subject.file, min_replicas);
    env_.Spawn(Run(this, subject, job));
  }
  return job;
}

Task<> ChunkCopier::AwaitJob(Subject subject, Mono end, Status* all, size_t* left) {
  if (!*all) co_return;
  const std::shared_ptr<Job> job = JobFor(subject, min_write_replicas_);
  while (!job->result && env_.Now() < end) co_await job->ended.WaitFor(end - env_.Now());
  if (job->result && *job->result) --*left;
  NoteAwaited(subject.file);
  Error waiting(Code::kWaitingFor, fmt::format("chunks that the file shares with {} must be copied first: {} left",
                                               subject.shared ? "its copies" : "a snapshot", *left));
  if (subject.coded) waiting.message = fmt::format("coded chunks of the file must be decoded first: {} left", *left);
  waiting.retry_after_ms = 100;
  if (IsProgressing(subject.file)) waiting.detail = ErrorDetail::kInProgress;
  if (*all) *all = job->result.value_or(Fail(std::move(waiting).WithNextStep("try again; finished copies are kept")));
}

Task<> ChunkCopier::Run(ChunkCopier* self, Subject subject, std::shared_ptr<Job> job) {
  Status copied = co_await self->Copy(subject, job);
  self->NoteOutcome(*job, copied.has_value());
  if (!copied) {
    PICKET_LOG(self->env_, kWarning, "chunk {} was not copied for {}: {}", ToString(subject.chunk),
               subject.shared ? "file " + ToString(subject.file) : "its snapshots", copied.error().ToString());
  }
  job->result = std::move(copied);
  self->jobs_.erase(subject);
  job->ended.NotifyAll();
}

std::vector<ChunkCopier::Holder> ChunkCopier::Spares(const std::vector<Holder>& asked, ServerId source, size_t count,
                                                     uint64_t bytes) {
  PlacementRequest request;
  request.count = count;
  request.chunk_bytes = bytes;
  request.tie = env_.Random();
  for (const Holder& holder : asked) {
    request.exclude.push_back(holder.server);
    if (holder.source) request.exclude.push_back(holder.source);
    if (const Server* server = servers_.Find(holder.server)) {
      request.racks.push_back(server->rack);
      request.hosts.push_back(server->endpoint.host);
    }
  }
  std::vector<Holder> spares;
  for (const ServerId server : Place(request, servers_.Candidates())) {
    spares.push_back({server, servers_.Find(server)->incarnation, source});
  }
  return spares;
}

void ChunkCopier::ReplaceFull(std::vector<Holder>* holders, uint64_t bytes) {
  for (Holder& holder : *holders) {
    if (servers_.RoomOf(*servers_.Find(holder.server)) >= bytes) continue;
    const std::vector<Holder> other = Spares(*holders, holder.server, 1, bytes);
    if (other.empty()) return;
    holder = other.front();
  }
}

std::string ChunkCopier::NameOf(ServerId id) const {
  const Server* server = servers_.Find(id);
  return "chunkserver " + ToString(id) + (server != nullptr ? " at " + server->endpoint.ToString() : "");
}

Result<std::vector<ChunkCopier::Holder>> ChunkCopier::HoldersOf(Subject subject, const record::Chunk& original,
                                                                size_t wanted, const std::string& dead) {
  const Redundancy redundancy = view_.RedundancyOf(subject.chunk, original);
  std::vector<Holder> holders;
  if (subject.coded && !redundancy.CanBeRead(&Redundancy::valid)) {
    Error error(Code::kUnavailable,
                fmt::format("chunk {} must be decoded before it is changed, but only {} of the {} fragments that this "
                            "needs are available{}",
                            ToString(subject.chunk), redundancy.Count(&Redundancy::valid), redundancy.code.data, dead));
    error.retry_after_ms = 1000;
    return Fail(std::move(error)
                    .WithDetail(ErrorDetail::kTooFewFragments)
                    .WithNextStep("see which servers are missing with: picket admin report"));
  }
  for (const ServerId server : redundancy.valid) {
    // A suspect server may answer late or never.
    if (subject.coded || (redundancy.live >= wanted && servers_.LivenessOf(server) != Liveness::kLive)) continue;
    holders.push_back({server, servers_.Find(server)->incarnation});
  }
  ReplaceFull(&holders, original.chunk_size());
  size_t able = holders.size();
  if ((able > 0 || subject.coded) && able < wanted) {
    able += Spares(holders, {}, wanted - able, original.chunk_size()).size();
  }
  if (able < wanted) return Fail(TooFew(subject.chunk, WhyCopied(subject.shared, subject.coded), able, wanted, dead));
  return holders;
}

Task<Status> ChunkCopier::Copy(Subject subject, JobPtr job) {
  const ChunkId chunk = subject.chunk;
  const bool shared = subject.shared;
  PICKET_CO_TRY(serving_.Check());
  PICKET_CO_TRY(store_.CheckWritable());
  auto original = Original(subject);
  if (!original) co_return Fail(original.error());
  if (!*original) co_return Status();
  const Redundancy redundancy = view_.RedundancyOf(chunk, **original);
  const bool salvages = NeedsSalvage(redundancy);
  if (!salvages) PICKET_CO_TRY(check_not_lost_(chunk));
  // No fewer than a writer needs: the snapshot is no worse off than the file.
  const size_t wanted = std::min<size_t>(job->min_replicas, std::max((*original)->replication(), 1U));
  std::string dead;
  for (const ServerId server : redundancy.offline) {
    dead += fmt::format("; {} is dead", NameOf(server));
  }
  servers_.room_demand().Note({wanted, (*original)->chunk_size()});
  // Repair cannot copy a lost block, so all replicas are made now.
  auto holders = salvages ? Spares({}, {}, (*original)->replication(), (*original)->chunk_size())
                          : HoldersOf(subject, **original, wanted, dead);
  if (!holders) co_return Fail(holders.error());
  const auto owner = shared ? names_.Get(subject.file) : Entry();
  if (!owner) co_return Fail(owner.error());
  const ChunkId id = chunks_.NewId();
  const std::shared_ptr<void> making = chunks_.BeginMaking(id);
  const Version version = chunks_.NextVersion(record::Chunk());
  record::Chunk copy = **original;
  if (!PICKET_MUTANT(decoded_is_replicated)) copy.clear_coding();
  // The chunks of a completed upload have the capacity of their parts.
  if (shared && !PICKET_MUTANT(s3_copy_chunk_size)) copy.set_chunk_size(owner->inode.chunk_size());
  if (!shared) {
    copy.set_inode(kKeptInode.value);
    copy.set_index(id.value);
  }
  copy.set_minted(version.value);
  copy.set_current(version.value);
  TraceChunk(env_, ProtocolEvent::Kind::kVersionMinted, id, copy);

  std::shared_ptr<Copies> copies;
  if (subject.coded && !salvages) {
    copies = co_await FillByDecoding(job, {chunk, **original}, wanted, id, copy);
  } else {
    copies = co_await Fill(job, std::move(*holders), wanted, chunk, Version((*original)->current()), id, copy);
  }
  const size_t made = copies->made;
  // From here to Stage without a wait: what was copied is what is shown.
  auto now = Original(subject);
  const bool same = now && *now && HoldsTheSame(**original, **now);
  Status room;
  if (same) room = CheckQuota(subject);
  if (Status may = CheckNotQuiet(); subject.coded && !may) {
    room = Fail(std::move(may.error()).WithDetail(ErrorDetail::kCodingOutdated));
  }
  if (made < wanted || !same || !room || !serving_.Check()) {
    co_await Discard(id, std::move(copy));
    PICKET_CO_TRY(room);
    if (!now) co_return Fail(now.error());
    if (!same && shared) co_return Status();  // the file has let go of it
    if (!same)
      co_return Fail(Error(Code::kSuperseded, "the chunk changed while it was being copied for a snapshot")
                         .WithNextStep("try again"));
    if (salvages && made == 0 && !copies->failures.empty()) PICKET_CO_TRY(check_not_lost_(chunk));
    co_return Fail(TooFew(chunk, WhyCopied(shared, subject.coded), made, wanted, dead + copies->failures));
  }
  Batch batch;
  copy.set_replication((*now)->replication());
  if (shared) {
    chunks_.TurnToGarbage(&batch, chunk, **now);
  } else {
    snapshots_.ShowCopy(&batch, **now, id);
    // A higher factor that snapshots kept passes to their copy.
    if (const auto file = names_.Get(subject.file); file && file->inode.replication() < copy.replication()) {
      (*now)->set_replication(file->inode.replication());
      chunks_.Put(&batch, chunk, **now);
      locations_.attention().Add(chunk);
    }
  }
  chunks_.Put(&batch, id, copy);
  auto committed = co_await duty_.Commit(std::move(batch));
  if (!committed) co_return Fail(committed.error());
  TraceChunk(env_, ProtocolEvent::Kind::kVersionCommitted, id, copy, made);
  TraceChunk(env_, ProtocolEvent::Kind::kChunkSealed, id, copy, copy.digest());
  if (subject.coded) env_.Reached("coded_chunk_decoded");
  if (shared && !subject.coded) env_.Reached("shared_chunk_copied");
  if (!shared) env_.Reached("chunk_copied_for_snapshot");
  locations_.attention().Add(id);
  co_return Status();
}

Task<std::shared_ptr<ChunkCopier::Copies>> ChunkCopier::Fill(JobPtr job, std::vector<Holder> holders, size_t wanted,
                                                             ChunkId from, Version version, ChunkId to,
                                                             record::Chunk copy) {
  auto copies = std::make_shared<Copies>(env_);
  const auto order = [&](const Holder& holder) {
    ++copies->under_way;
    env_.Spawn(Count(copies, holder, NameOf(holder.server), CopyAt(job, holder, from, version, to, copy)));
  };
  for (const Holder& holder : holders) order(holder);
  // A holder may be down without being suspect yet. The first copy shows which one the spares can read from.
  co_await Await(copies, 1);
  co_await AwaitBriefly(copies, wanted);
  for (int round = 0; round < kMaxSpareRounds && copies->made > 0 && copies->made < wanted; ++round) {
    for (const Holder& spare : Spares(holders, copies->source, wanted - copies->made, copy.chunk_size())) {
      holders.push_back(spare);
      order(spare);
    }
    co_await Await(copies, wanted);
  }
  co_await AwaitBriefly(copies, holders.size());
  co_return copies;
}

Task<std::shared_ptr<ChunkCopier::Copies>> ChunkCopier::FillByDecoding(JobPtr job, ChunkRow coded, size_t wanted,
                                                                       ChunkId to, record::Chunk copy) {
  auto copies = std::make_shared<Copies>(env_);
  std::vector<Holder> asked;
  const auto order = [&](const Holder& holder, Task<Status> making) {
    asked.push_back(holder);
    ++copies->under_way;
    env_.Spawn(Count(copies, holder, NameOf(holder.server), std::move(making)));
  };
  for (int round = 0; round < kMaxSpareRounds && copies->made == 0; ++round) {
    const std::vector<Holder> fit = Spares(asked, {}, 1, copy.chunk_size());
    if (fit.empty()) break;
    order(fit.front(), DecodeAt(job, fit.front(), coded, to, copy));
    co_await Await(copies, 1);
  }
  const ServerId source = copies->source;
  // A server that failed to decode may still be able to copy.
  if (source && Spares(asked, source, wanted, copy.chunk_size()).size() + 1 < wanted) asked = {asked.back()};
  for (int round = 0; round < kMaxSpareRounds && source && (round == 0 || copies->made < wanted); ++round) {
    for (const Holder& spare : Spares(asked, source, copy.replication() - copies->made, copy.chunk_size())) {
      order(spare, CopyAt(job, spare, to, Version(copy.current()), to, copy));
    }
    co_await Await(copies, wanted);
  }
  co_await AwaitBriefly(copies, copy.replication());
  co_return copies;
}

Task<> ChunkCopier::Count(std::shared_ptr<Copies> copies, Holder holder, std::string name, Task<Status> copying) {
  const Status copied = co_await std::move(copying);
  --copies->under_way;
  if (copied) {
    ++copies->made;
    copies->source = holder.source ? holder.source : holder.server;
  } else {
    copies->failures += fmt::format("; {}: {}", name, copied.error().ToString());
  }
  copies->changed.NotifyAll();
}

Task<> ChunkCopier::Await(std::shared_ptr<Copies> copies, size_t wanted) {
  while (copies->under_way > 0 && copies->made < wanted) co_await copies->changed.Wait();
}

Task<> ChunkCopier::AwaitBriefly(std::shared_ptr<Copies> copies, size_t wanted) {
  const Mono end = env_.Now() + kForTheRest;
  while (copies->under_way > 0 && copies->made < wanted && env_.Now() < end) {
    co_await copies->changed.WaitFor(end - env_.Now());
  }
}

Task<Status> ChunkCopier::CopyAt(JobPtr job, Holder holder, ChunkId from, Version version, ChunkId to,
                                 record::Chunk copy) {
  const Server* server = servers_.Find(holder.source ? holder.source : holder.server);
  if (server == nullptr) co_return Fail(Code::kUnavailable, "the chunkserver is no longer registered");
  proto::CloneReplicaRequest request = Orders::Request(to, copy, servers_.HopOf(*server));
  if (from != to) {
    request.set_of_chunk(from.value);
    request.set_of_version(version.value);
    const auto original = chunks_.Get(from);
    if (!original) co_return Fail(original.error());
    // A mend, which has no file, must not pass a loss on.
    if (job->file && *original && (*original)->current() == version.value &&
        NeedsSalvage(view_.RedundancyOf(from, **original))) {
      *request.mutable_salvage() = view_.CopiesOf(from, **original);
    }
  }
  co_return co_await MakeReplica(std::move(job), proto::CLONE_REPLICA, holder, std::move(request), to, std::move(copy));
}

Task<Status> ChunkCopier::DecodeAt(JobPtr job, Holder holder, ChunkRow coded, ChunkId to, record::Chunk copy) {
  proto::BuildFragmentRequest request = BuildRequestFor(view_, servers_, coded.id, coded.record, {holder.server});
  // Whole replicas are about to be deleted, so they serve only if the fragments are too few.
  if (view_.RedundancyOf(coded.id, coded.record).Indexes(&Redundancy::live) >= CodeOf(coded.record).data) {
    request.clear_replicas();
  }
  request.set_output(proto::BuildFragmentRequest::CHUNK);
  request.set_chunk(to.value);
  if (!PICKET_MUTANT(s3_decoded_chunk_size)) request.set_chunk_size(copy.chunk_size());
  request.set_inode(copy.inode());
  request.set_version(copy.current());
  request.set_generation(copy.generation());
  co_return co_await MakeReplica(std::move(job), proto::BUILD_FRAGMENT, holder, std::move(request), to,
                                 std::move(copy));
}

template <class Request>
Task<Status> ChunkCopier::MakeReplica(JobPtr job, proto::Method method, Holder holder, Request request, ChunkId to,
                                      record::Chunk copy) {
  servers_.NoteCreation(holder.server);
  const Nanos timeout = Orders::TimeFor(copy.length(), 0);  // from the last progress
  const ProgressReport progress{.sink = job, .id = holder.server.value};
  Mono end = env_.Now() + timeout;
  Result<proto::CloneReplicaResponse> answer = Fail(Code::kDeadlineExceeded, "");
  for (;;) {
    answer = co_await orders_.Send<proto::CloneReplicaResponse>(method, holder.server, holder.incarnation,
                                                                orders_.NewAttempt(), request, timeout, progress);
    if (answer) break;
    // It makes as many copies as it may at once.
    const Nanos pause = std::chrono::milliseconds(answer.error().retry_after_ms);
    if (pause > Nanos(0) && !job->result && !job->moved.contains(holder.server) &&
        WorksForOthers(holder.server, *job)) {
      // The queue is moving.
      end = env_.Now() + timeout;
      progress_[job->file].at = env_.Now();
    }
    if (pause == Nanos(0) || env_.Now() + pause >= end) co_return Fail(answer.error());
    co_await env_.Sleep(pause);
  }
  const auto server =
      orders_.CheckCopy(holder.server, *answer, {Version(copy.current()), copy.length(), copy.digest()});
  if (!server) co_return Fail(server.error());
  locations_.Update(to, FromReport(holder.server, (*server)->session, answer->replica()));
  co_return Status();
}

Task<> ChunkCopier::Discard(ChunkId copy, record::Chunk record) {
  // An order without an answer may have been obeyed, or will be.
  record.set_inode(0);
  Batch batch;
  chunks_.TurnToGarbage(&batch, copy, std::move(record));
  auto committed = co_await duty_.Commit(std::move(batch));
  if (!committed) {
    PICKET_LOG(env_, kWarning, "chunk {}: its replicas become orphans: {}", ToString(copy),
               committed.error().ToString());
  }
}

}  // namespace picket
