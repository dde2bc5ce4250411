#include "master/chunks/servers/lease_table.h"

namespace picket {

void LeaseTable::Grant(ChunkId chunk, Version version, ServerId primary, Incarnation incarnation, Mono answered,
                       uint64_t length) {
  leases_[chunk] = Lease{version, primary, incarnation, answered + period_, length};
}

bool LeaseTable::Extend(ChunkId chunk, Version version, ServerId primary, Incarnation incarnation) {
  const Lease fresh{version, primary, incarnation, Mono{}, 0};
  Lease& lease = leases_.try_emplace(chunk, fresh).first->second;
  if (IsOfEarlierBoot(lease)) lease = fresh;
  if (lease.version != version || lease.primary != primary || lease.incarnation != incarnation) return false;
  lease.end = env_.Now() + period_;
  return true;
}

void LeaseTable::Void(ChunkId chunk) { leases_.erase(chunk); }

void LeaseTable::ServerRestarted(ServerId server, Incarnation now) { boots_[server] = now; }

bool LeaseTable::IsOfEarlierBoot(const Lease& lease) const {
  const auto boot = boots_.find(lease.primary);
  return boot != boots_.end() && lease.incarnation < boot->second;
}

std::optional<LeaseTable::Lease> LeaseTable::Find(ChunkId chunk) const {
  const auto it = leases_.find(chunk);
  if (it == leases_.end() || it->second.end <= env_.Now() || IsOfEarlierBoot(it->second)) return std::nullopt;
  return it->second;
}

bool LeaseTable::Sweep() {
  const Mono now = env_.Now();
  auto it = leases_.lower_bound(sweep_from_);
  for (size_t looked = 0; it != leases_.end() && looked < kSweptAtOnce; ++looked) {
    it = it->second.end <= now ? leases_.erase(it) : std::next(it);
  }
  sweep_from_ = it == leases_.end() ? ChunkId() : it->first;
  return it == leases_.end();
}

}  // namespace picket
