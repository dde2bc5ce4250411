#include "master/writing/attachments/lock_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "common/base/mutation.h"
#include "master/metadata/store/keys.h"
#include "master/metadata/txn/load_rows.h"

namespace picket {

RangeLockTable::RangeLockTable(Env& env, MetaStore& store) : store_(store), released_(env) {
  store_.OnUndone(std::string(keys::kRangeLocks), "range locks", [this](std::string_view key) -> Status {
    released_.NoteUnknown();
    PICKET_ASSIGN(row, store_.GetAs<record::RangeLocks>(key));
    KeepRow(key, row.value_or(record::RangeLocks()));
    return {};
  });
}

void RangeLockTable::KeepRow(std::string_view key, const record::RangeLocks& row) {
  const uint64_t attachment = keys::LastNumber(key);
  std::vector<LockedRange> locks;
  for (const proto::RangeLock& lock : row.locks()) locks.push_back(FromProto(lock, attachment));
  Keep({InodeId(keys::NumberBeforeLast(key)), attachment}, std::move(locks));
}

Result<bool> RangeLockTable::LoadPage(std::string* after) {
  if (after->empty()) {
    rows_.clear();
    of_attachment_.clear();
    under_lock_.clear();
    size_ = 0;
  }
  released_.NoteUnknown();
  if (PICKET_MUTANT(range_locks_durable)) return false;
  const auto keep = [this](std::string_view key, const auto& row) { KeepRow(key, row); };
  return LoadRows<record::RangeLocks>(store_, keys::kRangeLocks, "range locks", after, keep);
}

size_t RangeLockTable::CountOf(uint64_t attachment) const {
  const auto held = of_attachment_.find(attachment);
  return held == of_attachment_.end() ? 0 : held->second.locks;
}

std::vector<LockedRange> RangeLockTable::Conflicting(InodeId file, const LockedRange& wanted) const {
  std::vector<LockedRange> out;
  for (auto row = rows_.lower_bound({file, 0}); row != rows_.end() && row->first.first == file; ++row) {
    for (const LockedRange& held : row->second) {
      if (Conflicts(held, wanted)) out.push_back(held);
    }
  }
  return out;
}

std::vector<InodeId> RangeLockTable::Files(InodeId after, size_t limit) const {
  std::vector<InodeId> files;
  while (files.size() < limit) {
    const auto next = rows_.upper_bound({after, UINT64_MAX});
    if (next == rows_.end()) break;
    after = files.emplace_back(next->first.first);
  }
  return files;
}

Status RangeLockTable::Set(Batch* batch, InodeId file, const LockedRange& change) {
  const Key key(file, change.owner.attachment);
  const auto row = rows_.find(key);
  const std::vector<LockedRange> none;
  const std::vector<LockedRange>& before = row == rows_.end() ? none : row->second;
  std::vector<LockedRange> after = WithLock(before, change);
  if (after == before) return {};
  if (after.size() > before.size()) {
    const size_t added = after.size() - before.size();
    if (after.size() > kMaxOfFileAndAttachment || CountOf(key.second) + added > kMaxOfAttachment ||
        size_ + added > kMaxLocks) {
      return Fail(Error(Code::kNoSpace,
                        fmt::format("file {} cannot get another lock: a mount may hold {} on one file and {} in all, "
                                    "and the cluster {}",
                                    ToString(file), kMaxOfFileAndAttachment, kMaxOfAttachment, kMaxLocks))
                      .WithDetail(ErrorDetail::kTooManyLocks)
                      .WithNextStep("release some locks; 'picket lease mounts' counts them"));
    }
  }
  Put(batch, key, std::move(after));
  return {};
}

void RangeLockTable::RemoveOfAttachment(Batch* batch, uint64_t attachment) {
  for (size_t files = 0; files < kFilesReleasedAtOnce && CountOf(attachment) > 0; ++files) {
    Put(batch, {*of_attachment_.at(attachment).files.begin(), attachment}, {});
  }
}

void RangeLockTable::RemoveOfFile(Batch* batch, InodeId file) {
  for (auto row = rows_.lower_bound({file, 0}); row != rows_.end() && row->first.first == file;) {
    Put(batch, (row++)->first, {});
  }
}

std::vector<InodeId> RangeLockTable::GuardLocks() const {
  return std::ranges::to<std::vector>(std::views::keys(under_lock_));
}

bool RangeLockTable::RemoveUnder(Batch* batch, InodeId lock, uint64_t except_generation) {
  const auto bound = under_lock_.find(lock);
  if (bound == under_lock_.end()) return false;
  const auto has_ended = [&](const LockedRange& held) {
    return held.under.lock == lock.value && held.under.generation != except_generation;
  };
  size_t changed = 0;
  for (const Key& key : std::set(bound->second)) {
    std::vector<LockedRange> rest = rows_.at(key);
    if (std::erase_if(rest, has_ended) == 0) continue;
    Put(batch, key, std::move(rest));
    if (++changed == kFilesReleasedAtOnce) break;
  }
  return changed > 0;
}

void RangeLockTable::Put(Batch* batch, Key key, std::vector<LockedRange> locks) {
  const auto is_given_up = [&locks](const LockedRange& held) {
    return held.type == proto::RangeLock::EXCLUSIVE && std::ranges::count(locks, held) == 0;
  };
  if (const auto before = rows_.find(key); before != rows_.end() && std::ranges::any_of(before->second, is_given_up)) {
    released_.Note(key.first, key.second);
  }
  record::RangeLocks row;
  for (const LockedRange& lock : locks) *row.add_locks() = ToProto(lock);
  if (locks.empty()) {
    batch->Remove(keys::RangeLocks(key.first, key.second));
  } else {
    batch->Put(keys::RangeLocks(key.first, key.second), row);
  }
  Keep(key, std::move(locks));
}

void RangeLockTable::Keep(Key key, std::vector<LockedRange> locks) {
  std::vector<LockedRange>& row = rows_[key];
  Held& held = of_attachment_[key.second];
  size_ = size_ - row.size() + locks.size();
  held.locks = held.locks - row.size() + locks.size();
  for (const LockedRange& lock : row) {
    const auto bound = under_lock_.find(InodeId(lock.under.lock));
    if (bound != under_lock_.end() && bound->second.erase(key) > 0 && bound->second.empty()) under_lock_.erase(bound);
  }
  for (const LockedRange& lock : locks) {
    if (lock.under.lock != 0) under_lock_[InodeId(lock.under.lock)].insert(key);
  }
  row = std::move(locks);
  if (!row.empty()) {
    held.files.insert(key.first);
    return;
  }
  rows_.erase(key);
  held.files.erase(key.first);
  if (held.files.empty()) of_attachment_.erase(key.second);
}

}  // namespace picket
