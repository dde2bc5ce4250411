#include "master/metadata/namespace/guards/dormancy.h"

#include <fmt/format.h>

#include <ranges>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/shell_word.h"
#include "master/metadata/store/keys.h"

namespace picket {

Result<std::optional<Entry>> DormantCopyOf(const Namespace& names, Entry entry) {
  while (!entry.inode.has_dormancy()) {
    for (const record::Inode& former : entry.inode.trashed_parents() | std::views::reverse) {
      PICKET_ASSIGN(directory, names.Find(Namespace::ParentId(former)));
      if (directory && directory->inode.has_dormancy()) return std::move(*directory);
    }
    if (!Namespace::IsLinked(entry.inode)) return std::nullopt;
    PICKET_ASSIGN(parent, names.Find(Namespace::ParentId(entry.inode)));
    if (!parent) return std::nullopt;
    entry = std::move(*parent);
  }
  return entry;
}

Error NotDormant(const Path& path, std::string_view state) {
  return Error(Code::kConflict, fmt::format("{} is not in a mirror's copy{}", path.Quoted(), state))
      .WithDetail(ErrorDetail::kNotDormant)
      .WithNextStep("repeat the command of 'picket mirror'");
}

Result<Entry> ChangingCopyOf(const Namespace& names, const proto::Caller& caller, const Resolved& at) {
  PICKET_TRY(at.CheckExists());
  PICKET_ASSIGN(copy, DormantCopyOf(names, *at.target_or_null()));
  const GuardedWriters* const writers = names.guards().writers();
  if (copy && writers != nullptr) {
    const record::Dormancy& state = copy->inode.dormancy();
    if ((state.changing() && writers->NamesLock(caller, InodeId(state.lock()))) || PICKET_MUTANT(role_under_lock)) {
      return std::move(*copy);
    }
  }
  return Fail(NotDormant(at.path, " that is being promoted or demoted under this request's lock"));
}

const proto::DormantVersion& DormantVersionOf(const Namespace& names, const Entry& copy) {
  const record::Dormancy& state = copy.inode.dormancy();
  const bool complete = state.next().round().empty() || names.snapshots().Find(copy.id, state.next().round()) != kNow ||
                        PICKET_MUTANT(dormant_with_snapshot);
  return state.has_next() && complete ? state.next() : state.current();
}

bool HasMirrorGuard(const Namespace& names, const Entry& directory) {
  return directory.inode.has_dormancy() && names.guards().HasGuard(directory.id) &&
         names.guards().all().at(directory.id).lock.value == directory.inode.dormancy().lock();
}

Error WouldDropSettings(const Path& copy, std::string_view what) {
  return Error(Code::kConflict, fmt::format("{} is a mirror's copy, and {} would leave it without the guards or other "
                                            "settings of its source",
                                            copy.Quoted(), what))
      .WithDetail(ErrorDetail::kDormantSettings)
      .WithNextStep(
          fmt::format("run 'picket mirror promote {0}' or 'picket mirror forget {0}', of release 0.6.0 or newer",
                      ShellWord(copy.ToString())));
}

Result<Entry> WithoutDormantAcl(const Namespace& names, Entry object) {
  if (!object.inode.public_read() || PICKET_MUTANT(dormant_not_public)) return object;
  PICKET_ASSIGN(found, DormantCopyOf(names, object));
  if (const std::optional<Entry>& copy = found) {
    // A demotion can still be refused, so a live site goes on serving until it has ended.
    if (!copy->inode.dormancy().changing() || !DormantVersionOf(names, *copy).own()) object.inode.clear_public_read();
  }
  return object;
}

void RemoveDormantPages(Batch* batch, uint32_t slot, Entry* copy) {
  auto& stored = *copy->inode.mutable_dormancy()->mutable_stored_pages();
  stored.Resize(2, 0);
  uint32_t& pages = stored[static_cast<int>(slot)];
  while (pages > 0) batch->Remove(keys::DormantPage(copy->id, slot, --pages));
}

void EndDormancy(Batch* batch, Entry* copy) {
  for (const uint32_t slot : {0U, 1U}) RemoveDormantPages(batch, slot, copy);
  copy->inode.clear_dormancy();
}

}  // namespace picket
