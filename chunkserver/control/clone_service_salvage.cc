// CloneService: orders that salvage a chunk, and orders that meet a damaged replica of it here.
#include <utility>
#include <vector>

#include "chunkserver/control/clone_service.h"
#include "chunkserver/control/clone_service_copy.h"
#include "common/base/mutation.h"

namespace picket::cs {

Status CloneService::PrepareSalvage(Copy* copy) {
  if (!copy->order.has_salvage()) return {};
  PICKET_ASSIGN(salvager, Salvager::For(reader_, copy->order.salvage()));
  if (salvager->LengthOf(copy->original()) != copy->order.length()) {
    return Fail(Code::kInvalidArgument,
                "chunk " + ToString(copy->chunk()) + ": it is not the chunk to salvage, nor one of its fragments");
  }
  copy->salvager = std::move(salvager);
  return {};
}

Task<Result<bool>> CloneService::SaveDamaged(CopyPtr copy) {
  const ReplicaPtr replica = store_.Find(copy->chunk());
  // The source of another chunk's content has just been written. A copy that the fence refuses replaces nothing.
  if (!replica || copy->order.of_chunk() != 0 || PICKET_MUTANT(clone_keeps_damaged)) co_return false;
  const Marks marks = replica->marks();
  // Only sealed chunks are copied, so an open replica of the same version has lost its seal.
  const bool damaged = marks.state == ReplicaState::kCorrupt || marks.state == ReplicaState::kOpen;
  if (!damaged || marks.version != copy->version()) co_return false;
  if (!FenceClone(marks, TokensOf(*copy, marks))) co_return false;
  PICKET_CO_TRY(gate_.Judge(copy->order.header()));
  if (!copy->salvager) {
    PICKET_CO_TRY(co_await ReadThrough(copy, marks.instance, nullptr));
    co_return false;
  }
  Status patched;
  PICKET_CO_TRY(co_await ReadThrough(copy, marks.instance, &patched));
  if (patched) patched = co_await FinishPatch(copy, marks.instance);
  if (patched) co_return true;
  copy->salvager->LeaveOutLocal(copy->chunk());
  Status without = co_await ReadThrough(copy, marks.instance, nullptr);
  if (without) co_return false;
  if (without.error().code != Code::kCorrupt) co_return Fail(std::move(without).error());
  co_return Fail(Error(Code::kIoError, "chunk " + ToString(copy->chunk()) +
                                           ": the damaged replica here is still needed, and cannot be rewritten: " +
                                           patched.error().message)
                     .WithNextStep("salvage it on another server; add one if there is none"));
}

Task<Status> CloneService::ReadThrough(CopyPtr copy, InstanceId instance, Status* patched) {
  std::vector<uint32_t> crcs;
  while (copy->length < copy->order.length()) {
    PICKET_CO_TRY(co_await Ask(copy, copy->length));
    PICKET_CO_ASSIGN(frame, co_await Receive(copy));
    crcs.insert(crcs.end(), frame.crcs.begin(), frame.crcs.end());
    if (patched != nullptr && *patched) *patched = co_await PatchFrame(copy, instance, std::move(frame.bytes));
    copy->length += copy->FrameSize(copy->length);
    copy->OnProgress(0);
  }
  copy->length = 0;
  co_return CheckDigest(*copy, crcs);
}

Task<Result<LockedReplica>> CloneService::LockDamaged(CopyPtr copy, InstanceId instance) {
  LockedReplica locked = co_await store_.LockedInTurn(copy->chunk(), {kRepairAccount, {copy}});
  const Marks marks = locked.marks;
  PICKET_CO_TRY(Wanted(*copy));
  PICKET_CO_TRY(gate_.Judge(copy->order.header()));
  PICKET_CO_TRY(FenceClone(marks, TokensOf(*copy, marks)));
  const bool same = marks.state == ReplicaState::kCorrupt && marks.instance == instance &&
                    marks.version == copy->version() && marks.digest == copy->order.digest() &&
                    locked.replica->file->slot().length == copy->order.length();
  if (!same) co_return Fail(Code::kConflict, "it was not sealed with this content");
  co_return std::move(locked);
}

Task<Status> CloneService::PatchFrame(CopyPtr copy, InstanceId instance, Buffer bytes) {
  PICKET_CO_ASSIGN(locked, co_await LockDamaged(copy, instance));
  co_return co_await locked.replica->file->Patch(copy->length, std::move(bytes));
}

Task<Status> CloneService::FinishPatch(CopyPtr copy, InstanceId instance) {
  PICKET_CO_ASSIGN(locked, co_await LockDamaged(copy, instance));
  PICKET_CO_TRY(co_await store_.ClearCorrupt(locked.replica));
  env_.Reached("salvaged_in_place");
  copy->response.set_incarnation(gate_.self().incarnation.value);
  Sealed(copy.get(), locked.replica.get());
  co_return Status();
}

}  // namespace picket::cs
