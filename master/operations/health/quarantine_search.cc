#include "master/operations/health/quarantine_search.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "common/env/sync.h"

namespace picket {

// Shared with those who ask, some of whom may end after it was given up.
struct QuarantineSearch::Search {
  explicit Search(Env& env) : ended(env) {}
  std::set<ChunkId> wanted;
  std::deque<std::pair<ServerId, Incarnation>> left;
  Mono end;
  size_t asking = 0;
  size_t answered = 0;
  std::vector<Entry> entries;
  Signal ended;
};

Task<> QuarantineSearch::Ask(QuarantineSearch* self, std::shared_ptr<Search> search) {
  while (!search->left.empty()) {
    const auto [server, incarnation] = search->left.front();
    search->left.pop_front();
    proto::ListQuarantineRequest request;
    request.set_limit(kPage);
    for (const ChunkId chunk : search->wanted) request.add_chunks(chunk.value);
    while (self->env_.Now() < search->end) {
      const auto page = co_await self->orders_.Send<proto::ListQuarantineResponse>(
          proto::LIST_QUARANTINE, server, incarnation, self->orders_.NewAttempt(), request, kTimeout);
      if (!page) break;
      for (const proto::QuarantinedReplica& replica : page->replicas()) {
        search->entries.push_back({ChunkId(replica.chunk()), server, replica.name(), Version(replica.version())});
      }
      if (page->next().empty()) {
        ++search->answered;
        break;
      }
      request.set_after(page->next());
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
  const Mono end = search->end = std::min(deadline, env_.Now() + kMaxTime);
  while (search->asking > 0 && env_.Now() < end) (void)co_await search->ended.WaitFor(end - env_.Now());
  search->left.clear();
  Found found{search->entries, servers - search->answered};
  std::ranges::sort(found.entries, {}, [](const Entry& e) { return std::tuple(e.chunk, e.server, e.name); });
  co_return found;
}

}  // namespace picket
