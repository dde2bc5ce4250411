#include "master/writing/files/upload_table.h"

#include <fmt/format.h>

#include <utility>

#include "common/base/mutation.h"
#include "common/base/object_names.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/buckets.h"
#include "master/metadata/namespace/events.h"
#include "master/metadata/store/keys.h"
#include "master/writing/files/pruning.h"
#include "master/writing/files/session_access.h"

namespace picket {
namespace {

std::string UploadCountKey(std::string_view user) { return std::string(keys::kUploadCounts).append(user); }

}  // namespace

std::string UploadTable::KeyOf(const Path& target, std::string_view id) {
  return std::string(keys::kUploads).append(target.Absolute()).append(1, '\0').append(id);
}

bool UploadTable::HasMoved(const StoredUpload& upload) {
  const std::string present = KeyOf(upload.path, "");
  return present.substr(0, present.rfind('/')) != upload.key.substr(0, upload.key.rfind('/'));
}

Result<uint64_t> UploadTable::CountOf(std::string_view user) const {
  PICKET_ASSIGN(row, store_.View(UploadCountKey(user)));
  return row ? keys::DecodeU64(*row) : 0;
}

Result<std::optional<StoredUpload>> UploadTable::Read(std::string key) const {
  PICKET_ASSIGN(row, store_.GetAs<record::Upload>(key));
  if (!row) return std::nullopt;
  PICKET_ASSIGN(count, CountOf(row->owner()));
  StoredUpload upload{.key = std::move(key), .row = std::move(*row), .of_owner = count};
  PICKET_ASSIGN(path, names_.PathOf(InodeId(upload.row.directory())));
  if (!path || path->name() != UploadDirectoryName(IdIn(upload.key))) return upload;
  PICKET_ASSIGN(directory, names_.Get(InodeId(upload.row.directory())));
  upload.directory = std::move(directory);
  upload.path = std::move(*path);
  return upload;
}

Result<StoredUpload> UploadTable::Find(const Path& target, std::string_view id,
                                       const std::optional<record::SessionUser>& user) const {
  PICKET_ASSIGN(upload, Read(KeyOf(target, id)));
  if (!upload || upload->path.Parent() != target.Parent()) return Fail(NoSuchUpload(target));
  if (user && !user->superuser() && user->name() != upload->row.owner() && !PICKET_MUTANT(s3_upload_owner)) {
    return Fail(Error(Code::kPermissionDenied,
                      fmt::format("{}: user {} may not use another's upload", target.Quoted(), Quoted(user->name())))
                    .WithNextStep("ask its owner or a superuser"));
  }
  return std::move(*upload);
}

Result<StoredUpload> UploadTable::FindToManage(const Path& target, std::string_view id,
                                               const proto::Caller& caller) const {
  auto own = Find(target, id, SessionUserOf(names_, caller));
  if (own || own.error().code != Code::kPermissionDenied) return own;
  auto upload = Find(target, id, std::nullopt);
  if (!upload) return upload;
  const Path path = target.Prefix(upload->row.bucket_depth());
  PICKET_ASSIGN(bucket, names_.Resolve(path));
  if (bucket.inode.owner() != caller.user() || !IsVisible(names_, caller, upload->path, path)) return own;
  return upload;
}

Status UploadTable::CheckRemovable(const StoredUpload& upload) const {
  const bool plain = upload.directory.inode.subdirectories() == 0 && !names_.snapshots().HasAny(upload.directory.id);
  if (plain || PICKET_MUTANT(s3_upload_plain)) return {};
  return Fail(Error(Code::kConflict, fmt::format("{} has a subdirectory or a snapshot", upload.path.Quoted()))
                  .WithNextStep("remove that first (picket rm -r, picket snapshot rm)"));
}

Result<StoredUpload> UploadTable::FindToRemove(const Path& target, std::string_view id,
                                               const std::optional<record::SessionUser>& user) const {
  auto upload = Find(target, id, user);
  if (upload) PICKET_TRY(CheckRemovable(*upload));
  return upload;
}

void UploadTable::AddRow(Batch* batch, const StoredUpload& upload) {
  batch->Put(upload.key, upload.row);
  batch->Put(UploadCountKey(upload.row.owner()), keys::EncodeU64(upload.of_owner + 1));
}

void UploadTable::RemoveRow(Batch* batch, const StoredUpload& upload) {
  batch->Remove(upload.key);
  if (upload.of_owner > 1) {
    batch->Put(UploadCountKey(upload.row.owner()), keys::EncodeU64(upload.of_owner - 1));
  } else {
    batch->Remove(UploadCountKey(upload.row.owner()));
  }
}

void UploadTable::Remove(Batch* batch, const StoredUpload& upload, Entry* parent) const {
  RemoveRow(batch, upload);
  parent->stays_implicit = true;
  names_.Touch(batch, parent, -1);
  NoteEvent(batch, EventOf(EventKind::kDelete, upload.directory), upload.path);
  purge_.AddUnreadable(batch, upload.directory);
}

Status UploadTable::Abort(Batch* batch, const StoredUpload& upload, const SessionTable& sessions) const {
  PICKET_TRY(CheckRemovable(upload));
  PICKET_ASSIGN(parent, names_.ParentOf(upload.directory));
  Pruning pruning(names_, sessions, purge_);
  PICKET_TRY(pruning.Plan(parent, upload.path.Parent(), upload.directory, upload.row.bucket_depth()));
  Remove(batch, upload, &parent);
  pruning.Apply(batch);
  return {};
}

}  // namespace picket
