#include "master/chunks/servers/orders.h"

#include <algorithm>
#include <string_view>
#include <tuple>

#include "common/base/mutation.h"

namespace picket {

AttemptId Orders::NewAttempt() { return AttemptId(uint64_t{store_.epoch().number} << 32 | ++last_attempt_); }

Result<std::shared_ptr<Channel>> Orders::Prepare(ServerId server, Incarnation incarnation, AttemptId attempt,
                                                 proto::OrderHeader* header) {
  if (Status tenure = store_.CheckTenure(); !tenure && !PICKET_MUTANT(order_tenure)) {
    return Fail(Code::kUnavailable, std::move(tenure).error().message);
  }
  const Server* row = servers_.Find(server);
  if (row == nullptr || row->incarnation != incarnation) {
    Error error(Code::kUnavailable, "chunkserver " + ToString(server) +
                                        (row == nullptr ? " has not registered" : " has restarted in the meantime"));
    error.server = server.value;
    return Fail(std::move(error));
  }
  header->set_cluster(secret_.cluster);
  header->mutable_epoch()->set_number(store_.epoch().number);
  header->mutable_epoch()->set_nonce(store_.epoch().nonce);
  header->set_timeline(store_.activations().back().timeline());
  header->set_revision(store_.durable_revision());
  header->set_server(server.value);
  header->set_incarnation(incarnation.value);
  header->set_attempt(attempt.value);
  return channels_.Get(row->endpoint);
}

Task<> Orders::CancelCopy(ServerId server, Incarnation incarnation, ChunkId output, AttemptId attempt) {
  constexpr Nanos kTimeout = 5s;
  proto::CancelCloneRequest request;
  request.set_chunk(output.value);
  request.set_clone_attempt(attempt.value);
  std::ignore = co_await Send<proto::CancelCloneResponse>(proto::CANCEL_CLONE, server, incarnation, NewAttempt(),
                                                          std::move(request), kTimeout);
}

Result<const Server*> Orders::CheckCopy(ServerId server, const proto::CloneReplicaResponse& response,
                                        const Expected& expected) const {
  const auto blame = [server](Code code, std::string_view what) {
    Error error(code, "chunkserver " + ToString(server) + " " + std::string(what));
    error.server = server.value;
    return Fail(std::move(error));
  };
  const proto::ReplicaReport& report = response.replica();
  // The copy on write of a chunk with a lost block is marked corrupt, but reports the digest of its seal (I1301).
  const bool was_sealed = report.state() == proto::SEALED || (report.state() == proto::CORRUPT && expected.digest);
  if (!was_sealed || report.version() != expected.version.value ||
      report.length() != expected.length || report.digest() != expected.digest.value_or(report.digest())) {
    return blame(Code::kInternal, "made a copy that does not match the original");
  }
  const Server* row = servers_.Find(server);
  if (row == nullptr || row->incarnation.value != response.incarnation()) {
    return blame(Code::kUnavailable, "restarted during the copy");
  }
  return row;
}

Nanos Orders::TimeFor(uint64_t bytes, uint64_t bytes_per_second) {
  uint64_t floor = kFloorBytesPerSecond;
  if (bytes_per_second > 0) floor = std::min(floor, std::max<uint64_t>(bytes_per_second / 2, 1));
  return kBaseTime + std::chrono::seconds(bytes / floor);
}

proto::CloneReplicaRequest Orders::Request(ChunkId chunk, const record::Chunk& record, proto::Hop source) {
  proto::CloneReplicaRequest request;
  request.set_chunk(chunk.value);
  request.set_inode(record.inode());
  request.set_version(record.current());
  request.set_generation(record.generation());
  request.set_chunk_size(record.chunk_size());
  request.set_length(record.length());
  request.set_digest(record.digest());
  *request.mutable_source() = std::move(source);
  return request;
}

}  // namespace picket
