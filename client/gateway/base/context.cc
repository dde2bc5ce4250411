#include "client/gateway/base/context.h"

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"

namespace picket::gateway {
namespace {

uint64_t LeastBytesOf(StreamKind kind) { return uint64_t{std::to_underlying(kind)} << 10; }

}  // namespace

void Counters::Add(const Counters& other) {
  for (const auto& [key, counted] : other.requests) {
    requests[key].total += counted.total;
    requests[key].failed += counted.failed;
  }
  for (const auto& [protocol, failures] : other.failed_authentications) failed_authentications[protocol] += failures;
  bytes_read += other.bytes_read;
  bytes_relayed += other.bytes_relayed;
  bytes_written += other.bytes_written;
  fenced_writes += other.fenced_writes;
  streams += other.streams;
}

void Context::StreamEnd::operator()(Context* context) const {
  --context->counters.streams;
  pool->Release(*user, LeastBytesOf(kind));
}

Task<Result<Context::StreamSlot>> Context::BeginStream(std::string user, StreamKind kind) {
  StreamPool* const pool = PICKET_MUTANT(gateway_streams_of_all_loops) ? &streams : &first().streams;
  PICKET_CO_ASSIGN(holder, co_await streams.Take(pool, std::move(user), LeastBytesOf(kind)));
  ++counters.streams;
  co_return StreamSlot(this, {pool, std::move(holder), kind});
}

PieceStream Context::ReadRange(FileSystem& fs, const proto::FileStatus& file, PieceStream::Range range) const {
  // So many streams at most have the memory for a second chunk.
  const size_t wide_streams = std::min<size_t>(8, options.max_streams / 16);
  const bool wide = range.end - range.begin > file.chunk_size() && first().streams.held() <= wide_streams;
  PieceStream::Budget budget{.bytes = wide ? PieceStream::kMaxBytes : kReadAheadBytes, .follows_reader = true};
  budget.reserve = FurtherBuffers();
  return {env, range, file.chunk_size(), std::move(budget), fs.chunks(), FileView(file)};
}

}  // namespace picket::gateway
