#include "master/operations/admin/mend_service.h"

#include <fmt/format.h>

#include <utility>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "master/metadata/namespace/access/access.h"

namespace picket {
namespace {

Status CheckSameContent(const ChunkRow& lost, const record::Chunk& source) {
  const record::Chunk& record = lost.record;
  if ((source.length() == record.length() && source.digest() == record.digest()) || PICKET_MUTANT(mend_digest)) {
    return {};
  }
  return Fail(Error(Code::kConflict,
                    fmt::format("chunk {} has {} bytes with digest {:08x}, but the copy has {} with digest {:08x}",
                                ToString(lost.id), record.length(), record.digest(), source.length(), source.digest()))
                  .WithNextStep("use a copy of exactly this version of the file"));
}

}  // namespace

void MendService::Register(RpcServer* server) {
  server->Handle<proto::MEND_CHUNK>([this](auto request, Mono) { return Serve(std::move(request)); });
}

Result<ChunkRow> MendService::SealedChunk(ChunkId id) const {
  PICKET_ASSIGN(record, chunks_.Get(id));
  if (!record || record->inode() == 0 || IsFragment(*record)) {
    return Fail(Code::kNotFound, "no file has chunk " + ToString(id));
  }
  if (!record->sealed()) {
    return Fail(Error(Code::kConflict, "chunk " + ToString(id) + " is open, so its content is not recorded")
                    .WithNextStep("see 'picket explain " + ToString(id) + "'"));
  }
  return ChunkRow{id, std::move(*record)};
}

Result<proto::MendChunkResponse> MendService::BeginRecovery(ChunkId id) {
  PICKET_ASSIGN(record, chunks_.Get(id));
  if (!record || record->inode() == 0) return Fail(Code::kNotFound, "no file has chunk " + ToString(id));
  proto::MendChunkResponse response;
  const InodeId file(record->inode());
  response.set_needed(view_.HasOnlyDamagedMembers({id, *record}) || recoverer_.LacksReplicas(file, id));
  if (!response.needed()) return response;
  PICKET_LOG(env_, kWarning, "chunk {} is recovered from what is left of it, by an operator's decision", ToString(id));
  recoverer_.AcceptLoss(file, id, /*take_damaged=*/true);
  return response;
}

Task<Result<proto::MendChunkResponse>> MendService::Serve(proto::MendChunkRequest request) {
  PICKET_CO_TRY(CheckAccess(names_, request));
  if (request.recover() || request.source() != 0) {
    // Either begins in this turn. Copies may finish later, like a repair: they have the recorded content.
    PICKET_CO_ASSIGN(mutation, changes_.AdmitRepeatable(request, proto::MEND_CHUNK));
    if (request.recover()) co_return mutation.Apply([&](Batch*) { return BeginRecovery(ChunkId(request.chunk())); });
  }
  PICKET_CO_ASSIGN(lost, SealedChunk(ChunkId(request.chunk())));
  proto::MendChunkResponse response;
  response.set_needed(view_.RedundancyOf(lost.id, lost.record).missing());
  if (!response.needed() || request.source() == 0) co_return response;
  PICKET_CO_ASSIGN(source, SealedChunk(ChunkId(request.source())));
  PICKET_CO_TRY(CheckSameContent(lost, source.record));
  if (!under_way_.insert(lost.id).second) {
    Error busy(Code::kWaitingFor, "chunk " + ToString(lost.id) + " is being mended");
    busy.retry_after_ms = 500;
    co_return Fail(std::move(busy).WithDetail(ErrorDetail::kInProgress));
  }
  Status mended = co_await copier_.Recreate(lost, source);
  under_way_.erase(lost.id);
  if (!mended) {
    mended.error().message = fmt::format("chunk {} is not mended: {}", ToString(lost.id), mended.error().message);
    co_return Fail(std::move(mended).error());
  }
  PICKET_LOG(env_, kInfo, "chunk {} is mended from chunk {}", ToString(lost.id), ToString(source.id));
  co_return response;
}

}  // namespace picket
