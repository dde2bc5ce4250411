// Where a RecordSession's records go: the first chunk, a new grant for the same one, the next one.
#include <algorithm>
#include <utility>

#include "client/core/records/record_session.h"
#include "client/core/session/local_shortage.h"
#include "client/core/session/refresh_token.h"
#include "client/core/session/session_requests.h"
#include "client/core/write/acquire_chunk.h"
#include "client/core/write/chunk_stream.h"
#include "client/core/write/write_failure.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket {
namespace {

constexpr int kMaxReconnects = 2;

}  // namespace

// ---- failures on the way ---------------------------------------------------------------------------

void RecordSession::Progressed() {
  patience_.Progressed();
  conflicts_ = 0;
}

// ---- the place -------------------------------------------------------------------------------------

Task<Status> RecordSession::Move(std::shared_ptr<RecordSession> self, PlacePtr place, std::optional<Error> cause) {
  auto ticket = co_await self->moving_.Lock();
  PICKET_CO_TRY(self->Usable());
  if (self->place_ != place) co_return Status();
  Result<PlacePtr> next = PlacePtr();
  if (!place) {
    const auto& last = self->file_.opened.last_chunk;
    const bool full = last && last->sealed() && last->length() == self->file_.chunk_size();
    const uint64_t index = last ? last->index() + (full ? 1 : 0) : 0;
    next = co_await self->Enter(index);
  } else if (cause->code == Code::kChunkFull) {
    next = co_await self->Finish(place, cause->mark);
  } else {
    next = co_await self->Repair(place, *cause);
  }
  if (!next) {
    self->file_.GiveUp(co_await self->file_.Explained(std::move(next).error()));
    co_return self->Usable();
  }
  self->place_ = std::move(*next);
  co_return Status();
}

IdleWatch::OpenChunk RecordSession::CurrentChunk() const {
  if (!place_) return {};
  return {place_, place_->index, place_->known_end};
}

Task<> RecordSession::RecoverIdle(std::shared_ptr<const Pipeline> pipeline, Error cause) {
  const auto ticket = co_await moving_.Lock();
  if (!usable() || place_ != pipeline) co_return;
  auto next = co_await Repair(place_, std::move(cause));
  if (next) {
    place_ = std::move(*next);
  } else if (!IdleWatch::MayPostpone(next.error()) && !file_.finishing) {
    file_.GiveUp(co_await file_.Explained(std::move(next).error()));
  }
  Progressed();  // the next attempt gets the full patience
}

Result<RecordSession::PlacePtr> RecordSession::PlaceOf(uint64_t index, proto::WriteGrant grant,
                                                       uint64_t known_end) const {
  if (grant.chain_size() == 0) {
    return Fail(Code::kInternal, "the master's grant of chunk " + ToHex(grant.token().chunk()) + " has no replicas");
  }
  known_end = std::max<uint64_t>(known_end, grant.length());
  return std::make_shared<Place>(Pipeline(std::move(grant)), index, known_end);
}

Task<Result<bool>> RecordSession::IsSealed(PlacePtr place) {
  auto file = co_await Look(place->index);
  if (!file) co_return Fail(std::move(file).error());
  for (const auto& location : file->chunks()) {
    if (location.chunk() != place->chunk().value) continue;
    if (location.sealed() && HasAnsweredBeyond(place->chunk(), location.length())) co_return Fail(LostRecords());
    co_return location.sealed();
  }
  co_return Fail(Code::kNotFound, "chunk " + ToString(place->chunk()) + " is not in the file any more");
}

// Into chunk `index`: made, or shared with who made it; or, when it is sealed already, the one behind it, or
// itself again if it is the last one and not full.
Task<Result<RecordSession::PlacePtr>> RecordSession::Enter(uint64_t index) {
  for (;; ++index) {
    uint64_t known_end = 0;
    WantedChunk wanted{.index = index};
    wanted.join_others = [&](Error refusal) { return JoinOthers(index, std::move(refusal), &known_end); };
    auto grant = co_await AcquireChunk(&file_, &patience_, std::move(wanted));
    PICKET_CO_TRY(Usable());
    if (grant) {
      Progressed();
      co_return PlaceOf(index, std::move(*grant), known_end);
    }
    if (grant.error().code != Code::kChunkFull) co_return Fail(std::move(grant).error());
  }
}

Task<Result<proto::WriteGrant>> RecordSession::JoinOthers(uint64_t index, Error refusal, uint64_t* known_end) {
  auto file = co_await Look(index);
  if (!file) co_return Fail(std::move(file).error());
  if (file->chunks().empty() || file->chunks(0).index() != index || !file->chunks(0).sealed()) {
    co_return Fail(std::move(refusal));
  }
  const auto& there = file->chunks(0);
  if (file->chunks_size() > 1 || there.length() == file_.chunk_size()) co_return Fail(Code::kChunkFull, "it is sealed");
  proto::GrantRequest request = ReopenRequest(there, "records are appended");
  file_.Sign(&request);
  for (const ServerId server : recovery_.failed()) request.add_failed_servers(server.value);
  auto grant = co_await file_.master->Mutate<proto::WriteGrant>(proto::GRANT, std::move(request), Patience());
  if (grant) {
    recovery_.Granted();
    *known_end = there.length();
  }
  co_return grant;
}

// Who failed, as D18 has it; the cause itself when it is final.
Task<Status> RecordSession::Blame(PlacePtr place, const Error& cause) {
  WriteFailure failure = recovery_.Classify(cause, *place);
  if (cause.code == Code::kConflict) {
    // Under another version it is another seal that is on its way, after one that failed.
    if (std::exchange(conflict_version_, place->version()) != place->version()) conflicts_ = 0;
    if (++conflicts_ < kMaxConflicts) failure = {WriteVerdict::kAskAgain, {}};
  }
  if (failure.verdict == WriteVerdict::kFinal) co_return Fail(cause);
  co_await recovery_.Blame(failure, place.get());
  co_return Status();
}

// The same chunk under a grant that works, or the one behind it when somebody has sealed it.
Task<Result<RecordSession::PlacePtr>> RecordSession::Repair(PlacePtr place, Error cause) {
  // A new version would disturb all appenders, and bring no descriptor.
  if (IsLocalShortage(cause)) {
    constexpr int kShortageAttempts = 8;  // about five seconds
    patience_.Failed();
    if (patience_.failures() >= kShortageAttempts) co_return Fail(ExplainShortage(cause));
    co_await patience_.BackOff(cause);
    co_return PlaceOf(place->index, place->grant(), place->known_end);
  }
  // A new version would make all appenders send their records again over a link that is full already.
  const bool own_connection = cause.server == 0 && (cause.code == Code::kConnectionLost || cause.code == Code::kDeadlineExceeded);
  if (own_connection && patience_.failures() < kMaxReconnects && IsCongested(env_, place->grant()) &&
      !PICKET_MUTANT(appender_reconnects)) {
    patience_.Failed();
    channels_.Get(place->endpoint())->Disconnect();
    co_return PlaceOf(place->index, place->grant(), place->known_end);
  }
  if (cause.code != Code::kConflict) {  // another appender has sealed the full chunk
    PICKET_LOG(env_, kWarning, "appending to {}: chunk {} at version {}: {}", file_.options.path,
               ToString(place->chunk()), place->version().ToString(), cause.ToString());
  }
  if (cause.code == Code::kTokenExpired && patience_.failures() == 0) {
    patience_.Failed();
    if (auto fresh = co_await RefreshToken(file_.master, place->grant().token(), Patience())) {
      // A new place, so that the other records that failed at the old one just look again.
      const auto refreshed = std::make_shared<Place>(*place);
      refreshed->set_token(std::move(*fresh));
      co_return refreshed;
    }
  }
  PICKET_CO_TRY(co_await Blame(place, cause));
  uint64_t known_end = 0;
  PipelineRecovery::Writer writer{[this] { return Usable(); },
                                  [&](proto::GrantRequest* request) {
                                    known_end = place->known_end;
                                    request->set_acked_length(known_end);
                                  },
                                  [this, place] { return IsSealed(place); }};
  auto grant = co_await recovery_.Regrant(place.get(), cause, std::move(writer));
  if (!grant) co_return Fail(std::move(grant).error());
  if (!*grant) co_return co_await Enter(place->index + 1);
  auto next = PlaceOf(place->index, std::move(**grant), known_end);
  if (!next || PICKET_MUTANT(record_loss_noticed)) co_return next;
  const auto confirmed = co_await ConfirmRecords(place, *next);
  if (!confirmed) co_return Fail(confirmed.error());
  // The old grant fails again, which repeats all this.
  if (!*confirmed) co_return PlaceOf(place->index, place->grant(), known_end);
  co_return next;
}

Task<Status> RecordSession::Seal(PlacePtr place, uint64_t length) {
  // Always with a sync, because the chunk may hold records of other appenders, whose Close relies on it.
  const proto::SealRequest request = place->SealRequest(length, /*sync=*/true);
  auto channel = channels_.Get(place->endpoint());
  auto sealed = co_await channel->Call<proto::SealResponse>(proto::SEAL, request, ChunkStream::kSyncTimeout);
  if (!sealed) co_return Fail(std::move(sealed).error());
  PICKET_CO_TRY(co_await file_.CommitSeal(place->CommitRequest(length, *sealed, /*sync=*/true), false));
  Progressed();
  co_return Status();
}

// Seals a full chunk, or finds it sealed, and goes on in the next one.
Task<Result<RecordSession::PlacePtr>> RecordSession::Finish(PlacePtr place, uint64_t length) {
  const ChunkId chunk = place->chunk();
  while (true) {
    PICKET_CO_TRY(Usable());
    Status sealed = co_await Seal(place, length);
    if (sealed) co_return co_await Enter(place->index + 1);
    auto known = co_await IsSealed(place);
    if (!known) co_return Fail(std::move(known).error());
    if (*known) co_return co_await Enter(place->index + 1);
    auto repaired = co_await Repair(place, std::move(sealed).error());
    if (!repaired || (*repaired)->chunk() != chunk) co_return repaired;
    // A power failure has taken the padding, so the chunk has room again. The next record that does not fit pads it.
    if ((*repaired)->version() != place->version() && (*repaired)->grant().length() < length) co_return repaired;
    place = std::move(*repaired);
  }
}

}  // namespace picket
