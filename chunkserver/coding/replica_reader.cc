#include "chunkserver/coding/replica_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/env/compute.h"
#include "common/identity/cluster_secret.h"
#include "common/rpc/hop.h"

namespace picket::cs {
namespace {

proto::ReadReplicaRequest RequestFor(const ReplicaAddress& from) {
  proto::ReadReplicaRequest request;
  request.set_chunk(from.chunk.value);
  request.set_version(from.version.value);
  return request;
}

std::unexpected<Error> EndsBefore(uint64_t end) {
  return Fail(
      Error(Code::kShort, fmt::format("the replica ends before {}", end)).WithNextStep("choose another source"));
}

}  // namespace

Error BlameSource(Error error, const proto::Hop& source) {
  error.server = source.server();
  error.message = fmt::format("source {}: {}", ToHex(error.server), error.message);
  return error;
}

void ReplicaReader::NoteSlow(const proto::Hop& server) {
  const Mono now = env_.Now();
  std::erase_if(slow_until_, [now](const auto& entry) { return entry.second <= now; });
  if (slow_until_.size() < kMaxSlowServers) slow_until_[server.server()] = now + kSlowFor;
}

bool ReplicaReader::WasSlow(const proto::Hop& server) const {
  const auto found = slow_until_.find(server.server());
  return found != slow_until_.end() && env_.Now() < found->second;
}

Task<Result<Blocks>> ReplicaReader::Read(ReplicaAddress from, uint64_t offset, uint64_t size, InputOptions options) {
  if (!IsLocal(from.server)) co_return co_await ReadRemote(std::move(from), offset, size, std::move(options));
  auto blocks = co_await ReadLocal(from, offset, size, {options.account, options.progress});
  if (!blocks) co_return Fail(BlameSource(std::move(blocks).error(), from.server));
  co_return blocks;
}

Task<Result<Blocks>> ReplicaReader::ReadLocal(ReplicaAddress from, uint64_t offset, uint64_t size, DiskUser user) {
  PICKET_CO_ASSIGN(locked, co_await local_.Open(from.chunk, from.version, std::move(user)));
  if (locked.marks.length < offset + size) co_return EndsBefore(offset + size);
  co_return co_await local_.Read(locked.replica, offset, size);
}

Task<Result<Blocks>> ReplicaReader::ReadRemote(ReplicaAddress from, uint64_t offset, uint64_t size,
                                               InputOptions options) {
  proto::ReadReplicaRequest request = RequestFor(from);
  request.set_offset(offset);
  request.set_length(static_cast<uint32_t>(size));
  auto blocks = co_await ReadOnce(from.server, request, options);
  // A fragment is sent unverified, and a disk error then breaks the connection. To compare a hash, the source has to
  // read the bytes itself: it finds the damage and reports it, or else sends them again.
  if (!blocks && from.fragment &&
      (blocks.error().code == Code::kCorrupt || blocks.error().code == Code::kConnectionLost) &&
      !PICKET_MUTANT(fragment_source_verifies)) {
    env_.Reached("fragment_read_again");
    request.set_known_sha256(Sha256(""));
    blocks = co_await ReadOnce(from.server, request, options);
  }
  if (!blocks) co_return Fail(BlameSource(std::move(blocks).error(), from.server));
  co_return blocks;
}

Task<Result<Blocks>> ReplicaReader::ReadOnce(proto::Hop server, proto::ReadReplicaRequest request,
                                             InputOptions options) {
  const uint64_t offset = request.offset();
  const uint64_t size = request.length();
  PICKET_CO_ASSIGN(reply, co_await Call(std::move(server), std::move(request), std::move(options)));
  proto::ReadReplicaResponse response;
  Blocks blocks;
  if (reply.payload.size() > 0) blocks.bytes = reply.payload.buffer();
  if (!response.ParseFromString(reply.body) || blocks.bytes.size() != size ||
      std::cmp_not_equal(response.block_crcs_size(), BlocksIn(size))) {
    co_return EndsBefore(offset + size);
  }
  blocks.crcs = co_await ComputePieceCrcs(&env_, offset, blocks.bytes);
  if (const auto bad = FirstBadPiece(offset, blocks.crcs, response.block_crcs());
      bad && !PICKET_MUTANT(clone_frame_crc)) {
    co_return Fail(Error(Code::kCorrupt, fmt::format("the bytes at {} do not match their checksum as received", *bad))
                       .WithNextStep("choose another source"));
  }
  blocks.cost = {.bytes = size,
                 .remote_bytes = size,
                 .remote_reads = 1,
                 .client_bytes_per_second = response.client_bytes_per_second()};
  co_return blocks;
}

Task<Result<std::vector<uint32_t>>> ReplicaReader::CrcTable(ReplicaAddress from, InputOptions options) {
  if (IsLocal(from.server)) {
    auto table = co_await local_.CrcTable(from.chunk, from.version);
    if (!table) co_return Fail(BlameSource(std::move(table).error(), from.server));
    co_return table;
  }
  proto::ReadReplicaRequest request = RequestFor(from);
  request.set_crc_table(true);
  auto reply = co_await Call(from.server, std::move(request), std::move(options));
  if (!reply) co_return Fail(BlameSource(std::move(reply).error(), from.server));
  proto::ReadReplicaResponse response;
  if (!response.ParseFromString(reply->body) || response.block_crcs().empty()) {
    Error error(Code::kInternal, fmt::format("chunk {}: the server sends no CRC table", ToString(from.chunk)));
    co_return Fail(BlameSource(std::move(error), from.server));
  }
  co_return std::vector<uint32_t>(response.block_crcs().begin(), response.block_crcs().end());
}

Task<Result<Unverified>> ReplicaReader::ReadUnverified(ReplicaAddress from, uint64_t offset, uint64_t size,
                                                       InputOptions options) {
  if (IsLocal(from.server)) {
    auto found = co_await local_.ReadUnverified(from.chunk, from.version, offset, size);
    if (!found) co_return Fail(BlameSource(std::move(found).error(), from.server));
    co_return found;
  }
  proto::ReadReplicaRequest request = RequestFor(from);
  request.set_unverified(true);
  request.set_crc_table(size == 0);
  request.set_offset(offset);
  request.set_length(static_cast<uint32_t>(size));
  auto reply = co_await Call(from.server, std::move(request), std::move(options));
  if (!reply) co_return Fail(BlameSource(std::move(reply).error(), from.server));
  proto::ReadReplicaResponse response;
  if (!response.ParseFromString(reply->body) || reply->payload.size() != size) {
    co_return Fail(BlameSource(EndsBefore(offset + size).error(), from.server));
  }
  Unverified found;
  if (size == 0) {
    found.table.assign(response.block_crcs().begin(), response.block_crcs().end());
  } else {
    found.bytes = reply->payload.buffer();
    const std::vector<uint32_t> crcs = co_await ComputePieceCrcs(&env_, offset, found.bytes);
    if (!std::ranges::equal(crcs, response.block_crcs())) {
      Error error(Code::kCorrupt, fmt::format("the {} bytes at {} were damaged in transit", size, offset));
      co_return Fail(BlameSource(std::move(error), from.server));
    }
  }
  found.digest = response.digest();
  found.read_failed = response.read_failed();
  found.cost = {.bytes = size,
                .remote_bytes = size,
                .remote_reads = 1,
                .client_bytes_per_second = response.client_bytes_per_second()};
  co_return found;
}

Task<Result<RpcReply>> ReplicaReader::Call(proto::Hop server, proto::ReadReplicaRequest request, InputOptions options) {
  request.set_for_client(options.for_client);
  request.set_account(std::move(options.account));
  const auto channel = channels_.Get(EndpointOf(server), request.chunk());
  co_return co_await channel->Call(proto::READ_REPLICA, request.SerializeAsString(), Payload(), options.timeout,
                                   std::move(options.progress));
}

}  // namespace picket::cs
