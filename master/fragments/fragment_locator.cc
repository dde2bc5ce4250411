#include "master/fragments/fragment_locator.h"

#include <fmt/format.h>

#include <algorithm>

#include "master/fragments/build_request.h"

namespace picket {

void FragmentLocator::Register(RpcServer* server) {
  server->Handle<proto::LOCATE_FRAGMENTS>([this](auto request, Mono) { return Serve(std::move(request)); });
}

Task<Result<proto::LocateFragmentsResponse>> FragmentLocator::Serve(proto::LocateFragmentsRequest request) {
  auto response = Locate(ChunkId(request.chunk()), Version(request.version()));
  // The server caches the coding, so it must be one that no crash takes back.
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return response;
}

Result<proto::LocateFragmentsResponse> FragmentLocator::Locate(ChunkId chunk, Version version) const {
  auto record = chunks_.Get(chunk);
  if (!record) return Fail(record.error());
  if (!*record || !(*record)->has_coding() || (*record)->current() != version.value) {
    return Fail(Code::kNotFound,
                fmt::format("chunk {} is not erasure coded at version {}", ToString(chunk), version.ToString()));
  }
  const ChunkRow row{chunk, std::move(**record)};
  proto::ChunkLocation location = view_.Describe(row, /*all_replicas=*/true);
  if (location_hook_) PICKET_TRY(location_hook_(row, &location));

  proto::LocateFragmentsResponse response;
  *response.mutable_of() = CodedChunkOf(chunk, row.record);
  for (const proto::ReplicaLocation& replica : location.replicas()) {
    if (replica.fragment() == 0 || !replica.readable()) continue;
    proto::FragmentSource* source = response.add_fragments();
    source->set_index(replica.fragment_index());
    *source->mutable_server() = replica.hop();
  }
  for (const proto::Coding::Fragment& fragment : row.record.coding().fragments()) {
    if (std::ranges::count(response.fragments(), fragment.index(), &proto::FragmentSource::index) > 0) continue;
    auto* absent = response.add_absent();
    absent->set_index(fragment.index());
    for (const proto::ReplicaLocation& replica : location.replicas()) {
      if (replica.fragment() == fragment.id()) *absent->add_last_on() = replica.hop();
    }
  }
  return response;
}

}  // namespace picket
