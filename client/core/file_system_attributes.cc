// The part of a FileSystem that is about what directories limit, what names bear, and snapshots.
#include "client/core/file_system.h"

namespace picket {

Task<Result<proto::FileStatus>> FileSystem::SetTimes(std::string path, std::optional<int64_t> mtime_ns,
                                                     std::optional<int64_t> atime_ns, proto::Conditions conditions) {
  proto::SetAttributesRequest request;
  request.set_path(std::move(path));
  if (mtime_ns) request.set_mtime_ns(*mtime_ns);
  if (atime_ns) request.set_atime_ns(*atime_ns);
  return SetAttributes(std::move(request), std::move(conditions));
}

Task<Result<proto::FileStatus>> FileSystem::SetReplication(std::string path, uint32_t replication,
                                                           proto::Conditions conditions) {
  proto::SetAttributesRequest request;
  request.set_path(std::move(path));
  request.set_replication(replication);
  return SetAttributes(std::move(request), std::move(conditions));
}

Task<Result<proto::QuotaResponse>> FileSystem::ListQuotas(std::string path) {
  proto::QuotaRequest request;
  request.set_path(std::move(path));
  return Quota(std::move(request));
}

Task<Result<proto::QuotaResponse>> FileSystem::SetQuota(std::string path, LimitChange names, LimitChange bytes) {
  proto::QuotaRequest request;
  request.set_action(proto::QuotaRequest::SET);
  request.set_path(std::move(path));
  if (names.max) request.set_max_names(*names.max);
  if (bytes.max) request.set_max_bytes(*bytes.max);
  request.set_clear_names(names.clear);
  request.set_clear_bytes(bytes.clear);
  return Quota(std::move(request));
}

Task<Result<proto::QuotaResponse>> FileSystem::Quota(proto::QuotaRequest request) {
  return ChangeIf<proto::QuotaResponse>(request.action() != proto::QuotaRequest::LIST, proto::QUOTA, request);
}

Task<Result<proto::XattrResponse>> FileSystem::Xattr(proto::XattrRequest request) {
  return ChangeIf<proto::XattrResponse>(request.action() != proto::XattrRequest::GET, proto::XATTR, request);
}

Task<Result<proto::SnapshotResponse>> FileSystem::Snapshot(proto::SnapshotRequest request) {
  using Request = proto::SnapshotRequest;
  const Request::Action action = request.action();
  const bool reads = action == Request::LIST || action == Request::DIFF || action == Request::LIST_OWN ||
                     action == Request::LIST_DIRECTORIES || action == Request::LIST_SCHEDULES;
  return ChangeIf<proto::SnapshotResponse>(!reads, proto::SNAPSHOT, request);
}

}  // namespace picket
