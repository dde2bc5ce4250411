#include "master/metadata/events/fencing_log.h"

#include <algorithm>

namespace picket {

const FencingEvent* FencingLog::Ring::LatestOf(InodeId inode, ClientId holder, FencingEvent::Kind kind) const {
  const auto end = events.rbegin() + static_cast<ptrdiff_t>(std::min(events.size(), kMaxSearched));
  const auto found = std::find_if(events.rbegin(), end, [&](const FencingEvent& event) {
    return event.inode == inode && event.holder == holder && event.kind == kind;
  });
  return found == end ? nullptr : &*found;
}

// A job that runs without its lock is refused for every file, which must not displace the other events.
bool FencingLog::IsRepeatedGuardRefusal(const FencingEvent& event) const {
  if (event.kind != FencingEvent::Kind::kRefusal || event.token != 0 || !event.inode) return false;
  const auto same = [&event](const FencingEvent& earlier) {
    return earlier.inode == event.inode && earlier.user == event.user && earlier.detail == event.detail &&
           std::chrono::abs(Nanos(event.time_ns - earlier.time_ns)) < kRepeatWindow;
  };
  const auto& events = incidents_.events;
  return std::any_of(events.rbegin(), events.rbegin() + static_cast<ptrdiff_t>(std::min(events.size(), kMaxSearched)),
                     same);
}

void FencingLog::Add(FencingEvent event, Nanos age) {
  event.time_ns = env_.WallNanos() - age.count();
  if (IsRepeatedGuardRefusal(event)) return;
  event.sequence = ++last_sequence_;
  if (event.kind == FencingEvent::Kind::kRefusal && event.holder) {
    const FencingEvent* earlier = incidents_.LatestOf(event.inode, event.holder, FencingEvent::Kind::kTakeover);
    if (earlier == nullptr) earlier = grants_.LatestOf(event.inode, event.holder, FencingEvent::Kind::kGrant);
    if (earlier != nullptr && event.user.empty()) event.user = earlier->user;
    if (earlier != nullptr) event.writer_id = earlier->writer_id;
  }
  const bool grant = event.kind == FencingEvent::Kind::kGrant;
  Ring& ring = grant ? grants_ : incidents_;
  if (ring.events.size() == (grant ? kMaxGrants : kMaxIncidents)) {
    ring.displaced = ring.events.front().sequence;
    ring.events.pop_front();
  }
  ring.events.push_back(std::move(event));
}

bool FencingLog::WasFenced(InodeId inode, ClientId holder) const {
  return incidents_.LatestOf(inode, holder, FencingEvent::Kind::kTakeover) != nullptr;
}

std::vector<const FencingEvent*> FencingLog::Find(const Query& query) const {
  std::vector<const FencingEvent*> found;
  for (const Ring* ring : {&incidents_, &grants_}) {
    if (ring == &grants_ && !query.grants) break;
    const std::deque<FencingEvent>& events = ring->events;
    const size_t considered = query.newest == 0 ? events.size() : std::min(events.size(), query.newest);
    for (auto at = events.end() - static_cast<ptrdiff_t>(considered); at != events.end(); ++at) {
      if (at->sequence > query.after) found.push_back(&*at);
    }
  }
  std::ranges::sort(found, {}, &FencingEvent::sequence);
  return found;
}

bool FencingLog::Missed(const Query& query) const {
  return incidents_.displaced > query.after || (query.grants && grants_.displaced > query.after);
}

}  // namespace picket
