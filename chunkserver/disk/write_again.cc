#include "chunkserver/disk/write_again.h"

#include <algorithm>

#include "chunkserver/disk/holes.h"
#include "chunkserver/disk/step_budget.h"
#include "common/base/block.h"
#include "common/env/step_pacer.h"

namespace picket::cs {
namespace {

Task<Status> RewriteRange(Env* env, File* file, uint64_t from, uint64_t to, bool holes) {
  constexpr uint64_t kStep = 1 << 20;
  if (from >= to) co_return Status();
  const Buffer bytes = Buffer::Allocate(std::min(to - from, kStep));
  StepPacer pacer(*env, kBytesPerStep);
  for (uint64_t at = from; at < to; at += kStep) {
    auto n = co_await file->ReadAt(at, bytes.Slice(0, std::min(to - at, kStep)));
    if (!n) co_return Fail(n.error());
    if (*n == 0) break;
    if (holes) {
      PICKET_CO_TRY(co_await WriteWithHoles(file, at, bytes.Slice(0, *n)));
    } else {
      PICKET_CO_TRY(co_await file->WriteAt(at, bytes.Slice(0, *n)));
    }
    if (pacer.Spend(*n)) co_await pacer.Yield();
  }
  co_return Status();
}

}  // namespace

Task<Status> WriteAgain(Env* env, File* file, uint64_t from, uint64_t to) {
  return RewriteRange(env, file, from, to, /*holes=*/false);
}

Task<Status> WriteDataAgain(Env* env, File* data, uint64_t from, uint64_t to) {
  // Steps that begin at a block boundary split no hole.
  const uint64_t boundary = std::min(BlocksIn(from) * kBlockSize, to);
  PICKET_CO_TRY(co_await WriteAgain(env, data, from, boundary));
  co_return co_await RewriteRange(env, data, boundary, to, /*holes=*/true);
}

}  // namespace picket::cs
