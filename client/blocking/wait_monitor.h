// Implements Options::on_wait: notices that a blocking call makes no progress, and says what it is waiting for.
//
// The description comes from the RPCs of the whole client, so no retry loop has to report anything itself: it names
// the oldest unanswered RPC, or else the peer of the last failed one. Runs on the Env's executor.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "common/env/env.h"
#include "common/rpc/call_observer.h"

namespace picket::client {

class WaitMonitor final : public CallObserver {
 public:
  using Report = std::function<void(const std::string& line)>;

  WaitMonitor(Env* env, const MasterList& master, Report report);

  // Lives as long as one blocking call. Does nothing for a null monitor.
  class Scope {
   public:
    explicit Scope(WaitMonitor* monitor);
    ~Scope();
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;

   private:
    WaitMonitor* const monitor_;
    std::multiset<Mono>::iterator entry_;
  };

  void Began(const void* call, const Endpoint& peer, proto::Method method) override;
  void Ended(const void* call, const picket::Error* error) override;
  void Cancelled(const void* call) override { calls_.erase(call); }
  void Progressed() override { progressed_at_ = env_->Now(); }

  static constexpr Nanos kFirstReport = 5s;
  static constexpr Nanos kRepeat = 30s;

 private:
  struct Call {
    Endpoint peer;
    proto::Method method = kConnect;
    Mono began;
  };
  struct Failure {
    Call call;
    picket::Error error;
    Mono at;
  };

  void CheckAt(Mono when);
  void Check();
  // The oldest call that has been unanswered for a while; null if there is none.
  const Call* SlowestCall() const;
  bool IsMaster(const Endpoint& peer) const;
  // A slow request makes the client probe the rest of a group. Those masters are not what it waits for.
  bool IsOtherMaster(const Endpoint& peer) const;
  std::string PeerName(const Endpoint& peer) const;
  std::string Subject() const;

  Env* const env_;
  std::vector<Endpoint> masters_;          // those that were named, and a group's further members
  std::optional<Endpoint> master_in_use_;  // it got the last request, and has not failed since
  const Report report_;
  std::multiset<Mono> blocked_since_;
  TimerId timer_ = 0;  // armed while blocked_since_ is not empty
  Mono check_at_;
  std::map<const void*, Call> calls_;
  std::optional<Failure> failure_;  // the last one, until the same request to the same peer succeeds
  std::optional<Mono> progressed_at_;
  std::optional<Mono> reported_at_;
  std::string reported_subject_;
};

}  // namespace picket::client
