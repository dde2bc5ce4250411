// ChunkReader: ranges that no single replica can give (docs/protocol/replication.md). A chunkserver does the combining.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "client/core/read/chunk_reader.h"
#include "common/base/block.h"
#include "common/base/mutation.h"

namespace picket {
namespace {

// A bad sector under sendfile shows only as a broken connection, as do many faults of the network that pass.
constexpr int kRoundsBeforeSuspicion = 3;

bool ShowsDamage(const Error& error) { return error.code == Code::kCorrupt || error.code == Code::kIoError; }

bool MayHideDamage(const Error& error) { return error.code == Code::kConnectionLost || IsAboutOtherFragments(error); }

}  // namespace

Task<std::optional<SalvagedBytes>> ChunkReader::Salvage(std::shared_ptr<ChunkReader> self, std::shared_ptr<Race> race,
                                                        Mono end) {
  const ChunkPlace& place = race->place;
  std::vector<ServerId> left_out = race->running;
  for (const Refusal& refusal : race->refusals) {
    if (!ShowsDamage(refusal.error) && !MayHideDamage(refusal.error)) left_out.push_back(refusal.from.server);
  }
  std::vector<ReplicaPlace> servers = place.replicas;
  servers.insert(servers.end(), place.corrupt.begin(), place.corrupt.end());
  for (const ReplicaPlace& replica : servers) {
    const Nanos left = end - self->env_.Now();
    if (!place.sealed || left <= 0ns) break;
    if (replica.endpoint.port == 0 || std::ranges::count(left_out, replica.server) > 0) continue;
    left_out.push_back(replica.server);
    proto::ReadRequest request = self->RequestFor(*race, replica);
    request.set_salvage(true);
    const auto channel = self->channels_.Get(replica.endpoint, race->lane);
    auto reply = co_await channel->Call(proto::READ, request.SerializeAsString(), Payload(), left);
    proto::ReadResponse answer;
    if (!reply || !answer.ParseFromString(reply->body)) continue;
    auto bytes = self->Judge(*race, replica.server, std::move(reply), {});
    if (!bytes) continue;
    co_return SalvagedBytes{.bytes = std::move(*bytes),
                            .lost = {answer.lost_blocks().begin(), answer.lost_blocks().end()},
                            .final = answer.loss_is_final()};
  }
  co_return std::nullopt;
}

Task<std::optional<Result<ChunkBytes>>> ChunkReader::SalvageAfter(std::shared_ptr<ChunkReader> self,
                                                                  std::shared_ptr<Race> race, int round, Mono give_up) {
  const bool damaged =
      !race->place.corrupt.empty() || std::ranges::any_of(race->refusals, ShowsDamage, &Refusal::error);
  const bool suspected =
      round >= kRoundsBeforeSuspicion && std::ranges::any_of(race->refusals, MayHideDamage, &Refusal::error);
  if ((!damaged && !suspected) || PICKET_MUTANT(client_salvages)) co_return std::nullopt;
  const Mono deadline = damaged ? self->env_.Now() + kBusyServerTimeout : give_up;
  auto found = co_await Salvage(self, race, deadline);
  if (!found) co_return std::nullopt;
  if (found->lost.empty() || PICKET_MUTANT(client_salvage_lost)) co_return Result<ChunkBytes>(std::move(found->bytes));
  if (!found->final) co_return std::nullopt;
  Error error = self->Nobody(*race);
  error.code = Code::kCorrupt;
  error.message += fmt::format("; no copy has the block at {} of the chunk intact", found->lost.front());
  error.next_step = kNextStepIfCorrupt;
  co_return Result<ChunkBytes>(Fail(std::move(error)));
}

Task<Result<SalvagedBytes>> ChunkReader::ReadWhatIsLeft(std::shared_ptr<ChunkReader> self, FileView file,
                                                        uint64_t index, uint64_t offset, uint64_t size) {
  Env& env = self->env_;
  bool cached = false;
  PICKET_CO_ASSIGN(place, co_await Find(self, file, index, env.Now() + self->master_patience_, &cached));
  const auto race = std::make_shared<Race>(env);
  race->place = std::move(place);
  race->offset = offset;
  race->size = size;
  if (auto found = co_await Salvage(self, race, env.Now() + kBusyServerTimeout)) co_return std::move(*found);
  SalvagedBytes left;
  // The chunk is open or a hole, its servers cannot salvage, or the cached locations are out of date.
  if (!race->place.chunk || !race->place.replicas.empty()) {
    auto bytes = co_await Read(self, file, index, offset, size);
    if (bytes) {
      left.bytes = std::move(*bytes);
      co_return left;
    }
    const Code code = bytes.error().code;
    if (code != Code::kCorrupt && code != Code::kUnavailable) co_return Fail(std::move(bytes).error());
  }
  // What lies beyond the end of a sealed chunk is a hole.
  const uint64_t end = race->place.sealed ? std::min(offset + size, race->place.length) : offset + size;
  for (uint64_t at = offset; at < end; at += kBlockSize) left.lost.push_back(at);
  co_return left;
}

}  // namespace picket
