#include "client/core/read/read_pace.h"

#include <algorithm>

#include "common/base/mutation.h"

namespace picket {

void ReadPace::Took(ServerId server, uint64_t size, Nanos time, Mono now) {
  if (figures_.size() >= kMaxServers * 2) {
    std::erase_if(figures_, [&](const auto& figure) { return now - figure.second.newest >= kForget; });
    if (figures_.size() >= kMaxServers * 2) figures_.clear();
  }
  Figure& figure = figures_[{server, size > kSmallRead}];
  const bool known = figure.newest != Mono() && now - figure.newest < kForget;
  figure.smoothed = known ? figure.smoothed + (time - figure.smoothed) / 4 : time;
  figure.newest = now;
}

const ReadPace::Figure* ReadPace::Find(ServerId server, uint64_t size, Mono now) const {
  const auto it = figures_.find({server, size > kSmallRead});
  return it != figures_.end() && now - it->second.newest < kForget ? &it->second : nullptr;
}

std::optional<Nanos> ReadPace::Quickest(const std::vector<ReplicaPlace>& replicas, uint64_t size, Mono now) const {
  std::optional<Nanos> quickest;
  for (const ReplicaPlace& replica : replicas) {
    const Figure* figure = Find(replica.server, size, now);
    if (figure != nullptr) quickest = std::min(quickest.value_or(figure->smoothed), figure->smoothed);
  }
  return quickest;
}

std::vector<ServerId> ReadPace::Slow(const std::vector<ReplicaPlace>& replicas, uint64_t size, Mono now, int cost) const {
  std::vector<ServerId> slow;
  const auto quickest = Quickest(replicas, size, now);
  for (const ReplicaPlace& replica : replicas) {
    const Figure* figure = Find(replica.server, size, now);
    if (figure == nullptr) continue;
    const Nanos time = figure->smoothed / cost;
    if (time >= *quickest * kMuchSlower && time >= *quickest + kNoise) slow.push_back(replica.server);
  }
  return slow;
}

std::optional<Nanos> ReadPace::HedgeAfter(const std::vector<ReplicaPlace>& replicas, uint64_t size, Mono now) const {
  const auto quickest = Quickest(replicas, size, now);
  if (!quickest) return std::nullopt;
  return std::max(kSoonestHedge, *quickest * kMuchSlower);
}

bool ReadPace::TakeHedge() {
  if (hedges_ < kReadsPerHedge && !PICKET_MUTANT(client_read_budget)) return false;
  hedges_ -= kReadsPerHedge;
  return true;
}

}  // namespace picket
