// Divides max_streams between users. Each event loop has a StreamPool, and takes streams by atomic counters while
// nobody waits. The first loop's pool has the queue and the accounts.
// I314  max_streams holds for all loops together.
// I732  One user cannot take the last eighth of the streams, or more than the user's cap.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/one_shot.h"
#include "common/rpc/fair_queue.h"

namespace picket::gateway {

class StreamPool {
 public:
  // A transfer is refused after this wait, well before its client would time out.
  static constexpr Nanos kPatience = 5s;

  // Shared by all loops.
  struct User {
    std::atomic<size_t> held = 0;
    std::atomic<size_t> cap = 0;
    std::atomic<uint64_t> uncounted = 0;  // streams that began without the queue
    UserAccounts::Account account;        // only for the first loop
  };

  StreamPool(Env& env, size_t max_streams) : env_(env), max_(max_streams) {}

  // `first` is the first loop's pool. kWaitingFor if no stream becomes free in time.
  Task<Result<std::shared_ptr<User>>> Take(StreamPool* first, std::string name);

  // The rest is for the first loop's pool. These two may be called on any loop.
  void Release(User& user);
  size_t held() const { return held_; }

  void SetLimits(FairLimits limits);
  // Also charges the users for what they hold now, so it must be called every second or so.
  std::vector<UserUsage> Usage();

 private:
  struct Waiter {
    Waiter(Env& env, std::shared_ptr<User> of) : user(std::move(of)), since(env.Now()), admitted(env) {}
    std::shared_ptr<User> user;
    Mono since;
    OneShot<bool> admitted;
  };
  static constexpr size_t kMaxCachedUsers = 256;  // by each further loop

  std::shared_ptr<User> Find(const std::string& name);
  bool MayTake(size_t all, size_t own, size_t cap) const;
  bool TryTake(User& user);
  Task<Status> Await(std::shared_ptr<User> user);
  void AdmitWaiting();
  Task<> RefuseOverdue();

  Env& env_;
  const size_t max_;
  std::map<std::string, std::shared_ptr<User>> users_;
  std::atomic<size_t> held_ = 0;
  std::atomic<size_t> waiting_ = 0;
  FairQueue<std::shared_ptr<Waiter>> queue_;  // at most one for each connection
  Mono charged_ = env_.Now();
  bool watching_ = false;
};

}  // namespace picket::gateway
