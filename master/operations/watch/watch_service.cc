#include "master/operations/watch/watch_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/rows_touched.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/store/keys.h"
#include "master/operations/watch/cursor.h"
#include "master/operations/watch/event_filter.h"
#include "proto/watch.pb.h"

namespace picket {
namespace {

constexpr int kEventsPerResponse = 1000;
constexpr size_t kTextPerResponse = size_t{1} << 20;
constexpr size_t kEventsPerStep = 4000;  // other requests do not run between them
// A request that found nothing pauses this long for each pausing one, which bounds the scans per second of all.
constexpr Nanos kPausePerWaiter = 1ms;

// Reads events from rows into a response, until that is full or the step has done its share of work.
class EventScan {
 public:
  EventScan(const MetaStore& store, EventFilter& filter, WatchPosition& position, proto::WatchResponse* response)
      : store_(store), filter_(filter), position_(position), response_(response) {}

  bool full() const {
    return response_->events_size() >= kEventsPerResponse || text_ >= kTextPerResponse || read_ >= kEventsPerStep ||
           (read_ > 0 && rows_.spent());
  }

  Status ReadRow(std::string_view key, std::string_view row) {
    while (!row.empty() && !full()) {
      EventRecord record;
      if (!TakeEventRecord(&row, &record)) return Fail(EventLog::DamagedRow(key));
      if (record.revision > position_.revision) PICKET_TRY(ReadRecord(key, record));
    }
    return {};
  }

 private:
  Status ReadRecord(std::string_view key, EventRecord record) {
    const bool begun = record.revision == position_.revision + 1 && !PICKET_MUTANT(watch_cursor);
    const uint64_t delivered = begun ? position_.events : 0;
    std::string path;
    for (uint64_t count = 1; !record.events.empty() && !full(); ++count) {
      NamespaceEvent event;
      if (!TakeEvent(&record.events, &event, &path)) return Fail(EventLog::DamagedRow(key));
      if (count <= delivered) continue;
      ++read_;
      position_ = record.events.empty() ? WatchPosition{record.revision, 0} : WatchPosition{record.revision - 1, count};
      PICKET_ASSIGN(added, filter_.Deliver(event, path, response_));
      if (proto::WatchEvent* const out = added) {
        out->set_revision(record.revision);
        out->set_time_ns(record.time_ns);
        out->set_cursor(FormatCursor(store_.activations(), position_));
        text_ += path.size() + event.detail.size() + event.owner.size() + event.group.size();
      }
    }
    if (record.events.empty()) position_ = {record.revision, 0};
    return {};
  }

  const MetaStore& store_;
  EventFilter& filter_;
  WatchPosition& position_;
  proto::WatchResponse* const response_;
  const RowBudget rows_;  // for permissions
  size_t read_ = 0;
  size_t text_ = 0;
};

}  // namespace

void WatchService::Register(RpcServer* server) {
  server->Handle<proto::WATCH>([this](auto request, Mono deadline) { return Watch(std::move(request), deadline); });
}

Status WatchService::Step(const proto::WatchRequest& request, std::optional<WatchPosition>* position,
                          proto::WatchResponse* response, std::optional<ParkedWatches::Watch>* parked) {
  proto::ListRequest listing;
  listing.set_path(request.path());
  *listing.mutable_caller() = request.caller();
  PICKET_ASSIGN(watched, CheckAccess(names_, listing));
  Result<WatchPosition> at = position->value_or(WatchPosition{.revision = store_.revision()});
  if (!*position && !request.cursor().empty()) {
    at = ResolveCursor(store_.activations(), store_.revision(), request.cursor());
    if (!at) return Fail(at.error());
  }
  if (const uint64_t compacted = log_.compacted_revision();
      at->revision < compacted && !PICKET_MUTANT(watch_compacted)) {
    return Fail(Error(Code::kCompacted, fmt::format("the watch of {} is at revision {}, but only the events after "
                                                    "revision {} are kept (watch_retention, watch_retention_size)",
                                                    watched.path.Quoted(), at->revision, compacted))
                    .WithTokens(at->revision, compacted)
                    .WithNextStep(std::string(kStartWatchAgain)));
  }

  EventFilter filter(names_, request, watched.path);
  EventScan scan(store_, filter, *at, response);
  while (at->revision < store_.revision() && !scan.full()) {
    Status read;
    size_t rows = 0;
    const uint64_t before = at->revision;
    PICKET_TRY(store_.Scan(keys::kEvents, keys::Events(before), EventLog::kRowsPerScan,
                           [&](std::string_view key, std::string_view row) {
                             ++rows;
                             if (read) read = scan.ReadRow(key, row);
                           }));
    PICKET_TRY(read);
    if (scan.full()) break;
    if (rows < EventLog::kRowsPerScan) *at = {store_.revision(), 0};
    if (at->revision == before) return Fail(EventLog::DamagedRow(keys::Events(before + 1)));
  }
  *position = *at;
  response->set_cursor(FormatCursor(store_.activations(), *at));
  response->set_revision(at->revision);
  response->set_partial(at->events > 0);
  response->set_newest_revision(store_.revision());
  if (response->events().empty() && at->revision == store_.revision()) {
    parked->emplace(parked_, watched.path, request.recursive());
  }
  return {};
}

Task<Result<proto::WatchResponse>> WatchService::Watch(proto::WatchRequest request, Mono deadline) {
  const Nanos wait = request.cursor().empty() ? Nanos(0) : Nanos(std::chrono::milliseconds(request.wait_ms()));
  const Mono until = std::min(env_.Now() + std::min(wait, kLongestWait), deadline);
  std::optional<WatchPosition> position;
  proto::WatchResponse response;
  for (;;) {
    const uint64_t failures = failures_;
    std::optional<ParkedWatches::Watch> parked;
    const Status read = Step(request, &position, &response, &parked);
    for (const proto::WatchEvent& event : response.events()) held_.NoteTold(event.revision());
    if (!PICKET_MUTANT(watch_durable)) PICKET_CO_TRY(co_await store_.ReadBarrier());
    PICKET_CO_TRY(read);
    if (!response.events().empty() || env_.Now() >= until) co_return response;
    ++pausing_;
    const Nanos pause = parked ? std::min(kPausePerWaiter * pausing_, until - env_.Now()) : Nanos(0);
    co_await env_.Sleep(pause);
    --pausing_;
    if (!parked) continue;
    if (!parked->quiet_until && env_.Now() < until) co_await parked->woken.WaitFor(until - env_.Now());
    if (failures == failures_) position = WatchPosition{.revision = parked->quiet_until.value_or(store_.revision())};
  }
}

}  // namespace picket
