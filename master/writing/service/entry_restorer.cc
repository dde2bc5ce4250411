#include "master/writing/service/entry_restorer.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "common/base/mutation.h"
#include "common/identity/derived_etag.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/acl.h"
#include "master/metadata/namespace/access/set_id.h"
#include "master/metadata/namespace/events.h"
#include "master/metadata/namespace/quota/quota_limits.h"
#include "master/writing/files/coding_policy.h"
#include "master/writing/files/file_limits.h"
#include "master/writing/service/object_attributes.h"
#include "master/writing/service/omitted_settings.h"
#include "master/writing/write/shared_chunks.h"
#include "proto/links.pb.h"

namespace picket {
namespace {

// Returns whether the caller may not give the inode its former owner or group. Besides her own groups she may use
// `local_group`, which the inode has or could inherit.
bool CopyShownAttributes(const Namespace& names, const proto::RestoreEntryRequest& request, const Entry& source,
                         const std::string& local_group, record::Inode* inode) {
  const record::Inode& shown = source.inode;
  const proto::Caller& caller = request.caller();
  const bool member = IsGroupMember(caller, shown.group());
  const bool keeps_group = member || shown.group().empty() || shown.group() == local_group;
  inode->set_mode(shown.mode() | (request.filling() && source.is_directory() ? 0700 : 0));
  inode->set_public_read(inode->public_read() && shown.public_read());
  inode->set_closed_to_others(shown.closed_to_others());
  inode->set_owner(shown.owner());
  inode->set_group(shown.group());
  if (shown.volume() != 0 && inode->volume() == 0) ClearSetId(inode);  // its holder chose the owner freely
  inode->set_mtime_ns(shown.mtime_ns());
  inode->clear_atime_ns();
  if (shown.has_atime_ns()) inode->set_atime_ns(shown.atime_ns());
  inode->clear_acl();
  if (shown.has_acl()) *inode->mutable_acl() = shown.acl();
  if (IsSuperuser(names.superusers(), caller) || PICKET_MUTANT(restored_owner)) return false;
  inode->set_owner(caller.user());
  if (shown.owner() != caller.user()) ClearSetId(inode);
  if (!member) ClearSetId(inode, kSetGroupId);
  if (!keeps_group) {  // nobody gains a right by the other group
    FlattenAcl(inode);
    const uint32_t common = inode->mode() & (inode->mode() >> 3) & 07;
    inode->set_mode((inode->mode() & 01700) | common << 3 | common);
    inode->set_group(caller.groups().empty() ? "" : caller.groups(0));
  }
  return shown.owner() != caller.user() || !keeps_group;
}

// What only a new entry takes from the snapshot.
void CopyShownSettings(const record::Inode& shown, bool superuser, record::Inode* inode) {
  inode->set_replication(shown.replication());
  inode->set_chunk_size(shown.chunk_size());
  if (shown.has_special()) *inode->mutable_special() = shown.special();
  if (shown.has_trash_retention_ms()) inode->set_trash_retention_ms(shown.trash_retention_ms());
  if (shown.has_coding() && (superuser || PrivilegedPartOf(shown.coding()).empty())) {
    *inode->mutable_coding() = shown.coding();
  }
}

// While a directory holds both newer and restored entries, it admits only those who were admitted to both.
void NarrowWhileFilling(const record::Inode& present, record::Inode* directory) {
  const bool comparable = present.group() == directory->group() && HasSameAcl(present, *directory);
  directory->set_mode((directory->mode() & (comparable ? present.mode() | 07700 : 07700)) | (present.mode() & 01000));
}

// Only a superuser reads or changes those that begin with "trusted." (I269). For others, `present` keeps its own.
Result<record::Xattrs> XattrsToRestore(const Namespace& names, const proto::Caller& caller, const Entry& source,
                                       const Entry& present) {
  auto shown = XattrsOf(names.store(), source);
  if (!shown || IsSuperuser(names.superusers(), caller)) return shown;
  PICKET_ASSIGN(kept, XattrsOf(names.store(), present));
  const auto is_trusted = [](const record::Xattrs::Xattr& xattr) { return xattr.name().starts_with("trusted."); };
  std::vector<record::Xattrs::Xattr> all;
  std::ranges::copy_if(kept.xattrs(), std::back_inserter(all), is_trusted);
  std::ranges::remove_copy_if(shown->xattrs(), std::back_inserter(all), is_trusted);
  std::ranges::sort(all, {}, &record::Xattrs::Xattr::name);
  shown->mutable_xattrs()->Assign(all.begin(), all.end());
  return shown;
}

bool OwnsOrIsSuperuser(const Namespace& names, const proto::Caller& caller, const Entry& entry) {
  return entry.inode.owner() == caller.user() || IsSuperuser(names.superusers(), caller);
}

}  // namespace

void EntryRestorer::Register(RpcServer* server) {
  server->Handle<proto::RESTORE_ENTRY>(
      [this](auto request, Mono deadline) { return Serve(std::move(request), deadline); });
}

Task<Result<EntryRestorer::Response>> EntryRestorer::Serve(Request request, Mono deadline) {
  if (request.has_check()) {
    PICKET_CO_TRY(changes_.AdmitRepeatable(request, proto::RESTORE_ENTRY));
    auto checked = Check(request);
    if (checked) checked->set_revision(names_.store().revision());
    PICKET_CO_TRY(co_await names_.store().ReadBarrier());
    co_return checked;
  }
  Portion portion;
  auto response = co_await changes_.Run<Request, Response>(
      std::move(request), proto::RESTORE_ENTRY,
      [&](const Request& r, Batch* batch) { return Restore(r, batch, &portion); });
  if (portion.in_use.empty()) co_return response;
  const InodeId file(portion.in_use.front().record.inode());
  PICKET_CO_TRY(co_await make_writable_(file, std::move(portion.in_use), deadline));
  co_return response;  // the client asks again
}

Result<Entry> EntryRestorer::SourceOf(const Request& request, const std::string& path) const {
  const auto at = names_.Resolve(&request.caller(), path, Purpose::kRead);
  auto source = TargetOf(at);
  if (!source) return source;
  if (source->as_of == kNow) return Fail(Code::kInvalidArgument, at->path.Quoted() + " is not in a snapshot");
  if (request.as_of() != 0 && request.as_of() != source->as_of) {
    return Fail(Error(Code::kConflict, at->path.Quoted() + " is now in another snapshot of the same name")
                    .WithNextStep("begin the restore again"));
  }
  const record::Snapshot& snapshot = names_.snapshots().all().at(source->as_of);
  if (!snapshot.only().empty() && source->is_directory()) {
    return Fail(Error(Code::kInvalidArgument, at->path.Quoted() + " is the snapshot of one file, not of its directory")
                    .WithNextStep("name that file"));
  }
  const bool readable =
      OwnsOrIsSuperuser(names_, request.caller(), *source) || Allows(source->inode, request.caller(), kMayRead);
  if (readable || PICKET_MUTANT(restored_readable)) return source;
  return Fail(Error(Code::kPermissionDenied,
                    fmt::format("user {} may not read {}", Quoted(request.caller().user()), at->path.Quoted()))
                  .WithNextStep("ask its owner or a superuser to restore it"));
}

Result<EntryRestorer::Response> EntryRestorer::Restore(const Request& request, Batch* batch, Portion* portion) {
  *portion = {};
  PICKET_ASSIGN(at, names_.Resolve(&request.caller(), request.path(), Purpose::kInPlace));
  PICKET_TRY(CheckOutsideTrash(at.path));
  PICKET_ASSIGN(source, SourceOf(request, request.source()));
  if (request.version() != 0) return Extend(request, source, at, batch, portion);
  const Entry* const present = at.target_or_null();
  if (present == nullptr) return Create(request, source, at, batch, portion);
  if (present->is_directory() && source.is_directory()) return ResetDirectory(request, source, at, batch);
  return Fail(Code::kAlreadyExists, at.path.Quoted() + " exists");
}

Result<Entry> EntryRestorer::CheckCreation(const Request& request, const Entry& source) const {
  proto::MakeNodeRequest creation;
  creation.set_path(request.path());
  creation.set_owner(request.caller().user());
  *creation.mutable_special() = source.inode.special();
  *creation.mutable_caller() = request.caller();
  PICKET_ASSIGN(at, CheckAccess(names_, creation));
  if (Status parent = at.CheckParent(); !parent) {
    return Fail(std::move(parent.error()).WithNextStep("restore or create that directory, or choose another target"));
  }
  return std::move(at.directory).value_or(Entry());
}

Result<RestoredCopies::Family> EntryRestorer::FamilyToJoin(const RestoredCopies::Family& family) const {
  if (family.members.size() < RestoredCopies::kMaxMembers) return family;
  return names_.quotas().restored().copies().Pruned(family);
}

QuotaLimits::Restoration EntryRestorer::RestorationOf(const Entry& source, const Portion& portion) {
  QuotaLimits::Restoration restoration{.source = &source, .names = 1, .replication = source.inode.replication()};
  for (const CheckedChunk& chunk : portion.chunks) {
    restoration.chunks.push_back({chunk.row.record.index(), chunk.row.id, chunk.row.record.length()});
  }
  restoration.later_bytes = source.inode.stored_bytes() - std::min(source.inode.stored_bytes(), portion.bytes);
  restoration.is_left_out = [](InodeId) -> Result<bool> { return false; };
  return restoration;
}

Result<EntryRestorer::Response> EntryRestorer::Create(const Request& request, const Entry& source, const Resolved& at,
                                                      Batch* batch, Portion* portion) {
  PICKET_ASSIGN(directory, CheckCreation(request, source));
  PICKET_ASSIGN(xattrs, XattrsToRestore(names_, request.caller(), source, Entry()));
  if (source.is_file()) PICKET_TRY(ReadPortion(source, 0, portion));
  PICKET_TRY(QuotaLimits(names_).CheckSize(directory));
  RestoredCopies& copies = names_.quotas().restored().copies();
  const auto family = copies.FamilyOf(source.id);
  PICKET_ASSIGN(joined, family ? FamilyToJoin(*family) : family);
  QuotaLimits::Restoration restoration = RestorationOf(source, *portion);
  restoration.joins = joined.members.size() < RestoredCopies::kMaxMembers;
  PICKET_TRY(QuotaLimits(names_).CheckRestoration(directory.id, restoration));

  // Nothing can fail from here on.
  Response response;
  Entry entry = names_.NewInode(batch, source.inode.type(), {});
  entry.inode.set_volume(directory.inode.volume());
  if (restoration.joins) {
    joined.members.push_back(entry.id);
    copies.Store(batch, *family, std::move(joined));
  }
  response.set_reassigned(CopyShownAttributes(names_, request, source, directory.inode.group(), &entry.inode));
  CopyShownSettings(source.inode, IsSuperuser(names_.superusers(), request.caller()), &entry.inode);
  PutXattrs(batch, xattrs, &entry);
  if (entry.is_directory()) {
    entry.inode.set_subdirectories(0);
  } else if (!entry.inode.has_special()) {
    entry.inode.set_generation(sessions_.NewGeneration(entry.id).value);
    AddPortion(source, *portion, batch, &entry);
  }
  directory.stays_implicit = true;  // bringing an object back must not turn its prefix into a key
  names_.Touch(batch, &directory, entry.is_directory() ? 1 : 0);
  names_.Link(batch, directory.id, at.path.name(), &entry);
  if (entry.inode.has_coding()) IndexCodingPolicies(batch);
  NoteEvent(batch, EventOf(EventKind::kCreate, entry), at.path);
  if (entry.is_file() && portion->last) NoteEvent(batch, EventOf(EventKind::kClose, entry), at.path);
  response.set_incomplete(!portion->last);
  for (std::string& setting : OmittedSettings(names_, source, entry)) response.add_omitted(std::move(setting));
  *response.mutable_status() = ToFileStatus(entry, false);
  return response;
}

Result<EntryRestorer::Response> EntryRestorer::Extend(const Request& request, const Entry& source, const Resolved& at,
                                                      Batch* batch, Portion* portion) {
  PICKET_ASSIGN(file, TargetOf(at));
  const record::Inode& inode = file.inode;
  const bool incomplete = inode.mod_revision() == request.version() && !sessions_.IsOpen(file.id) &&
                          OwnsOrIsSuperuser(names_, request.caller(), file) && inode.chunk_count() > 0 &&
                          !Namespace::HasOtherNames(inode) && inode.chunk_size() == source.inode.chunk_size() &&
                          inode.length() == inode.chunk_count() * inode.chunk_size();
  if (incomplete) PICKET_TRY(ReadPortion(source, inode.chunk_count(), portion));
  if (portion->chunks.empty()) {
    return Fail(Error(Code::kConflict, at.path.Quoted() + " was changed while it was being restored")
                    .WithNextStep("begin the restore again"));
  }
  PICKET_TRY(QuotaLimits(names_).CheckSize(file));
  PICKET_ASSIGN(family, names_.quotas().restored().copies().FamilyOf(source.id));
  QuotaLimits::Restoration restoration = RestorationOf(source, *portion);
  restoration.names = restoration.later_bytes = 0;
  restoration.replication = inode.replication();
  restoration.joins =
      std::ranges::count(family.members, file.id) != 0 && inode.replication() <= source.inode.replication();
  PICKET_TRY(QuotaLimits(names_).CheckRestoration(file.id, restoration));

  AddPortion(source, *portion, batch, &file);
  names_.PutInode(batch, &file);
  if (portion->last) NoteEvent(batch, EventOf(EventKind::kClose, file), at.path);
  Response response;
  response.set_incomplete(!portion->last);
  *response.mutable_status() = ToFileStatus(file, false);
  return response;
}

Result<EntryRestorer::Response> EntryRestorer::ResetDirectory(const Request& request, const Entry& source,
                                                              const Resolved& at, Batch* batch) {
  PICKET_ASSIGN(directory, TargetOf(at));
  record::Inode& inode = directory.inode;
  const record::Inode& shown = source.inode;
  Response response;
  if (OwnsOrIsSuperuser(names_, request.caller(), directory)) {
    PICKET_ASSIGN(xattrs, XattrsToRestore(names_, request.caller(), source, directory));
    const record::Inode present = inode;
    response.set_reassigned(CopyShownAttributes(names_, request, source, present.group(), &inode));
    if (request.filling()) NarrowWhileFilling(present, &inode);
    PutXattrs(batch, xattrs, &directory);
    directory.stays_implicit = true;
    inode.set_implicit(shown.implicit() && !request.filling() && !at.path.is_root() &&
                       !names_.guards().HasGuard(at.id));
    inode.set_ownership_changed(shown.ownership_changed());
    inode.set_relied_on(inode.relied_on() || shown.relied_on());
    names_.PutInode(batch, &directory);
    NoteEvent(batch, EventOf(EventKind::kAttributes, directory, kEventMode | kEventOwner | kEventMtime), at.path);
    const std::string acl = FullAcl::Of(inode).ToProto().SerializeAsString();
    NamespaceEvent event = EventOf(EventKind::kAttributes, directory, kEventAcl);
    event.detail = acl;
    if (!HasSameAcl(present, inode)) NoteEvent(batch, event, at.path);
  } else if (inode.owner() != shown.owner() || inode.group() != shown.group() || inode.mode() != shown.mode() ||
             !HasSameAcl(inode, shown)) {
    return Fail(Error(Code::kPermissionDenied,
                      fmt::format("{} had other permissions in the snapshot, and user {} does not own it",
                                  at.path.Quoted(), Quoted(request.caller().user())))
                    .WithDetail(ErrorDetail::kNotOwner)
                    .WithNextStep("ask its owner or a superuser, or choose another target"));
  }
  for (std::string& setting : OmittedSettings(names_, source, directory)) response.add_omitted(std::move(setting));
  *response.mutable_status() = ToFileStatus(directory, false);
  return response;
}

Status EntryRestorer::ReadPortion(const Entry& source, uint64_t first_index, Portion* portion) const {
  PICKET_ASSIGN(rows, chunks_.OfFile(source.id, first_index, Response::CHUNKS_PER_REQUEST + 1, source.as_of));
  portion->last = rows.size() <= Response::CHUNKS_PER_REQUEST;
  if (!portion->last) rows.pop_back();
  const bool open = sessions_.IsOpen(source.id) && !PICKET_MUTANT(restored_chunk_unused);
  for (ChunkRow& row : rows) {
    if (!row.record.sealed()) {
      return Fail(Code::kCorrupt, "chunk " + ToString(row.id) + " is in a snapshot and not sealed");
    }
    PICKET_ASSIGN(references, chunks_.References(row.id));
    if (open && references == 0) {
      PICKET_ASSIGN(place, chunks_.At(source.id, row.record.index()));
      if (const std::optional<ChunkRow>& live = place; live && live->id == row.id) portion->in_use.push_back(row);
    }
    portion->bytes += row.record.length();
    portion->chunks.push_back({std::move(row), references});
  }
  if (portion->in_use.empty()) return {};
  Error error(Code::kWaitingFor, "the file is open for writing, so its chunks are being copied");
  error.retry_after_ms = 10;
  return Fail(std::move(error).WithNextStep("try again, or close the file"));
}

void EntryRestorer::AddPortion(const Entry& source, const Portion& portion, Batch* batch, Entry* file) {
  record::Inode& inode = file->inode;
  SharedChunks::Share(batch, portion.chunks, file->id);
  if (!portion.chunks.empty()) inode.set_chunk_count(portion.chunks.back().row.record.index() + 1);
  inode.set_stored_bytes(inode.stored_bytes() + portion.bytes);
  inode.set_length(portion.last ? source.inode.length() : inode.chunk_count() * inode.chunk_size());
  const auto has_other_factor = [&inode](const CheckedChunk& chunk) {
    return chunk.row.record.replication() != inode.replication();
  };
  if (std::ranges::any_of(portion.chunks, has_other_factor)) goals_.Add(batch, file->id);
  inode.clear_content_tag();
  if (!portion.last) return;
  proto::ContentTag& tag = *inode.mutable_content_tag() = source.inode.content_tag();
  tag.clear_upload_id();
  if (tag.etag().empty()) tag.set_etag(DerivedETag(source.id.value, source.inode.mod_revision(), inode.length()));
}

}  // namespace picket
