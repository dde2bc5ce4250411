#include "chunkserver/coding/salvage/salvage_reader.h"

#include <algorithm>
#include <utility>

#include "chunkserver/coding/fragment_locator.h"

namespace picket::cs {

Task<Result<proto::ChunkCopies>> SalvageReader::AskMaster(uint64_t chunk, uint64_t version) {
  proto::LocateFragmentsRequest request;
  request.set_chunk(chunk);
  request.set_version(version);
  request.set_for_salvage(true);
  PICKET_CO_ASSIGN(reply, co_await AskForLocations(&master_, self_.server, &secret_, std::move(request)));
  proto::LocateFragmentsResponse response;
  if (!response.ParseFromString(reply.body) || response.copies().chunk() != chunk) {
    co_return Fail(Code::kInternal, "chunk " + ToHex(chunk) + ": the master names no copies to salvage from");
  }
  co_return response.copies();
}

Result<std::shared_ptr<Salvager>> SalvageReader::SalvagerOf(const proto::ChunkCopies& copies) {
  std::string serialized = copies.SerializeAsString();
  const Kept* kept = kept_.Find(copies.chunk());
  if (kept != nullptr && kept->copies == serialized && env_.Now() < kept->since + kKeptFor) return kept->salvager;
  PICKET_ASSIGN(salvager, Salvager::For(reader_, copies));
  kept_.Put(copies.chunk(), {.copies = std::move(serialized), .since = env_.Now(), .salvager = salvager});
  return salvager;
}

Task<Result<RpcReply>> SalvageReader::Read(const proto::ReadRequest* request, Deadline deadline) {
  const auto turn = co_await turn_.Lock();
  if (deadline.Abandoned(env_.Now())) co_return Fail(Code::kDeadlineExceeded, "the reader has gone");
  PICKET_CO_ASSIGN(copies, co_await AskMaster(request->chunk(), request->version()));
  PICKET_CO_ASSIGN(salvager, SalvagerOf(copies));

  proto::ReadResponse response;
  response.set_readable_length(copies.length());
  response.set_sealed(true);
  const uint64_t begin = request->offset() / kBlockSize * kBlockSize;
  response.set_offset(begin);
  if (request->offset() >= copies.length() || request->length() == 0) {
    co_return RpcReply(response.SerializeAsString(), Payload());
  }
  constexpr uint64_t kPiece = FragmentLayout::kPieceSize;
  const uint64_t end = std::min(
      {BlocksIn(request->offset() + request->length()) * kBlockSize, (begin / kPiece + 1) * kPiece, copies.length()});
  InputOptions options;
  options.progress = std::move(deadline.progress);
  options.for_client = true;
  Salvager::Range range = co_await salvager->Read(begin, end - begin, std::move(options));
  env_.Reached(range.lost.empty() ? "read_salvaged" : "read_found_lost_block");
  response.mutable_block_crcs()->Add(range.blocks.crcs.begin(), range.blocks.crcs.end());
  response.mutable_lost_blocks()->Add(range.lost.begin(), range.lost.end());
  response.set_loss_is_final(!range.lost.empty() && salvager->heard_all() && !copies.incomplete());
  co_return RpcReply(response.SerializeAsString(), Payload(std::move(range.blocks.bytes)));
}

}  // namespace picket::cs
