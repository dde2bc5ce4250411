// The part of EntryRestorer that answers a request with `check` (I1041).
#include <algorithm>
#include <string>

#include "common/identity/derived_etag.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/acl.h"
#include "master/writing/files/file_limits.h"
#include "master/writing/files/trash.h"
#include "master/writing/service/entry_restorer.h"
#include "master/writing/service/object_attributes.h"

namespace picket {

Status EntryRestorer::CheckRemoval(const Request& request) const {
  proto::DeleteRequest removal;
  removal.set_path(request.path());
  removal.set_recursive(true);
  *removal.mutable_caller() = request.caller();
  const auto at = CheckAccess(names_, removal);
  PICKET_ASSIGN(entry, TargetOf(at));
  return names_.CheckNoSnapshots(at->path, entry);
}

Result<bool> EntryRestorer::IsReplaced(InodeId member, Subtree* replaced) const {
  PICKET_ASSIGN(path, names_.PathOf(member));
  if (!path || Trash::Contains(*path)) return true;
  return replaced->Contains(member);
}

// Each change of the content removes the content tag, and a restored file has one.
Result<bool> EntryRestorer::IsUnchangedCopy(const Entry& present, const Entry& source) const {
  if (!present.is_file() || !source.is_file() || sessions_.IsOpen(present.id)) return false;
  PICKET_ASSIGN(family, names_.quotas().restored().copies().FamilyOf(present.id));
  const record::Inode& now = present.inode;
  const record::Inode& shown = source.inode;
  std::string etag = shown.content_tag().etag();
  if (etag.empty()) etag = DerivedETag(source.id.value, shown.mod_revision(), shown.length());
  const bool same_content = now.has_special() ? now.special().SerializeAsString() == shown.special().SerializeAsString()
                                              : now.content_tag().etag() == etag && now.length() == shown.length();
  const bool same_rights = now.mode() == shown.mode() && now.owner() == shown.owner() && now.group() == shown.group() &&
                           HasSameAcl(now, shown) && !now.public_read();
  if (present.id == source.id || std::ranges::count(family.members, source.id) == 0 || !same_content || !same_rights ||
      now.mtime_ns() != shown.mtime_ns() || now.replication() != shown.replication() ||
      now.other_names_size() != shown.other_names_size()) {
    return false;
  }
  const auto own = XattrsOf(names_.store(), present);
  const auto wanted = XattrsOf(names_.store(), source);
  if (!own || !wanted) return Fail((own ? wanted : own).error());
  return std::ranges::equal(own->xattrs(), wanted->xattrs(), [](const auto& a, const auto& b) {
    return a.name() == b.name() && a.value() == b.value();
  });
}

Result<EntryRestorer::Response> EntryRestorer::Check(const Request& request) const {
  Response response;
  if (request.check().source().empty()) {
    PICKET_TRY(CheckRemoval(request));
    return response;
  }
  PICKET_ASSIGN(source, SourceOf(request, request.check().source()));
  if (const auto present = TargetOf(names_.Resolve(&request.caller(), request.path(), Purpose::kRead))) {
    PICKET_ASSIGN(unchanged, IsUnchangedCopy(*present, source));
    response.set_unchanged(unchanged);
    if (unchanged) return response;
  }
  PICKET_ASSIGN(at, names_.Resolve(&request.caller(), request.path(), Purpose::kInPlace));
  PICKET_TRY(CheckOutsideTrash(at.path));
  const Entry* const present = at.target_or_null();
  const bool stays = present != nullptr && present->is_directory() && source.is_directory();
  if (present != nullptr && !stays) PICKET_TRY(CheckRemoval(request));
  PICKET_ASSIGN(directory, stays ? Result<Entry>(*present) : CheckCreation(request, source));
  PICKET_ASSIGN(limited, QuotaLimits(names_).IsLimited(directory.id));
  response.set_limited(limited);
  if (stays || !limited) return response;

  Portion portion;
  const Status read = source.is_file() ? ReadPortion(source, 0, &portion) : Status();
  if (!read && portion.in_use.empty()) return Fail(read.error());
  PICKET_ASSIGN(top, request.check().replaced().empty()
                         ? Result<Entry>(Entry())
                         : TargetOf(names_.Resolve(&request.caller(), request.check().replaced(), Purpose::kRead)));
  Subtree replaced(names_, top.id ? top.id : kKeptInode);
  QuotaLimits::Restoration restoration = RestorationOf(source, portion);
  restoration.is_left_out = [&](InodeId member) { return IsReplaced(member, &replaced); };
  for (const ChunkRow& chunk : portion.in_use) {
    std::erase_if(restoration.chunks, [&chunk](const auto& one) { return one.id == chunk.id; });
    restoration.copied_bytes += chunk.record.length();
  }
  PICKET_TRY(QuotaLimits(names_).AddNeeds(directory.id, restoration, &response));
  return response;
}

}  // namespace picket
