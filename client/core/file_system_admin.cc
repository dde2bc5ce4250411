// The part of a FileSystem that is about sessions, replicas and the cluster rather than names and bytes.
#include "client/core/file_system.h"
#include "proto/gateways.pb.h"

namespace picket {

// ---- leases ----------------------------------------------------------------------------------------

Task<Result<proto::ListLeasesResponse>> FileSystem::LeasePage(std::string under, uint64_t after_inode, uint32_t limit) {
  proto::ListLeasesRequest request;
  request.set_under(std::move(under));
  request.set_start_after(after_inode);
  request.set_limit(limit);
  return Ask<proto::ListLeasesResponse>(proto::LIST_LEASES, request);
}

Task<Result<std::vector<proto::LeaseInfo>>> FileSystem::ListLeases(std::string under) {
  std::vector<proto::LeaseInfo> leases;
  while (true) {
    const uint64_t after = leases.empty() ? 0 : leases.back().inode();
    auto page = co_await LeasePage(under, after);
    if (!page) co_return Fail(std::move(page).error());
    for (auto& lease : *page->mutable_leases()) leases.push_back(std::move(lease));
    if (!page->more() || page->leases().empty()) co_return leases;
  }
}

Task<Result<proto::ShowLeaseResponse>> FileSystem::ShowLease(std::string path) {
  proto::ShowLeaseRequest request;
  request.set_path(std::move(path));
  return Ask<proto::ShowLeaseResponse>(proto::SHOW_LEASE, request);
}

Task<Result<proto::RecoverLeaseResponse>> FileSystem::RecoverLease(std::string path, bool wait) {
  proto::RecoverLeaseRequest request;
  request.set_path(std::move(path));
  request.set_wait(wait);
  return Change<proto::RecoverLeaseResponse>(proto::RECOVER_LEASE, std::move(request));
}

// ---- what the cluster says of itself ---------------------------------------------------------------

Task<Result<proto::GetFileResponse>> FileSystem::ChunkPage(std::string path, uint64_t first_index, uint32_t limit,
                                                           const proto::FileStatus* same_file) {
  proto::GetFileRequest request;
  if (same_file != nullptr) {
    request.set_inode(same_file->inode());
    request.set_as_of(same_file->as_of());
  } else {
    request.set_path(std::move(path));
  }
  request.set_first_index(first_index);
  request.set_limit(limit);
  request.set_all_replicas(true);
  return Ask<proto::GetFileResponse>(proto::GET_FILE, request);
}

Task<Result<std::vector<proto::ChunkLocation>>> FileSystem::Chunks(std::string path) {
  std::vector<proto::ChunkLocation> chunks;
  auto page = co_await ChunkPage(std::move(path), 0, 0);
  while (true) {
    if (!page) co_return Fail(std::move(page).error());
    for (auto& chunk : *page->mutable_chunks()) chunks.push_back(std::move(chunk));
    if (!page->more() || page->chunks().empty()) co_return chunks;
    // The later pages are of the same file, whatever its name means by then.
    page = co_await ChunkPage("", chunks.back().index() + 1, 0, &page->status());
  }
}

Task<Result<proto::DescribeChunkResponse>> FileSystem::DescribeChunk(ChunkId chunk) {
  proto::DescribeChunkRequest request;
  request.set_chunk(chunk.value);
  return Ask<proto::DescribeChunkResponse>(proto::DESCRIBE_CHUNK, request);
}

Task<Result<proto::ClusterReportResponse>> FileSystem::Report() {
  return Ask<proto::ClusterReportResponse>(proto::CLUSTER_REPORT, proto::ClusterReportRequest());
}

Task<Result<proto::ClusterReportResponse>> FileSystem::ReportServers() {
  proto::ClusterReportRequest request;
  request.set_without_chunks(true);
  return Ask<proto::ClusterReportResponse>(proto::CLUSTER_REPORT, request);
}

Task<Result<proto::GatewaysResponse>> FileSystem::Gateways(bool defaults_only) {
  proto::GatewaysRequest request;
  request.set_defaults_only(defaults_only);
  return Ask<proto::GatewaysResponse>(proto::GATEWAYS, request);
}

}  // namespace picket
