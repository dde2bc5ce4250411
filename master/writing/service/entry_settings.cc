#include "master/writing/service/entry_settings.h"

#include "common/base/mutation.h"
#include "master/metadata/namespace/access/set_id.h"
#include "master/metadata/namespace/guards/dormancy.h"
#include "master/writing/files/file_limits.h"

namespace picket {
namespace {

bool HasLocalReplication(const record::Inode& inode) {
  return inode.replication() != 0 && inode.replication() == inode.given_replication() &&
         inode.source_replication() == 0;
}

}  // namespace

uint32_t SourceReplicationOf(const record::Inode& inode) {
  return inode.replication() == inode.given_replication() ? inode.source_replication() : 0;
}

proto::EntrySettings SettingsOfEntry(const Entry& entry) {
  const record::Inode& inode = entry.inode;
  proto::EntrySettings settings;
  settings.set_replication(SourceReplicationOf(inode));
  settings.set_actual_replication(inode.replication());
  settings.set_public_read(inode.public_read());
  if (inode.has_atime_ns()) settings.set_atime_ns(inode.atime_ns());
  if (entry.is_file()) {
    settings.set_set_id(inode.volume() != 0 ? inode.mode() & (kSetUserId | kSetGroupId) : inode.dormant_set_id());
    return settings;
  }
  settings.set_local_replication(HasLocalReplication(inode));
  settings.set_bucket_owner(inode.bucket_owner());
  settings.set_ownership_changed(inode.ownership_changed());
  settings.set_relied_on(inode.relied_on());
  settings.set_chunk_size(inode.chunk_size());
  if (inode.has_trash_retention_ms()) settings.set_trash_retention_ms(inode.trash_retention_ms());
  if (inode.has_coding()) {
    *settings.mutable_coding() = inode.coding();
    settings.mutable_coding()->mutable_code();  // a request needs it, and a volume's "none" is stored without it
  }
  return settings;
}

Status SetEntrySettings(const Namespace& names, const proto::EntrySettings& settings, const Path& path, Batch* batch,
                        Entry* entry) {
  PICKET_TRY(CheckWishes(settings.replication(), 0));
  if (settings.bucket_owner().size() > kMaxNameBytes) return Fail(Code::kInvalidArgument, "a user's name is too long");
  PICKET_ASSIGN(copy, DormantCopyOf(names, *entry));
  if (!copy && !PICKET_MUTANT(settings_only_dormant)) return Fail(NotDormant(path, ""));
  record::Inode& inode = entry->inode;
  const bool local = entry->is_directory() && (settings.local_replication() || HasLocalReplication(inode));
  inode.set_source_replication(settings.replication());
  inode.set_given_replication(settings.replication() != 0 || local ? inode.replication() : 0);
  inode.set_public_read(settings.public_read() && !inode.implicit());
  inode.clear_atime_ns();
  if (settings.has_atime_ns()) inode.set_atime_ns(settings.atime_ns());
  if (entry->is_file()) {
    inode.set_dormant_set_id(settings.set_id() & (kSetUserId | kSetGroupId));
  } else {
    inode.set_bucket_owner(settings.bucket_owner());
    inode.set_ownership_changed(settings.ownership_changed());
    inode.set_relied_on(settings.relied_on());
  }
  if (!copy || !inode.public_read() || copy->inode.dormancy().has_public_objects()) return {};
  Entry& top = copy->id == entry->id ? *entry : *copy;
  top.inode.mutable_dormancy()->set_has_public_objects(true);
  names.PutUnchanged(batch, top);
  return {};
}

}  // namespace picket
