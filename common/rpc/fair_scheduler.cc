#include "common/rpc/fair_scheduler.h"

#include <algorithm>

#include "common/base/printable.h"
#include "common/base/rows_touched.h"
#include "common/env/one_shot.h"
#include "common/obs/log.h"

namespace picket {
namespace {

struct WaitingStep final : FairScheduler::Waiter {
  explicit WaitingStep(Env& env) : due(env) {}
  void Start() override { due.Set(); }
  OneShot<> due;
};

}  // namespace

bool FairScheduler::TryStart(UserAccount& account, Mono now) {
  if (env_.Buggify("slice_ends")) EndSlice();  // work takes no simulated time
  return !reading_ && queue_.TryStart(account, now);
}

void FairScheduler::Push(const Account& account, std::unique_ptr<Waiter> request, bool counted) {
  using Kind = FairQueue<Entry>::Kind;
  queue_.Push(account, {account, std::move(request)}, counted ? Kind::kStep : Kind::kRequest);
  Schedule();
}

Task<> FairScheduler::AwaitTurn(Account account) {
  if (!reading_ && (queue_.empty() || queue_.NextDue() > env_.Now())) co_return;
  auto step = std::make_unique<WaitingStep>(env_);
  OneShot<>& due = step->due;
  queue_.Push(account, {account, std::move(step), true}, FairQueue<Entry>::Kind::kStep);
  Schedule();
  co_await due.Wait();
}

void FairScheduler::SetLimits(FairLimits limits) {
  queue_.SetLimits(std::move(limits));
  Schedule();
}

void FairScheduler::Charge(UserAccount& account, proto::Method method, Mono begun) {
  const Mono now = env_.Now();
  const Nanos took = now - begun;
  queue_.Charge(account, took, now);
  spent_ += took;
  if (spent_ < (queue_.users() > 1 ? kSlice : kSliceOfLoneUser)) return;
  EndSlice();
  if (took < kLoggedStep) return;
  PICKET_LOG(env_, kInfo, "{} of user '{}' kept all other requests waiting for {} ms", proto::Method_Name(method),
             Printable(account.user()), took / 1ms);
}

void FairScheduler::EndSlice() {
  if (std::exchange(reading_, true)) return;
  env_.PostAfterInput([this] {
    reading_ = false;
    spent_ = {};
    StartWaiting();
  });
}

void FairScheduler::Schedule() {
  if (reading_ || posted_ || queue_.empty()) return;
  if (const Mono due = queue_.NextDue(); due > env_.Now()) {
    env_.Cancel(timer_);
    timer_ = env_.At(std::min(due, checked_ + kCheckEvery), [this] { StartWaiting(); });
    return;
  }
  posted_ = true;
  env_.Post([this] {
    posted_ = false;
    StartWaiting();
  });
}

void FairScheduler::StartWaiting() {
  if (queue_.empty()) return;
  const Mono now = env_.Now();
  if (now - checked_ >= kCheckEvery) {
    checked_ = now;
    queue_.RemoveIf([now](const Entry& entry) { return entry.waiter->GivesUp(now); });
  }
  constexpr uint64_t kRowsPerStep = 1000;
  for (const uint64_t end = rows_touched + kRowsPerStep; !reading_ && rows_touched < end;) {
    const std::optional<Entry> next = queue_.Pop(now);
    if (!next) break;
    next->waiter->Start();
    // A light user's response leaves before the others' work goes on.
    if (next->account->waiting() == 0 && !queue_.empty()) EndSlice();
    if (next->step) break;  // it runs, and is charged, after this function
  }
  Schedule();
}

}  // namespace picket
