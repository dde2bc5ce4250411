#include "common/rpc/request_memory.h"

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "common/rpc/user_accounts.h"

namespace picket {
namespace {

constexpr uint64_t kNegligibleBytes = 16 << 10;  // not worth a connection or a request

}  // namespace

RequestMemory::Share::Share(std::shared_ptr<RequestMemory> memory, FrameConn& frames)
    : memory_(std::move(memory)), frames_(frames), place_(memory_->shares_.insert(memory_->shares_.end(), this)) {
  Join(frames_.Peer());
  frames_.WatchIncomplete([this](size_t bytes) { NoteArriving(bytes); });
}

RequestMemory::Share::~Share() {
  frames_.WatchIncomplete({});
  EndFrame();
  Leave();
  memory_->taken_ -= bytes_;
  AddQueued(-queued_);
  memory_->shares_.erase(place_);
}

void RequestMemory::Share::Join(std::string_view name) {
  holder_ = memory_->holders_.try_emplace(std::string(name)).first;
  holder_->second.bytes += bytes_;
  holder_->second.waiting += waiting_;
  ++holder_->second.connections;
}

void RequestMemory::Share::Leave() {
  holder_->second.bytes -= bytes_;
  holder_->second.waiting -= waiting_;
  if (--holder_->second.connections == 0) memory_->holders_.erase(holder_);
}

void RequestMemory::Share::EndFrame() {
  if (arriving_ == 0) return;
  memory_->arriving_.erase(arriving_place_);
  memory_->waiting_bytes_ -= std::exchange(arriving_, 0);
}

void RequestMemory::Share::NoteArriving(uint64_t bytes) {
  if (bytes <= kNegligibleBytes) return;
  EndFrame();
  arriving_ = bytes;
  memory_->waiting_bytes_ += bytes;
  arriving_place_ = memory_->arriving_.insert(memory_->arriving_.end(), this);
  memory_->CloseSurplus();
}

void RequestMemory::Share::NoteUser(std::string_view user) {
  user = user.substr(0, UserAccounts::kMaxNameBytes);
  if (users_ > 1 || user == holder_->first) return;
  Leave();
  Join(++users_ == 1 ? std::string(user) : frames_.Peer());
}

// Waiting requests never use up all room, or none of them could start.
bool RequestMemory::Share::HasRoom() const {
  const RequestMemory& m = *memory_;
  const uint64_t used = m.taken_ + std::min(m.waiting_bytes_, m.budget_ - m.budget_ / 8);
  return used < m.budget_ && MayHoldMore(holder_->second.bytes, m.budget_ - used);
}

bool RequestMemory::Share::MayTake(uint64_t bytes) const {
  // So little is always allowed: a quarter of the budget for all possible connections together.
  if (bytes_ + bytes <= memory_->budget_ >> 16) return true;
  return (holder_->second.waiting == 0 && HasRoom()) || PICKET_MUTANT(request_memory);
}

void RequestMemory::Share::Take(uint64_t bytes) {
  bytes_ += bytes;
  holder_->second.bytes += bytes;
  memory_->taken_ += bytes;
}

void RequestMemory::Share::Give(uint64_t bytes) {
  bytes += std::exchange(unsent_, frames_.QueuedBytes());
  Take(unsent_);
  bytes_ -= bytes;
  holder_->second.bytes -= bytes;
  memory_->taken_ -= bytes;
}

void RequestMemory::Share::AddQueued(int64_t bytes) {
  queued_ += bytes;
  memory_->queued_ += static_cast<uint64_t>(bytes);
}

Task<Status> RequestMemory::Share::AwaitAndTake(uint64_t bytes, uint64_t read_bytes, Deadline* deadline) {
  RequestMemory& m = *memory_;
  if (read_bytes == 0 || m.HeldBytes() + read_bytes <= m.budget_ + m.budget_ / 16) {
    Waiter waiter(*this, bytes, read_bytes, *deadline);
    m.ScheduleRetry();
    if (co_await waiter.admitted.Wait()) co_return Status();
  }
  co_return Fail(Error(Code::kWaitingFor, "the server's memory for requests is used up (memory_budget)")
                     .WithNextStep("send fewer requests at a time, or raise memory_budget"));
}

RequestMemory::Waiter::Waiter(Share& of, uint64_t wanted, uint64_t held, Deadline& until)
    : share(of),
      bytes(wanted),
      read_bytes(held),
      deadline(until),
      admitted(of.memory_->env_),
      place(of.memory_->waiters_.insert(of.memory_->waiters_.end(), this)) {
  share.memory_->waiting_bytes_ += read_bytes;
  ++share.waiting_;
  ++share.holder_->second.waiting;
}

RequestMemory::Waiter::~Waiter() {
  share.memory_->waiters_.erase(place);
  share.memory_->waiting_bytes_ -= read_bytes;
  --share.waiting_;
  --share.holder_->second.waiting;
}

uint64_t RequestMemory::CountBytes() {
  for (Share* share : shares_) {
    if (share->unsent_ > 0) share->Give(0);
  }
  return taken_ + waiting_bytes_;
}

uint64_t RequestMemory::HeldBytes() const {
  constexpr uint64_t kBytesPerConnection = 20 << 10;  // mostly its receive buffer
  const uint64_t connections = std::min(shares_.size() * kBytesPerConnection, budget_ / 16);
  return std::min(taken_, budget_) + waiting_bytes_ + connections;
}

// Reading less would not help, because an incomplete frame gives nothing back. A refusal costs its caller less than a
// lost connection, so the newest waiting requests go first.
void RequestMemory::CloseSurplus() {
  uint64_t limit = budget_ + budget_ / 8;
  if (HeldBytes() > limit) CountBytes();
  for (auto waiter = waiters_.rbegin(); waiter != waiters_.rend() && HeldBytes() > limit; ++waiter) {
    if ((*waiter)->read_bytes <= kNegligibleBytes) continue;
    (*waiter)->admitted.Set(false);
    limit += (*waiter)->read_bytes;  // they are free later in this turn
  }
  while (!arriving_.empty() && HeldBytes() > limit) {
    Share* const stalled = arriving_.front();
    stalled->EndFrame();
    stalled->frames_.Close();
    if (env_.Now() < next_warning_) continue;
    next_warning_ = env_.Now() + 10s;
    PICKET_LOG(env_, kWarning, "closing connections whose incomplete requests do not fit into memory_budget, first {}",
               stalled->frames_.Peer());
  }
}

// By a timer, because nothing tells when responses have left.
void RequestMemory::ScheduleRetry() {
  if (waiters_.empty() || std::exchange(scheduled_, true)) return;
  env_.At(env_.Now() + kRetryEvery, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->AdmitWaiting();
  });
}

void RequestMemory::AdmitWaiting() {
  scheduled_ = false;
  CountBytes();
  const Mono now = env_.Now();
  for (Waiter* waiter : waiters_) {
    if (!waiter->deadline.Renew(now)) waiter->admitted.Set(false);
    // Queued requests may have filled the budget by themselves.
    const bool unblocks = waiter->read_bytes == 0 && taken_ < queued_ + budget_ / 8;
    if ((unblocks || waiter->share.HasRoom()) && waiter->admitted.Set(true)) waiter->share.Take(waiter->bytes);
  }
  ScheduleRetry();
}

}  // namespace picket
