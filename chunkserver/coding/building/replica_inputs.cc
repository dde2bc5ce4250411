#include "chunkserver/coding/building/replica_inputs.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "common/base/mutation.h"

namespace picket::cs {
namespace {

std::unexpected<Error> OtherContent(ChunkId chunk, const proto::Hop& server) {
  Error error(Code::kCorrupt, fmt::format("chunk {}: the replica does not have the recorded content", ToString(chunk)));
  return Fail(BlameSource(std::move(error).WithNextStep("choose another source"), server));
}

}  // namespace

ReplicaInputs::ReplicaInputs(ReplicaReader& reader, CodedChunk of, std::vector<proto::Hop> servers)
    : reader_(reader), of_(std::move(of)), servers_(std::move(servers)) {
  PICKET_CHECK(!servers_.empty());
  const auto local = std::ranges::find_if(servers_, [&](const proto::Hop& server) { return reader_.IsLocal(server); });
  if (local != servers_.end()) std::rotate(servers_.begin(), local, local + 1);
}

ReplicaAddress ReplicaInputs::AddressOn(const proto::Hop& server) const {
  return {.server = server, .chunk = of_.chunk, .version = of_.version};
}

void ReplicaInputs::NoteFailure(const proto::Hop& server) {
  ++reader_.counters().failed_inputs;
  reader_.env().Reached("coding_input_failed");
  const auto failed = std::ranges::find(servers_, server.server(), &proto::Hop::server);
  std::rotate(failed, failed + 1, servers_.end());
}

Task<Result<HeaderPtr>> ReplicaInputs::Header(InputOptions options) {
  if (header_) co_return header_;
  std::optional<Error> first_failure;
  for (const proto::Hop& server : std::vector(servers_)) {
    auto table = co_await reader_.CrcTable(AddressOn(server), options);
    if (table && (table->size() != BlocksIn(of_.length) || DigestOfCrcs(*table) != of_.digest)) {
      table = OtherContent(of_.chunk, server);
    }
    if (table) {
      header_ = std::make_shared<const FragmentHeader>(FragmentHeader{.of = of_, .crcs = std::move(*table)});
      co_return header_;
    }
    NoteFailure(server);
    if (!first_failure) first_failure = std::move(table).error();
  }
  co_return Fail(std::move(*first_failure));
}

Task<Result<Blocks>> ReplicaInputs::Read(uint64_t offset, uint64_t size, InputOptions options) {
  if (size == 0) co_return Blocks();
  PICKET_CO_TRY(co_await Header(options));
  std::optional<Error> first_failure;
  for (const proto::Hop& server : std::vector(servers_)) {
    auto blocks = co_await reader_.Read(AddressOn(server), offset, size, options);
    if (blocks && !MatchesTable(*header_, offset, blocks->crcs) && !PICKET_MUTANT(replica_input_checked)) {
      blocks = OtherContent(of_.chunk, server);
    }
    if (blocks) co_return blocks;
    NoteFailure(server);
    if (!first_failure) first_failure = std::move(blocks).error();
  }
  co_return Fail(std::move(*first_failure));
}

Task<Result<Blocks>> ReplicaInputs::Encode(uint32_t index, Stripe stripe, InputOptions options) {
  PICKET_CO_TRY(co_await Header(options));
  Env& env = reader_.env();
  std::vector<Task<Result<Blocks>>> reads;
  reads.reserve(of_.code.data);
  for (uint32_t data = 0; data < of_.code.data; ++data) {
    reads.push_back(Read(of_.layout().Begin(data) + stripe.offset, stripe.SizeIn(of_, data), options));
  }
  auto read = co_await WhenAll(&env, std::move(reads));
  std::vector<StripePart> parts;
  InputCost cost;
  for (uint32_t data = 0; data < of_.code.data; ++data) {
    if (!read[data]) co_return Fail(std::move(read[data]).error());
    cost.Add(read[data]->cost);
    parts.push_back({.index = data, .blocks = std::move(*read[data])});
  }
  const bool flip_bit = stripe.offset == 0 && env.Buggify("encode_flips_bit");
  PICKET_CO_ASSIGN(outputs,
                   co_await ComputeStripe(&env, header_, stripe, std::move(parts), std::vector{index}, flip_bit));
  outputs.front().cost = cost;
  co_return std::move(outputs.front());
}

}  // namespace picket::cs
