#include "client/core/session/channel_lender.h"

#include <algorithm>
#include <tuple>

#include "common/env/volume.h"
#include "common/rpc/hop.h"

namespace picket {
namespace {

// A connection through a local socket has two descriptors, so streams get at most a quarter of them.
size_t MaxConnectionsFor(uint64_t descriptors) { return std::clamp<uint64_t>(descriptors / 8, 4, 8192); }

}  // namespace

bool ChannelLender::CloseUnused() {
  if (spares_->CloseAll()) return true;
  if (idle_.empty()) return false;
  idle_.front()->Surrender().reset();
  return true;
}

void ChannelLender::Lend(ChannelLoan& loan) {
  const Group& group = loan.group_->second;
  if ((group.idle > 0 && group.busy + group.idle >= kMaxPerServer) || busy_ + idle_.size() >= max_connections_) {
    ChannelLoan& other =
        group.idle > 0 ? **std::ranges::find(idle_, loan.group_, &ChannelLoan::group_) : *idle_.front();
    auto channel = other.Surrender();
    const bool same_process =
        other.to_.server() == loan.to_.server() && other.to_.incarnation() == loan.to_.incarnation();
    if (same_process && other.reusable_ && channel->connected()) loan.channel_ = std::move(channel);
  }
  if (!loan.channel_) loan.channel_ = spares_->Take(loan.to_);
  if (!loan.channel_) loan.channel_ = std::make_unique<Channel>(env_, EndpointOf(loan.to_));
  loan.Enter(ChannelLoan::State::kBusy);
}

// The group with the fewest connections goes first. Once the shares are equal, a connection stays with its server.
void ChannelLender::ServeWaiting() {
  const auto rank = [](const Group& group) { return std::pair(group.busy, group.waiting.begin()->first); };
  while (waiting_ > 0) {
    const Group* next = nullptr;
    for (const auto& [key, group] : groups_) {
      if (!group.waiting.empty() && HasRoom(group) && (next == nullptr || rank(group) < rank(*next))) next = &group;
    }
    if (next == nullptr) return;
    Lend(*next->waiting.begin()->second);
  }
}

ChannelLoan::ChannelLoan(std::shared_ptr<ChannelLender> lender, ClientId user, proto::Hop to)
    : lender_(std::move(lender)),
      to_(std::move(to)),
      group_(lender_->groups_.try_emplace({user, ServerId(to_.server())}).first) {
  ++group_->second.loans;
  lender_->max_connections_ = MaxConnectionsFor(OpenFileLimit(&lender_->env_.fs()));
}

ChannelLoan::~ChannelLoan() {
  Close();
  if (--group_->second.loans == 0) lender_->groups_.erase(group_);
}

void ChannelLoan::Enter(State next) {
  ChannelLender& lender = *lender_;
  ChannelLender::Group& group = group_->second;
  if (state_ == State::kWaiting) {
    group.waiting.erase(arrival_);
    --lender.waiting_;
    served_.NotifyAll();
  } else if (state_ == State::kBusy) {
    --group.busy;
    --lender.busy_;
  } else if (state_ == State::kIdle) {
    --group.idle;
    lender.idle_.erase(place_);
  }
  state_ = next;
  if (state_ == State::kWaiting) {
    arrival_ = ++lender.arrivals_;
    group.waiting.emplace(arrival_, this);
    ++lender.waiting_;
  } else if (state_ == State::kBusy) {
    ++group.busy;
    ++lender.busy_;
  } else if (state_ == State::kIdle) {
    ++group.idle;
    place_ = lender.idle_.insert(lender.idle_.end(), this);
  }
}

bool ChannelLoan::Resume() {
  if (state_ == State::kIdle) Enter(State::kBusy);
  return state_ == State::kBusy;
}

bool ChannelLoan::Take() {
  if (state_ == State::kEmpty && lender_->HasRoom(group_->second)) lender_->Lend(*this);
  if (state_ == State::kEmpty) Enter(State::kWaiting);
  return Resume();
}

Task<> ChannelLoan::Wait() {
  // A primary does not extend the lease of a chunk whose requests wait here. So when a server is that slow, its streams
  // pass kMaxPerServer, instead of adding pipeline recoveries to its load.
  constexpr Nanos kMaxWait = 5s;
  while (state_ == State::kWaiting) {
    std::ignore = co_await served_.WaitFor(kMaxWait);
    if (state_ == State::kWaiting && lender_->busy_ < lender_->max_connections_) lender_->Lend(*this);
  }
}

void ChannelLoan::Rest(bool reusable) {
  if (state_ != State::kBusy) return;
  reusable_ = reusable;
  Enter(State::kIdle);
  lender_->ServeWaiting();
}

void ChannelLoan::Close(bool reusable) {
  Enter(State::kClosed);
  if (channel_ && reusable) lender_->spares_->Keep(to_, std::move(channel_));
  channel_.reset();
  lender_->ServeWaiting();
}

std::unique_ptr<Channel> ChannelLoan::Surrender() {
  Enter(State::kEmpty);
  return std::move(channel_);
}

}  // namespace picket
