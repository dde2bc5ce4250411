// COPY_FILE with parts: completes a multipart upload without copying its bytes (docs/protocol/namespace.md).
#include <utility>

#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/request_rules.h"
#include "master/metadata/store/keys.h"
#include "master/writing/files/session_access.h"
#include "master/writing/service/part_assembly.h"
#include "master/writing/service/whole_files.h"

namespace picket {

Result<StoredUpload> WholeFiles::UploadOf(const proto::CreateRequest& create) const {
  if (!RulesOfRequest(create).completes_uploads) {
    return Fail(Code::kInvalidArgument, "only the S3 interface completes uploads");
  }
  PICKET_ASSIGN(at, CheckAccess(names_, create));
  return files_.uploads().Find(at.path, create.content_tag().upload_id(), SessionUserOf(names_, create.caller()));
}

Task<Result<proto::CommitFileResponse>> WholeFiles::CompleteUpload(proto::CopyFileRequest request) {
  *request.mutable_create()->mutable_caller() = request.caller();
  const auto synced = [this](const ChunkRow& chunk) { return IsSynced(chunk.id); };
  PartAssembly parts(names_, chunks_, watch_.Begin(synced), names_.NewId());
  auto upload = UploadOf(request.create());
  Status read = upload ? Status() : Fail(upload.error());
  if (upload) read = co_await parts.Read(&shared_.env(), &request, std::move(*upload));
  // A failure is reported from within the change, because a retry must get its remembered response instead.
  const std::function<Result<proto::CommitFileResponse>(const proto::CopyFileRequest&, Batch*)> publish =
      [this, &parts, &read](const proto::CopyFileRequest& r, Batch* batch) -> Result<proto::CommitFileResponse> {
    PICKET_ASSIGN(current, UploadOf(r.create()));
    PICKET_TRY(read);
    PICKET_TRY(parts.CheckCurrent(current));
    return PublishParts(r.create(), current, &parts, batch);
  };
  co_return co_await changes_.Run(std::move(request), proto::COPY_FILE, publish);
}

Result<proto::CommitFileResponse> WholeFiles::PublishParts(proto::CreateRequest create, const StoredUpload& upload,
                                                           PartAssembly* parts, Batch* batch) {
  PICKET_ASSIGN(at, CheckAccess(names_, create));
  // The parts make room for the file, unless a snapshot may keep them.
  PICKET_ASSIGN(retained, names_.snapshots().Shows(keys::Inode(upload.directory.id), 0, kNoEnd));
  create.set_expected_bytes(parts->content().length());
  PICKET_ASSIGN(plan, Judge(create, &at, /*charged_already=*/!retained));
  if (!parts->IsShareable(sessions_) || plan.layout.replication != parts->content().replication()) {
    return proto::CommitFileResponse();
  }

  // Nothing can fail from here on.
  PICKET_CHECK(batch->empty());
  for (auto& [key, value] : parts->TakeRows().TakeRows()) {  // assigning the batch would lose its author
    if (value) {
      batch->Put(std::move(key), std::move(*value));
    } else {
      batch->Remove(std::move(key));
    }
  }
  return LinkShared(batch, plan, &at, parts->file(), parts->content());
}

}  // namespace picket
