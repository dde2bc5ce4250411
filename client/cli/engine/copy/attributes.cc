#include "client/cli/engine/copy/attributes.h"

#include "common/base/mutation.h"

namespace picket::cli {

uint32_t ModeForAnyGroup(uint32_t mode) {
  const uint32_t common = mode & (mode >> 3) & 7;
  return (mode & (kStickyBit | 0700)) | common << 3 | common;
}

AppliedAttributes ApplyAttributes(AttributeTarget& target, const Attributes& wanted, const Preserved& preserved) {
  const Attributes& initial = target.initial;
  AppliedAttributes applied;
  uint32_t mode = initial.mode;
  const auto set_mode = [&](uint32_t next) {
    if (preserved.mode && applied.mode_and_time && next != mode) applied.mode_and_time = target.SetMode(next);
    mode = next;
  };
  const uint32_t privileges = initial.directory ? 0 : kSetIdBits;
  const bool new_owner = preserved.owner && !wanted.owner.empty() && wanted.owner != initial.owner;
  const bool new_group = preserved.owner && !wanted.group.empty() && wanted.group != initial.group;
  if (new_owner || new_group) set_mode(mode & (wanted.mode | kStickyBit) & ~privileges);
  if (new_group) applied.group = target.SetGroup(wanted.group);
  if (new_owner) applied.owner = target.SetOwner(wanted.owner);
  const bool has_owner = new_owner ? applied.owner.has_value() : wanted.owner == initial.owner;
  const bool has_group = new_group ? applied.group.has_value() : wanted.group == initial.group;
  // The source's group bits were not meant for the group that the copy has instead.
  const uint32_t safe = applied.group ? wanted.mode & ~privileges : ModeForAnyGroup(wanted.mode);
  uint32_t final_mode = (has_owner && has_group) || PICKET_MUTANT(copy_set_id) ? wanted.mode : safe;
  // The ACL comes before the mode, which would raise the mask of the entries that the copy has inherited.
  if (preserved.acl && applied.mode_and_time) {
    const AclEntries acl = wanted.acl.empty() ? AclOfMode(wanted.mode) : wanted.acl;
    if (const auto set = target.SetAcl(applied.group ? acl : AclForAnyGroup(acl)); !set) {
      applied.mode_and_time = std::unexpected(set.error());
    } else if (*set) {
      mode = **set;
      final_mode = (final_mode & 07000) | (mode & 0777);
    }
  }
  set_mode(final_mode);
  if (preserved.time && wanted.mtime_ns != initial.mtime_ns) {
    if (auto timed = target.SetTime(wanted.mtime_ns); !timed) applied.mode_and_time = timed;
  }
  return applied;
}

}  // namespace picket::cli
