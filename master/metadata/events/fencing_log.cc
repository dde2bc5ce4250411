#include "master/metadata/events/fencing_log.h"

#include <algorithm>

namespace picket {
namespace {

// The newest match among the last kMaxSearched events, or null.
template <class Matches>
const FencingEvent* FindRecent(const std::deque<FencingEvent>& events, Matches matches) {
  const auto end = events.rbegin() + static_cast<ptrdiff_t>(std::min(events.size(), FencingLog::kMaxSearched));
  const auto found = std::find_if(events.rbegin(), end, matches);
  return found == end ? nullptr : &*found;
}

}  // namespace

const FencingEvent* FencingLog::Ring::LatestOf(InodeId inode, ClientId holder, FencingEvent::Kind kind) const {
  return FindRecent(events, [&](const FencingEvent& event) {
    return event.inode == inode && event.holder == holder && event.kind == kind;
  });
}

// A job that runs without its lock is refused for every file, which must not displace the other events.
bool FencingLog::IsRepeatedGuardRefusal(const FencingEvent& event) const {
  if (event.kind != FencingEvent::Kind::kRefusal || event.token != 0 || !event.inode) return false;
  const auto same = [&event](const FencingEvent& earlier) {
    return earlier.inode == event.inode && earlier.user == event.user && earlier.detail == event.detail &&
           std::chrono::abs(Nanos(event.time_ns - earlier.time_ns)) < kRepeatWindow;
  };
  return FindRecent(incidents_.events, same) != nullptr;
}

void FencingLog::ExpectRefusal(ChunkId chunk, ClientId holder, uint64_t version) {
  if (expected_.size() == kMaxExpected) expected_.pop_front();
  expected_.push_back({chunk, holder, version});
}

bool FencingLog::IsExpected(const FencingEvent& event) const {
  if (event.kind != FencingEvent::Kind::kRefusal || event.subject != FencingEvent::Subject::kVersion) return false;
  const auto covers = [&event](const Expected& one) {
    return one.chunk == event.chunk && one.holder == event.holder && event.token <= one.version;
  };
  return std::ranges::any_of(expected_, covers) && !WasFenced(event.inode, event.holder);
}

// The master forgets an attachment soon after its end, so only the takeover still names its user and its volume.
void FencingLog::NameRefusedMount(FencingEvent* refusal) const {
  const FencingEvent* const earlier = FindRecent(incidents_.events, [refusal](const FencingEvent& event) {
    return event.subject == refusal->subject && event.token == refusal->token && !event.holder && !event.server;
  });
  if (earlier == nullptr) return;
  refusal->user = earlier->user;
  refusal->inode = earlier->inode;
}

void FencingLog::Add(FencingEvent event, Nanos age) {
  event.time_ns = env_.WallNanos() - age.count();
  if (IsRepeatedGuardRefusal(event) || IsExpected(event)) return;
  event.sequence = ++last_sequence_;
  const bool anonymous = !event.holder && !event.server && !event.inode && event.user.empty();
  if (event.kind == FencingEvent::Kind::kRefusal && anonymous) NameRefusedMount(&event);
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
