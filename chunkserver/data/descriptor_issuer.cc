#include "chunkserver/data/descriptor_issuer.h"

#include <algorithm>
#include <vector>

#include "common/base/mutation.h"

namespace picket::cs {

bool DescriptorIssuer::Admits(const RpcRequest& request) const {
  if (!request.local_socket || local_reads_ == "none") return false;
  return request.identity == nullptr || request.identity->role == Role::kHost || local_reads_ == "all" ||
         PICKET_MUTANT(descriptor_role);
}

Task<std::shared_ptr<File>> DescriptorIssuer::Issue(const RpcRequest* request, ReplicaPtr replica,
                                                    proto::ReadResponse* response) {
  const std::shared_ptr<ReplicaFile> file = replica->file;
  // A segment of the put log holds other users' files too.
  if (!Admits(*request) || (file->packed() && !PICKET_MUTANT(descriptor_of_segment))) co_return nullptr;
  const auto& read = request->As<proto::ReadRequest>();
  // A stream that comes from the disk is faster without, because a second reader of the file disturbs the read-ahead.
  if (read.length() >= kMaxFramePayload && !file->IsCached(read.offset(), kMaxFramePayload)) co_return nullptr;
  const std::string path = file->packed() ? file->packed()->segment->path
                                          : replica->disk->replicas + "/" + ReplicaFile::DataName(replica->chunk);
  auto opened = co_await env_.fs().Open(path, OpenMode::kReadOnly);
  Nanos valid_for = kValidFor;
  if (request->identity != nullptr && !PICKET_MUTANT(descriptor_within_token)) {
    valid_for = std::min(valid_for, verifier_.TimeLeft(read.token(), env_.Now()));
  }
  if (!opened || valid_for < 1ms || !file->loaded()) co_return nullptr;
  proto::DescriptorGrant& grant = *response->mutable_descriptor_grant();
  const std::vector<uint32_t> crcs = file->BlockCrcs();
  grant.mutable_block_crcs()->Add(crcs.begin(), crcs.end());
  grant.set_valid_ms(static_cast<uint32_t>(valid_for / 1ms));
  grant.set_change_stamp((*opened)->ChangeStamp());
  ++issued_;
  co_return std::move(*opened);
}

void DescriptorIssuer::Measure(MetricsPage* page) const {
  page->Counter("picket_descriptors_issued_total", "Descriptors of replicas issued to readers on this machine.",
                static_cast<double>(issued_));
}

}  // namespace picket::cs
