// MKDIR and DELETE for the S3 interface, to which a directory is either an empty object or only a prefix.
#include <fmt/format.h>

#include <utility>

#include "master/metadata/namespace/buckets.h"
#include "master/metadata/namespace/events.h"
#include "master/metadata/namespace/request_rules.h"
#include "master/writing/files/pruning.h"
#include "master/writing/service/file_service.h"
#include "master/writing/service/object_attributes.h"

namespace picket {

Result<Entry> FileService::PutDirectoryObject(const proto::MkdirRequest& request, Resolved* at, Batch* batch) {
  const Entry* const present = at->target_or_null();
  if (present != nullptr && present->is_file()) {
    return Fail(Code::kNotDirectory, fmt::format("{} is a file", at->path.Quoted()));
  }
  const bool is_object = present != nullptr && !present->inode.implicit();
  PICKET_TRY(CheckConditions(request.conditions(), at->path, is_object ? present : nullptr, false));
  const RequestRules rules = RulesOfRequest(request);
  const bool public_read = rules.acl == proto::CANNED_PUBLIC_READ;
  if (present != nullptr) {
    at->target->inode.set_public_read(public_read);
    PICKET_TRY(RewriteDirectoryObject(at, /*implicit=*/false, request.object_attributes(), batch));
    return std::move(*at->target);
  }
  PICKET_ASSIGN(xattrs, WithObjectAttributes({}, request.object_attributes(), at->path));
  auto as = Namespace::Ownership::Of(request, request.mode());
  PICKET_TRY(NoteBucketOwner(names_, rules.bucket_depth, *at, &as));
  auto made = names_.MakeDirectory(batch, at, request.parents(), as);
  if (!made) return made;
  made->inode.clear_implicit();
  made->inode.set_public_read(public_read);
  PutXattrs(batch, xattrs, &*made);
  names_.PutInode(batch, &*made);
  return made;
}

Status FileService::RewriteDirectoryObject(Resolved* at, bool implicit, const ObjectAttributeList& attributes,
                                           Batch* batch) {
  Entry& directory = *at->target;
  PICKET_ASSIGN(present, XattrsOf(store_, directory));
  PICKET_ASSIGN(xattrs, WithObjectAttributes(std::move(present), attributes, at->path));
  PutXattrs(batch, xattrs, &directory);
  directory.stays_implicit = true;
  directory.inode.set_implicit(implicit);
  if (implicit) directory.inode.clear_public_read();
  names_.Touch(batch, &directory);
  NoteEvent(batch, EventOf(EventKind::kAttributes, directory, kEventMtime), at->path);
  return {};
}

Result<proto::DeleteResponse> FileService::DeleteObject(const proto::DeleteRequest& request, Resolved* at,
                                                        Batch* batch) {
  if (request.recursive() || request.keep()) {
    return Fail(Code::kInvalidArgument, "the deletion of an object cannot be recursive, or keep the file");
  }
  const Entry& entry = *at->target;
  if (entry.inode.has_special()) return Fail(Code::kNotFound, fmt::format("{} is not an object", at->path.Quoted()));
  Pruning pruning(names_, sessions_, purge_);
  PICKET_ASSIGN(stays, entry.is_directory() ? pruning.MustStay(entry) : Result<bool>(false));
  if (stays) {
    if (!entry.inode.implicit()) PICKET_TRY(RewriteDirectoryObject(at, /*implicit=*/true, {}, batch));
    return proto::DeleteResponse();
  }
  PICKET_TRY(pruning.Plan(*at->directory, at->path.Parent(), entry, RulesOfRequest(request).bucket_depth));
  auto response = DeleteEntry(request, at, batch);
  if (response) pruning.Apply(batch);
  return response;
}

}  // namespace picket
