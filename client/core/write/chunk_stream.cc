#include "client/core/write/chunk_stream.h"

#include <algorithm>
#include <utility>

#include "client/core/session/local_shortage.h"
#include "common/base/check.h"
#include "common/base/mutation.h"
#include "common/rpc/liveness.h"

namespace picket {

ChunkStream::ChunkStream(Env& env, proto::WriteGrant granted, bool sync_at_seal, std::shared_ptr<Signal> news,
                         std::shared_ptr<ChannelLender> lender, std::shared_ptr<MasterClient> user)
    : Pipeline(std::move(granted)),
      env_(env),
      sync_at_seal_(sync_at_seal),
      news_(std::move(news)),
      user_(std::move(user)),
      loan_(std::move(lender), user_->client(), grant().chain(0)),
      end_(grant().length()),
      acked_(grant().length()) {}

Task<> ChunkStream::Connect(std::shared_ptr<ChunkStream> self, Nanos timeout) {
  self->reusable_ = timeout <= LivenessMonitor::kMinProbeTimeout;
  self->probe_timeout_ = timeout;
  if (Status connected = co_await self->ObtainChannel(); !connected) self->Break(std::move(connected).error());
  self->Rest();
}

Task<Status> ChunkStream::ObtainChannel() {
  constexpr Nanos kShortagePause = 100ms;
  if (!loan_.Take()) {
    co_await loan_.Wait();
    LeaveSilentMember();
    if (broken_) co_return Fail(*broken_);
  }
  const Mono end = env_.Now() + kShortageTimeout;
  while (!stopped()) {
    Status connected = co_await loan_.channel().Connect(probe_timeout_);
    if (connected && stopped()) break;
    if (connected) co_return connected;
    if (!IsLocalShortage(connected.error())) {
      // After a time-out the primary is probed and named: the master may well reach a server that this client does not.
      const bool silent = connected.error().code == Code::kDeadlineExceeded;
      co_return Fail(silent ? Code::kDeadlineExceeded : Code::kUnavailable, std::move(connected).error().message);
    }
    if (env_.Now() >= end) co_return connected;
    if (!loan_.lender().CloseUnused()) co_await env_.Sleep(kShortagePause);
  }
  co_return Fail(Code::kConnectionLost, "the stream was stopped");
}

void ChunkStream::Rest(bool answered) {
  if (in_flight_ == 0) loan_.Rest(answered && reusable_ && !broken_);
}

void ChunkStream::Send(const Packet& packet, bool sync, bool flush) {
  PICKET_CHECK(packet.offset == end_);
  proto::WritePacketRequest request;
  request.mutable_piece_crcs()->Assign(packet.crcs.begin(), packet.crcs.end());
  request.set_offset(end_);
  request.set_sync(sync);
  request.set_flush(flush);
  end_ = packet.end();
  TransmitNext(std::move(request), Payload(packet.data));
}

void ChunkStream::SendGap(std::span<const uint32_t> crcs) {
  PICKET_CHECK(end_ % kBlockSize == 0);
  proto::WritePacketRequest request;
  request.mutable_piece_crcs()->Assign(crcs.begin(), crcs.end());
  request.set_offset(end_);
  end_ += crcs.size() * kBlockSize;
  TransmitNext(std::move(request), Payload());
}

void ChunkStream::Overwrite(const Packet& packet, bool sync) {
  PICKET_CHECK(packet.end() <= end_);
  proto::WritePacketRequest request;
  request.mutable_piece_crcs()->Assign(packet.crcs.begin(), packet.crcs.end());
  request.set_offset(packet.offset);
  request.set_overwrite(true);
  request.set_sync(sync);
  TransmitNext(std::move(request), Payload(packet.data));
}

void ChunkStream::SendSync() {
  proto::WritePacketRequest request;
  request.set_offset(end_);
  request.set_sync(true);
  TransmitNext(std::move(request), Payload());
}

void ChunkStream::Tell() {
  proto::WritePacketRequest request;
  request.set_offset(end_);
  Transmit(std::move(request), Payload(), {.acked = acked_});
}

void ChunkStream::TransmitNext(proto::WritePacketRequest request, Payload payload) {
  if (broken_ || stopped()) return;
  request.set_serial(++serial_);
  const bool sync = request.sync();
  if (sync) sync_asked_ = end_;
  Transmit(std::move(request), std::move(payload), {.end = end_, .serial = serial_, .sync = sync, .acked = acked_});
}

void ChunkStream::Transmit(proto::WritePacketRequest request, Payload payload, Sent sent) {
  if (broken_ || stopped()) return;
  Sign(&request);
  request.set_acked_length(acked_);
  request.set_unsynced_seal(!sync_at_seal_);
  sent.bytes = payload.size();
  ++in_flight_;
  Request next{request.SerializeAsString(), std::move(payload), sent};
  if (unsent_.empty() && loan_.Resume()) return StartCall(std::move(next));
  unsent_.push_back(std::move(next));
  if (unsent_.size() == 1) env_.Spawn(SendUnsent(shared_from_this()));
}

void ChunkStream::StartCall(Request request) {
  request.sent.at = env_.Now();
  request.sent.local = loan_.channel().local();
  auto call = loan_.channel().Start(proto::WRITE_PACKET, std::move(request.body), std::move(request.payload),
                                    request.sent.sync ? kSyncTimeout : kPacketTimeout);
  env_.Spawn(AwaitAnswer(shared_from_this(), std::move(call), request.sent));
}

Task<> ChunkStream::SendUnsent(std::shared_ptr<ChunkStream> self) {
  if (Status connected = co_await self->ObtainChannel(); !connected) self->Break(std::move(connected).error());
  std::vector<Request> requests = std::exchange(self->unsent_, {});
  if (!self->broken_) {
    for (Request& request : requests) self->StartCall(std::move(request));
    co_return;
  }
  self->in_flight_ -= requests.size();
  self->Rest();
  self->news_->NotifyAll();
}

Task<> ChunkStream::AwaitAnswer(std::shared_ptr<ChunkStream> self, std::unique_ptr<PendingCall> call, Sent sent) {
  auto answer = co_await call->Wait();
  --self->in_flight_;
  self->Rest(answer.has_value());
  if ((self->broken_ && !self->expired()) || self->stopped()) co_return;
  if (!answer) {
    // Behind a packet that was refused for its token, the next ones are out of order too.
    const bool follows = self->expired() && answer.error().code == Code::kOutOfOrder;
    if (!follows) self->Break(std::move(answer).error());
    self->news_->NotifyAll();
    co_return;
  }
  if (proto::WritePacketResponse response; sent.serial != 0 && response.ParseFromString(answer->body)) {
    self->congested_ = response.congested();
    if (response.visible()) self->told_ = std::max(self->told_, sent.end);
    const Mono now = self->env_.Now();
    if (sent.bytes == kMaxPacketSize && !sent.sync) self->window_.Acknowledged(now - sent.at);
    self->Observe({sent.bytes, now - sent.at, sent.local}, response.members(), now);
  }
  self->told_ = std::max(self->told_, sent.acked);
  self->acked_ = std::max(self->acked_, sent.end);
  self->acked_serial_ = std::max(self->acked_serial_, sent.serial);
  if (sent.sync) {
    self->synced_ = std::max(self->synced_, sent.end);
    self->synced_serial_ = std::max(self->synced_serial_, sent.serial);
  }
  self->news_->NotifyAll();
}

Task<Result<proto::SealResponse>> ChunkStream::Seal(std::shared_ptr<ChunkStream> self, bool sync) {
  PICKET_CHECK(self->in_flight_ == 0);
  const proto::SealRequest request = self->SealRequest(self->end_, sync);
  for (bool repeated = false;; repeated = true) {
    Status connected;
    if (!self->loan_.Resume()) connected = co_await self->ObtainChannel();
    if (!connected) {
      self->Rest(false);
      co_return Fail(std::move(connected).error());
    }
    auto answer = co_await self->loan_.channel().Call<proto::SealResponse>(proto::SEAL, request, kSyncTimeout);
    self->Rest(answer.has_value());
    if (answer) {
      for (const auto& hop : self->grant().chain()) {
        const bool named = std::ranges::find(answer->sealed_servers(), hop.server()) != answer->sealed_servers().end();
        if (!named && !PICKET_MUTANT(client_seal_every_member)) {
          co_return Fail(Code::kOutOfOrder, "server " + ToHex(hop.server()) + " is not among those that sealed");
        }
      }
      co_return std::move(*answer);
    }
    const bool lost = answer.error().code == Code::kConnectionLost || answer.error().code == Code::kUnavailable;
    if (!lost || repeated) co_return Fail(std::move(answer).error());
  }
}

void ChunkStream::Break(Error cause) {
  if (broken_ && !(expired() && cause.code != Code::kTokenExpired)) return;
  broken_ = std::move(cause);
  news_->NotifyAll();
}

std::optional<ServerId> ChunkStream::SilentMember() const {
  for (const proto::Hop& hop : grant().chain()) {
    const ServerId member(hop.server());
    if (user_->peers().UnreachableAfter(member, granted_at_, env_.Now())) return member;
  }
  return std::nullopt;
}

void ChunkStream::LeaveSilentMember() {
  const auto server = SilentMember();
  if (!server) return;
  Error error(Code::kDeadlineExceeded,
              "chunkserver " + ToString(*server) + " did not answer for another chunk of the file");
  error.server = server->value;
  Break(std::move(error));
}

void ChunkStream::Renew(proto::WriteToken token) {
  PICKET_CHECK(expired() && in_flight_ == 0);
  set_token(std::move(token));
  broken_.reset();
  serial_ = acked_serial_;
  end_ = acked_;
  sync_asked_ = synced_;
}

void ChunkStream::Stop() { loan_.Close(); }

void ChunkStream::Leave() { loan_.Close(in_flight_ == 0 && !broken_ && reusable_); }

}  // namespace picket
