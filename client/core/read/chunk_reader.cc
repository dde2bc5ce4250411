#include "client/core/read/chunk_reader.h"

#include <algorithm>
#include <map>

#include "client/core/read/block_check.h"
#include "client/core/session/local_shortage.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "common/rpc/congestion.h"
#include "common/rpc/retry.h"

namespace picket {
namespace {

constexpr RetryPolicy kRounds{.initial = 200ms, .max = 2s};
// Progress extends only so many rounds: an answer that arrives slowly and is then rejected counts as progress too.
constexpr int kExtendedRounds = 4;

std::string Label(const ReplicaPlace& replica) {
  return ToString(replica.server) + " (" + replica.endpoint.ToString() + ")";
}

proto::GetFileRequest LocateRequest(FileView file, uint64_t first_index, uint32_t limit) {
  proto::GetFileRequest request;
  request.set_inode(file.inode.value);
  request.set_as_of(file.as_of);
  request.set_first_index(first_index);
  request.set_limit(limit);
  request.set_all_replicas(true);  // an error should say what became of those that do not count
  return request;
}

proto::VerifyReplicaRequest VerifyRequest(const ChunkPlace& place, const ReplicaPlace& replica, uint64_t offset,
                                          uint64_t size) {
  proto::VerifyReplicaRequest request;
  request.set_chunk(place.chunk.value);
  request.set_version(place.version.value);
  if (place.token) *request.mutable_token() = *place.token;
  request.set_fragment(place.StoredAs(replica).value);
  request.set_offset(offset);
  request.set_length(static_cast<uint32_t>(size));
  return request;
}

// On a full link several connections in a row can fail, each after a long pause.
Nanos TimeForCongestion(Env& env, const ChunkPlace& place) {
  Nanos allowance{};
  for (const ReplicaPlace& replica : place.replicas) {
    allowance = std::max(allowance, Congestion::Of(env).Allowance(replica.endpoint, env.Now()));
  }
  return Congestion::kPausesPerOperation * allowance;
}

// Says so if more fragments are corrupt than the code can do without.
// `refused` have just answered CORRUPT, which the master may not know yet.
std::optional<Error> TooManyCorruptFragments(const ChunkPlace& place, const std::vector<ReplicaPlace>& refused) {
  if (!place.code) return std::nullopt;
  std::map<uint32_t, std::string> corrupt;  // servers, by index
  for (const auto* replicas : {&place.corrupt, &refused}) {
    for (const ReplicaPlace& replica : *replicas) {
      if (replica.fragment) corrupt[replica.fragment_index] = Label(replica);
    }
  }
  for (const ReplicaPlace& replica : place.replicas) {
    const bool good = std::ranges::find(refused, replica.server, &ReplicaPlace::server) == refused.end();
    if (good && replica.fragment) corrupt.erase(replica.fragment_index);
  }
  if (corrupt.size() <= place.code->parity) return std::nullopt;
  Error error(Code::kCorrupt, "chunk " + ToString(place.chunk) + " cannot be decoded: " +
                                  std::to_string(corrupt.size()) + " of its " +
                                  std::to_string(place.code->fragments()) + " fragments are corrupt, and each block " +
                                  "needs " + std::to_string(place.code->data) + " that are intact there");
  for (const auto& [index, server] : corrupt) {
    error.message += "; fragment " + std::to_string(index) + " on server " + server;
  }
  return std::move(error).WithNextStep(ChunkReader::kNextStepIfCorrupt);
}

Error Truncated(Code code, InodeId file, const std::string& state) {
  return Error(code, "file " + ToString(file) + " " + state + ": it was truncated while it was open")
      .WithNextStep("open it again");
}

}  // namespace

ChunkReader::ChunkReader(Env& env, std::shared_ptr<Shared> shared, std::shared_ptr<MasterClient> master,
                         Nanos master_patience, std::string local_host)
    : env_(env),
      master_(std::move(master)),
      master_patience_(master_patience),
      local_host_(std::move(local_host)),
      user_(PICKET_MUTANT(client_locations_per_user) ? ClientId() : master_->client()),
      shared_(std::move(shared)) {}

std::shared_ptr<ReadReports::Reader> ChunkReader::BeginReading(FileView file) {
  return shared_->reports->Begin(master_, file);
}

// ---- where it is -----------------------------------------------------------------------------------

void ChunkReader::Remember(const proto::GetFileResponse& file) {
  shared_->reports->SetReadGrace(file.read_grace_ms() * 1ms);
  for (auto& place : PlacesOf(file)) cache_.Put(user_, FileView(file.status()), std::move(place));
}

Task<Result<proto::FileStatus>> ChunkReader::Open(std::string path, Mono deadline, const proto::S3Origin* from_s3) {
  proto::GetFileRequest request = LocateRequest(InodeId(), 0, kLocatePage);
  request.set_path(std::move(path));
  if (from_s3 != nullptr) *request.mutable_from_s3() = *from_s3;
  const auto bytes = co_await master_->ReadBytes(proto::GET_FILE, request, deadline);
  if (!bytes) co_return Fail(bytes.error());
  proto::GetFileResponse& opened = shared_->opened;
  if (!master_->Parse(*bytes, &opened)) co_return Fail(master_->DoesNotParse());
  // Locations beyond this page may be cached from before the open, and name a replica that has missed writes since.
  // Likewise a cached chunk may have been truncated away, where the file now has a hole.
  // An open chunk can lie beyond the length, so the count alone does not show that there is no hole.
  const auto named = static_cast<uint64_t>(opened.chunks_size());
  const bool all_named = named * opened.status().chunk_size() >= opened.status().length() &&
                         (named == 0 || opened.chunks().rbegin()->index() + 1 == named);
  if ((opened.more() || !all_named) && !PICKET_MUTANT(client_open_forgets)) cache_.ForgetFile(user_, FileView(opened.status()));
  Remember(opened);
  co_return std::move(*opened.mutable_status());
}

Task<Result<proto::GetFileResponse>> ChunkReader::Locate(std::string path, uint64_t first_index, uint32_t limit,
                                                         std::optional<proto::NameHolder> holder) {
  proto::GetFileRequest request = LocateRequest(InodeId(), first_index, limit);
  request.set_path(std::move(path));
  if (holder) *request.mutable_caller()->mutable_name_holder() = *holder;
  auto found = co_await master_->Read<proto::GetFileResponse>(proto::GET_FILE, request, env_.Now() + master_patience_);
  if (found) Remember(*found);
  co_return found;
}

Task<Result<proto::GetFileResponse>> ChunkReader::Locate(FileView file, uint64_t first_index, uint32_t limit) {
  auto found = co_await master_->Read<proto::GetFileResponse>(proto::GET_FILE, LocateRequest(file, first_index, limit),
                                                              env_.Now() + master_patience_);
  if (found) Remember(*found);
  co_return found;
}

Task<Result<ChunkPlace>> ChunkReader::Find(std::shared_ptr<ChunkReader> self, FileView file, uint64_t index,
                                           Mono deadline, bool* cached) {
  auto known = self->cache_.Find(self->user_, file, index);
  *cached = known.has_value();
  if (known) co_return std::move(*known);
  const proto::GetFileRequest request = LocateRequest(file, index, kLocatePage);
  auto answer = co_await self->master_->Read<proto::GetFileResponse>(proto::GET_FILE, request, deadline);
  if (!answer) co_return Fail(std::move(answer).error());
  self->shared_->reports->SetReadGrace(answer->read_grace_ms() * 1ms);
  std::optional<ChunkPlace> found;
  for (auto& place : PlacesOf(*answer)) {
    if (place.index == index) found = place;
    self->cache_.Put(self->user_, file, std::move(place));
  }
  if (found) co_return std::move(*found);
  const auto& status = answer->status();
  const bool inside = answer->chunks_size() > 0 || status.length() > index * status.chunk_size();
  if (!inside) co_return Fail(Truncated(Code::kNotFound, file.inode, "has no chunk " + std::to_string(index)));
  // A hole, which may be written at any time: not remembered.
  co_return ChunkPlace{.index = index};
}

std::optional<ChunkPlace> ChunkReader::Cached(FileView file, uint64_t index) {
  auto place = cache_.Find(user_, file, index);
  if (!place) return place;
  for (ReplicaPlace& replica : place->replicas) replica.last_choice |= peers_.Failed(replica.server, env_.Now());
  return place;
}

// Degraded reads succeed, so no failure would tell the reader that a fragment has been rebuilt or moved.
Task<> ChunkReader::Refresh(std::shared_ptr<ChunkReader> self, FileView file, uint64_t index) {
  const auto found = co_await self->master_->Read<proto::GetFileResponse>(
      proto::GET_FILE, LocateRequest(file, index, kLocatePage), self->env_.Now() + kRefreshDegradedEvery);
  if (!found) co_return;
  // Only the same chunks are replaced: a later answer about the file may have overtaken this one.
  for (ChunkPlace& place : PlacesOf(*found)) {
    const auto known = self->cache_.Find(self->user_, file, place.index);
    if (known && known->code && known->chunk == place.chunk && known->revision <= place.revision) {
      self->cache_.Put(self->user_, file, std::move(place));
    }
  }
}

// True if the chunk ends where the answer says and the file does not: the rest is a hole.
bool ChunkReader::EndsThere(const Race& race, ServerId from, const proto::ReadResponse& answer) {
  const ChunkPlace& place = race.place;
  if (PICKET_MUTANT(client_hole_end)) return true;
  const bool lagging = race.least > 0 && answer.readable_length() < race.offset + race.least;
  if (race.offset + race.size > place.extent || lagging) return false;
  if (place.sealed) return answer.readable_length() >= place.length;
  // An open chunk is no shorter than when it was sealed last, whoever says so.
  return answer.readable_length() >= place.length && (answer.sealed() || (place.primary && from == place.primary));
}

// ---- reading ---------------------------------------------------------------------------------------

Task<Result<ChunkBytes>> ChunkReader::Read(std::shared_ptr<ChunkReader> self, FileView file, uint64_t index,
                                           uint64_t offset, uint64_t size, uint64_t least, uint64_t lane) {
  Env& env = self->env_;
  // A master that restarts is waited for; chunkservers that are gone are not.
  const Mono master_deadline = env.Now() + self->master_patience_;
  Mono deadline = master_deadline;
  std::optional<Mono> give_up;
  std::shared_ptr<Race> last;
  Nanos for_congestion{};  // the part of give_up that is due to it
  for (int round = 1;; ++round) {
    bool cached = false;
    auto place = co_await Find(self, file, index, deadline, &cached);
    if (!place) {
      // The master is still collecting reports after a start.
      if (place.error().code == Code::kWaitingFor && deadline < master_deadline) {
        deadline = master_deadline;
        give_up.reset();
        continue;
      }
      // Where the chunk was, and who refused it, says more than a master that is silent now.
      if (last && IsRetryable(place.error().code)) co_return Fail(self->Nobody(*last));
      co_return Fail(std::move(place).error());
    }
    if (auto local = self->shared_->descriptors.Find(self->user_, *place); local && local->Covers(offset, size, env.Now())) {
      auto bytes = co_await self->ReadLocally(std::move(local), place->chunk, offset, size);
      if (bytes) co_return std::move(*bytes);
    }
    if (!give_up) give_up = deadline = env.Now() + kGiveUpAfter;
    auto race = std::make_shared<Race>(env);
    race->place = std::move(*place);
    if (race->place.code) KeepOneEntryPerServer(&race->place, offset);
    race->offset = offset;
    race->size = size;
    race->least = least;
    race->lane = lane != 0 ? lane : race->place.chunk.value;
    if (!race->place.chunk) co_return ChunkBytes();
    const Mono race_end = cached ? std::min(*give_up, env.Now() + kTrustCacheFor) : *give_up;
    co_await RunRace(self, race, race_end);
    if (race->degraded && cached && env.Now() >= self->shared_->next_refresh && !PICKET_MUTANT(client_coded_refresh)) {
      self->shared_->next_refresh = env.Now() + kRefreshDegradedEvery;
      env.Spawn(Refresh(self, file, index));
    }
    if (race->won) co_return std::move(*race->won);
    last = race;
    if (round <= kExtendedRounds) give_up = deadline = race->NextDeadline(*give_up);
    if (const Nanos time = TimeForCongestion(env, race->place); time > for_congestion) {
      give_up = deadline = *give_up + time - std::exchange(for_congestion, time);
    }
    self->cache_.Forget(self->user_, file, index);
    if (cached) continue;
    const auto denied = [](const Refusal& r) { return r.error.code == Code::kPermissionDenied; };
    if (race->running.empty() && !race->refusals.empty() && std::ranges::all_of(race->refusals, denied)) {
      co_return Fail(race->refusals.front().error);
    }
    if (auto salvaged = co_await SalvageAfter(self, race, round, *give_up)) co_return std::move(*salvaged);
    const Nanos delay = NextDelay(kRounds, round, env.Random());
    const bool all_corrupt = !race->refusals.empty() && std::ranges::all_of(race->refusals, [](const Refusal& r) {
      return r.error.code == Code::kCorrupt;
    });
    const auto is_short = [](const Refusal& r) { return r.error.code == Code::kShort; };
    const bool beyond_end = race->place.sealed && offset + size > race->place.extent;
    if (beyond_end && round > 2 && std::ranges::any_of(race->refusals, is_short)) {
      const std::string end = std::to_string(race->place.extent) + " of its chunk " + std::to_string(index);
      // Released programs expect this code.
      co_return Fail(Truncated(Code::kUnavailable, file.inode, "ends at byte " + end));
    }
    if (env.Now() + delay >= *give_up || (all_corrupt && round > 2)) co_return Fail(self->Nobody(*race));
    co_await env.Sleep(delay);
  }
}

Result<ChunkBytes> ChunkReader::Judge(const Race& race, ServerId from, Result<RpcReply> reply,
                                      std::vector<uint32_t> crcs) const {
  if (!reply) return Fail(std::move(reply).error());
  proto::ReadResponse answer;
  if (!answer.ParseFromString(reply->body)) return Fail(Code::kCorrupt, "the answer does not parse");
  auto data = VerifiedBytes(answer, reply->payload.buffer(), race.offset, race.size, std::move(crcs));
  if (!data) return Fail(std::move(data).error());
  if (data->size() < race.size && !EndsThere(race, from, answer)) {
    return Fail(Code::kShort, "it has " + std::to_string(answer.readable_length()) + " readable bytes");
  }
  ChunkBytes bytes{std::move(*data), answer.readable_length(), answer.sealed()};
  bytes.from = from;
  if (race.offset == answer.offset() && !answer.has_range_crc()) {
    const auto first = answer.block_crcs().begin();
    bytes.crcs.assign(first, first + static_cast<ptrdiff_t>(bytes.data.size() / kBlockSize));
  }
  return bytes;
}

Task<> ChunkReader::Complain(std::shared_ptr<ChunkReader> self, std::shared_ptr<Race> race, ReplicaPlace replica) {
  const auto request = VerifyRequest(race->place, replica, race->offset, race->size);
  auto channel = self->channels_.Get(replica.endpoint);
  auto verdict = co_await channel->Call<proto::VerifyReplicaResponse>(proto::VERIFY_REPLICA, request,
                                                                      peer_policy::kReadTimeout);
  PICKET_LOG(self->env_, kWarning, "chunk {}: bytes from {} did not match their checksums; it {}",
             ToString(race->place.chunk), Label(replica),
             !verdict             ? "did not answer when asked to verify itself"
             : verdict->corrupt() ? "found its replica corrupt"
                                  : "found its replica good");
}

Task<> ChunkReader::VerifyReplicas(std::shared_ptr<ChunkReader> self, FileView file, uint64_t index) {
  constexpr Nanos kVerifyTimeout = 60s;
  bool cached = false;
  const auto place = co_await Find(self, file, index, self->env_.Now() + peer_policy::kReadTimeout, &cached);
  if (!place) co_return;
  for (const ReplicaPlace& replica : place->replicas) {
    const auto request = VerifyRequest(*place, replica, 0, place->length);
    const auto channel = self->channels_.Get(replica.endpoint);
    const auto verdict = co_await channel->Call<proto::VerifyReplicaResponse>(proto::VERIFY_REPLICA, request, kVerifyTimeout);
    if (!verdict || !verdict->corrupt()) continue;
    PICKET_LOG(self->env_, kWarning, "chunk {}: {} found its replica corrupt", ToString(place->chunk), Label(replica));
  }
}

Error ChunkReader::Nobody(const Race& race) const {
  const ChunkPlace& place = race.place;
  std::vector<ReplicaPlace> refused;
  for (const Refusal& refusal : race.refusals) {
    if (refusal.error.code == Code::kCorrupt && !IsAboutOtherFragments(refusal.error)) refused.push_back(refusal.from);
  }
  // A replica that this process could not ask may be fine.
  for (const Refusal& refusal : race.refusals) {
    if (IsLocalShortage(refusal.error)) return ExplainShortage(refusal.error);
  }
  if (auto corrupt = TooManyCorruptFragments(place, refused)) return std::move(*corrupt);
  // One holder's account covers all fragments, and names their servers.
  const auto account = std::ranges::find_if(race.refusals, IsAboutOtherFragments, &Refusal::error);
  if (account != race.refusals.end()) return account->error;
  Error error(Code::kUnavailable, "no replica of chunk " + ToString(place.chunk) + " at version " +
                                      place.version.ToString() + " can be read: ");
  if (place.replicas.empty() && !place.corrupt.empty()) {
    error.code = Code::kCorrupt;
    error.message += "all remaining replicas are corrupt:";
    for (const auto& replica : place.corrupt) error.message += " server " + Label(replica);
  } else if (place.replicas.empty()) {
    error.message += "no live chunkserver has a replica";
  } else {
    bool corrupt = true;
    for (const auto& replica : place.replicas) {
      auto said = std::ranges::find(race.refusals, replica.server, [](const Refusal& r) { return r.from.server; });
      if (&replica != &place.replicas.front()) error.message += ", ";
      error.message += "server " + Label(replica) + ": ";
      error.message += said == race.refusals.end()
                           ? "no answer"
                           : std::string(CodeName(said->error.code)) + " " + said->error.message;
      if (said == race.refusals.end() || said->error.code != Code::kCorrupt) corrupt = false;
    }
    if (corrupt) error.code = Code::kCorrupt;
  }
  error.next_step = error.code == Code::kCorrupt
                        ? kNextStepIfCorrupt
                        : "see which servers are missing with: picket admin report";
  return error;
}

}  // namespace picket
