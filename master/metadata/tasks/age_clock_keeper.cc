#include "master/metadata/tasks/age_clock_keeper.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "common/base/mutation.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr std::string_view kAgeClockCounter = "age_clock";
constexpr std::string_view kFormat8ExpiryClockCounter = "expiry_clock";

}  // namespace

AgeClockKeeper::AgeClockKeeper(Env& env, MetaStore& store, AgeClock::Options options)
    : env_(env), store_(store), options_(options), idle_period_(std::min<Nanos>(options.day / 24, 1min)) {
  store_.AddHook(BatchHook::kAgeClock, [this](Batch* batch) {
    if (loaded_ && !batch->empty() && (!saved_ || env_.Now() - *saved_ >= 1s)) Put(batch);
  });
  store_.OnFailure([this] { saved_.reset(); });
}

Status AgeClockKeeper::Load() {
  PICKET_ASSIGN(saved, store_.GetAs<record::AgeClock>(keys::Counter(kAgeClockCounter)));
  record::AgeClock row = saved.value_or(FirstRow());
  if (PICKET_MUTANT(age_clock_continues)) row.set_running_ns(store_.age_clock().wall_ns());
  if (const uint64_t timeline = store_.activations().back().timeline(); timeline != row.timeline()) {
    row.set_timeline(timeline);
    row.set_timeline_began_ns(row.running_ns());
  }
  store_.age_clock().Continue(std::move(row), options_);
  loaded_ = true;
  return {};
}

record::AgeClock AgeClockKeeper::FirstRow() const {
  record::AgeClock row;
  row.set_running_ns(store_.age_clock().wall_ns());
  const std::vector<record::Activation>& activations = store_.activations();
  if (activations.size() < 2 || PICKET_MUTANT(age_clock_provisional)) return row;
  // This master's clock may be wrong, so the safe time begins where the previous master began.
  const record::Activation& previous = activations[activations.size() - 2];
  row.set_safe_offset_ns(std::min<int64_t>(previous.wall_ns() - row.running_ns(), 0));
  row.set_provisional(true);
  const auto first = std::ranges::find(activations, previous.timeline(), &record::Activation::timeline);
  row.set_timeline(previous.timeline());
  row.set_timeline_began_ns(std::min(first->wall_ns(), row.running_ns()));
  return row;
}

void AgeClockKeeper::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "the saving of the safe clock",
              .effect = TaskEffect::kChangesMetadata,
              .duty = MasterDuty::kAgeClock,
              .interval = idle_period_,
              .step = std::bind_front(&AgeClockKeeper::Step, this)});
}

void AgeClockKeeper::Put(Batch* batch) {
  if (!saved_) batch->Remove(keys::Counter(kFormat8ExpiryClockCounter));
  batch->Put(keys::Counter(kAgeClockCounter), store_.age_clock().Row());
  saved_ = env_.Now();
}

StepResult AgeClockKeeper::Step(const TaskContext& task) {
  if (const Nanos left = saved_ ? *saved_ + idle_period_ - env_.Now() : 0ns; left > 0ns) co_return NextStep::Idle(left);
  Batch batch;
  Put(&batch);
  PICKET_CO_TRY(task.duty().Stage(std::move(batch)));
  co_return NextStep::Idle();
}

}  // namespace picket
