#include "master/coding/coding_totals.h"

#include <cstdint>

#include "common/base/erasure/code.h"
#include "master/chunks/coded_chunk.h"

namespace picket {

Task<Status> AddCodedChunks(Env* env, const ChunkTable* chunks, Entry file, proto::CodingTotals* totals) {
  constexpr size_t kChunksPerStep = 256;
  for (uint64_t next = 0;;) {
    const auto page = chunks->OfFile(file.id, next, kChunksPerStep, file.as_of);
    if (!page) co_return Fail(page.error());
    for (const ChunkRow& chunk : *page) {
      next = chunk.record.index() + 1;
      if (!chunk.record.has_coding()) continue;
      const uint64_t length = chunk.record.length();
      totals->set_chunks(totals->chunks() + 1);
      totals->set_bytes(totals->bytes() + length);
      totals->set_fragment_bytes(totals->fragment_bytes() + FragmentLayout(CodeOf(chunk.record), length).StoredBytes());
      totals->set_replicated_bytes(totals->replicated_bytes() + (length * file.inode.replication()));
    }
    co_await env->Sleep(Nanos(0));
    if (page->size() < kChunksPerStep) co_return Status();
  }
}

}  // namespace picket
