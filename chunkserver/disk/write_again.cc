#include "chunkserver/disk/write_again.h"

#include <algorithm>

#include "chunkserver/disk/step_budget.h"
#include "common/env/step_pacer.h"

namespace picket::cs {

Task<Status> WriteAgain(Env* env, File* file, uint64_t from, uint64_t to) {
  constexpr uint64_t kStep = 1 << 20;
  if (from >= to) co_return Status();
  const Buffer bytes = Buffer::Allocate(std::min(to - from, kStep));
  StepPacer pacer(*env, kBytesPerStep);
  for (uint64_t at = from; at < to; at += kStep) {
    auto n = co_await file->ReadAt(at, bytes.Slice(0, std::min(to - at, kStep)));
    if (!n) co_return Fail(n.error());
    if (*n == 0) break;
    PICKET_CO_TRY(co_await file->WriteAt(at, bytes.Slice(0, *n)));
    if (pacer.Spend(*n)) co_await pacer.Yield();
  }
  co_return Status();
}

}  // namespace picket::cs
