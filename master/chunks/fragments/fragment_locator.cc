#include "master/chunks/fragments/fragment_locator.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "master/chunks/fragments/build_request.h"

namespace picket {

void FragmentLocator::Register(RpcServer* server) {
  server->Handle<proto::LOCATE_FRAGMENTS>([this](auto request, Mono) { return Serve(std::move(request)); });
}

Task<Result<proto::LocateFragmentsResponse>> FragmentLocator::Serve(proto::LocateFragmentsRequest request) {
  const ChunkId chunk(request.chunk());
  const Version version(request.version());
  auto response = request.for_salvage() ? LocateCopies(chunk, version) : Locate(chunk, version);
  // The server caches the coding, so it must be one that no crash takes back.
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return response;
}

Result<proto::LocateFragmentsResponse> FragmentLocator::LocateCopies(ChunkId chunk, Version version) const {
  PICKET_ASSIGN(record, chunks_.Get(chunk));
  // A client may read a fragment only as a part of its chunk (I374).
  const bool sealed = record && record->sealed() && record->inode() != 0 && !IsFragment(*record);
  if (!sealed || (record->current() != version.value && !PICKET_MUTANT(salvage_reader_version))) {
    return Fail(Code::kNotFound,
                fmt::format("chunk {} is not sealed at version {}", ToString(chunk), version.ToString()));
  }
  proto::LocateFragmentsResponse response;
  *response.mutable_copies() = view_.CopiesOf(chunk, *record);
  return response;
}

Result<proto::LocateFragmentsResponse> FragmentLocator::Locate(ChunkId chunk, Version version) const {
  PICKET_ASSIGN(record, chunks_.Get(chunk));
  if (!record || !record->has_coding() || record->current() != version.value) {
    return Fail(Code::kNotFound,
                fmt::format("chunk {} is not erasure coded at version {}", ToString(chunk), version.ToString()));
  }
  const ChunkRow row{chunk, std::move(*record)};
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
