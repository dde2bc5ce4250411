// The part of Quotas that walks from an inode up to the quotas that it counts towards.
#include <utility>
#include <vector>

#include "master/metadata/namespace/namespace.h"
#include "master/metadata/namespace/quota/quotas.h"
#include "master/metadata/store/keys.h"

namespace picket {

Result<std::optional<record::Inode>> Quotas::RowOf(InodeId id, const Changed* changed) const {
  if (changed != nullptr && changed->contains(id)) {
    const Change& change = changed->at(id);
    if (change.after && (change.counted || !change.before)) return change.after;
    if (change.before) return change.before;
  }
  return store_.GetAs<record::Inode>(keys::Inode(id));
}

uint64_t Quotas::AboveGone(InodeId id) const {
  const auto gone = quotas_.find(id);
  return gone == quotas_.end() ? 0 : gone->second.above();
}

Result<std::pair<uint64_t, bool>> Quotas::Next(InodeId id, const Changed* changed) const {
  PICKET_ASSIGN(inode, RowOf(id, changed));
  return inode ? std::pair(NextOf(*inode), inode->released()) : std::pair(AboveGone(id), false);
}

Result<uint64_t> Quotas::Up(InodeId id, const Changed* changed) const {
  PICKET_ASSIGN(next, Next(id, changed));
  return next.second ? 0 : next.first;
}

bool Quotas::Change::ChangesNext() const {
  return before && after && (NextOf(*before) != NextOf(*after) || before->released() != after->released());
}

Status Quotas::SkipOrdinary(uint64_t* id, const Changed* changed) const {
  if (!shortcuts_) return {};
  auto& known = changed == nullptr ? shortcuts_->in_store : shortcuts_->in_batch;
  std::vector<uint64_t> passed;
  while (*id != 0 && !known.contains(*id)) {
    const InodeId at(*id);
    if (quotas_.contains(at) || names_.snapshots().HasAny(at)) break;
    if (changed != nullptr && changed->contains(at) && changed->at(at).ChangesNext()) break;
    PICKET_ASSIGN(next, Next(at, changed));
    if (next.second) break;
    passed.push_back(std::exchange(*id, next.first));
  }
  if (const auto found = known.find(*id); found != known.end()) *id = found->second;
  for (const uint64_t below : passed) known.emplace(below, *id);
  return {};
}

Result<Quotas::Chain> Quotas::ChainFrom(uint64_t id, bool released, const Changed* changed) const {
  Chain chain;
  while (id != 0) {
    if (quotas_.contains(InodeId(id))) (released ? chain.trash : chain.use).emplace_back(id);
    PICKET_ASSIGN(next, Next(InodeId(id), changed));
    id = next.first;
    released = released || next.second;
    PICKET_TRY(SkipOrdinary(&id, changed));
  }
  return chain;
}

Result<uint64_t> Quotas::Nearest(uint64_t id) const {
  while (id != 0 && !quotas_.contains(InodeId(id))) {
    PICKET_ASSIGN(up, Up(InodeId(id), nullptr));
    id = up;
    PICKET_TRY(SkipOrdinary(&id, nullptr));
  }
  return id;
}

Result<std::vector<InodeId>> Quotas::Above(uint64_t id, const Changed* changed, bool snapshots) const {
  std::vector<InodeId> chain;
  while (id != 0) {
    if (quotas_.contains(InodeId(id)) || (snapshots && names_.snapshots().HasAny(InodeId(id)))) {
      chain.push_back(InodeId(id));
    }
    PICKET_ASSIGN(up, Up(InodeId(id), changed));
    id = up;
    PICKET_TRY(SkipOrdinary(&id, changed));
  }
  return chain;
}

Subtree Quotas::SubtreeOf(InodeId top) const {
  return Subtree(top, [this](InodeId id) -> Result<InodeId> {
    PICKET_ASSIGN(up, Up(id, nullptr));
    return InodeId(up);
  });
}

}  // namespace picket
