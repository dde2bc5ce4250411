// Bounds the connections of a client's write streams, however many files it has open.
//
// A stream needs a connection only while it has requests in flight, because a primary knows a stream by its token and
// its serial numbers. An idle stream keeps its connection until a bound is reached and another stream needs one. If all
// connections are busy, the stream waits. A busy stream waits only for its server, so that wait ends.
//
//   kEmpty --Take--> kBusy --Rest--> kIdle --Resume--> kBusy
//   kEmpty --Take--> kWaiting --another loan rests or closes--> kBusy
//   kIdle --another loan needs the connection--> kEmpty
//   any state --Close--> kClosed
//
// Runs on one executor.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <utility>

#include "client/core/session/spare_channels.h"
#include "common/base/ids.h"
#include "common/env/sync.h"

namespace picket {

class ChannelLoan;

class ChannelLender {
 public:
  // For each user, so that one whom a server holds back does not hold up the others.
  static constexpr size_t kMaxPerServer = 64;

  ChannelLender(Env& env, std::shared_ptr<SpareChannels> spares) : env_(env), spares_(std::move(spares)) {}

  // Frees descriptors by closing connections that nobody is using. False if there are none.
  bool CloseUnused();

 private:
  friend class ChannelLoan;

  // The loans of one user for one server.
  struct Group {
    size_t loans = 0;
    size_t busy = 0;
    size_t idle = 0;
    std::map<uint64_t, ChannelLoan*> waiting;  // by arrival
  };
  using Groups = std::map<std::pair<ClientId, ServerId>, Group>;

  bool HasRoom(const Group& group) const { return group.busy < kMaxPerServer && busy_ < max_connections_; }
  // REQUIRES: HasRoom for its group.
  void Lend(ChannelLoan& loan);
  void ServeWaiting();

  Env& env_;
  const std::shared_ptr<SpareChannels> spares_;
  size_t max_connections_ = 0;  // set for each new loan, because a program may change its limit on open files
  Groups groups_;
  std::list<ChannelLoan*> idle_;  // the one that has rested longest first
  size_t busy_ = 0;
  size_t waiting_ = 0;
  uint64_t arrivals_ = 0;
};

// One stream's claim to a connection to its primary.
class ChannelLoan {
 public:
  ChannelLoan(std::shared_ptr<ChannelLender> lender, ClientId user, proto::Hop to);
  ~ChannelLoan();
  ChannelLoan(const ChannelLoan&) = delete;
  ChannelLoan& operator=(const ChannelLoan&) = delete;

  // Keeps the channel from being taken away until Rest. False if the loan has none.
  bool Resume();
  // Gets a channel, which may not be connected yet. False if the loan must Wait for it.
  bool Take();
  // Ends with a channel, or when the loan is closed.
  Task<> Wait();
  // Nothing is in flight. `reusable`: another stream may get this very connection.
  void Rest(bool reusable);
  // Calls in flight end. `reusable`: the connection becomes a spare.
  void Close(bool reusable = false);

  bool closed() const { return state_ == State::kClosed; }
  // REQUIRES: the loan is busy.
  Channel& channel() { return *channel_; }
  ChannelLender& lender() { return *lender_; }

 private:
  friend class ChannelLender;
  enum class State : uint8_t { kEmpty, kWaiting, kBusy, kIdle, kClosed };

  // The only place that changes the state, and with it the lender's counts and queues.
  void Enter(State next);
  // Gives up the channel of an idle loan.
  std::unique_ptr<Channel> Surrender();

  const std::shared_ptr<ChannelLender> lender_;
  const proto::Hop to_;
  const ChannelLender::Groups::iterator group_;
  State state_ = State::kEmpty;
  std::unique_ptr<Channel> channel_;
  bool reusable_ = false;
  uint64_t arrival_ = 0;                     // while it waits
  std::list<ChannelLoan*>::iterator place_;  // while it is idle
  Signal served_{lender_->env_};
};

}  // namespace picket
