#include "master/health/quarantine_search.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "common/env/sync.h"
#include "proto/quarantine.pb.h"

namespace picket {

// Shared with those who ask, some of whom may end after it was given up.
struct QuarantineSearch::Search {
  explicit Search(Env& env) : ended(env) {}
  std::set<ChunkId> wanted;
  std::deque<std::pair<ServerId, Incarnation>> left;
  size_t asking = 0;
  size_t answered = 0;
  std::vector<Entry> entries;
  Signal ended;
};

Task<> QuarantineSearch::Ask(QuarantineSearch* self, std::shared_ptr<Search> search) {
  while (!search->left.empty()) {
    const auto [server, incarnation] = search->left.front();
    search->left.pop_front();
    auto listed = co_await self->orders_.Send<proto::ListQuarantineResponse>(proto::LIST_QUARANTINE, server,
                                                                             incarnation, self->orders_.NewAttempt(),
                                                                             proto::ListQuarantineRequest(), kTimeout);
    if (!listed) continue;
    ++search->answered;
    for (const proto::QuarantinedReplica& replica : listed->replicas()) {
      const ChunkId chunk(replica.chunk());
      if (search->wanted.contains(chunk)) search->entries.push_back({chunk, server, replica.name()});
    }
  }
  --search->asking;
  search->ended.NotifyAll();
}

Task<QuarantineSearch::Found> QuarantineSearch::Find(std::set<ChunkId> wanted, Mono deadline) {
  auto search = std::make_shared<Search>(env_);
  search->wanted = std::move(wanted);
  for (const auto& [id, server] : servers_.all()) {
    if (servers_.LivenessOf(server) != Liveness::kDead) search->left.emplace_back(id, server.incarnation);
  }
  const size_t servers = search->left.size();
  search->asking = std::min(servers, kAtOnce);
  for (size_t i = search->asking; i > 0; --i) env_.Spawn(Ask(this, search));
  const Mono end = std::min(deadline, env_.Now() + kMaxTime);
  while (search->asking > 0 && env_.Now() < end) (void)co_await search->ended.WaitFor(end - env_.Now());
  search->left.clear();
  Found found{search->entries, servers - search->answered};
  std::ranges::sort(found.entries, {}, [](const Entry& e) { return std::tuple(e.chunk, e.server, e.name); });
  co_return found;
}

}  // namespace picket
