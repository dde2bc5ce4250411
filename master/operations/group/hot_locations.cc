#include "master/operations/group/hot_locations.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "master/chunks/state/coded_chunk.h"
#include "master/chunks/state/coded_location.h"

namespace picket {
namespace {

constexpr size_t kPrunedAtOnce = 20'000;  // locations

}  // namespace

Status HotLocations::Take(const proto::StandbyReportRequest& report) {
  const ServerId server(report.hop().server());
  if (term_ != nullptr || (reporters_.size() >= ServerTable::kMaxServers && !reporters_.contains(server))) {
    return Fail(Code::kUnavailable, "this master takes no reports from further chunkservers");
  }
  Reporter& reporter = reporters_[server];
  if (report.sequence() == 0 && report.session() != reporter.session) reporter = {.session = report.session()};
  if (report.session() != reporter.session || report.sequence() != reporter.next_sequence) {
    return Fail(Error(Code::kOutOfOrder, "this standby has missed a report").WithNextStep("report all replicas again"));
  }
  ++reporter.next_sequence;
  reporter.hop = report.hop();
  reporter.rack = report.rack();
  reporter.heard = env_.Now();
  for (const proto::ReplicaReport& replica : report.replicas()) {
    standby_.Update(ChunkId(replica.chunk()), FromReport(server, report.session(), replica));
  }
  for (const uint64_t chunk : report.removed()) standby_.Remove(ChunkId(chunk), server);
  if (report.last_page()) reporter.pruned_up_to = ChunkId();
  if (reporter.pruned_up_to && standby_.EndReport(server, report.session(), &*reporter.pruned_up_to, kPrunedAtOnce)) {
    reporter.pruned_up_to.reset();
  }
  return {};
}

size_t HotLocations::CountReportersSince(Mono since) const {
  return std::ranges::count_if(reporters_, [since](const auto& entry) { return entry.second.heard >= since; });
}

void HotLocations::DropSilent() {
  if (term_ != nullptr) return;
  const auto silent = std::ranges::find_if(
      reporters_, [this](const auto& entry) { return env_.Now() - entry.second.heard > max_age_ + kKeptFor; });
  if (silent == reporters_.end()) return;
  silent->second.session = 0;  // if it returns, it must report everything again
  if (standby_.RemoveServer(silent->first, kPrunedAtOnce)) reporters_.erase(silent);
}

void HotLocations::BeginTerm(const TermTables& term) {
  term.locations.AdoptHints(std::exchange(standby_, LocationMap()));
  term_ = &term.locations;
}

bool HotLocations::ReportsAreDue(const TermTables& term) const {
  return std::ranges::any_of(term.known.all(), [&](const auto& known) {
    const Server* server = term.servers.Find(known.first);
    return server == nullptr ? env_.Now() < term.servers.complete_by() : term.servers.IsReporting(*server);
  });
}

void HotLocations::AddReplicas(const TermTables& term, ChunkId id, const record::Chunk& record,
                               proto::ChunkLocation* location) const {
  const uint64_t fragment = IsFragment(record) && id.value != location->chunk() ? id.value : 0;
  for (const Replica& replica : term.locations.HintsOf(id)) {
    const Reporter& reporter = reporters_.at(replica.server);
    const Server* server = term.servers.Find(replica.server);
    const bool listed = std::ranges::any_of(location->replicas(), [&](const proto::ReplicaLocation& other) {
      return other.hop().server() == replica.server.value && other.fragment() == fragment;
    });
    const Incarnation incarnation(reporter.hop.incarnation());
    const Worth worth = JudgeReplica(&record, term.store.activations(), FactsOf(replica, incarnation));
    const bool outdated = env_.Now() - reporter.heard > max_age_ && server == nullptr;
    if (listed || outdated || !IsReadable(worth) || PICKET_MUTANT(hot_readers)) continue;
    proto::ReplicaLocation* const added = location->add_replicas();
    *added->mutable_hop() = reporter.hop;
    added->set_rack(reporter.rack);
    added->set_version(replica.version.value);
    added->set_generation(replica.generation.value);
    added->set_state(replica.state);
    added->set_length(replica.length);
    added->set_readable(true);
    added->set_worth(std::string(WorthName(worth)));
  }
}

Status HotLocations::Complete(const TermTables& term, const ChunkRow& chunk, proto::ChunkLocation* location) const {
  if (obsolete_) return {};
  for (const proto::Coding::Fragment& fragment : chunk.record.coding().fragments()) {
    if (PICKET_MUTANT(hot_fragments)) break;
    const ChunkId id(fragment.id());
    const int known = location->replicas_size();
    AddReplicas(term, id, FragmentRecord(chunk.id, chunk.record, fragment), location);
    for (int i = known; i < location->replicas_size(); ++i) {
      ShowAsFragment(chunk.record, id, fragment.index(), location->mutable_replicas(i));
      location->mutable_replicas(i)->set_worth("fragment");
    }
  }
  // Whole replicas of a coded chunk are about to be deleted, so they are listed only if they are needed.
  if (!chunk.record.has_coding() || !HasEnoughToRead(*location)) AddReplicas(term, chunk.id, chunk.record, location);
  if (HasEnoughToRead(*location) || !ReportsAreDue(term)) return {};
  Error error(Code::kWaitingFor, "no chunkserver has reported chunk " + ToString(chunk.id) + " to this master yet");
  error.retry_after_ms = 20;
  return Fail(std::move(error));
}

void HotLocations::DropIfObsolete(const TermTables& term) {
  if (!obsolete_ && ReportsAreDue(term)) return;
  obsolete_ = true;
  reporters_.clear();
  term.locations.DropHints(kPrunedAtOnce);
}

}  // namespace picket
