#include "client/mount/state/lock_holders.h"

#include <algorithm>

#include "common/base/mutation.h"

namespace picket::mount {

LockHolders::LockHolders(const Options& options) : options_(options) {
  for (const std::string& sequencer : options.sequencers) given_.push_back(std::make_shared<CarriedLock>(sequencer));
  if (options.job_process != 0) job_ = Watch(options.job_process);
  if (options.job_supervisor != 0) supervisor_ = Watch(options.job_supervisor);
}

bool LockHolders::Process::IsAmong(const std::vector<uint32_t>& lineage) const {
  return (std::ranges::count(lineage, id) > 0 && (!exists || exists())) || PICKET_MUTANT(mount_lock_for_holders);
}

LockHolders::Process LockHolders::Watch(uint32_t process) const {
  return {process, options_.watch_process ? options_.watch_process(process) : nullptr};
}

uint32_t LockHolders::ProcessOf(uint32_t thread) const {
  if (thread == kHiddenProcess) return 0;
  return options_.process_of ? options_.process_of(thread) : thread;
}

std::vector<uint32_t> LockHolders::LineageOf(uint32_t thread) const {
  std::vector<uint32_t> lineage;
  for (uint32_t process = ProcessOf(thread); process != 0 && lineage.size() < kMaxAncestors;) {
    lineage.push_back(process);
    process = options_.parent_of ? options_.parent_of(process) : 0;
  }
  return lineage;
}

std::optional<Birth> LockHolders::BirthOf(uint32_t process) const {
  return options_.birth_of ? options_.birth_of(process) : std::nullopt;
}

bool LockHolders::IsOfEarlierJob(const std::vector<uint32_t>& lineage, uint32_t holder, uint64_t inode) const {
  const auto past = past_.find({inode, holder});
  if (past == past_.end() || PICKET_MUTANT(mount_earlier_job)) return false;
  const auto began_under_one = [&](uint32_t process) {
    const auto birth = BirthOf(process);
    const auto& locks = past->second.locks;
    if (!birth) return true;  // it has ended, so the caller is no descendant any more
    const auto next = std::ranges::upper_bound(locks, *birth, {}, &std::pair<Birth, Birth>::first);
    return next != locks.begin() && *birth < std::prev(next)->second;
  };
  return std::any_of(lineage.begin(), std::ranges::find(lineage, holder), began_under_one) &&
         BirthOf(holder) == past->second.holder;
}

void LockHolders::Remove(HandleId handle) {
  if (auto removed = flocks_.extract(handle); !removed.empty()) NoteEnd(&removed.mapped());
}

void LockHolders::NoteEnd(Flock* flock) {
  const auto granted = std::exchange(flock->granted, std::nullopt);
  const auto now = BirthOf(0);
  if (!granted || !now) return;
  for (const Process& holder : flock->holders) {
    const auto birth = BirthOf(holder.id);
    if (!birth) continue;
    Past& past = past_[{flock->lock->inode, holder.id}];
    if (std::exchange(past.holder, birth) != birth) past.locks.clear();
    past.locks.emplace_back(*granted, *now);
    if (past.locks.size() <= kMaxPastLocks) continue;
    past.locks[1].first = past.locks[0].first;
    past.locks.erase(past.locks.begin());
  }
  if (past_.size() <= pruned_above_) return;
  std::erase_if(past_, [this](const auto& entry) { return BirthOf(entry.first.second) != entry.second.holder; });
  pruned_above_ = std::max(pruned_above_, 2 * past_.size());
}

Caller LockHolders::WithLocks(Caller caller) const {
  const auto lineage = flocks_.empty() && job_.id == 0 ? std::vector<uint32_t>() : LineageOf(caller.pid);
  if (job_.id != 0 && !job_.IsAmong(lineage) && !supervisor_.IsAmong(lineage)) return caller;
  caller.locks = given_;
  for (const auto& [handle, flock] : flocks_) {
    const auto serves = [&, inode = flock.lock->inode](const Process& holder) {
      return holder.IsAmong(lineage) && !IsOfEarlierJob(lineage, holder.id, inode);
    };
    if (std::ranges::any_of(flock.holders, serves)) caller.locks.push_back(flock.lock);
  }
  return caller;
}

void LockHolders::Add(HandleId handle, std::shared_ptr<const CarriedLock> lock, uint32_t taker, uint32_t opener) {
  const std::vector<uint32_t> lineage = LineageOf(taker);
  const auto has_open = [&](uint32_t process) { return options_.has_open && options_.has_open(process, lock->inode); };
  // In `exec 9>FILE; flock 9` the taker ends at once, and the shell holds the lock. An ancestor that has passed the
  // descriptor on and closed it does not.
  const uint32_t first = ProcessOf(opener);
  const bool inherited = std::ranges::count(lineage, first) > 0;
  const bool sees_descriptors = inherited && has_open(lineage.front());
  std::vector<Process> holders;
  for (const uint32_t process : lineage) {
    if (!sees_descriptors || has_open(process)) holders.push_back(Watch(process));
    if (!inherited || process == first) break;
  }
  // The same holder takes the lock again after it has lost it, and may not have closed that file.
  std::vector<HandleId> lost;
  for (const auto& [other, flock] : flocks_) {
    const auto is_holder = [&](const Process& process) {
      return std::ranges::count(holders, process.id, &Process::id) > 0;
    };
    if (flock.lock->inode == lock->inode && std::ranges::any_of(flock.holders, is_holder)) lost.push_back(other);
  }
  for (const HandleId other : lost) NoteEnd(&flocks_.at(other));
  flocks_[handle] = {std::move(lock), std::move(holders), BirthOf(0)};
}

}  // namespace picket::mount
