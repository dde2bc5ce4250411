#include <fmt/format.h>

#include <algorithm>

#include "master/chunks/servers/named_server.h"
#include "master/operations/health/explain_service.h"
#include "master/operations/health/explanation.h"

namespace picket {

namespace {

Redundancy RedundancyWithout(const ChunkView& view, const ChunkRow& chunk, ServerId server) {
  std::vector<JudgedReplica> replicas = view.Replicas(chunk.id, &chunk.record);
  std::erase_if(replicas, [server](const JudgedReplica& replica) { return replica.server == server; });
  return JudgeRedundancy(chunk.record, replicas, [&view](ServerId id) { return view.AvailabilityOf(id); });
}

void AddDecommissionStep(ServerId id, Duty duty, proto::ExplainResponse* page) {
  if (duty != Duty::kInService) return;
  AddStep(page, "picket server decommission --wait " + ToString(id), "if it is gone for good, removes it from service");
}

void ExplainDuty(ServerId id, Duty duty, proto::ExplainResponse* page) {
  const std::string name = ToString(id);
  AddFact(page, "duty", std::string(DutyName(duty)));
  if (duty == Duty::kLetGo) {
    page->add_reasons("it is decommissioned: no chunk depends on it, and it gets no new replicas");
  } else if (duty == Duty::kLeaving) {
    page->add_reasons(
        "it is being decommissioned: its replicas are being copied to other servers, and it gets no new replicas");
    AddStep(page, "picket server show " + name, "lists the chunks that still depend on it");
  } else {
    page->add_reasons(
        "it is in maintenance: it gets no new replicas, and its chunks are re-replicated only up to "
        "min_write_replicas");
    AddStep(page, "picket server show " + name, "shows when maintenance ends and whether it is safe to stop");
  }
  AddStep(page, "picket server recommission " + name, "returns it to service");
}

}  // namespace

Task<Result<proto::ExplainResponse>> ExplainService::ExplainServer(ServerId id, Mono deadline) {
  // What would be missed without it.
  uint64_t replicas = 0, only_here = 0, for_goal = 0, fragments = 0, undecodable = 0, to_rebuild = 0;
  ChunkId after;
  bool all = true;
  for (;;) {
    const std::vector<ChunkId> step = locations_.NextOf(id, after, kStep);
    for (const ChunkId chunk : step) {
      const std::optional<Replica> mine = locations_.Find(chunk, id);
      if (!mine) continue;
      auto record = chunks_.Get(chunk);
      if (!record) co_return Fail(record.error());
      ++replicas;
      if (!*record || (*record)->inode() == 0 || !IsReadable(view_.Judge(chunk, &**record, *mine))) continue;
      const auto owner = view_.OwnerOf(chunk);
      if (!owner) co_return Fail(owner.error());
      if (*owner && (*owner)->record.has_coding()) {
        // A chunk is judged once for each of its fragments here, which is rarely more than one.
        const Redundancy without = RedundancyWithout(view_, **owner, id);
        const bool is_fragment = IsFragment(**record);
        if (is_fragment) ++fragments;
        if ((*owner)->record.inode() == 0) continue;
        if (!without.CanBeRead(&Redundancy::valid)) ++undecodable;
        if (is_fragment && !without.MeetsGoal(&Redundancy::valid)) ++to_rebuild;
        continue;
      }
      const Redundancy redundancy = view_.RedundancyOf(chunk, **record);
      const size_t others = redundancy.valid.size() - static_cast<size_t>(std::ranges::count(redundancy.valid, id));
      if (others == 0) ++only_here;
      if (others < redundancy.factor) ++for_goal;
    }
    if (step.size() < kStep) break;
    after = step.back();
    if (env_.Now() >= deadline) {
      all = false;
      break;
    }
    co_await env_.Sleep(Nanos(0));
  }
  Page page;
  page.set_kind("chunkserver");
  page.set_name(ToString(id));
  const std::string at_least = all ? "" : "at least ";
  const Server* server = servers_.Find(id);
  const Duty duty = servers_.DutyOf(id);
  if (duty != Duty::kInService) ExplainDuty(id, duty, &page);
  if (duty == Duty::kLetGo && (server == nullptr || IsGone(servers_, *server))) {
    page.set_state("gone");
    co_return page;
  }
  if (server == nullptr) {
    const auto known = known_.recorded().find(id);
    page.set_state("not registered");
    page.add_reasons("it belongs to this cluster, but has not registered since this master started");
    if (known != known_.recorded().end()) {
      AddFact(&page, "address",
              fmt::format("{}:{} (last known)", known->second.hop().host(), known->second.hop().port()));
    }
    AddStep(&page, "picket-chunkserver --config FILE", "run this on its host to make its replicas available again");
    AddDecommissionStep(id, duty, &page);
    co_return page;
  }
  const Liveness liveness = servers_.LivenessOf(*server);
  const int64_t silent_s = (env_.Now() - server->heard) / 1s;
  page.set_state(liveness == Liveness::kLive && !server->reported ? "live, telling its replicas"
                                                                  : std::string(LivenessName(liveness)));
  AddFact(&page, "address", server->endpoint.ToString());
  AddFact(&page, "rack", server->rack);
  AddFact(&page, "heard", fmt::format("last heartbeat {} s ago, incarnation {}", silent_s, server->incarnation.value));
  AddFact(&page, "space",
          fmt::format("{} of {} bytes are free", server->space.free_bytes(), server->space.total_bytes()));
  AddFact(&page, "replicas", fmt::format("{}{}", at_least, replicas));
  if (!server->space.disk_faults().empty()) page.add_reasons(server->space.disk_faults());
  if (fragments > 0) AddFact(&page, "fragments", fmt::format("{}{} of the replicas", at_least, fragments));
  if (liveness != Liveness::kLive) {
    page.add_reasons(
        fmt::format("no heartbeat for {} s: {}", silent_s,
                    liveness == Liveness::kSuspect ? "it gets no new replicas" : "its replicas are considered lost"));
    if (server->has_no_working_disk()) {
      AddStep(&page, "sudo picket cluster replace-disk",
              "if its disk cannot be mounted or repaired, run this on its host with a new one");
    } else {
      AddStep(&page, "picket-chunkserver --config FILE",
              "if it is not running, run this on its host to make its replicas available again");
    }
    AddDecommissionStep(id, duty, &page);
  }
  if (liveness == Liveness::kLive && !server->space.disk_faults().empty()) {
    if (server->space.disks() == proto::Space::DISKS_WORK) {
      AddStep(&page, "picket disk ls " + ToString(id),
              "shows the state of each disk; mount or repair the failed one, or replace it with 'picket disk add'");
    } else {
      AddStep(&page, "sudo picket cluster replace-disk",
              "if its disk cannot be repaired, run this on its host with a new one in its place");
    }
  } else if (liveness == Liveness::kLive && duty == Duty::kInService && servers_.RoomOf(*server) == 0) {
    page.add_reasons("its disks are full or recently failed a write: it gets no new replicas, but still serves reads");
    AddStep(&page, "picket disk ls " + ToString(id), "shows the state of each disk");
    AddStep(&page, "picket balance", "moves replicas to servers with more free space");
  }
  if (liveness == Liveness::kLive && servers_.IsSlow(*server)) {
    page.add_reasons(fmt::format("it was much slower than its peers {} s ago: new chunks avoid it for {} minutes",
                                 (env_.Now() - *server->slow) / 1s, ServerTable::kSlowTime / 1min));
    AddStep(&page, "picket server maintenance --for=4h " + ToString(id), "also moves open files off it");
  }
  const bool dead = liveness == Liveness::kDead;
  if (only_here > 0) {
    page.add_reasons(fmt::format("it holds the only replica of {}{} chunks", at_least, only_here));
  }
  if (for_goal > 0) {
    page.add_reasons(
        fmt::format("without it {}{} chunks {} under-replicated", at_least, for_goal, dead ? "are" : "would be"));
  }
  if (undecodable > 0) {
    page.add_reasons(fmt::format("without it {}{} coded chunks {} be read", at_least, undecodable,
                                 dead ? "cannot" : "could not"));
  }
  if (to_rebuild > 0) {
    page.add_reasons(
        fmt::format("without it {}{} coded chunks {} a fragment", at_least, to_rebuild, dead ? "lack" : "would lack"));
  }
  if (for_goal + to_rebuild > 0 && dead)
    AddStep(&page, "picket admin repair status", "shows the progress of re-replication");
  co_return page;
}

}  // namespace picket
