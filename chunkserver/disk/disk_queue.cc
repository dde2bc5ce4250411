#include "chunkserver/disk/disk_queue.h"

#include <utility>

#include "common/base/mutation.h"

namespace picket::cs {
namespace {

// After a request that was admitted for so long, the disk counts as slow for a while.
constexpr Nanos kSlowTurn = 5ms;
constexpr Nanos kSlowTurnCountsFor = 1s;
constexpr Nanos kReportWaitersEvery = 1s;
constexpr Nanos kBackloggedAfter = 5s;
constexpr Nanos kBacklogCountsFor = 10s;

}  // namespace

FairLimits BackgroundLimits() { return {{kDeletionAccount, {.weight = 0.25}}, {kScrubAccount, {.weight = 0.1}}}; }

DiskQueue::Turn& DiskQueue::Turn::operator=(Turn&& other) noexcept {
  Release();
  queue_ = std::move(other.queue_);
  state_ = std::move(other.state_);
  return *this;
}

void DiskQueue::Turn::Release() {
  if (const auto queue = std::exchange(queue_, nullptr)) queue->End(state_);
}

Task<DiskQueue::Turn> DiskQueue::Enter(DiskUser user, uint32_t width) {
  Turn turn;
  if (user.account.empty() || closed_ || PICKET_MUTANT(disk_admission)) co_return turn;
  auto self = shared_from_this();
  const Mono now = env_.Now();
  turn.state_ = {.account = waiting_.Of(user.account), .width = width, .begun = now};
  if (HasRoom(now) && waiting_.TryStart(*turn.state_.account, now)) {
    Begin(&turn.state_, now);
  } else {
    const auto waiter = std::make_shared<Waiter>(env_);
    waiter->state = turn.state_;
    waiter->state.waited = true;
    waiter->progress = std::move(user.progress);
    if (waiting_.empty()) report_at_ = now + kReportWaitersEvery;
    waiting_.Push(turn.state_.account, waiter);
    AdmitWaiters(now);
    co_await waiter->admitted.Wait();
    turn.state_ = std::move(waiter->state);
  }
  if (!closed_) turn.queue_ = std::move(self);
  co_return turn;
}

bool DiskQueue::HasRoom(Mono now) const {
  // That is one group of the put log. More would only wait there, where nobody reports progress.
  if (sharing_.width >= kPlace * kSlowPlaces) return false;
  return single_.width + sharing_.width < kPlace * (now < slow_until_ ? kSlowPlaces : kFastPlaces);
}

bool DiskQueue::full() const { return single_.width + sharing_.width >= kPlace * kSlowPlaces && !HasRoom(env_.Now()); }

// The costs add up to the time for which the disk was busy. Requests that share a sync pay for one place at least.
void DiskQueue::AdvanceClocks(Mono now) {
  const auto elapsed_ns = static_cast<double>((now - std::exchange(advanced_, now)).count());
  const double shared = sharing_.width == 0 ? 0 : std::max(sharing_.width, kPlace);
  const double total = single_.width + shared;
  single_.clock_ns = single_.width == 0 ? 0 : single_.clock_ns + (elapsed_ns / total);
  sharing_.clock_ns = sharing_.width == 0 ? 0 : sharing_.clock_ns + (elapsed_ns * shared / total / sharing_.width);
}

void DiskQueue::Begin(Turn::State* state, Mono now) {
  AdvanceClocks(now);
  Admitted& admitted = AdmittedLike(state->width);
  admitted.width += state->width;
  state->clock_ns = admitted.clock_ns;
  state->begun = now;
}

void DiskQueue::End(const Turn::State& state) {
  const Mono now = env_.Now();
  AdvanceClocks(now);
  Admitted& admitted = AdmittedLike(state.width);
  admitted.width -= state.width;
  const Nanos cost(static_cast<int64_t>((admitted.clock_ns - state.clock_ns) * state.width));
  waiting_.Charge(*state.account, cost, now);
  slow_.Note(cost, now);
  if (now - state.begun >= kSlowTurn) slow_until_ = now + kSlowTurnCountsFor;
  finished_any_ = true;
  AdmitWaiters(now);
}

void DiskQueue::AdmitWaiters(Mono now) {
  while (!waiting_.empty() && HasRoom(now)) {
    const auto next = waiting_.Pop(now);
    if (!next) break;
    // Its last notice may be as old as the work that has just ended, and it gets none while it is admitted.
    if (now - (*next)->state.begun >= kReportWaitersEvery && !PICKET_MUTANT(disk_queue_progress)) (*next)->progress();
    Begin(&(*next)->state, now);
    (*next)->admitted.Set();
  }
  if (!waiting_.empty()) WakeAt(HasRoom(now) ? std::min(report_at_, waiting_.NextDue()) : report_at_);
}

void DiskQueue::WakeAt(Mono when) {
  if (when >= wake_at_) return;
  wake_at_ = when;
  env_.At(when, [weak = weak_from_this(), when] {
    const auto self = weak.lock();
    if (!self || self->wake_at_ != when) return;
    self->wake_at_ = Mono::max();
    const Mono now = self->env_.Now();
    if (now >= self->report_at_) self->Report(now);
    self->AdmitWaiters(now);
  });
}

void DiskQueue::Report(Mono now) {
  report_at_ = now + kReportWaitersEvery;
  const bool idle = single_.width + sharing_.width == 0;  // then only caps delay the waiters
  if (!std::exchange(finished_any_, false) && !idle) {
    slow_until_ = report_at_ + kSlowTurnCountsFor;
    return;
  }
  if (PICKET_MUTANT(disk_queue_progress)) return;
  waiting_.RemoveIf([this, now](const std::shared_ptr<Waiter>& waiter) {
    waiter->progress();
    if (now - waiter->state.begun >= kBackloggedAfter) backlogged_until_ = now + kBacklogCountsFor;
    return false;
  });
}

void DiskQueue::SetLimits(FairLimits limits) {
  waiting_.SetLimits(std::move(limits));
  AdmitWaiters(env_.Now());
}

void DiskQueue::Close() {
  closed_ = true;
  waiting_.RemoveIf([](const std::shared_ptr<Waiter>& waiter) { return waiter->admitted.Set(); });
}

}  // namespace picket::cs
