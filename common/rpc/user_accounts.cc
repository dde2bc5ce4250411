#include "common/rpc/user_accounts.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "common/base/mutation.h"

namespace picket {
namespace {

// Only recent cost counts: a user is never further behind the others, or ahead of them.
constexpr Nanos kMaxCredit = 50ms;
constexpr Nanos kMaxDebt = 1s;
constexpr Nanos kLeastCost = 1us;  // so that users take turns before their cost is known
constexpr Nanos kCapBurst = 50ms;  // makes up for late timers
constexpr Nanos kAverageEvery = 1s;
constexpr double kForgottenBelow = 1e-4;  // a single request is remembered for about half an hour

double Weighted(Nanos cost, const UserAccount& account) {
  return static_cast<double>(cost.count()) / account.limit().weight;
}

Nanos DividedBy(Nanos time, double divisor) {
  return Nanos(static_cast<int64_t>(static_cast<double>(time.count()) / divisor));
}

}  // namespace

UserAccounts::Account UserAccounts::Of(std::string_view user) {
  user = user.substr(0, kMaxNameBytes);
  if (const auto found = accounts_.find(user); found != accounts_.end()) return found->second;
  const auto limit = limits_.find(user);
  if (accounts_.size() >= kMaxUsers && limit == limits_.end() && user != kOthers) return Of(kOthers);
  auto account = std::make_shared<UserAccount>();
  account->usage_.user = user;
  if (limit != limits_.end()) account->limit_ = limit->second;
  accounts_.emplace(user, account);
  return account;
}

void UserAccounts::SetLimits(FairLimits limits) {
  limits_ = std::move(limits);
  for (const auto& [user, account] : accounts_) {
    const auto limit = limits_.find(user);
    account->limit_ = limit != limits_.end() ? limit->second : FairLimit();
    account->capped_until_ = Mono::min();
    account->served_ns_ = std::min(account->served_ns_, level_ns_);
  }
}

double UserAccounts::RankOf(const UserAccount& account) const {
  return std::max(account.served_ns_, level_ns_ - Weighted(kMaxCredit, account));
}

void UserAccounts::NoteChosen(const UserAccount& account) { level_ns_ = std::max(level_ns_, account.served_ns_); }

void UserAccounts::AddWaiting(UserAccount& account, int64_t change) {
  account.usage_.waiting += static_cast<uint32_t>(change);
  waiting_ += static_cast<size_t>(change);
}

void UserAccounts::Start(UserAccount& account, Mono now) {
  if (now - averaged_ >= kAverageEvery) UpdateAverages(now);
  ++account.new_requests_;
  NoteChosen(account);
  account.served_ns_ = RankOf(account) + Weighted(kLeastCost, account);
  if (const double rate = account.limit_.requests_per_second; rate > 0 && !PICKET_MUTANT(user_request_cap)) {
    account.capped_until_ = std::max(account.capped_until_, now - kCapBurst) + DividedBy(1s, rate);
  }
}

void UserAccounts::Charge(UserAccount& account, Nanos cost, Mono now) {
  if (now - averaged_ >= kAverageEvery) UpdateAverages(now);
  account.new_cost_ += cost;
  account.served_ns_ = std::min(RankOf(account) + Weighted(cost, account), level_ns_ + Weighted(kMaxDebt, account));
  if (const double busy = account.limit_.busy; busy > 0) {
    cost = std::min(cost, kMaxDebt);  // a stalled disk is not the user's fault
    account.capped_until_ = std::max(account.capped_until_, now - cost - kCapBurst) + DividedBy(cost, busy);
  }
}

// What is new dates from the first kAverageEvery of the interval, because anything later ends the interval.
void UserAccounts::UpdateAverages(Mono now) {
  using Seconds = std::chrono::duration<double>;
  const double elapsed = Seconds(std::max(now - std::exchange(averaged_, now), 0ns)).count();
  const auto average_over = [elapsed](double window) {
    return [window, decay = std::exp(-elapsed / window)](double& average, double amount) {
      average = (average + amount / window) * decay;
    };
  };
  const auto add_1m = average_over(60);
  const auto add_15m = average_over(900);
  const bool full = accounts_.size() >= kMaxUsers;
  const double level_ns = std::exchange(level_ns_, 0);  // small numbers stay precise
  std::erase_if(accounts_, [&](const auto& entry) {
    UserAccount& account = *entry.second;
    UserUsage& usage = account.usage_;
    account.served_ns_ -= level_ns;
    const double cost = Seconds(std::exchange(account.new_cost_, {})).count();
    const auto requests = static_cast<double>(std::exchange(account.new_requests_, 0));
    add_1m(usage.busy_1m, cost);
    add_15m(usage.busy_15m, cost);
    add_1m(usage.requests_1m, requests);
    add_15m(usage.requests_15m, requests);
    if (entry.second.use_count() > 1 || account.capped_until_ > now) return false;
    return usage.busy_15m < kForgottenBelow && (full || usage.requests_15m < kForgottenBelow);
  });
}

std::vector<UserUsage> UserAccounts::Usage(Mono now) {
  UpdateAverages(now);
  std::vector<UserUsage> all;
  all.reserve(accounts_.size());
  for (const auto& [user, account] : accounts_) all.push_back(account->usage_);
  return all;
}

}  // namespace picket
