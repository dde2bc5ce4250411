// RecordSession: making the answered records durable while other appenders go on.
//
// Only the primary knows the next serial number, so an appender cannot send an empty sync packet itself. It sends the
// identity of its last record again, with `sync`. Under the version that answered it, the primary either finds it in
// its window and syncs every member, or refuses it as forgotten. It never appends it (I34), so one byte stands in for
// the content.
#include <algorithm>
#include <tuple>
#include <utility>

#include "client/core/records/record_session.h"
#include "common/base/crc32c.h"

namespace picket {
namespace {

// A member that has not restarted has lost nothing.
bool SharesRunningMember(const proto::WriteGrant& former, const proto::WriteGrant& next) {
  const auto process = [](const proto::Hop& hop) { return std::pair(hop.server(), hop.incarnation()); };
  return std::ranges::any_of(next.chain(), [&](const proto::Hop& hop) {
    return std::ranges::count(former.chain(), process(hop), process) > 0;
  });
}

}  // namespace

void RecordSession::NoteTail(const Record& record, const Place& by, uint64_t offset) {
  const uint64_t end = offset + kRecordHeaderSize + record.bytes.size();
  if (tail_ && std::tie(by.index, end) < std::tie(tail_->home.index, tail_->end)) return;
  const Record::Home home{.index = by.index, .chunk = by.chunk(), .known_end = offset};
  tail_ = Tail{.sequence = record.sequence, .home = home, .version = by.version(), .synced = record.sync, .end = end};
}

Task<> RecordSession::Sync(std::shared_ptr<RecordSession> self) {
  if (!self->tail_ || self->tail_->synced) co_return;
  const Tail tail = *self->tail_;
  const Buffer byte = Buffer::Zeros(1);
  const Record again{
      .bytes = byte, .crc = Crc32c(byte.view()), .sequence = tail.sequence, .sync = true, .home = tail.home};
  while (self->usable()) {
    const PlacePtr place = self->place_;
    if (place->chunk() != tail.home.chunk || place->version() != tail.version) co_return;
    const auto answer = co_await self->Send(place, proto::APPEND_RECORD, &again, byte);
    if (answer) co_return;
    // A move from a sealed chunk would add one that nobody needs.
    const auto sealed = co_await self->IsSealed(place);
    if (sealed.value_or(false)) co_return;
    if (!sealed && sealed.error().code == Code::kIntegrity) {
      self->file_.GiveUp(co_await self->file_.Explained(sealed.error()));
      co_return;
    }
    Error cause = answer.error();
    if (cause.code == Code::kDedupWindowExceeded) {
      cause = Error(Code::kUnavailable, "the primary has forgotten the last record, so a sync needs a new version");
    }
    const Status moved = co_await Move(self, place, std::move(cause));
    if (!moved) co_return;
  }
}

Task<Result<bool>> RecordSession::ConfirmRecords(PlacePtr former, PlacePtr next) {
  if (!tail_ || !HasAnsweredBeyond(next->chunk(), next->grant().length())) co_return true;
  if (SharesRunningMember(former->grant(), next->grant())) co_return true;
  // A short length proves nothing, because a master that has restarted does not know it.
  proto::LookupRecordRequest request;
  request.set_chunk(next->chunk().value);
  request.set_version(next->version().value);
  request.set_client(file_.master->client().value);
  request.set_sequence(tail_->sequence);
  request.set_known_end(tail_->home.known_end);
  *request.mutable_write_token() = next->grant().token();
  const auto channel = channels_.Get(next->endpoint());
  const auto found = co_await channel->Call<proto::LookupRecordResponse>(proto::LOOKUP_RECORD, request, kLookupTimeout);
  if (!found && found.error().code == Code::kDedupWindowExceeded) co_return Fail(found.error());
  if (found && !found->applied()) co_return Fail(LostRecords());
  co_return found.has_value();
}

Error RecordSession::LostRecords() const {
  return Error(Code::kIntegrity,
               file_.options.path + ": records that were acknowledged without a sync are gone, as after a power cut")
      .WithNextStep("see which records the file has ('picket records cat'), and append the others again");
}

}  // namespace picket
