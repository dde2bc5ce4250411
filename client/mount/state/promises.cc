#include "client/mount/state/promises.h"

#include <algorithm>

#include "common/base/crc32c.h"
#include "common/base/mutation.h"

namespace picket::mount {

PromiseRef Promises::Grant::On(const std::string& name, const proto::FileStatus& status) const {
  const bool lasting = status.type() == proto::DIRECTORY;
  if (lasting ? !directory_names_ : !file_names_) return entries_;
  const PromiseRef own = promises_->Take(ticket_, directory_, name, lasting ? 0 : ticket_.period);
  return own && (lasting || !entries_) ? own : entries_;
}

uint64_t Promises::HashOf(uint64_t directory, const std::string& name) {
  return directory ^ (uint64_t{Crc32c(name)} << 32);
}

void Promises::SetHolder(uint64_t holder) {
  for (const auto& [key, promise] : held_) promise->held = false;
  held_.clear();
  holder_ = holder;
}

Promises::Grant Promises::Accept(const Ticket& ticket, uint64_t directory, const proto::Promises& granted) {
  Grant grant;
  grant.promises_ = this;
  grant.ticket_ = ticket;
  grant.directory_ = directory;
  grant.directory_names_ = granted.directory_names();
  grant.file_names_ = granted.file_names();
  if (granted.entries() || PICKET_MUTANT(mount_needs_promise)) grant.entries_ = Take(ticket, directory, "", 0);
  return grant;
}

bool Promises::IsOvertaken(const Ticket& ticket, uint64_t directory, const std::string& name) const {
  if (PICKET_MUTANT(mount_answer_overtaken)) return false;
  return ticket.holder != holder_ || recalled_.ChangedAfter(HashOf(directory, name), ticket.position);
}

PromiseRef Promises::Take(const Ticket& ticket, uint64_t directory, const std::string& name, uint64_t period) {
  if (holder_ == 0 || IsOvertaken(ticket, directory, name) || (period != 0 && period < first_period_)) return nullptr;
  PromiseRef& promise = held_[{directory, name}];
  if (!promise) promise = std::make_shared<Promise>(Promise{.taken = ++position_});
  promise->period = period == 0 ? 0 : std::max(promise->period, period);
  last_period_ = std::max(last_period_, period);
  return promise;
}

PromiseRef Promises::EntriesSince(const Ticket& ticket, uint64_t directory) const {
  const auto found = held_.find({directory, ""});
  return found != held_.end() && found->second->taken <= ticket.position ? found->second : nullptr;
}

PromiseRef Promises::Recall(uint64_t directory, const std::string& name) {
  recalled_.Note(HashOf(directory, name), ++position_);
  auto ended = held_.extract({directory, name});
  if (!ended) return nullptr;
  ended.mapped()->held = false;
  return std::move(ended.mapped());
}

void Promises::NoteGap(uint64_t directory) {
  for (auto at = held_.lower_bound({directory, ""}); at != held_.end() && at->first.first == directory; ++at) {
    ++at->second->gaps;
  }
}

uint64_t Promises::EndPeriods(uint64_t period, Mono now) {
  if (period <= first_period_) return first_period_;
  if (last_period_ >= first_period_) {
    for (const auto& [key, promise] : held_) {
      if (promise->period != 0 && promise->kernel_until > now) period = std::min(period, promise->period);
    }
    std::erase_if(held_, [period](const auto& entry) {
      Promise& promise = *entry.second;
      promise.held = promise.period == 0 || promise.period >= period || PICKET_MUTANT(mount_brief_promise_ends);
      return !promise.held;
    });
  }
  return first_period_ = period;
}

}  // namespace picket::mount
