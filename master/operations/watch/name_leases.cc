#include "master/operations/watch/name_leases.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/coding.h"
#include "common/base/mutation.h"
#include "common/obs/metrics.h"

namespace picket {

Result<std::shared_ptr<NameLeases::Holder>> NameLeases::Add(Owner owner, const std::string& account) {
  const auto known = accounts_.find(account);
  const bool has_too_many = known != accounts_.end() && known->second.holders >= kMaxHoldersOfAccount;
  if (has_too_many || holders_.size() >= kMaxHolders) {
    return Fail(Error(Code::kQuotaExceeded, fmt::format("{} mounts{} cache names, which is the limit",
                                                        has_too_many ? kMaxHoldersOfAccount : kMaxHolders,
                                                        has_too_many ? " of this host" : ""))
                    .WithNextStep("unmount some; until then this mount asks the master for each name"));
  }
  auto holder = std::make_shared<Holder>(env_);
  // An ID of an earlier master must not be known here.
  while (holder->id == 0 || holders_.contains(holder->id)) {
    holder->id = LoadFixed<uint64_t>(env_.RandomBytes(sizeof(uint64_t)).data());
  }
  holder->owner = std::move(owner);
  holder->account = &accounts_[account];
  ++holder->account->holders;
  holder->heard = env_.Now();
  holders_.emplace(holder->id, holder);
  return holder;
}

std::shared_ptr<NameLeases::Holder> NameLeases::Find(uint64_t id) const {
  const auto found = holders_.find(id);
  return found == holders_.end() ? nullptr : found->second;
}

void NameLeases::Forget(Holder& holder) {
  EndWaits(holder, holder.cursor);
  SetRoot(holder, {});
  --std::exchange(holder.account, nullptr)->holders;
  holder.woken.NotifyAll();
  const uint64_t id = holder.id;
  promises_.EraseAll(id);
  unsure_.erase(id);
  holders_.erase(id);
}

void NameLeases::Lapse(Holder& holder) {
  ++lapses_;
  if (!PICKET_MUTANT(name_lapse_forgets)) return Forget(holder);
  EndWaits(holder, holder.cursor);
  Return(holder);
}

void NameLeases::SetRoot(Holder& holder, std::vector<InodeId> root_and_above) {
  for (const InodeId directory : holder.root_and_above) below_.erase({directory, holder.id});
  holder.root_and_above = std::move(root_and_above);
  for (const InodeId directory : holder.root_and_above) below_.emplace(directory, holder.id);
}

void NameLeases::AddHoldersBelow(InodeId directory, std::vector<uint64_t>* holders) const {
  for (auto it = below_.lower_bound({directory, 0}); it != below_.end() && it->first == directory; ++it) {
    holders->push_back(it->second);
  }
}

void NameLeases::Sweep() {
  const Mono now = env_.Now();
  for (auto it = holders_.begin(); it != holders_.end();) {
    Holder& holder = *(it++)->second;
    if (now - holder.heard >= kForgetSilentAfter && !PICKET_MUTANT(name_silent_forgotten)) {
      Forget(holder);
    } else {
      KeepToShare(holder, kRecallsThatStopGrants);
    }
  }
  std::erase_if(accounts_,
                [now](const auto& one) { return one.second.holders == 0 && one.second.charges.IsClear(now); });
  busy_.ForgetQuiet(now);
}

bool NameLeases::IsBanned(const Holder& holder) const {
  return holder.account->charges.IsBanned(env_.Now()) && !PICKET_MUTANT(name_waits_charged);
}

void NameLeases::Prolong(Holder& holder, Mono limit) {
  const Mono now = env_.Now();
  const Mono from = holder.waits.empty() || PICKET_MUTANT(name_wait_bounded) ? now : holder.waits.front().since;
  const Mono end = std::max(std::min(from + kLease, limit), holder.lease_end.value_or(now));
  if (end <= now) return;
  holder.lease_end = end;
  holder.renew_at = now + (end - now) * 10 / 19;  // twice a second
  WatchLapse(holder);
}

void NameLeases::Return(Holder& holder) {
  holder.lease_end.reset();
  promises_.EraseRecalled(holder.id);
  const auto move = std::ranges::find_if(holder.waits, &Wait::for_move);
  EndWaits(holder, move == holder.waits.end() ? holder.cursor : move->recall - 1);
  WatchLapse(holder);
}

void NameLeases::Confirm(Holder& holder, uint64_t cursor, uint64_t first_period) {
  holder.confirmed = std::max(holder.confirmed, cursor);
  for (; !holder.recalls.empty() && holder.recalls.front().number <= cursor; holder.recalls.pop_front()) {
    const Recall& recall = holder.recalls.front();
    NamePromises::Row* const row = promises_.Find({recall.directory.value, recall.name, holder.id});
    if (row == nullptr) continue;
    if (row->second.recall == recall.number || PICKET_MUTANT(name_new_promise_stays)) promises_.Erase(row);
  }
  if (holder.moves_lost <= cursor) holder.moves_lost = 0;
  holder.notices.Confirm(cursor);
  EndWaits(holder, cursor);
  holder.first_period = std::max(holder.first_period, first_period);
  promises_.EraseBriefBefore(holder.id, holder.first_period);
}

void NameLeases::EndWaits(Holder& holder, uint64_t cursor) {
  for (; !holder.waits.empty() && holder.waits.front().recall <= cursor; holder.waits.pop_front()) {
    const Wait& wait = holder.waits.front();
    if (wait.charged && holder.account->charges.Charge(wait.since, env_.Now())) ++bans_;
    if (wait.change != 0) held_.Release(wait.change);
  }
  if (holder.waits.empty()) holder.lapse.reset();
}

void NameLeases::WatchLapse(Holder& holder) {
  if (holder.waits.empty()) return;
  const Mono end = holder.lease_end.value_or(holder.waits.front().since + kLease);
  holder.lapse.emplace(env_, end - env_.Now(), [this, id = holder.id] {
    if (const auto lapsed = Find(id)) Lapse(*lapsed);
  });
}

Mono NameLeases::LastLeaseEnd() const {
  Mono last = Mono::min();
  for (const auto& [id, holder] : holders_) last = std::max(last, holder->lease_end.value_or(last));
  return last;
}

size_t NameLeases::Share() const { return std::min(kMaxPromisesOfHolder, kMaxPromises / holders_.size()); }

bool NameLeases::MayGrant(const Holder& holder) const {
  return holder.recalls.size() < std::min(kRecallsThatStopGrants, Share()) && !IsBanned(holder) &&
         !env_.Buggify("name_grant_refused");
}

bool NameLeases::PromiseEntries(Holder& holder, InodeId directory) {
  const bool is_busy = busy_.IsBusy(directory, holder.id, env_.Now()) && !PICKET_MUTANT(name_busy_is_brief);
  if (is_busy || !MayGrant(holder)) return false;
  promises_.Grant({directory.value, "", holder.id}, NamePromises::Kind::kEntries);
  KeepToShare(holder, kMaxRecalls);
  return true;
}

bool NameLeases::PromiseName(Holder& holder, InodeId directory, std::string_view name, bool is_directory,
                             uint64_t period, bool needed) {
  if (!needed && (!MayGrant(holder) || (!is_directory && period < holder.first_period))) {
    if (is_directory) unsure_.insert(holder.id);
    return false;
  }
  using Kind = NamePromises::Kind;
  auto& promise = promises_.Grant({directory.value, name, holder.id}, is_directory ? Kind::kLasting : Kind::kBrief);
  promise.period = std::max({promise.period, period, holder.first_period});
  KeepToShare(holder, kMaxRecalls);
  return true;
}

void NameLeases::KeepToShare(Holder& holder, size_t most_recalls) {
  const size_t share = env_.Buggify("name_small_share") ? 3 : Share();
  while (holder.recalls.size() < most_recalls && !PICKET_MUTANT(name_promises_bounded)) {
    NamePromises::Row* const row = promises_.Excess(holder.id, share);
    if (row == nullptr) break;
    if (row->second.names_directory) unsure_.insert(holder.id);
    AddRecall(holder, {.directory = InodeId(row->first.directory), .name = row->first.name}, row);
  }
  if (holder.HasNews()) holder.woken.NotifyAll();
}

void NameLeases::AddRecall(Holder& holder, Recall recall, NamePromises::Row* promise) {
  ++recalls_;
  recall.number = ++holder.cursor;
  holder.recalls.push_back(std::move(recall));
  if (promise == nullptr) return;
  // A holder without a lease uses no cached name, and gets this recall with its next lease. So the promise can go now.
  if (!holder.lease_end || PICKET_MUTANT(name_promise_stands)) return promises_.Erase(promise);
  promises_.MarkRecalled(promise, holder.cursor);
}

void NameLeases::Break(Holder& holder, Recall recall) {
  holder.hears_of_move = holder.hears_of_move || recall.moved;
  NamePromises::Row* const row = promises_.Find({recall.directory.value, recall.name, holder.id});
  const bool is_first = row != nullptr && row->second.recall == 0;
  if (is_first || holder.recalls.size() < kManyRecalls) AddRecall(holder, std::move(recall), row);
  holder.urgent = holder.recalls.back().number;
  holder.woken.NotifyAll();
}

void NameLeases::TellOfMove(Holder& holder, Recall recall) {
  holder.hears_of_move = holder.hears_of_move || recall.moved;
  if (holder.recalls.size() < kManyRecalls) {
    AddRecall(holder, std::move(recall), nullptr);
  } else {
    holder.moves_lost = ++holder.cursor;
  }
  holder.urgent = holder.cursor;
  holder.woken.NotifyAll();
}

void NameLeases::AwaitRecalls(const Batch& batch, const std::set<uint64_t>& holders) {
  const Mono now = env_.Now();
  const bool is_request = batch.author().method != proto::METHOD_UNKNOWN;
  size_t awaited = 0;
  for (const uint64_t id : holders) {
    const std::shared_ptr<Holder> holder = Find(id);
    // The kernel answers getcwd(3) and follows ".." by itself, with or without a lease.
    const bool for_move =
        std::exchange(holder->hears_of_move, false) && !IsBanned(*holder) && !PICKET_MUTANT(name_move_waits);
    if (!holder->lease_end && !for_move) {
      LimitBacklog(*holder);
    } else if (holder->lease_end && *holder->lease_end <= now) {
      Lapse(*holder);
    } else {
      ++awaited;
      holder->waits.push_back({.recall = holder->recalls.back().number,
                               .since = now,
                               .change = held_.next_id(),
                               .charged = is_request,
                               .for_move = for_move});
      if (!holder->lapse) WatchLapse(*holder);
    }
  }
  if (awaited > 0) held_.Hold(batch, awaited);
}

void NameLeases::LimitBacklog(Holder& holder) {
  if (holder.recalls.size() < kMaxRecalls && holder.notices.directories() < kMaxRecalls) return;
  if (holder.lease_end.value_or(env_.Now()) <= env_.Now()) return Lapse(holder);
  if (!holder.waits.empty()) return;
  holder.waits.push_back({.recall = holder.cursor, .since = env_.Now()});
  holder.urgent = holder.cursor;
  holder.woken.NotifyAll();
  WatchLapse(holder);
}

void NameLeases::Measure(MetricsPage* page) const {
  const Mono now = env_.Now();
  const auto leased =
      std::ranges::count_if(holders_, [now](const auto& one) { return one.second->lease_end.value_or(now) > now; });
  const char* const help = "Mounts that cache names. Changes wait only for those with a lease.";
  page->Gauge("picket_name_holders", help, static_cast<double>(leased), {{"state", "leased"}});
  page->Gauge("picket_name_holders", help, static_cast<double>(std::ssize(holders_) - leased), {{"state", "idle"}});
  page->Gauge("picket_name_promises", "Promises on names and directories that mounts hold.",
              static_cast<double>(promises_.size()));
  page->Counter("picket_name_recalls_total", "Recalls of such promises.", static_cast<double>(recalls_));
  page->Counter("picket_name_lapses_total", "Mounts that lost their promises because they did not confirm a recall.",
                static_cast<double>(lapses_));
  page->Counter("picket_name_bans_total", "Times that a host's mounts lost their leases for making others wait.",
                static_cast<double>(bans_));
  page->Histogram("picket_name_wait_seconds", "How long changes of names waited for mounts.", held_.waits());
}

}  // namespace picket
