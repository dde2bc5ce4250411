#include "master/chunks/servers/report_progress.h"

#include <algorithm>

namespace picket {

bool ReportProgress::Update() {
  uint64_t pages = 0;
  awaited_ = 0;
  auto next = finished_.begin();  // both are sorted, so each insertion takes constant time
  for (const auto& [id, server] : servers_.all()) {
    pages += 1 + server.next_page;  // a first registration is progress too
    if (server.reported) {
      next = std::next(finished_.insert(next, id));
    } else if (servers_.LivenessOf(server) == Liveness::kLive) {
      ++awaited_;
    }
  }
  if (pages > pages_) progressed_ = env_.Now();
  pages_ = std::max(pages_, pages);
  if (env_.Now() - progressed_ >= kPatience) awaited_ = 0;
  return awaited_ > 0;
}

}  // namespace picket
