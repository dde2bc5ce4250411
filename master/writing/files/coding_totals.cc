#include "master/writing/files/coding_totals.h"

#include <cstdint>

#include "common/base/erasure/code.h"
#include "master/chunks/state/coded_chunk.h"

namespace picket {

void AddCodedChunk(const record::Chunk& chunk, uint32_t replication, proto::CodingTotals* totals) {
  if (!chunk.has_coding()) return;
  totals->set_chunks(totals->chunks() + 1);
  totals->set_bytes(totals->bytes() + chunk.length());
  totals->set_fragment_bytes(totals->fragment_bytes() + FragmentLayout(CodeOf(chunk), chunk.length()).StoredBytes());
  totals->set_replicated_bytes(totals->replicated_bytes() + (chunk.length() * replication));
}

Task<Status> AddCodedChunks(Env* env, const ChunkTable* chunks, Entry file, proto::CodingTotals* totals) {
  constexpr size_t kChunksPerStep = 256;
  for (uint64_t next = 0;;) {
    PICKET_CO_ASSIGN(page, chunks->OfFile(file.id, next, kChunksPerStep, file.as_of));
    for (const ChunkRow& chunk : page) {
      next = chunk.record.index() + 1;
      AddCodedChunk(chunk.record, file.inode.replication(), totals);
    }
    co_await env->Sleep(Nanos(0));
    if (page.size() < kChunksPerStep) co_return Status();
  }
}

}  // namespace picket
