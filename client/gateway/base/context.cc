#include "client/gateway/base/context.h"

#include "common/base/mutation.h"

namespace picket::gateway {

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
  --context->first().all_streams;
}

Result<Context::StreamSlot> Context::BeginStream() {
  std::atomic<size_t>& all = first().all_streams;
  size_t streams = all;
  do {
    if ((PICKET_MUTANT(gateway_streams_of_all_loops) ? counters.streams : streams) >= options.max_streams) {
      return Fail(Error(Code::kWaitingFor,
                        "the gateway is transferring " + std::to_string(streams) + " streams already (max_streams)")
                      .WithNextStep("try again, or raise max_streams"));
    }
  } while (!all.compare_exchange_weak(streams, streams + 1));
  ++counters.streams;
  return StreamSlot(this);
}

PieceStream Context::ReadRange(FileSystem& fs, const proto::FileStatus& file, PieceStream::Range range) const {
  // So many streams at most have the memory for a second chunk.
  constexpr size_t kWideStreams = 8;
  const bool wide = range.end - range.begin > file.chunk_size() && first().all_streams <= kWideStreams;
  const PieceStream::Budget budget{wide ? PieceStream::kMaxBytes : kReadAheadBytes};
  return {env, range, file.chunk_size(), budget, fs.chunks(), FileView(file)};
}

}  // namespace picket::gateway
