#include "client/core/write/write_session.h"

#include <algorithm>
#include <cstring>

#include "client/core/write/random_write_chunk.h"
#include "common/base/check.h"
#include "common/env/compute.h"

namespace picket {

WriteSession::WriteSession(Env& env, std::shared_ptr<MasterClient> master, std::shared_ptr<SessionKeeper> keeper,
                           OpenedSession opened, WriteSessionOptions options)
    : env_(env),
      file_{env, std::move(master), std::move(keeper), std::move(opened), std::move(options), [this] { Stop(); }},
      chunk_size_(file_.opened.status.chunk_size()),
      begin_(file_.opened.status.length()),
      news_(std::make_shared<Signal>(env)),
      index_(begin_ / chunk_size_),
      may_put_(file_.opened.reserved.has_value()) {
  if (file_.options.failed) file_.excluded.Add(file_.options.failed, env.Now());
  const auto& last = file_.opened.last_chunk;
  if (last && last->index() == index_ && last->length() > 0) reopen_ = last;
  written_ = ChunkStart() + (reopen_ ? reopen_->length() : 0);
  acked_ = told_ = synced_ = written_;
  unsynced_to_ = file_.opened.status.chunk_count();
  unsynced_from_ = file_.opened.durable_chunks.value_or(unsynced_to_);
  if (HasUnsynced()) synced_ = unsynced_from_ * chunk_size_;
}

void WriteSession::Start() {
  if (!adopted()) file_.StartRenewing(weak_from_this());
  idle_.Start(weak_from_this());
  env_.Spawn(Move(shared_from_this()));
}

void WriteSession::Stop() {
  if (stream_) stream_->Stop();
  if (const auto chunk = rewriting_.lock()) chunk->Stop();
  news_->NotifyAll();
}

// ---- the caller's side -----------------------------------------------------------------------------

Status WriteSession::Usable() const {
  if (file_.error) return Fail(*file_.error);
  if (closing_) return Fail(Code::kInvalidArgument, file_.options.path + ": the writer is closed");
  return {};
}

bool WriteSession::QueueHasRoom() const {
  const size_t window = stream_ ? stream_->window() : kMaxQueued;
  if (queue_.size() >= (congested_ && !holding() ? 1 : window)) return false;
  return !reserve_ || reserve_(queue_.size() + 1) > queue_.size();
}

void WriteSession::CutPartial(std::vector<uint32_t> crcs) {
  if (partial_size_ == 0) return;
  Buffer data = partial_.Slice(0, partial_size_);
  const uint64_t offset = PacketStart() % chunk_size_;
  Packet packet = crcs.empty() ? MakePacket(offset, std::move(data)) : Packet{offset, std::move(data), std::move(crcs)};
  queue_.push_back({PacketStart() / chunk_size_, std::move(packet)});
  if (holding()) {
    hold_until_ = env_.Now() + kHoldFor;
    held_several_ = queue_.size() > 1;
  }
  news_->NotifyAll();
  partial_ = Buffer();
  partial_size_ = 0;
}

Task<Status> WriteSession::Await(std::shared_ptr<WriteSession> self, bool (*done)(const WriteSession&, uint64_t),
                                 uint64_t target) {
  while (!self->file_.error && !done(*self, target)) co_await self->news_->Wait();
  if (self->file_.error) co_return Fail(*self->file_.error);
  co_return Status();
}

// Puts the bytes into packets, after what is there.
Task<Status> WriteSession::Take(std::shared_ptr<WriteSession> self, Buffer data) {
  while (!data.empty()) {
    const uint64_t room = PacketRoom(self->PacketStart() % self->chunk_size_, self->chunk_size_);
    const size_t size = std::min<uint64_t>(data.size(), room - self->partial_size_);
    const bool fills = self->partial_size_ + size == room;
    std::vector<uint32_t> crcs;
    if (size == room && self->env_.WorthAThread(size)) {
      crcs = co_await ComputePieceCrcs(&self->env_, self->PacketStart() % self->chunk_size_, data.Slice(0, size));
    }
    if (self->holding() && (self->written_ + size > self->hold_bytes_ || (fills && !self->QueueHasRoom()))) {
      self->StopHolding();
    }
    if (fills) {
      PICKET_CO_TRY(co_await Await(self, [](const WriteSession& s, uint64_t) { return s.QueueHasRoom(); }, 0));
    }
    const Buffer taken = data.Slice(0, size);
    data = data.Slice(size, data.size() - size);
    if (self->partial_size_ == 0) {
      // Nothing to join it with: no copy.
      self->partial_ = taken;
    } else {
      if (self->partial_.size() < room) {
        Buffer whole = self->env_.Allocate(room);
        std::memcpy(whole.data(), self->partial_.data(), self->partial_size_);
        self->partial_ = std::move(whole);
      }
      std::memcpy(self->partial_.data() + self->partial_size_, taken.data(), size);
    }
    self->partial_size_ += size;
    self->written_ += size;
    if (fills) self->CutPartial(std::move(crcs));
  }
  co_return Status();
}

// A hole at the end of the file, inside the chunk that the writer goes on with.
Task<Status> WriteSession::FillGap(std::shared_ptr<WriteSession> self) {
  while (self->written_ < self->begin_) {
    const uint64_t size = std::min(self->begin_ - self->written_, kMaxPacketSize);
    Buffer zeros = self->env_.Allocate(size);
    std::memset(zeros.data(), 0, size);
    PICKET_CO_TRY(co_await Take(self, std::move(zeros)));
  }
  co_return Status();
}

Task<Status> WriteSession::Write(std::shared_ptr<WriteSession> self, Buffer data) {
  PICKET_CO_TRY(self->Usable());
  if (data.empty()) co_return Status();
  PICKET_CO_TRY(co_await FillGap(self));
  co_return co_await Take(self, std::move(data));
}

void WriteSession::BeginFlush(bool sync) {
  CutPartial();
  tell_target_ = written_;
  if (sync) sync_target_ = written_;
  news_->NotifyAll();
}

void WriteSession::BeginClose() {
  CutPartial();
  closing_ = true;
  news_->NotifyAll();
}

Task<Status> WriteSession::Flush(std::shared_ptr<WriteSession> self) {
  PICKET_CO_TRY(self->Usable());
  self->BeginFlush(false);
  co_return co_await Await(
      self, [](const WriteSession& s, uint64_t target) { return s.told_ >= target; }, self->written_);
}

Task<Status> WriteSession::Sync(std::shared_ptr<WriteSession> self) {
  PICKET_CO_TRY(self->Usable());
  self->BeginFlush(true);
  co_return co_await Await(
      self, [](const WriteSession& s, uint64_t target) { return std::min(s.synced_, s.told_) >= target; }, self->written_);
}

Task<Result<proto::FileStatus>> WriteSession::Close(std::shared_ptr<WriteSession> self) {
  if (self->file_.closed) co_return *self->file_.closed;
  PICKET_CO_TRY(self->Usable());
  if (Requester* const closer = co_await CurrentRequester()) self->file_.closer = closer->shared_from_this();
  self->BeginClose();
  PICKET_CO_TRY(
      co_await Await(self, [](const WriteSession& s, uint64_t) { return s.file_.closed.has_value(); }, 0));
  co_return *self->file_.closed;
}

Task<Status> WriteSession::Abandon(std::shared_ptr<WriteSession> self) {
  const SessionFile& file = self->file_;
  if (file.closed) co_return Fail(Code::kInvalidArgument, file.options.path + ": the file is already closed");
  if (!file.opened.created) {
    co_return Fail(Error(Code::kInvalidArgument, file.options.path + ": only a new file can be abandoned")
                       .WithNextStep("close the writer; what was appended stays"));
  }
  self->Detach();
  proto::AbandonRequest request;
  file.Sign(&request);
  const Mono deadline = self->env_.Now() + file.options.patience;
  auto answer = co_await file.master->Mutate<proto::AbandonResponse>(proto::ABANDON, std::move(request), deadline);
  if (!answer) co_return Fail(std::move(answer).error());
  co_return Status();
}

}  // namespace picket
