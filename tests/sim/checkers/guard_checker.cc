#include "tests/sim/checkers/guard_checker.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/rows_touched.h"
#include "proto/attachment_records.pb.h"
#include "tests/sim/checkers/guarded_effects.h"
#include "tests/sim/checkers/metadata_rows.h"

namespace picket::sim {
namespace {

bool IsBoundTo(const record::Session& session, uint64_t lock) {
  const auto bound = [&](uint64_t client) {
    return std::ranges::any_of(session.locks(), [&](const record::SessionLock& under) {
      return under.lock().inode() == lock && under.lock().mode() == proto::EXCLUSIVE &&
             (session.recovering() || under.client() == client);
    });
  };
  return bound(session.holder()) && std::ranges::all_of(session.others(), bound, &record::Holder::client);
}

bool IsChangingCopy(uint64_t directory, MetadataRows* rows) {
  const auto inode = rows->Guard(directory) ? rows->Inode(directory) : std::nullopt;
  return inode && inode->dormancy().changing() && inode->dormancy().lock() == rows->LockOf(directory);
}

// The check of one batch.
class BatchCheck {
 public:
  BatchCheck(World* world, MetaStore* store, const Batch& batch)
      : world_(world), author_(batch.author()), before_(store, Batch()), after_(store, batch) {}

  // Returns whether the batch changes a guarded row.
  bool CheckEffects();
  void CheckResult();

 private:
  void Report(const char* invariant, const std::string& what);
  bool IsArmed(uint64_t guard);
  void CheckGuard(uint64_t directory);
  void CheckMark(const std::string& key);
  void CheckInode(uint64_t id);
  void CheckLinks(uint64_t id, bool recursive);
  void CheckSession(uint64_t file);
  void CheckSoleWriter(uint64_t attachment);
  bool DeletesVolume(uint64_t guard);
  bool ChangesRole(uint64_t guard);
  void CheckDormancy(uint64_t id, const record::Dormancy& old, const record::Dormancy& now);
  void CheckShapes();
  void CheckPaths();

  World* world_;
  const BatchAuthor author_;
  MetadataRows before_;
  MetadataRows after_;
  bool moves_ = false;  // an inode has lost or changed its place
};

void BatchCheck::Report(const char* invariant, const std::string& what) {
  if (before_.unreadable() || after_.unreadable()) return;
  world_->Fail(invariant, fmt::format("{} (method {}, duty {})", what, proto::Method_Name(author_.method),
                                      std::to_underlying(author_.duty)));
}

bool BatchCheck::IsArmed(uint64_t guard) {
  const auto row = guard != 0 ? after_.Guard(guard) : std::nullopt;
  return row && !row->arming();
}

bool BatchCheck::CheckEffects() {
  const std::vector<GuardedEffect> effects = GuardedEffectsOf(&before_, &after_);
  for (const GuardedEffect& effect : effects) {
    if (IsAllowed(effect, effects, author_, &before_)) continue;
    Report("guard-no-lock",
           fmt::format("{} of inode {:016x} '{}' changes under the guard of {}", NameOf(effect.kind), effect.inode,
                       before_.PlaceOf(effect.inode).path, before_.PlaceOf(effect.guard).path));
  }
  return !effects.empty();
}

void BatchCheck::CheckResult() {
  bool all_sessions = false;
  for (const auto& [key, value] : after_.changed()) {
    if (key.starts_with(keys::kInodes)) CheckInode(FirstNumberOf(key));
    if (key.starts_with(keys::kLockMarks)) CheckMark(key);
    if (key.starts_with(keys::kAttachments) && value && !before_.Value(key)) CheckSoleWriter(FirstNumberOf(key));
    if (key.starts_with(keys::kGuards)) {
      CheckGuard(FirstNumberOf(key));
      all_sessions = true;
    }
    if (key.starts_with(keys::kSessions)) {
      CheckSession(FirstNumberOf(key));
      all_sessions = all_sessions || after_.HeldLock(FirstNumberOf(key));
    }
  }
  if (moves_) CheckPaths();
  if (!all_sessions && !moves_) return;
  for (const std::string& key : after_.Keys(keys::kSessions)) CheckSession(FirstNumberOf(key));
}

bool BatchCheck::DeletesVolume(uint64_t guard) {
  if (!before_.IsVolume(guard) || after_.Guard(guard)) return false;
  return author_.method == proto::VOLUME || before_.Guard(guard).value_or(record::Guard()).volume().removed();
}

bool BatchCheck::ChangesRole(uint64_t guard) {
  const uint64_t copy = before_.PlaceOf(guard).guard;
  const record::Dormancy state = before_.Inode(copy).value_or(record::Inode()).dormancy();
  if (!HoldsLock(author_.caller, state.lock(), &before_)) return false;
  if (copy != guard) return before_.IsVolume(guard) && IsChangingCopy(copy, &before_);
  return (author_.method == proto::MIRROR && before_.LockOf(guard) == state.lock()) || IsChangingCopy(guard, &after_);
}

void BatchCheck::CheckDormancy(uint64_t id, const record::Dormancy& old, const record::Dormancy& now) {
  if (old.lock() == now.lock() && old.changing() == now.changing()) return;
  if (HoldsLock(author_.caller, now.lock() != 0 ? now.lock() : old.lock(), &before_)) return;
  // Forgetting or promoting a copy that has no dormant settings needs no lock.
  const bool may_be_empty = old.current().settings() == 0 || (old.has_next() && old.next().settings() == 0);
  if (now.lock() == 0 && author_.method == proto::MIRROR && may_be_empty) return;
  Report("dormancy-no-lock", "the role of " + before_.PlaceOf(id).path + " changes");
}

// A sole writer begins only when all that its predecessors had is gone (I1001).
void BatchCheck::CheckSoleWriter(uint64_t attachment) {
  const auto row = after_.Row<record::Attachment>(keys::Attachment(attachment));
  if (!row || !row->sole_writer()) return;
  const std::string& path = after_.PlaceOf(row->volume()).path;
  for (const std::string& key : after_.Keys(keys::kAttachments)) {
    const auto other = after_.Row<record::Attachment>(key);
    if (other && FirstNumberOf(key) != attachment && other->volume() == row->volume()) {
      Report("volume-two-holders", path + " gets a second attachment");
    }
  }
  for (const std::string& key : after_.Keys(keys::kSessions)) {
    const auto inode = after_.Inode(FirstNumberOf(key));
    if (inode && after_.GuardsOf(FirstNumberOf(key), *inode).contains(row->volume())) {
      Report("guard-old-stream", path + " gets a new holder while a file is open there");
    }
  }
}

void BatchCheck::CheckGuard(uint64_t directory) {
  if (DeletesVolume(directory)) return;
  const MetadataRows::Place& place = after_.PlaceOf(directory);
  if (const auto old = before_.Guard(directory); old && !old->arming()) {
    const bool cleared = !after_.Guard(directory) && author_.method == proto::GUARD && !old->has_volume();
    const bool kept = IsArmed(directory) && before_.LockOf(directory) == after_.LockOf(directory);
    if (!cleared && !kept && !ChangesRole(directory)) {
      Report("guard-lost", "the guard of " + place.path + " ends or changes");
    }
  }
  if (IsArmed(directory)) CheckLinks(directory, true);
  if (IsArmed(directory) || IsChangingCopy(directory, &before_)) CheckShapes();
}

void BatchCheck::CheckShapes() {
  const auto is_covered = [this](const MetadataRows::Place& place) {
    return place.guard != 0 && !IsChangingCopy(place.guard, &after_);
  };
  for (const std::string& key : after_.Keys(keys::kGuards)) {
    const uint64_t guard = FirstNumberOf(key);
    const record::Inode inode = after_.Inode(guard).value_or(record::Inode());
    const MetadataRows::Place& lock = after_.PlaceOf(after_.LockOf(guard));
    const MetadataRows::Place& above = after_.PlaceOf(inode.parent());
    if (inode.implicit() || !above.live || is_covered(above) || !lock.live || is_covered(lock)) {
      Report("guard-shape", fmt::format("{} is guarded by {}", after_.PlaceOf(guard).path, lock.path));
    }
  }
}

void BatchCheck::CheckMark(const std::string& key) {
  const auto old = before_.Row<record::LockMark>(key);
  const auto mark = after_.Row<record::LockMark>(key);
  if (!old || (mark && mark->token() >= old->token()) || author_.method == proto::GUARD) return;
  const auto deletes = [this](const std::string& guard) { return DeletesVolume(FirstNumberOf(guard)); };
  if (!mark && std::ranges::any_of(before_.Keys(keys::kGuards), deletes)) return;
  Report("guard-mark-fell", fmt::format("the mark of {} falls below {}", key.substr(1), old->token()));
}

void BatchCheck::CheckInode(uint64_t id) {
  const auto old = before_.Inode(id);
  const auto inode = after_.Inode(id);
  const bool moved =
      old && old->parent() != 0 && (!inode || old->parent() != inode->parent() || old->name() != inode->name());
  if (old && inode) CheckDormancy(id, old->dormancy(), inode->dormancy());
  moves_ = moves_ || moved;
  if (moved || (inode && !inode->other_names().empty())) CheckLinks(id, moved && after_.PlaceOf(id).live);
}

void BatchCheck::CheckLinks(uint64_t id, bool recursive) {
  const auto inode = after_.Inode(id);
  if (!inode) return;
  const std::set<uint64_t> guards = after_.GuardsOf(id, *inode);
  if (guards.size() > 1 && std::ranges::any_of(guards, [this](uint64_t guard) { return IsArmed(guard); })) {
    Report("guard-link", after_.PlaceOf(id).path + " has names on both sides of a border");
  }
  if (!recursive || inode->type() == 1) return;
  for (const std::string& key : after_.Keys(keys::Dentry(InodeId(id), ""))) {
    if (const auto entry = after_.Row<record::Dentry>(key)) CheckLinks(entry->inode(), true);
  }
}

void BatchCheck::CheckSession(uint64_t file) {
  const auto session = after_.Session(file);
  const auto inode = after_.Inode(file);
  if (!session || !inode) return;
  for (const uint64_t guard : after_.GuardsOf(file, *inode)) {
    if (!IsArmed(guard)) continue;
    const std::string what = fmt::format("inode {:016x} is open in {}", file, after_.PlaceOf(guard).path);
    if (after_.IsVolume(guard)) {
      const auto holder = after_.Row<record::Attachment>(keys::Attachment(session->attachment()));
      const bool bound = session->recovering() || (holder && holder->volume() == guard);
      if (!bound) Report("guard-unbound", what + " without an attachment of its volume");
      continue;
    }
    const uint64_t lock = after_.LockOf(guard);
    if (!IsBoundTo(*session, lock)) Report("guard-unbound", what + " without its lock");
    const auto held = after_.HeldLock(lock);
    for (const record::SessionLock& under : session->locks()) {
      if (held && under.lock().inode() == lock && under.lock().generation() != held->generation()) {
        Report("guard-old-stream", what + " for an earlier holder of its lock");
      }
    }
  }
}

void BatchCheck::CheckPaths() {
  for (const std::string& key : before_.Keys(keys::kGuards)) {
    if (DeletesVolume(FirstNumberOf(key))) continue;
    for (const uint64_t id : {FirstNumberOf(key), before_.LockOf(FirstNumberOf(key))}) {
      const std::string& path = before_.PlaceOf(id).path;
      if (after_.PlaceOf(id).path != path) Report("guard-moved", path + " is renamed, replaced or deleted");
    }
  }
}

}  // namespace

void GuardChecker::Watch(MetaStore* store) {
  store->AddHook(BatchHook::kObserver, [this, store](const Batch* batch) { Check(store, *batch); });
}

void GuardChecker::Check(MetaStore* store, const Batch& batch) {
  in_use_ = in_use_ || std::ranges::any_of(batch.rows(), [](const Batch::Row& row) {
              return row.key.starts_with(keys::kGuards) || row.key.starts_with(keys::kLockMarks);
            });
  if (!in_use_) return;
  const uint64_t masters_rows = rows_touched;
  BatchCheck check(world_, store, batch);
  guarded_batches_ += check.CheckEffects() ? 1 : 0;
  check.CheckResult();
  rows_touched = masters_rows;  // the bound on one step's work does not include the checker's
}

}  // namespace picket::sim
