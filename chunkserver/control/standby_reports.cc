#include "chunkserver/control/standby_reports.h"

#include <algorithm>

#include "common/identity/server_proof.h"
#include "common/rpc/retry.h"

namespace picket::cs {
namespace {

constexpr size_t kStandbyPage = 2000;
constexpr size_t kFirstStandbyPage = 100;  // the standby may be down
constexpr size_t kMaxUnsent = 50'000;      // changes that are kept for a standby that accepts none
constexpr Nanos kStandbyPeriod = 1s;
constexpr Nanos kStandbyTimeout = 20s;
constexpr RetryPolicy kStandbyPauses{.initial = 500ms, .max = 5s};

}  // namespace

void StandbyReports::ReportTo(const std::vector<std::string>& addresses) {
  std::erase_if(standbys_, [&](const auto& entry) {
    entry.second->wanted = std::ranges::find(addresses, entry.first) != addresses.end();
    return !entry.second->wanted;
  });
  for (const std::string& address : addresses) {
    if (standbys_.contains(address) || standbys_.size() >= MasterList::kMax) continue;
    if (auto at = ParseEndpoint(address)) env_.Spawn(Run(standbys_[address] = std::make_shared<Standby>(env_, *at)));
  }
}

Task<> StandbyReports::Run(std::shared_ptr<Standby> standby) {
  for (int failures = 1; standby->wanted; ++failures) {
    const auto changes = std::make_shared<ChangeLog>();
    changes_.AddCopy(changes);
    if (co_await Report(standby.get(), changes)) failures = 1;
    if (changes != standby->unsent) co_await Discard(changes);
    if (standby->unsent && standby->unsent->size() > kMaxUnsent) co_await Discard(std::exchange(standby->unsent, {}));
    co_await env_.Sleep(NextDelay(kStandbyPauses, failures, env_.Random()));
  }
  if (standby->unsent) co_await Discard(std::exchange(standby->unsent, {}));
}

Task<> StandbyReports::Discard(std::shared_ptr<ChangeLog> changes) {
  changes_.RemoveCopy(changes);
  while (changes->size() > kStandbyPage) {
    changes->Take(kStandbyPage);
    co_await env_.Sleep(0ns);
  }
}

std::shared_ptr<const ChangeLog> StandbyReports::ChangesSince(uint64_t session) const {
  for (const auto& [address, standby] : standbys_) {
    const bool known = standby->unsent && standby->listed_session == session;
    if (known && standby->unsent->size() <= kMaxUnsent) return standby->unsent;
  }
  return nullptr;
}

void StandbyReports::Add(const ReplicaPtr& replica, proto::StandbyReportRequest* report) const {
  if (!replica || replica->marks().state == ReplicaState::kNone) return;
  *report->add_replicas() = ReplicaStore::Report(*replica, self_.incarnation);
}

Task<bool> StandbyReports::Report(Standby* standby, std::shared_ptr<ChangeLog> changes) {
  const uint64_t session = env_.Random() | 1;
  ChunkId after;
  bool listed = false;
  for (uint64_t sequence = 0; standby->wanted; ++sequence) {
    proto::StandbyReportRequest report;
    report.mutable_hop()->set_server(self_.server.value);
    report.mutable_hop()->set_host(advertise_.host);
    report.mutable_hop()->set_port(advertise_.port);
    report.mutable_hop()->set_incarnation(self_.incarnation.value);
    report.set_rack(rack_);
    report.set_session(session);
    report.set_sequence(sequence);
    bool more = true;
    ChangeLog::Changes taken;
    if (listed) {
      taken = changes->Take(kStandbyPage);
      for (const ChunkId chunk : taken.changed) Add(store_.Find(chunk), &report);
      for (const ChunkId chunk : taken.removed) report.add_removed(chunk.value);
      more = !changes->empty();
    } else {
      const size_t most = sequence == 0 ? kFirstStandbyPage : kStandbyPage;
      for (const ListedReplica& replica : store_.List(&after, most)) {
        *report.add_replicas() = ReplicaStore::Report(replica.slot, replica.length, self_.incarnation);
      }
      listed = !after;
      report.set_last_page(listed);
    }
    std::string message = report.SerializeAsString();
    Payload proof(Buffer::Copy(ServerProof(secret_, proto::STANDBY_REPORT, message)));
    if (!co_await standby->channel.Call(proto::STANDBY_REPORT, std::move(message), std::move(proof), kStandbyTimeout)) {
      changes->PutBack(std::move(taken));
      co_return sequence > 0;
    }
    if (report.last_page()) {
      standby->listed_session = session;
      if (auto earlier = std::exchange(standby->unsent, changes)) co_await Discard(std::move(earlier));
    }
    if (!more) co_await env_.Sleep(kStandbyPeriod);
  }
  co_return true;
}

}  // namespace picket::cs
