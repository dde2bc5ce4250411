#include "client/cli/mirror/patch_plan.h"

#include <algorithm>
#include <set>

#include "client/cli/engine/tree/mend.h"

namespace picket::cli {
namespace {

const client::ChunkInfo* ChunkWithIndex(const ChunkList& chunks, uint64_t index) {
  const auto found = std::ranges::lower_bound(chunks, index, {}, &client::ChunkInfo::index);
  return found != chunks.end() && found->index == index ? &*found : nullptr;
}

}  // namespace

PatchPlan PlanPatch(const ChunkList& wanted, const ChunkList& earlier, const ChunkList& copy, uint64_t chunk_size) {
  PatchPlan plan;
  if (!std::ranges::all_of(wanted, &client::ChunkInfo::sealed)) return plan;
  std::set<uint64_t> kept;
  for (const client::ChunkInfo& present : copy) {
    const client::ChunkInfo* const now = ChunkWithIndex(wanted, present.index);
    // Writing can neither shorten a chunk nor replace a lost one, so the copy is cut before it.
    if (now == nullptr || now->length < present.length || !present.sealed || !LooksReadable(present)) break;
    const client::ChunkInfo* const before = ChunkWithIndex(earlier, present.index);
    const auto matches = [now](const client::ChunkInfo& chunk) {
      return chunk.sealed && chunk.length == now->length && chunk.digest == now->digest;
    };
    if (before == nullptr || before->id != now->id || !matches(*before) || !matches(present)) continue;
    kept.insert(present.index);
    plan.keep_bytes = present.index * chunk_size + present.length;
  }
  for (const client::ChunkInfo& chunk : wanted) {
    const uint64_t begin = chunk.index * chunk_size;
    if (!kept.contains(chunk.index)) plan.send.push_back({begin, begin + chunk.length});
  }
  return plan;
}

}  // namespace picket::cli
