#include "master/metadata/namespace/guards/guard_table.h"

#include "common/base/check.h"
#include "common/base/mutation.h"
#include "master/metadata/store/keys.h"
#include "master/metadata/txn/load_rows.h"

namespace picket {
namespace {

InodeId GuardedDirectoryOf(const record::Guard& row) {
  PICKET_CHECK(!row.directory_chain().empty() && !row.lock_chain().empty());
  return InodeId(*row.directory_chain().rbegin());
}

}  // namespace

GuardTable::GuardTable(MetaStore& store) : store_(store) {
  // All undone guards go before any comes back, because their chains may be from before and after a rename.
  store_.OnUndone(std::string(keys::kGuards), "guards", [this](std::string_view key) {
    Erase(InodeId(keys::LastNumber(key)));
    return Status();
  });
  store_.OnUndone(std::string(keys::kGuards), "guards",
                  [this](std::string_view key) { return Reread(InodeId(keys::LastNumber(key))); });
}

Result<bool> GuardTable::LoadPage(std::string* after) {
  while (after->empty() && !empty()) Erase(guards_.begin()->first);
  return LoadRows<record::Guard>(store_, keys::kGuards, "guards", after, [this](const auto&, record::Guard row) {
    if (PICKET_MUTANT(guard_arming_durable)) row.clear_arming();
    Keep(row);
  });
}

Status GuardTable::Reread(InodeId directory) {
  const auto row = store_.GetAs<record::Guard>(keys::Guard(directory));
  // A store that has failed calls this again before it goes on. It must not go on with a guard missing.
  if (!row && !store_.failed() && !store_.out_of_room()) store_.Condemn(row.error());
  if (!row) return Fail(row.error());
  if (const auto& guard = *row) Keep(*guard);
  return {};
}

size_t GuardTable::CountOf(const std::string& user) const {
  const auto count = of_user_.find(user);
  return count == of_user_.end() ? 0 : count->second;
}

Result<record::Guard> GuardTable::RowOf(InodeId directory) const {
  PICKET_ASSIGN(row, store_.GetAs<record::Guard>(keys::Guard(directory)));
  if (auto& guard = row) return std::move(*guard);
  return Fail(Code::kCorrupt, "the guard of directory " + ToString(directory) + " has no row");
}

const record::Guard::Volume* GuardTable::VolumeOf(InodeId directory) const {
  const auto guard = guards_.find(directory);
  if (guard == guards_.end()) return nullptr;
  const std::optional<record::Guard::Volume>& volume = guard->second.volume;
  return volume ? &*volume : nullptr;
}

// No other guard shares the lock of a volume.
InodeId GuardTable::VolumeOfLock(InodeId file) const {
  const InodeId directory = IsLock(file) ? GuardThatPins(file) : InodeId();
  return volumes_.contains(directory) ? directory : InodeId();
}

InodeId GuardTable::GuardThatPins(InodeId id) const {
  while (!HasGuard(id)) {
    const auto next = towards_guards_.lower_bound({id, InodeId()});
    PICKET_CHECK(next != towards_guards_.end() && next->first == id);
    id = next->second;
  }
  return id;
}

bool GuardTable::IsAtOrBelow(InodeId id, InodeId top) const {
  while (id && id != top) id = pins_.at(id.value).parent;
  return id == top;
}

InodeId GuardTable::GuardAtOrAbove(InodeId id) const {
  InodeId outermost;
  for (; id; id = pins_.at(id.value).parent) {
    if (HasGuard(id)) outermost = id;
  }
  return outermost;
}

void GuardTable::Put(Batch* batch, const record::Guard& row) {
  batch->Put(keys::Guard(GuardedDirectoryOf(row)), row);
  Keep(row);
}

void GuardTable::Remove(Batch* batch, InodeId directory) {
  batch->Remove(keys::Guard(directory));
  Erase(directory);
}

void GuardTable::Keep(const record::Guard& row) {
  const auto ids = [](const auto& chain) { return std::span(chain.data(), static_cast<size_t>(chain.size())); };
  Erase(GuardedDirectoryOf(row));
  const InodeId directory = PinChain(ids(row.directory_chain()), Role::kGuarded);
  const InodeId lock = PinChain(ids(row.lock_chain()), Role::kLock);
  towards_guards_.emplace(lock, directory);
  guards_[directory] = {lock, row.set_by(), row.has_volume() ? std::optional(row.volume()) : std::nullopt};
  if (row.has_volume()) volumes_.insert(directory);
  ++of_user_[row.set_by()];
  if (row.arming()) arming_.insert(directory);
}

void GuardTable::Erase(InodeId directory) {
  const auto erased = guards_.extract(directory);
  if (erased.empty()) return;
  const Guard& guard = erased.mapped();
  pins_.at(directory.value).role = Role::kAncestor;  // of guards below it, if it stays pinned
  UnpinChain(directory);
  UnpinChain(guard.lock);
  towards_guards_.erase({guard.lock, directory});
  if (--of_user_.at(guard.set_by) == 0) of_user_.erase(guard.set_by);
  arming_.erase(directory);
  volumes_.erase(directory);
}

InodeId GuardTable::PinChain(std::span<const uint64_t> chain, Role role) {
  InodeId last;
  for (const uint64_t id : chain) {
    Pin& pin = pins_[id];
    pin.parent = std::exchange(last, InodeId(id));
    if (pin.count++ == 0) towards_guards_.emplace(pin.parent, last);
  }
  pins_.at(last.value).role = role;
  return last;
}

void GuardTable::UnpinChain(InodeId last) {
  while (last) {
    Pin& pin = pins_.at(last.value);
    const InodeId id = std::exchange(last, pin.parent);
    if (--pin.count > 0) continue;
    towards_guards_.erase({last, id});
    pins_.erase(id.value);
  }
}

}  // namespace picket
