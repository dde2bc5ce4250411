#include "master/operations/disaster/adopt_service.h"

#include <algorithm>
#include <set>

#include "common/base/mutation.h"
#include "common/env/step_pacer.h"
#include "common/env/sync.h"
#include "common/obs/log.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/store/keys.h"
#include "master/metadata/store/timeline.h"
#include "master/metadata/txn/history.h"

namespace picket {
namespace {

const Result<proto::CodedChunk>* HeaderIn(const FragmentAdopter::Headers& headers, ChunkId id) {
  const auto found = headers.find(id);
  return found == headers.end() ? nullptr : &found->second;
}

// Until `work` expires. The work consists of commands to chunkservers, whose own deadlines follow their progress.
Task<> KeepCallerWaiting(Env* env, std::weak_ptr<void> work, ProgressReport progress) {
  constexpr Nanos kEvery = 2s;
  for (co_await env->Sleep(kEvery); !work.expired(); co_await env->Sleep(kEvery)) progress();
}

}  // namespace

void AdoptService::Register(RpcServer* server) {
  server->Handle<proto::ADOPT>([this](proto::AdoptRequest request, Deadline deadline) {
    return Serve(std::move(request), std::move(deadline.progress));
  });
}

Task<Result<std::vector<ChunkId>>> AdoptService::FindAhead(proto::AdoptRequest request,
                                                           proto::AdoptResponse* response) {
  const std::set<uint64_t> only(request.chunks().begin(), request.chunks().end());
  const size_t limit = request.has_after() ? kPageChunks : kMaxChunksPerCall;
  std::vector<ChunkId> out;
  ChunkId after(request.after());
  for (;;) {
    const std::vector<ChunkId> step = locations_.Next(after, kStep);
    for (ChunkId chunk : step) {
      auto record = chunks_.Get(chunk);
      if (!record) co_return Fail(record.error());
      // One without a record may turn out to belong to a chunk that is asked for (KeepRequested).
      if (!only.empty() && !only.contains(chunk.value) && *record) continue;
      if (!adopter_.AheadOf(chunk, *record ? &**record : nullptr).empty()) out.push_back(chunk);
      if (out.size() < limit) continue;
      response->set_next(chunk.value);
      co_return out;
    }
    if (step.size() < kStep) co_return out;
    after = step.back();
    co_await env_.Sleep(Nanos(0));
  }
}

uint32_t AdoptService::EpochAboveMarks() const {
  uint32_t highest = store_.epoch().number;
  for (const auto& [server, mark] : registration_.history().marks()) {
    if (!PICKET_MUTANT(adopt_above_marks)) highest = std::max(highest, mark.epoch.number);
  }
  return highest + 1;
}

Task<Result<proto::AdoptResponse>> AdoptService::AdoptHistory(proto::AdoptRequest request) {
  proto::AdoptResponse response;
  response.set_history_lost(true);
  PICKET_CO_TRY(co_await registration_.history().CheckSuccessorStopped());
  if (request.discard() && !request.dry_run()) {
    co_return Fail(
        Error(Code::kHistoryLost, "cannot discard replicas while chunkservers reject this master as outdated")
            .WithNextStep("run 'picket admin adopt' first, then restart the master unless it is in a group"));
  }
  auto chunks = co_await FindAhead(request, &response);
  if (!chunks) co_return Fail(chunks.error());
  std::vector<proto::AdoptResponse::Item> deferred;
  StepPacer pacer(env_);
  for (ChunkId chunk : *chunks) {
    co_await pacer.Pace();
    auto record = chunks_.Get(chunk);
    if (!record) co_return Fail(record.error());
    const record::Chunk* known = *record ? &**record : nullptr;
    if (!request.chunks().empty() && std::ranges::count(request.chunks(), chunk.value) == 0) continue;
    auto items = adopter_.Describe(chunk, known, adopter_.AheadOf(chunk, known));
    if (!items) co_return Fail(items.error());
    for (auto& item : *items) {
      item.set_action("deferred until the master has been restarted");
      deferred.push_back(std::move(item));
    }
  }
  // From here to Stage without a wait: no mark is passed over.
  const uint32_t epoch = EpochAboveMarks();
  response.set_epoch(epoch);
  uint64_t timeline = store_.activations().back().timeline();
  for (const auto& [server, mark] : registration_.history().marks()) {
    if (!PICKET_MUTANT(adopt_above_timelines)) timeline = std::max(timeline, mark.timeline);
    if (request.after() != 0 || JudgeHistory(store_.activations(), store_.durable_revision(), mark)) continue;
    proto::AdoptResponse::Item* item = response.add_replicas();
    item->set_server(server.value);
    item->set_action("the server has seen epoch " + std::to_string(mark.epoch.number) + " up to revision " +
                     std::to_string(mark.revision) + ": admitted in epoch " + std::to_string(epoch));
  }
  for (auto& item : deferred) *response.add_replicas() = std::move(item);
  if (!request.dry_run() && (response.next() == 0 || !request.has_after())) {
    auto mutation = changes_.AdmitRepeatable(request, proto::ADOPT);
    if (!mutation) co_return Fail(mutation.error());
    const auto adopt = [&](Batch* batch) {
      MetaStore::AdoptAt(batch, epoch);
      const std::string next = keys::EncodeU64(TimelineAbove(timeline, env_.WallNanos()));
      batch->Put(keys::Counter(keys::kAdoptedTimeline), next);
      // These metadata cannot tell which invitations and delegation tokens were used up since. This ends them all.
      batch->Put(keys::Counter(keys::kRestoredTimeline), next);
      return Status();
    };
    PICKET_CO_TRY(mutation->Apply(adopt));
    PICKET_CO_TRY(co_await mutation->Durable());
    PICKET_LOG(env_, kWarning, "by an operator's decision the next start serves in epoch {}, above every mark seen",
               epoch);
  }
  response.set_revision(store_.durable_revision());
  co_return response;
}

Status AdoptService::KeepRequested(const proto::AdoptRequest& request, const FragmentAdopter::Headers& headers,
                                   std::vector<ChunkId>* chunks) const {
  const std::set<uint64_t> only(request.chunks().begin(), request.chunks().end());
  if (only.empty()) return {};
  const auto is_named = [&only](const ChunkRow& chunk) { return only.contains(chunk.id.value); };
  std::vector<ChunkId> kept;
  for (const ChunkId id : *chunks) {
    const auto* header = HeaderIn(headers, id);
    const auto match = copies_.Find(id, header);
    if (!match) return Fail(match.error());
    if (only.contains(id.value) || (header != nullptr && *header && only.contains((*header)->chunk())) ||
        (*match && std::ranges::any_of((*match)->missing, is_named))) {
      kept.push_back(id);
    }
  }
  *chunks = std::move(kept);
  return {};
}

Task<Status> AdoptService::AdoptCoded(const Actor* actor, proto::AdoptRequest request,
                                      const FragmentAdopter::Headers* headers, std::vector<ChunkId>* chunks,
                                      proto::AdoptResponse* response, ProgressReport progress) {
  const std::set<uint64_t> named(request.chunks().begin(), request.chunks().end());
  const std::vector<ChunkId> page = std::exchange(*chunks, {});
  std::map<uint64_t, std::string> actions;  // by chunk; for fragments, by the first one of their coding
  const Mono until = env_.Now() + kPageTime;
  StepPacer pacer(env_);
  for (size_t next = 0; next < page.size();) {
    if (next > 0 && env_.Now() >= until) {
      response->set_next(page[next - 1].value);
      break;
    }
    std::vector<uint64_t> started;
    std::vector<Task<Result<std::string>>> adoptions;
    std::vector<std::pair<uint64_t, proto::AdoptResponse::Item*>> lines;
    for (; next < page.size(); ++next) {
      if (pacer.full() && !adoptions.empty()) break;  // they start in the step that has planned them
      co_await pacer.Pace();
      const ChunkId id = page[next];
      const auto* header = HeaderIn(*headers, id);
      auto match = copies_.Find(id, header);
      if (!match) co_return Fail(match.error());
      if (header == nullptr && !*match) {
        chunks->push_back(id);
        continue;
      }
      const proto::CodedChunk* of = header != nullptr && *header ? &**header : nullptr;
      const uint64_t key = of != nullptr ? of->coding().fragments(0).id() : id.value;
      if (!actions.contains(key) && started.size() == kCodingsAtOnce) break;
      const ChunkId owner_id = *match ? (*match)->missing.front().id : ChunkId(of != nullptr ? of->chunk() : id.value);
      const auto owner = chunks_.Get(owner_id);
      if (!owner) co_return Fail(owner.error());
      auto items = adopter_.Describe(id, *owner ? &**owner : nullptr, locations_.Of(id));
      if (!items) co_return Fail(items.error());
      for (auto& item : *items) {
        if (header != nullptr && !*header) item.set_action("not adopted: " + header->error().message);
        *response->add_replicas() = std::move(item);
        if (of != nullptr || *match) lines.emplace_back(key, &*response->mutable_replicas()->rbegin());
      }
      if ((of == nullptr && !*match) || !actions.try_emplace(key).second) continue;
      started.push_back(key);
      adoptions.push_back(*match ? copies_.Restore(std::move(**match), named, actor) : fragments_.Adopt(*of, actor));
    }
    const auto work = std::make_shared<bool>();
    if (!adoptions.empty()) env_.Spawn(KeepCallerWaiting(&env_, work, progress));
    const auto outcomes = co_await WhenAll(&env_, std::move(adoptions));
    for (size_t i = 0; i < started.size(); ++i) {
      actions[started[i]] = outcomes[i] ? *outcomes[i] : "not adopted: " + outcomes[i].error().message;
    }
    for (const auto& [key, line] : lines) line->set_action(actions[key]);
  }
  co_return Status();
}

Status AdoptService::CheckMayDiscard(ChunkId chunk, const Result<proto::CodedChunk>* header) const {
  if (header != nullptr) PICKET_TRY(fragments_.CheckMayDiscard(*header));
  const auto match = copies_.Find(chunk, header);
  if (!match) return Fail(match.error());
  if (!*match) return {};
  return Fail(Code::kConflict, "it is a copy of chunk " + ToString((*match)->missing.front().id) +
                                   ", which has no other copy; run 'picket admin adopt', or delete the file "
                                   "with 'picket rm -skipTrash'");
}

Task<Status> AdoptService::DiscardChunk(ChunkId chunk, const Result<proto::CodedChunk>* header, const Actor* actor,
                                        proto::AdoptResponse* response) {
  auto found = chunks_.Get(chunk);
  if (!found) co_return Fail(found.error());
  const record::Chunk* record = *found ? &**found : nullptr;
  const std::vector<Replica> ahead = adopter_.AheadOf(chunk, record);
  auto items = adopter_.Describe(chunk, record, ahead);
  if (!items) co_return Fail(items.error());
  for (size_t i = 0; i < ahead.size(); ++i) {
    auto victim = deletes_.Name(chunk, ahead[i]);
    std::string action = victim ? "quarantine" : "not now: its server is down or has not reported all its replicas";
    if (const Status may = CheckMayDiscard(chunk, header); !may) {
      action = "not quarantined: " + may.error().message;
    } else if (!deletes_.Allowed()) {
      action = "not now: safe mode is on; end it with 'picket admin safemode force-exit'";
    } else if (victim && actor != nullptr) {
      auto deleted = co_await deletes_.Delete(*victim, fenced_, *actor);
      if (!deleted) action = "not quarantined: " + deleted.error().ToString();
    }
    (*items)[i].set_action(std::move(action));
    *response->add_replicas() = std::move((*items)[i]);
  }
  co_return Status();
}

Status AdoptService::AcceptLoss(ChunkId chunk, const Actor* actor, proto::AdoptResponse* response) {
  auto record = chunks_.Get(chunk);
  if (!record) return Fail(record.error());
  if (!*record || !(*record)->integrity()) return {};
  const std::vector<Replica> replicas = locations_.Of(chunk);
  auto items = adopter_.Describe(chunk, &**record, replicas);
  if (!items) return Fail(items.error());
  uint64_t most = 0;
  for (const Replica& replica : replicas) most = std::max(most, replica.length);
  for (auto& item : *items) {
    item.set_action(item.length() == most ? "accept the loss and keep this replica, the longest"
                                          : "will be completed from the longest replica");
    *response->add_replicas() = std::move(item);
  }
  if (actor == nullptr) return {};
  return actor->Apply([&](Batch*) {
    PICKET_LOG(env_, kWarning,
               "chunk {}: by an operator's decision it goes on with the most that is left, {} bytes as "
               "reported",
               ToString(chunk), most);
    recoverer_.AcceptLoss(InodeId((*record)->inode()), chunk);
    return Status();
  });
}

Task<Result<proto::AdoptResponse>> AdoptService::Page(const Actor* actor, proto::AdoptRequest request,
                                                      ProgressReport progress, proto::RestoreReport* report) {
  ++pages_under_way_;
  auto page = co_await MakePage(actor, std::move(request), std::move(progress), report);
  if (--pages_under_way_ == 0 && (!page || page->next() == 0)) co_await copies_.Clear();
  co_return page;
}

Task<Result<proto::AdoptResponse>> AdoptService::MakePage(const Actor* actor, proto::AdoptRequest request,
                                                          ProgressReport progress, proto::RestoreReport* report) {
  proto::AdoptResponse response;
  auto chunks = co_await FindAhead(request, &response);
  if (!chunks) co_return Fail(chunks.error());
  const auto headers = co_await fragments_.ReadHeaders(*chunks);
  if (!headers) co_return Fail(headers.error());
  PICKET_CO_TRY(co_await copies_.Prepare(*chunks, request.after() == 0));
  PICKET_CO_TRY(KeepRequested(request, *headers, &*chunks));
  if (!request.discard()) PICKET_CO_TRY(co_await AdoptCoded(actor, request, &*headers, &*chunks, &response, progress));
  PICKET_CO_TRY(serving_.Check());
  response.set_epoch(store_.epoch().number);
  const Mono until = env_.Now() + kPageTime;
  StepPacer pacer(env_);
  for (ChunkId chunk : *chunks) {
    co_await pacer.Pace(ChunkAdopter::kItemsPerChunk);
    PICKET_CO_TRY(serving_.Check());
    if (request.discard()) {
      PICKET_CO_TRY(co_await DiscardChunk(chunk, HeaderIn(*headers, chunk), actor, &response));
      if (request.has_after() && env_.Now() >= until) {
        response.set_next(chunk.value);
        break;
      }
    } else {
      const auto adopted = co_await adopter_.Adopt(chunk, actor, &response);
      if (!adopted) co_return Fail(adopted.error());
      if (*adopted) report->set_adopted_chunks(report->adopted_chunks() + 1);
    }
  }
  for (uint64_t chunk : request.chunks()) {
    if (request.discard() || request.after() != 0) break;
    PICKET_CO_TRY(AcceptLoss(ChunkId(chunk), actor, &response));
  }
  if (!request.discard() && request.chunks().empty() && response.next() == 0) {
    const auto work = std::make_shared<bool>();
    env_.Spawn(KeepCallerWaiting(&env_, work, progress));
    PICKET_CO_TRY(co_await leftovers_.Run(actor, &response, report));
  }
  co_return response;
}

Task<Status> AdoptService::AdoptAll(DutyHandle duty, proto::RestoreReport* report) {
  proto::AdoptRequest request;
  request.set_after(0);
  const Actor actor(duty);
  do {
    const auto page = co_await Page(&actor, request, {}, report);
    if (!page) co_return Fail(page.error());
    PICKET_CO_TRY(co_await store_.ReadBarrier());
    request.set_after(page->next());
  } while (request.after() != 0);
  for (std::string& note : adopter_.TakeNotes()) report->add_warnings(std::move(note));
  co_return Status();
}

Task<Result<proto::AdoptResponse>> AdoptService::Serve(proto::AdoptRequest request, ProgressReport progress) {
  PICKET_CO_TRY(CheckAccess(names_, request));
  StepPacer pacer(env_);
  if (!serving_.Check()) {
    auto adopted = co_await AdoptHistory(request);
    if (adopted) co_await HidePaths(&pacer, &names_, request.caller(), adopted->mutable_replicas());
    co_return adopted;
  }
  if (request.discard() && !request.dry_run() && !deletes_.Allowed()) {
    co_return Fail(
        Error(Code::kSafeMode, "cannot discard replicas in safe mode")
            .WithNextStep("see what it waits for: picket admin safemode get; to end it: picket admin safemode "
                          "force-exit"));
  }
  proto::RestoreReport ignored;
  if (request.dry_run()) {
    auto page = co_await Page(nullptr, request, std::move(progress), &ignored);
    if (!page) co_return page;
    co_await HidePaths(&pacer, &names_, request.caller(), page->mutable_replicas());
    page->set_revision(store_.revision());
    PICKET_CO_TRY(co_await store_.ReadBarrier());
    co_return page;
  }
  auto admitted = co_await changes_.Admit<proto::AdoptResponse>(request, proto::ADOPT);
  if (!admitted) co_return Fail(admitted.error());
  if (admitted->answer) co_return std::move(*admitted->answer);
  const Actor actor(admitted->mutation);
  auto page = co_await Page(&actor, request, std::move(progress), &ignored);
  if (!page) co_return page;
  // A page reports most failures only in its lines, but a lost lock must fail the request.
  const auto answer = [&page](Batch*) { return std::move(page); };
  co_return co_await admitted->mutation.Commit(answer);
}

}  // namespace picket
