// The part of a FileSystem that is about what directories limit, what names bear, and snapshots.
#include "client/core/file_system.h"
#include "client/core/session/master_client.h"

namespace picket {

Task<Result<proto::QuotaResponse>> FileSystem::Quota(proto::QuotaRequest request) {
  if (request.action() == proto::QuotaRequest::LIST) {
    return master_->Read<proto::QuotaResponse>(proto::QUOTA, std::move(request), Deadline());
  }
  return master_->Mutate<proto::QuotaResponse>(proto::QUOTA, std::move(request), Deadline());
}

Task<Result<proto::XattrResponse>> FileSystem::Xattr(proto::XattrRequest request) {
  if (request.action() == proto::XattrRequest::GET) {
    return master_->Read<proto::XattrResponse>(proto::XATTR, std::move(request), Deadline());
  }
  return master_->Mutate<proto::XattrResponse>(proto::XATTR, std::move(request), Deadline());
}

Task<Result<proto::SnapshotResponse>> FileSystem::Snapshot(proto::SnapshotRequest request) {
  if (request.action() == proto::SnapshotRequest::LIST) {
    return master_->Read<proto::SnapshotResponse>(proto::SNAPSHOT, std::move(request), Deadline());
  }
  return master_->Mutate<proto::SnapshotResponse>(proto::SNAPSHOT, std::move(request), Deadline());
}

}  // namespace picket
