#include "client/gateway/base/stream_pool.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/gateway/base/loops/other_loop.h"
#include "common/base/mutation.h"
#include "common/base/printable.h"

namespace picket::gateway {

Task<Result<std::shared_ptr<StreamPool::User>>> StreamPool::Take(StreamPool* first, std::string name) {
  name.resize(std::min(name.size(), UserAccounts::kMaxNameBytes));
  std::shared_ptr<User> user;
  if (const auto known = users_.find(name); known != users_.end()) {
    user = known->second;
  } else {
    auto find = [first, name] { return first->Find(name); };
    user = co_await CallOnLoop(&env_, &first->env_, std::move(find));
    if (first != this && users_.size() >= kMaxCachedUsers) users_.clear();
    if (first != this) users_[name] = user;
  }
  if (first->waiting_ == 0 && first->TryTake(*user)) {
    ++user->uncounted;
    co_return user;
  }
  auto wait = [first, user] { return first->Await(user); };
  PICKET_CO_TRY(co_await RunOnLoop<Status>(&env_, &first->env_, std::move(wait)));
  co_return user;
}

std::shared_ptr<StreamPool::User> StreamPool::Find(const std::string& name) {
  UserAccounts::Account account = queue_.Of(name);
  std::shared_ptr<User>& user = users_[account->user()];
  if (user != nullptr) return user;
  user = std::make_shared<User>();
  user->cap = account->limit().held;
  user->account = std::move(account);
  return user;
}

bool StreamPool::MayTake(size_t all, size_t own, size_t cap) const {
  if (all >= max_) return false;
  return (MayHoldMore(own, max_ - all) && (cap == 0 || own < cap)) || PICKET_MUTANT(gateway_streams_of_user);
}

bool StreamPool::TryTake(User& user) {
  const size_t own = user.held++;
  for (size_t all = held_; MayTake(all, own, user.cap);) {
    if (held_.compare_exchange_weak(all, all + 1)) return true;
  }
  --user.held;
  return false;
}

void StreamPool::Release(User& user) {
  --user.held;
  --held_;
  if (waiting_ > 0) env_.Post([this] { AdmitWaiting(); });
}

Task<Status> StreamPool::Await(std::shared_ptr<User> user) {
  const auto waiter = std::make_shared<Waiter>(env_, user);
  ++waiting_;
  queue_.Push(user->account, waiter);
  AdmitWaiting();
  if (!queue_.empty() && !std::exchange(watching_, true)) env_.Spawn(RefuseOverdue());
  const bool admitted = co_await waiter->admitted.Wait();
  --waiting_;
  if (admitted) co_return Status();
  const std::string name = Printable(user->account->user());
  if (const size_t cap = user->cap; cap > 0 && user->held >= cap) {
    const char* const unit = cap == 1 ? "stream" : "streams";
    co_return Fail(Error(Code::kWaitingFor, fmt::format("user '{}' is limited to {} {} at a gateway", name, cap, unit))
                       .WithNextStep("try again, or have it raised with 'picket user limit'"));
  }
  co_return Fail(
      Error(Code::kWaitingFor,
            fmt::format("the gateway is transferring {} streams already (max_streams), {} of them for user '{}'",
                        held(), user->held.load(), name))
          .WithNextStep("try again, or raise max_streams"));
}

void StreamPool::AdmitWaiting() {
  const auto has_room = [this](const UserAccount& account) {
    const User& user = *users_.at(account.user());
    return MayTake(held_, user.held, user.cap);
  };
  while (const auto next = queue_.Pop(env_.Now(), has_room)) {
    Waiter& waiter = **next;
    // Another loop may have been quicker.
    if (!TryTake(*waiter.user)) return queue_.Push(waiter.user->account, *next);
    waiter.admitted.Set(true);
  }
}

Task<> StreamPool::RefuseOverdue() {
  while (!queue_.empty()) {
    co_await env_.Sleep(100ms);
    AdmitWaiting();
    queue_.RemoveIf([now = env_.Now()](const std::shared_ptr<Waiter>& waiter) {
      return now - waiter->since >= kPatience && waiter->admitted.Set(false);
    });
  }
  watching_ = false;
}

void StreamPool::SetLimits(FairLimits limits) {
  queue_.SetLimits(std::move(limits));
  for (const auto& [name, user] : users_) user->cap = user->account->limit().held;
}

std::vector<UserUsage> StreamPool::Usage() {
  const Mono now = env_.Now();
  const Nanos elapsed = now - std::exchange(charged_, now);
  for (const auto& [name, user] : users_) {
    queue_.Charge(*user->account, elapsed * static_cast<int64_t>(user->held), now);
    UserAccounts::Count(*user->account, user->uncounted.exchange(0));
  }
  std::erase_if(users_, [](const auto& entry) { return entry.second.use_count() == 1; });
  return queue_.Usage(now);
}

}  // namespace picket::gateway
