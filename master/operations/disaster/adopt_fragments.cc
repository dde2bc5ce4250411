#include "master/operations/disaster/adopt_fragments.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/erasure/code.h"
#include "common/base/mutation.h"
#include "common/env/step_pacer.h"
#include "common/env/sync.h"
#include "common/obs/log.h"
#include "master/chunks/fragments/fragment_placement.h"
#include "master/chunks/state/coded_chunk.h"
#include "master/metadata/txn/history.h"
#include "master/operations/disaster/adopt_plan.h"

namespace picket {
namespace {

constexpr size_t kDescribedAtOnce = 16;

// The least crowded server for one more fragment. No placement rule is worth leaving the chunk unreadable, and repair
// spreads the fragments later.
std::optional<FragmentSite> SiteForMissing(const FragmentRules& rules, uint64_t bytes,
                                           const std::vector<FragmentSite>& siblings,
                                           const std::vector<PlacementCandidate>& candidates) {
  std::optional<FragmentSite> best;
  for (const PlacementCandidate& candidate : candidates) {
    if (!candidate.live || candidate.free_bytes < bytes) continue;
    const FragmentSite site{.server = candidate.server, .host = candidate.host, .rack = candidate.rack};
    const auto rank = [&](const FragmentSite& one) {
      return std::pair(std::ranges::count(siblings, one.server, &FragmentSite::server),
                       CrowdingAt(rules, one, siblings));
    };
    if (!best || rank(site) < rank(*best)) best = site;
  }
  return best;
}

}  // namespace

Task<Result<FragmentAdopter::Headers>> FragmentAdopter::ReadHeaders(std::vector<ChunkId> candidates) {
  Headers headers;
  std::map<ServerId, std::vector<ChunkId>> by_server;
  StepPacer pacer(env_);
  for (const ChunkId id : candidates) {
    co_await pacer.Pace();
    PICKET_CO_ASSIGN(record, t_.chunks.Get(id));
    if (record) continue;
    for (const Replica& replica : t_.locations.Of(id)) {
      if (!IsFragmentVersion(replica.version)) continue;
      headers.try_emplace(id, Fail(Code::kUnavailable, "its server is down"));
      if (t_.servers.LivenessOf(replica.server) != Liveness::kDead) by_server[replica.server].push_back(id);
    }
  }
  std::vector<std::pair<ServerId, std::vector<ChunkId>>> requests;
  for (const auto& [server, ids] : by_server) {
    for (size_t i = 0; i < ids.size(); ++i) {
      if (i % kMaxPerRequest == 0) requests.emplace_back(server, std::vector<ChunkId>());
      requests.back().second.push_back(ids[i]);
    }
  }
  const auto describe = [&](size_t i) { return Describe(requests[i].first, requests[i].second, &headers); };
  co_await InLanes(&env_, kDescribedAtOnce, requests.size(), describe);
  co_return headers;
}

Task<> FragmentAdopter::Describe(ServerId server, std::vector<ChunkId> ids, Headers* headers) {
  const Server* row = t_.servers.Find(server);
  if (row == nullptr) co_return;
  proto::DescribeFragmentsRequest request;
  for (const ChunkId id : ids) request.add_chunks(id.value);
  const auto response = co_await t_.orders.Send<proto::DescribeFragmentsResponse>(
      proto::DESCRIBE_FRAGMENTS, server, row->incarnation, t_.orders.NewAttempt(), std::move(request),
      kDescribeTimeout);
  for (const ChunkId id : ids) {
    Result<proto::CodedChunk>& header = headers->at(id);
    if (header) continue;
    if (!response) {
      header = Fail(Code::kUnavailable, "its header could not be read: " + response.error().message);
      continue;
    }
    const auto& described = response->fragments();
    const auto found = std::ranges::find(described, id.value, &proto::DescribeFragmentsResponse::Fragment::id);
    if (found != described.end() && IsValidHeader(found->of(), id)) {
      header = found->of();
    } else {
      header = Fail(Code::kCorrupt, "the fragment's header is damaged; it can be discarded");
    }
  }
}

Result<ChunkRow> FragmentAdopter::Plan(const proto::CodedChunk& of) const {
  PICKET_TRY(t_.serving.Check());
  PICKET_TRY(t_.store.CheckWritable());
  const ChunkId id(of.chunk());
  PICKET_ASSIGN(record, t_.chunks.Get(id));
  PICKET_ASSIGN(planned,
                PlanCodingAdoption(record ? &*record : nullptr, of, t_.locations.Of(id), t_.store.epoch().number));
  for (const proto::Coding::Fragment& fragment : of.coding().fragments()) {
    PICKET_ASSIGN(known, t_.chunks.Get(ChunkId(fragment.id())));
    if (known) return Fail(Code::kConflict, "its conversion was abandoned; it can be discarded");
  }
  return ChunkRow{.id = id, .record = std::move(planned)};
}

Result<std::map<uint32_t, ServerId>> FragmentAdopter::FindFragments(ChunkRow* chunk) const {
  const FragmentRules rules = FragmentRules::From(chunk->record.coding());
  const FragmentLayout layout(rules.code, chunk->record.length());
  const Version version(chunk->record.coding().version());
  std::vector<FragmentSite> sites;
  std::map<uint32_t, ServerId> missing;
  for (proto::Coding::Fragment& fragment : *chunk->record.mutable_coding()->mutable_fragments()) {
    fragment.clear_digest();
    for (const Replica& replica : t_.locations.Of(ChunkId(fragment.id()))) {
      const Server* server = t_.servers.Find(replica.server);
      if (server == nullptr || !t_.view.AvailabilityOf(replica.server).is_there()) continue;
      if (replica.state == proto::CORRUPT) continue;  // the rebuilt fragment can take its place
      sites.push_back({.server = server->id, .host = server->endpoint.host, .rack = server->rack});
      if (replica.state == proto::SEALED && replica.version == version && replica.leaving == Leaving::kNo &&
          replica.length == layout.FragmentLength(fragment.index())) {
        fragment.set_digest(replica.digest);
        // The chunk may have had a later session than the backup knows.
        chunk->record.set_generation(replica.generation.value);
      }
    }
    if (!fragment.has_digest()) missing[fragment.index()] = ServerId();
  }
  if (missing.size() > rules.code.parity) {
    return Fail(Error(Code::kUnavailable, fmt::format("only {} fragments are available, and {} are needed; start the "
                                                      "chunkservers that are down",
                                                      rules.code.fragments() - missing.size(), rules.code.data))
                    .WithDetail(ErrorDetail::kTooFewFragments));
  }
  const std::vector<PlacementCandidate> candidates = t_.servers.Candidates();
  for (auto& [index, server] : missing) {
    const auto site = SiteForMissing(rules, layout.FragmentLength(index), sites, candidates);
    if (!site) continue;
    server = site->server;
    sites.push_back(*site);
  }
  return missing;
}

Task<Result<std::string>> FragmentAdopter::Adopt(proto::CodedChunk of, const Actor* actor) {
  PICKET_CO_ASSIGN(chunk, Plan(of));
  PICKET_CO_ASSIGN(missing, FindFragments(&chunk));
  std::string action =
      fmt::format("adopt as a fragment of chunk {} ({})", ToString(chunk.id), CodeOf(chunk.record).Name());
  if (!missing.empty()) action += fmt::format(", and rebuild {} more", missing.size());
  bool has_room = std::ranges::none_of(missing, [](const auto& target) { return !target.second; });
  const auto describe = [&] { return has_room ? action : action + " when there is room"; };
  if (actor == nullptr) co_return describe();
  PICKET_CO_TRY(actor->Check());
  if (!adopting_.insert(chunk.id).second) co_return Fail(Code::kWaitingFor, "it is being adopted already");
  const FragmentBuilder::StillWanted wanted = [this] { return t_.serving.Check(); };
  Status status;
  if (has_room) status = co_await builder_.Build(&chunk, missing, wanted);
  if (!status && status.error().code == Code::kNoSpace) has_room = false;
  if (!has_room) {
    status = co_await builder_.ComputeDigests(&chunk, wanted);
  } else if (status && !PICKET_MUTANT(adopt_verified)) {
    status = co_await builder_.Verify(chunk, wanted);
  }
  if (status) status = co_await Commit(actor, std::move(of), chunk.record);
  adopting_.erase(chunk.id);
  PICKET_CO_TRY(status);
  co_return describe();
}

Task<Status> FragmentAdopter::Commit(const Actor* actor, proto::CodedChunk of, record::Chunk verified) {
  const auto last = [this, &of] {
    auto planned = Plan(of);
    return planned ? t_.adopter.IfShorter(planned->id, std::move(planned->record)) : std::nullopt;
  };
  PICKET_CO_TRY(co_await t_.adopter.ShortenTail(actor, last));
  // From here to Stage without a wait.
  PICKET_CO_ASSIGN(chunk, Plan(of));
  *chunk.record.mutable_coding() = verified.coding();
  chunk.record.set_generation(verified.generation());
  const Redundancy redundancy = t_.view.RedundancyOf(chunk.id, chunk.record);
  if (redundancy.Indexes(&Redundancy::confirmed) < redundancy.code.data) {
    co_return Fail(Code::kUnavailable, "too few fragments are still available; start the chunkservers that are down");
  }
  PICKET_CO_ASSIGN(stored, t_.chunks.Get(chunk.id));
  const record::Chunk before = stored.value_or(record::Chunk());
  PICKET_CO_ASSIGN(references, t_.chunks.References(chunk.id));
  const InodeId inode(before.inode());
  if (!before.sealed() || before.current() != chunk.record.current()) {
    record::Chunk whole = chunk.record;
    whole.clear_coding();
    PICKET_CO_TRY(t_.adopter.Place(actor, chunk.id, whole));
  }
  const auto commit = [&](Batch* batch) {
    if (const auto session = t_.sessions.Find(inode); session && session->HasOpen(chunk.id)) {
      t_.sessions.RemoveOpenChunk(batch, inode, chunk.id);
    }
    t_.chunks.PutCoded(batch, chunk.id, chunk.record, references);
    t_.leases.Void(chunk.id);
    return Status();
  };
  PICKET_CO_TRY(actor->Apply(commit));
  PICKET_CO_TRY(co_await t_.store.ReadBarrier());
  builder_.TraceCommitted(chunk);
  t_.locations.attention().Add(chunk.id);
  env_.Reached("coding_adopted");
  PICKET_LOG(env_, kInfo, "chunk {}: an operator restored its coding from the fragments", ToString(chunk.id));
  co_return Status();
}

Status FragmentAdopter::CheckMayDiscard(const Result<proto::CodedChunk>& header) const {
  if (PICKET_MUTANT(discard_last_fragments)) return {};
  if (!header) return header.error().code == Code::kCorrupt ? Status() : Fail(header.error());
  const ChunkId id(header->chunk());
  PICKET_ASSIGN(record, t_.chunks.Get(id));
  if (!record || record->inode() == 0) return {};
  if (t_.view.RedundancyOf(id, *record).CanBeRead(&Redundancy::confirmed)) return {};
  const std::string_view remedy = Plan(*header) ? "run 'picket admin adopt', or" : "it cannot be adopted either, so";
  return Fail(Code::kConflict, fmt::format("it is a fragment of chunk {}, which has no other copy; {} delete the file "
                                           "with 'picket rm -skipTrash', and the snapshots that contain it",
                                           ToString(id), remedy));
}

}  // namespace picket
