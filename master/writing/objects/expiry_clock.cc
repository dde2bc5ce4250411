#include "master/writing/objects/expiry_clock.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/mutation.h"
#include "common/obs/units.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

std::string ExpiryClockKey() { return keys::Counter("expiry_clock"); }

}  // namespace

ExpiryClock::ExpiryClock(Env& env, MetaStore& store, Nanos day)
    : env_(env),
      store_(store),
      day_(day),
      tolerance_(std::max<Nanos>(day / 24, 1min)),
      started_(env.Now()),
      started_ns_(env.WallNanos()),
      offset_(started_ns_) {}

void ExpiryClock::BeginPause() { paused_until_ns_ = env_.WallNanos() + day_.count(); }

Task<Status> ExpiryClock::Load(int64_t rules_set_ns) {
  Result<std::optional<proto::ExpiryClockRow>> row;
  co_await store_.ReadWithoutWaiting([&] { row = store_.GetAs<proto::ExpiryClockRow>(ExpiryClockKey()); });
  if (!row) co_return Fail(row.error());
  saved_ = row->value_or(proto::ExpiryClockRow());
  paused_until_ns_ = std::max(paused_until_ns_, saved_.paused_until_ns());
  // A long outage looks the same as a clock that is ahead.
  const Nanos gap(started_ns_ - std::max(saved_.seen_ns(), rules_set_ns));
  if (std::chrono::abs(gap) > tolerance_ && !PICKET_MUTANT(expiry_clock_inherited)) BeginPause();
  for (uint64_t timeline = 0; const record::Activation& activation : store_.activations()) {
    if (std::exchange(timeline, activation.timeline()) != activation.timeline()) restored_ns_ = activation.wall_ns();
  }
  co_return Status();
}

Status ExpiryClock::Save(DutyHandle duty) {
  CheckPause();  // a time after a jump must be stored together with its pause
  const Nanos age(env_.WallNanos() - saved_.seen_ns());
  if (std::chrono::abs(age) < tolerance_ / 6 && saved_.paused_until_ns() == paused_until_ns_) return {};
  proto::ExpiryClockRow row;
  row.set_seen_ns(env_.WallNanos());
  row.set_paused_until_ns(paused_until_ns_);
  Batch batch;
  batch.Put(ExpiryClockKey(), row);
  PICKET_TRY(duty.Stage(std::move(batch)));
  saved_ = std::move(row);
  return {};
}

std::string ExpiryClock::CheckPause() {
  const Nanos before = std::exchange(offset_, WallOffset());
  if (std::chrono::abs(offset_ - before) > tolerance_ && !PICKET_MUTANT(expiry_clock_jump)) BeginPause();
  paused_until_ns_ = std::min(paused_until_ns_, env_.WallNanos() + day_.count());
  const auto describe = [](Nanos left, std::string_view cause) {
    return fmt::format("expiry is paused for another {}, because {}",
                       FormatDuration(std::chrono::ceil<std::chrono::minutes>(left)), cause);
  };
  const Nanos since_restore(env_.WallNanos() - restored_ns_);
  if (std::chrono::abs(since_restore) < day_ && !PICKET_MUTANT(expiry_after_restore))
    return describe(day_ - since_restore, "the metadata was restored");
  const Nanos left(paused_until_ns_ - env_.WallNanos());
  return left > 0ns ? describe(left, "the master's clock has jumped, or no master was active for a long time") : "";
}

}  // namespace picket
