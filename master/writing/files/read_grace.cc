#include "master/writing/files/read_grace.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/acl.h"
#include "master/metadata/namespace/guards/volume_check.h"
#include "master/metadata/store/age_clock.h"
#include "master/metadata/store/keys.h"

namespace picket {

std::string ReadGrace::RowOf(const Entry& file) {
  return keys::internal::Key(keys::kGrace, static_cast<uint64_t>(file.inode.readable_until_ns()), file.id.value);
}

int64_t ReadGrace::NowNs() const { return names_.store().age_clock().running_ns(); }

// That of a deleted file ends when the Reclaimer says so. After an outage it first waits for the mounts' reports.
bool ReadGrace::IsRunning(const Entry& entry) const {
  const int64_t until = entry.inode.readable_until_ns();
  return until > NowNs() || (until != 0 && entry.is_file() && Namespace::IsDetached(entry.inode));
}

std::optional<Entry> ReadGrace::HolderOf(Entry file, std::set<InodeId>* ordinary) const {
  std::vector<InodeId> passed;
  while (!IsRunning(file)) {
    const InodeId directory = Namespace::ParentId(file.inode);
    if (!directory || directory == kRootInode || ordinary->contains(directory) || passed.size() == kMaxDepth) {
      if (passed.size() < kMaxDepth) ordinary->insert(passed.begin(), passed.end());
      return std::nullopt;
    }
    auto above = names_.Get(directory);
    if (!above) return std::nullopt;
    passed.push_back(directory);
    file = std::move(*above);
  }
  return file;
}

std::optional<ReadGrace::Origin> ReadGrace::OriginOf(Entry entry, InodeId directory) const {
  Origin origin;
  for (;; directory = Namespace::ParentId(entry.inode)) {
    origin.in_grace = IsRunning(entry);
    if (origin.in_grace || directory == kRootInode) break;
    if (origin.record.trashed_parents_size() == kMaxDepth) return std::nullopt;
    auto above = names_.Get(directory);
    if (!above) return std::nullopt;
    entry = std::move(*above);
    record::Inode& kept = *origin.record.add_trashed_parents();
    kept.set_parent(entry.id.value);  // as in trashed_parents.cc
    kept.set_mode(entry.inode.mode());
    kept.set_owner(entry.inode.owner());
    kept.set_group(entry.inode.group());
    if (entry.inode.has_acl()) *kept.mutable_acl() = entry.inode.acl();
  }
  if (origin.in_grace) origin.record.mutable_trashed_parents()->MergeFrom(entry.inode.trashed_parents());
  if (origin.record.trashed_parents_size() > kMaxDepth) return std::nullopt;
  return origin;
}

record::Inode ReadGrace::Begin(const Entry& entry, InodeId directory, Nanos period) const {
  auto origin = (directory || IsRunning(entry)) && period > 0s ? OriginOf(entry, directory) : std::nullopt;
  if (!origin || PICKET_MUTANT(grace_kept)) return {};
  // Each entry of a removed tree gets a copy, and the Reclaimer puts hundreds of them into one batch.
  constexpr size_t kMaxAclBytes = 4 << 10;
  size_t acl_bytes = 0;
  for (record::Inode& above : *origin->record.mutable_trashed_parents()) {
    acl_bytes += above.acl().ByteSizeLong();
    if (acl_bytes > kMaxAclBytes) FlattenAcl(&above);
  }
  origin->record.set_readable_until_ns(NowNs() + period.count());
  return std::move(origin->record);
}

bool ReadGrace::MayRead(const proto::Caller& caller, const Entry& file) const {
  if (!CheckVolumeReader(names_, caller, file)) return false;
  const auto origin = OriginOf(file, Namespace::ParentId(file.inode));
  if (!origin || !origin->in_grace) return false;
  if (IsSuperuser(names_.superusers(), caller) || PICKET_MUTANT(grace_access)) return true;
  const auto may_enter_now = [&](InodeId id) {
    const auto directory = names_.Get(id);
    return directory ? Allows(directory->inode, caller, kMayEnter) : directory.error().code == Code::kNotFound;
  };
  return AllowsReading(file.inode, caller) && may_enter_now(kRootInode) &&
         std::ranges::all_of(origin->record.trashed_parents(), [&](const record::Inode& then) {
           return Allows(then, caller, kMayEnter) && may_enter_now(InodeId(then.parent()));
         });
}

}  // namespace picket
