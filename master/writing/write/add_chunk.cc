#include "master/writing/write/add_chunk.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "common/env/sync.h"
#include "common/obs/log.h"
#include "common/rpc/peer_policy.h"
#include "master/chunks/servers/cluster_full.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/set_id.h"
#include "master/metadata/namespace/content_tag.h"
#include "master/metadata/namespace/quota/quota_limits.h"
#include "master/metadata/store/keys.h"
#include "master/writing/files/session_access.h"
#include "master/writing/leases/grant_plan.h"
#include "master/writing/write/chunk_suspender.h"

namespace picket {
namespace {

ChunkWriter WriterOfNew(const proto::AddChunkRequest& request, ChunkId chunk) {
  return {chunk, InodeId(request.inode()), Generation(request.generation()), ClientId(request.holder()),
          VerifiedUser(request.caller())};
}

}  // namespace

AddChunk::AddChunk(Env& env, MetaStore& store, Changes changes, Namespace& names, SessionTable& sessions,
                   ChunkTable& chunks, ServerTable& servers, LocationMap& locations, Orders& orders,
                   LeaseGiver& giver, Granter& granter, StandingGrants& standing, const Serving& serving,
                   const KnownServers& known, Options options)
    : env_(env),
      store_(store),
      changes_(changes),
      names_(names),
      sessions_(sessions),
      chunks_(chunks),
      servers_(servers),
      locations_(locations),
      orders_(orders),
      giver_(giver),
      granter_(granter),
      standing_(standing),
      serving_(serving),
      known_(known),
      options_(options) {}

Result<AddChunk::Spot> AddChunk::Check(const proto::AddChunkRequest& request) const {
  PICKET_TRY(serving_.Check());
  PICKET_TRY(store_.CheckWritable());
  const InodeId inode(request.inode());
  PICKET_TRY(sessions_.CheckWriter(inode, Generation(request.generation()), ClientId(request.holder())));
  auto file = names_.Get(inode);
  if (!file) return Fail(file.error());
  const uint64_t count = file->inode.chunk_count();
  const auto refuse = [&](const std::string& why) {
    return Fail(Error(Code::kConflict, "inode " + ToString(inode) + " cannot get chunk " +
                                           std::to_string(request.index()) + " now: " + why)
                    .WithTokens(request.index(), count));
  };
  if (request.index() >= kMaxFileBytes / std::max<uint64_t>(file->inode.chunk_size(), 1)) {
    return Fail(Code::kInvalidArgument, "inode " + ToString(inode) + " cannot get chunk " +
                                            std::to_string(request.index()) + ": the maximum file size is " +
                                            std::to_string(kMaxFileBytes) + " bytes");
  }
  const auto session = sessions_.Find(inode);
  if (session->mode == proto::SHARED_LOCK) return refuse("a shared lock does not allow writing");
  auto there = chunks_.At(inode, request.index());
  if (!there) return Fail(there.error());
  Spot spot{std::move(*file), ChunkId()};
  if (*there) {
    if ((*there)->record.sealed())
      return refuse("chunk " + ToString((*there)->id) + " already exists there and is sealed");
    spot.present = (*there)->id;
    return spot;
  }
  PICKET_TRY(names_.snapshots().CheckMayOpen(inode));
  if (!session->open_chunks.empty()) return refuse("chunk " + ToString(session->open_chunks[0]) + " is not sealed");
  if (session->shared() && request.index() > count) return refuse("it has " + std::to_string(count) + " chunks");
  return spot;
}

std::vector<ServerId> AddChunk::Choose(const Entry& file, const std::vector<ServerId>& exclude, size_t count,
                                       const std::vector<Created>& present, const std::string& preferred_host) const {
  PlacementRequest place;
  place.preferred_host = preferred_host;
  place.count = count;
  place.chunk_bytes = file.inode.chunk_size();
  place.exclude = exclude;
  place.tie = env_.Random();
  for (const Created& c : present) {
    if (const Server* server = servers_.Find(c.server)) {
      place.racks.push_back(server->rack);
      place.hosts.push_back(server->endpoint.host);
    }
  }
  return Place(place, servers_.Candidates());
}

std::optional<Error> AddChunk::Full(const Entry& file) const {
  const bool awaited = env_.Now() < servers_.complete_by() &&
                       std::ranges::any_of(known_.all(), [this](const auto& s) { return !servers_.Find(s.first); });
  if (awaited) return std::nullopt;
  return ClusterFull(servers_, std::min(options_.min_write_replicas, file.inode.replication()),
                     file.inode.chunk_size());
}

bool AddChunk::IsFreeingSpace() const {
  constexpr size_t kGarbageExamined = 256;
  for (const std::string& queue :
       {std::string(keys::kGrace), std::string(keys::kPurge), keys::Counter(keys::kSnapshotSweep)}) {
    if (const auto rows = store_.Scan(queue, "", 1); !rows || !rows->empty()) return true;
  }
  const auto garbage = chunks_.Garbage(ChunkId(), kGarbageExamined);
  return !garbage || garbage->size() == kGarbageExamined ||
         std::ranges::any_of(*garbage, [this](const ChunkRow& chunk) {
           if (chunk.record.has_coding()) return true;  // its fragments become garbage next
           return std::ranges::any_of(locations_.Of(chunk.id), [this](const Replica& replica) {
             return servers_.LivenessOf(replica.server) == Liveness::kLive;
           });
         });
}

Status AddChunk::CheckNotFull(const Entry& file) {
  constexpr Nanos kRemembered = 10s;  // longer than a writer keeps asking
  std::optional<Error> full = Full(file);
  const RoomNeed need{std::min(options_.min_write_replicas, file.inode.replication()), file.inode.chunk_size()};
  if (!full) {
    servers_.room_demand().Forget(need);
    return {};
  }
  options_.on_full();
  const Mono now = env_.Now();
  std::erase_if(full_since_, [&](const auto& entry) { return now - entry.second > kRemembered; });
  Mono& since = full_since_.try_emplace(file.id, now).first->second;
  if (IsFreeingSpace()) since = now;
  const bool outdated = std::ranges::any_of(servers_.all(), [&](const auto& s) {
    const Liveness liveness = servers_.LivenessOf(s.second);
    // A server with room may only be restarting.
    if (liveness == Liveness::kSuspect) return s.second.free_for_replicas() >= file.inode.chunk_size();
    return s.second.heard <= since && liveness == Liveness::kLive;
  });
  if (outdated) full->retry_after_ms = 500;
  return Fail(servers_.room_demand().Refuse(need, std::move(*full)));
}

Task<> AddChunk::AwaitServers(Entry file, Mono deadline) {
  const std::vector<ServerId> exclude;
  const Mono limit = std::min(servers_.complete_by(), deadline);
  while (env_.Now() < limit) {
    const size_t found = Choose(file, exclude, file.inode.replication(), {}, "").size();
    if (found >= file.inode.replication() || Full(file)) break;
    const Mono until = found >= options_.min_write_replicas ? std::min(limit, granter_.RegisteredBy()) : limit;
    if (env_.Now() >= until) break;
    co_await servers_.changed().WaitFor(until - env_.Now());
  }
}

Task<Result<proto::WriteGrant>> AddChunk::Run(proto::AddChunkRequest request, Deadline deadline) {
  auto admission = co_await changes_.Admit<proto::WriteGrant>(request, proto::ADD_CHUNK);
  if (!admission) co_return Fail(admission.error());
  ChunkId present;
  if (admission->answer) {
    PICKET_CO_TRY(co_await store_.ReadBarrier());
    auto kept = standing_.Repeat(*admission->answer);
    if (kept || kept.error().code != Code::kSuperseded) co_return kept;
    present = ChunkId(admission->answer->token().chunk());
  }
  PICKET_CO_TRY(CheckVerifiedWriter(names_, sessions_, request));
  FifoLock::Ticket turn;
  const InodeId inode(request.inode());
  if (const auto session = sessions_.Find(inode); session && session->shared()) {
    auto mine = co_await standing_.Turn(inode, deadline.at);
    if (!mine) co_return Fail(mine.error());
    turn = std::move(*mine);
  }
  if (!present) {
    if (turn.held()) co_await SealReopened(request, deadline.answer_by());
    auto spot = Check(request);
    if (!spot) co_return Fail(spot.error());
    if (!spot->present) {
      PICKET_CO_TRY(QuotaLimits(names_, request.checks_room()).CheckNewChunk(spot->file, request.index()));
      auto made = co_await Make(&admission->mutation, request, std::move(spot->file), deadline);
      co_return made;
    }
    present = spot->present;
  }
  if (turn.held()) {
    if (auto standing = standing_.Find(WriterOfNew(request, present), Version(), {})) {
      PICKET_CO_TRY(co_await store_.ReadBarrier());
      co_return std::move(*standing);
    }
  }
  auto granted =
      co_await GrantAgain(&admission->mutation, request, present, "its chunk is there already", deadline.answer_by());
  co_return granted;
}

Task<> AddChunk::SealReopened(proto::AddChunkRequest request, Mono deadline) {
  const auto spot = Check(request);
  if (spot || spot.error().code != Code::kConflict || options_.suspender == nullptr) co_return;
  const auto session = sessions_.Find(InodeId(request.inode()));
  if (!session || session->open_chunks.empty()) co_return;
  const ChunkId chunk = session->open_chunks.front();
  const auto open = chunks_.Get(chunk);
  if (!open || !*open || (*open)->length() == 0 || (*open)->index() + 1 != request.index()) co_return;
  const Mono until = std::min<Mono>(deadline, env_.Now() + options_.order_timeout);
  // After a failure the request is refused with kConflict, which appenders retry.
  (void)co_await options_.suspender->SuspendInTurn(session->inode, chunk, until);
}

Task<Result<proto::WriteGrant>> AddChunk::GrantAgain(Mutation* mutation, proto::AddChunkRequest request, ChunkId chunk,
                                                     std::string reason, Mono deadline) {
  Granter::Ask ask;
  ask.writer = WriterOfNew(request, chunk);
  ask.reason = std::move(reason);
  ask.deadline = deadline;
  ask.mutation = mutation;
  auto granted = co_await granter_.Grant(std::move(ask));
  co_return granted;
}

Task<Result<proto::WriteGrant>> AddChunk::Make(Mutation* mutation, proto::AddChunkRequest request, Entry file,
                                               Deadline deadline) {
  co_await AwaitServers(file, deadline.answer_by());
  PICKET_CO_TRY(CheckNotFull(file));

  Attempt attempt;
  attempt.id = orders_.NewAttempt();
  attempt.writer = WriterOfNew(request, chunks_.NewId());
  const std::shared_ptr<void> making = chunks_.BeginMaking(attempt.writer.chunk);
  record::Chunk fresh;
  attempt.to = chunks_.NextVersion(fresh);
  fresh.set_index(request.index());
  fresh.set_minted(attempt.to.value);
  fresh.set_current(attempt.to.value);
  fresh.set_generation(request.generation());
  fresh.set_chunk_size(file.inode.chunk_size());
  fresh.set_replication(file.inode.replication());
  TraceChunk(env_, ProtocolEvent::Kind::kVersionMinted, attempt.writer.chunk, fresh);

  std::vector<ServerId> exclude;
  for (uint64_t id : request.exclude_servers()) exclude.push_back(ServerId(id));
  Replicas replicas = co_await CreateReplicas(attempt, file, std::move(exclude), request.preferred_host(), deadline.progress);
  if (deadline.Expired(env_.Now())) deadline.Restart(env_.Now());  // the caller has waited for the disks' queues
  NoteReplicas(attempt, replicas.created);
  if (replicas.created.size() < std::min(options_.min_write_replicas, file.inode.replication())) {
    const Error error = NotEnough(file, replicas);
    servers_.ForgetOldRefusals();
    co_await Discard(attempt, std::move(fresh), replicas.ordered);
    co_return Fail(error);
  }
  auto staged = mutation->Apply([&](Batch* batch) {
    auto grant = AddToFile(request, attempt, replicas.created, batch);
    if (grant) mutation->Remember(batch, &*grant);
    return grant;
  });
  if (!staged) {
    co_await Discard(attempt, std::move(fresh), replicas.ordered);
    co_return Fail(staged.error());
  }
  PICKET_CO_TRY(co_await mutation->Durable());
  TraceChunk(env_, ProtocolEvent::Kind::kVersionCommitted, attempt.writer.chunk, fresh, replicas.created.size());

  auto given = co_await giver_.Give(attempt, *staged, replicas.created[0].received);
  if (given) co_return std::move(*staged);
  if (given.error().code == Code::kSuperseded) co_return Fail(given.error());
  PICKET_LOG(env_, kWarning, "chunk {}: the first primary did not take its lease: {}", ToString(attempt.writer.chunk),
             given.error().ToString());
  auto granted = co_await GrantAgain(mutation, request, attempt.writer.chunk,
                                     "the first primary did not take its lease", deadline.answer_by());
  co_return granted;
}

Task<AddChunk::Replicas> AddChunk::CreateReplicas(Attempt attempt, Entry file, std::vector<ServerId> exclude,
                                                  std::string preferred_host, ProgressReport progress) {
  Replicas out;
  out.tried = std::move(exclude);
  // Once more for the targets that failed.
  for (int turn = 0; turn < 2; ++turn) {
    const size_t missing = file.inode.replication() - out.created.size();
    std::vector<ServerId> targets = Choose(file, out.tried, missing, out.created, preferred_host);
    if (targets.empty()) break;
    out.ordered += targets.size();
    std::vector<Task<Result<Created>>> tasks;
    for (ServerId target : targets) {
      servers_.NoteCreation(target);
      servers_.writes().Began(attempt.writer.chunk, target, env_.Now());
      tasks.push_back(CreateOne(attempt, file, target, progress));
    }
    const Mono begun = env_.Now();
    auto results = co_await WhenAll(&env_, std::move(tasks));
    NoteSlow(targets, results, begun);
    for (size_t i = 0; i < results.size(); ++i) {
      out.tried.push_back(targets[i]);
      if (results[i]) {
        out.created.push_back(*results[i]);
        continue;
      }
      servers_.NoteRefusal(targets[i], results[i].error().code);
      if (results[i].error().code == Code::kDeadlineExceeded) servers_.NoteTimeout(targets[i]);
      if (!out.failures.empty()) out.failures += ", ";
      out.failures += ToString(targets[i]) + " (" + std::string(CodeName(results[i].error().code)) + ": " +
                      results[i].error().message + ")";
      PICKET_LOG(env_, kWarning, "chunk {}: chunkserver {} did not create a replica: {}", ToString(attempt.writer.chunk),
                 ToString(targets[i]), results[i].error().ToString());
    }
    if (out.created.size() >= file.inode.replication()) break;
  }
  co_return out;
}

void AddChunk::NoteSlow(const std::vector<ServerId>& targets, const std::vector<Result<Created>>& results, Mono begun) {
  std::vector<Nanos> times;
  for (const auto& result : results) {
    if (result) times.push_back(result->received - begun);
  }
  if (times.empty() || targets.size() < 2) return;
  std::ranges::sort(times);
  const Nanos usual = times[(times.size() - 1) / 2];
  for (size_t i = 0; i < targets.size(); ++i) {
    const bool silent = !results[i] && results[i].error().code == Code::kDeadlineExceeded;
    const Nanos time = results[i] ? results[i]->received - begun : Nanos(0);
    // On the full link of a server with other writes, one lost TCP segment causes such a delay.
    const bool busy = servers_.writes().Of(targets[i]) > 1;
    const bool late = time >= usual * peer_policy::kMuchSlower && time >= usual + kFelt;
    if (silent || (!busy && late)) servers_.NoteSlow(targets[i]);
  }
}

Task<Result<AddChunk::Created>> AddChunk::CreateOne(Attempt attempt, Entry file, ServerId id, ProgressReport progress) {
  const Server* server = servers_.Find(id);
  Created created;
  created.server = id;
  created.incarnation = server == nullptr ? Incarnation() : server->incarnation;
  proto::CreateReplicaRequest request;
  request.set_chunk(attempt.writer.chunk.value);
  request.set_inode(file.id.value);
  request.set_version(attempt.to.value);
  request.set_generation(attempt.writer.generation.value);
  request.set_chunk_size(file.inode.chunk_size());
  request.set_account(giver_.AccountOf(attempt.writer));
  auto response = co_await orders_.Send<proto::CreateReplicaResponse>(
      proto::CREATE_REPLICA, id, created.incarnation, attempt.id, std::move(request), options_.order_timeout,
      std::move(progress));
  if (!response) co_return Fail(response.error());
  if (response->incarnation() != created.incarnation.value) {
    co_return Fail(Code::kUnavailable, "it restarted during the request");
  }
  created.instance = InstanceId(response->instance());
  created.received = env_.Now();
  co_return created;
}

Result<proto::WriteGrant> AddChunk::AddToFile(const proto::AddChunkRequest& request, const Attempt& attempt,
                                              const std::vector<Created>& created, Batch* batch) {
  auto spot = Check(request);
  if (!spot && !PICKET_MUTANT(add_chunk_rechecks)) return Fail(spot.error());
  if (spot && spot->present) {
    return Fail(
        Error(Code::kConflict, "chunk " + ToString(spot->present) + " was added at the same index by another request"));
  }
  for (const Created& c : created) {
    if (MayBeMember(servers_.DutyOf(c.server), true)) continue;
    return Fail(
        Error(Code::kSuperseded, "chunkserver " + ToString(c.server) + " was taken out of service during the request")
            .WithNextStep("try again"));
  }
  auto file = names_.Get(attempt.writer.inode);
  if (!file) return Fail(file.error());
  // Others may have got chunks meanwhile.
  PICKET_TRY(QuotaLimits(names_, request.checks_room()).CheckNewChunk(*file, request.index()));
  record::Chunk record;
  record.set_inode(file->id.value);
  record.set_index(request.index());
  record.set_minted(attempt.to.value);
  record.set_current(attempt.to.value);
  record.set_generation(attempt.writer.generation.value);
  record.set_chunk_size(file->inode.chunk_size());
  record.set_replication(file->inode.replication());
  for (const Created& c : created) {
    record::Member* member = record.add_members();
    member->set_server(c.server.value);
    member->set_incarnation(c.incarnation.value);
  }
  file->inode.set_chunk_count(std::max(file->inode.chunk_count(), request.index() + 1));
  DropContentTag(&file->inode);
  ClearSetIdOfOthers(&file->inode);
  proto::WriteGrant grant = giver_.ToGrant(attempt.writer, record, 0);
  chunks_.Put(batch, attempt.writer.chunk, record);
  names_.PutInode(batch, &*file);
  sessions_.AddOpenChunk(batch, file->id, attempt.writer.chunk);
  return grant;
}

Task<> AddChunk::Discard(Attempt attempt, record::Chunk record, size_t ordered) {
  servers_.writes().Ended(attempt.writer.chunk);
  // An order without an answer may have been obeyed, or will be.
  if (ordered == 0) co_return;
  // On a failure they stay behind as orphans.
  auto committed = co_await granter_.DiscardNew(attempt.writer.chunk, std::move(record));
  if (!committed) {
    PICKET_LOG(env_, kWarning, "chunk {}: up to {} replicas become orphans: {}", ToString(attempt.writer.chunk), ordered,
               committed.error().ToString());
  }
}

void AddChunk::NoteReplicas(const Attempt& attempt, const std::vector<Created>& created) {
  for (const Created& c : created) {
    const Server* server = servers_.Find(c.server);
    if (server == nullptr || server->incarnation != c.incarnation) continue;
    Replica replica;
    replica.server = c.server;
    replica.session = server->session;
    replica.version = attempt.to;
    replica.generation = attempt.writer.generation;
    replica.state = proto::OPEN;
    replica.instance = c.instance;
    locations_.Update(attempt.writer.chunk, replica);
  }
}

Error AddChunk::NotEnough(const Entry& file, const Replicas& replicas) const {
  constexpr size_t kMaxListBytes = 500;
  std::string live, others;
  for (const auto& [id, server] : servers_.all()) {
    if (server.forgotten) continue;
    const Liveness liveness = servers_.LivenessOf(server);
    const Duty duty = servers_.DutyOf(id);
    const std::string name = ToString(id) + " at " + server.endpoint.ToString();
    if (liveness == Liveness::kLive && duty == Duty::kInService) {
      live += (live.empty() ? "" : ", ") + name;
    } else if (others.size() < kMaxListBytes) {
      const std::string_view state = duty == Duty::kInService ? LivenessName(liveness) : DutyName(duty);
      others += (others.empty() ? "" : ", ") + name + " (" + std::string(state) + ")";
    }
  }
  const std::string full = DescribeUnfit(file.inode.chunk_size(), servers_.Candidates());
  Error error(Code::kNotEnoughReplicas,
              "too few chunkservers: a new chunk got " + std::to_string(replicas.created.size()) +
                  " of at least " + std::to_string(std::min(options_.min_write_replicas, file.inode.replication())) +
                  " replicas (min_write_replicas); live chunkservers: " + (live.empty() ? "none" : live) +
                  (others.empty() ? "" : "; not available: " + others) +
                  (replicas.failures.empty() ? "" : "; failed: " + replicas.failures) +
                  (full.empty() ? "" : "; no free space: " + full));
  error.retry_after_ms = 2000;
  return std::move(error).WithNextStep(live.empty() ? "start chunkservers, and check that they reach this master"
                                                    : "start more chunkservers or free space on their disks");
}

}  // namespace picket
