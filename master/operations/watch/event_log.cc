#include "master/operations/watch/event_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/obs/log.h"
#include "master/metadata/store/age_clock.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr std::string_view kEventBytesCounter = "event_bytes";
constexpr Nanos kTrimPeriod = 2s;
constexpr size_t kTrimmedRowsAtOnce = 1024;
constexpr uint64_t kTrimmedBytesAtOnce = uint64_t{4} << 20;

}  // namespace

EventLog::EventLog(Env& env, MetaStore& store, Options options) : env_(env), store_(store), options_(options) {
  store_.AddHook(BatchHook::kEventLog, [this](Batch* batch) {
    if (batch->events().empty()) return;
    bytes_ += batch->events().record_bytes();
    batch->Put(keys::Counter(kEventBytesCounter), keys::EncodeU64(bytes_));
  });
  store_.OnFailure([this] {
    if (const auto read = ReadCounters(); !read) PICKET_LOG(env_, kError, "events: {}", read.error().ToString());
  });
}

Error EventLog::DamagedRow(std::string_view key) {
  return Error(Code::kCorrupt, fmt::format("the events of revision {} do not parse", keys::LastNumber(key)));
}

Result<bool> EventLog::ReadCounters() {
  PICKET_ASSIGN(compacted, store_.Get(keys::Counter(kCompactedCounter)));
  PICKET_ASSIGN(bytes, store_.Get(keys::Counter(kEventBytesCounter)));
  compacted_ = keys::DecodeU64(compacted.value_or(""));
  bytes_ = keys::DecodeU64(bytes.value_or(""));
  return compacted.has_value();
}

Status EventLog::Load(DutyHandle duty) {
  PICKET_ASSIGN(found, ReadCounters());
  if (found) return {};
  // New metadata have only activations, and so lack no event.
  if (store_.revision() > store_.activations().size()) compacted_ = store_.revision();
  Batch batch;
  batch.Put(keys::Counter(kCompactedCounter), keys::EncodeU64(compacted_));
  PICKET_TRY(duty.Stage(std::move(batch)));
  return {};
}

Result<bool> EventLog::TrimSome(DutyHandle duty) {
  const int64_t expired_ns = store_.age_clock().Read().CutoffNs(options_.retention);
  if (bytes_ == 0 || (bytes_ <= options_.retention_bytes && oldest_ns_ > expired_ns)) return false;
  Batch batch;
  uint64_t last = compacted_;
  uint64_t freed = 0;
  bool due = true;
  const MetaStore::Visitor visit = [&](std::string_view key, std::string_view row) {
    if (!due) return;
    EventRecord first;  // a row that does not parse counts as expired
    std::string_view rest = row;
    TakeEventRecord(&rest, &first);
    oldest_ns_ = first.time_ns;
    // A row that is not durable may still grow.
    due = keys::LastNumber(key) <= store_.durable_revision() &&
          (first.time_ns <= expired_ns || bytes_ > options_.retention_bytes + freed);
    if (!due) return;
    batch.Remove(std::string(key));
    last = keys::LastNumber(key);
    freed += row.size();
  };
  while (due && batch.rows().size() < kTrimmedRowsAtOnce && freed < kTrimmedBytesAtOnce) {
    const uint64_t before = last;
    PICKET_TRY(store_.Scan(keys::kEvents, keys::Events(last), kRowsPerScan, visit));
    if (last == before) break;
  }
  if (batch.empty()) return false;
  const uint64_t left = bytes_ - std::min(bytes_, freed);
  batch.Put(keys::Counter(kCompactedCounter), keys::EncodeU64(last));
  batch.Put(keys::Counter(kEventBytesCounter), keys::EncodeU64(left));
  PICKET_TRY(duty.Stage(std::move(batch)));
  compacted_ = last;
  bytes_ = left;
  return due;
}

void EventLog::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "event expiry",
              .effect = TaskEffect::kChangesMetadata,
              .duty = MasterDuty::kEventExpiry,
              .interval = kTrimPeriod,
              .step = std::bind_front(&EventLog::Step, this)});
}

StepResult EventLog::Step(const TaskContext& task) {
  PICKET_CO_ASSIGN(more, TrimSome(task.duty()));
  if (!more) co_return NextStep::Idle();
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return NextStep::More();
}

}  // namespace picket
