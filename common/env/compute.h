// Work on many bytes, on an I/O thread where that pays (bench/tuning.md). It may suspend, so shared state
// can change meanwhile.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>
#include <vector>

#include "common/base/piece_crcs.h"
#include "common/env/env.h"

namespace picket {

// Returns `fn()`, which works on so many `bytes`. See Env::Compute for what `fn` may do: it captures only by value.
template <class Function>
Task<std::invoke_result_t<Function&>> Computed(Env* env, size_t bytes, Function fn) {
  if (!env->WorthAThread(bytes)) co_return fn();
  const auto result = std::make_shared<std::optional<std::invoke_result_t<Function&>>>();
  Fn work = [result, fn = std::move(fn)]() mutable { result->emplace(fn()); };
  co_await env->Compute(std::move(work));
  co_return std::move(**result);
}

// PieceCrcs, likewise.
inline Task<std::vector<uint32_t>> ComputePieceCrcs(Env* env, uint64_t offset, Buffer bytes) {
  const size_t size = bytes.size();
  return Computed(env, size, [offset, bytes = std::move(bytes)] { return PieceCrcs(offset, bytes.view()); });
}

}  // namespace picket
