// Divides the time of an event loop between users. Requests run at once until they have used up a slice. Later ones
// are queued, the sockets are read, and the FairQueue chooses who gets the next slice. A user is also charged for the
// later steps of a request (WorkOwner). Runs on one executor, and must live until its teardown.
// I730  A user's requests start no faster than the user's cap.
#pragma once

#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/rpc/fair_queue.h"
#include "proto/rpc.pb.h"

namespace picket {

class FairScheduler {
 public:
  using Account = UserAccounts::Account;

  static constexpr Nanos kSlice = 1ms;
  static constexpr Nanos kSliceOfLoneUser = 5ms;  // more requests then share each system call
  static constexpr Nanos kCheckEvery = 250ms;
  static constexpr Nanos kLoggedStep = 250ms;

  class Waiter {
   public:
    virtual ~Waiter() = default;
    virtual void Start() = 0;
    // Called every kCheckEvery. True if it has given up, and is to be removed.
    virtual bool GivesUp(Mono /*now*/) { return false; }
  };

  // A request, from its start to its response.
  class Work final : public WorkOwner {
   public:
    Work(FairScheduler& scheduler, Account account, proto::Method method)
        : scheduler_(scheduler), account_(std::move(account)), method_(method) {}

    // Calls `step`, and charges the time from `begun` to its end. The caller keeps this object alive.
    template <class Step>
    void Run(Mono begun, Step&& step) {
      WorkOwner* const outer = scheduler_.env_.ExchangeWorkOwner(this);
      std::forward<Step>(step)();
      scheduler_.env_.ExchangeWorkOwner(outer);
      scheduler_.Charge(*account_, method_, begun);
    }
    void Resume(Suspended task) override { Run(scheduler_.env_.Now(), task); }
    Task<> AwaitTurn() override { return scheduler_.AwaitTurn(account_); }

    FifoLock::Ticket held;  // until the response

   private:
    FairScheduler& scheduler_;
    const Account account_;
    const proto::Method method_;
  };

  explicit FairScheduler(Env& env) : env_(env) {}

  Account Of(std::string_view user) { return queue_.Of(user); }
  // If false, the request must be pushed.
  bool TryStart(UserAccount& account, Mono now);
  // `counted`: it has had a turn before, in which it could not start.
  void Push(const Account& account, std::unique_ptr<Waiter> request, bool counted = false);

  void SetLimits(FairLimits limits);
  std::vector<UserUsage> Usage() { return queue_.Usage(env_.Now()); }

 private:
  struct Entry {
    Account account;
    std::unique_ptr<Waiter> waiter;
    bool step = false;
  };

  Task<> AwaitTurn(Account account);
  void Charge(UserAccount& account, proto::Method method, Mono begun);
  void EndSlice();
  void Schedule();
  void StartWaiting();

  Env& env_;
  FairQueue<Entry> queue_;
  Nanos spent_{};         // of this slice
  bool reading_ = false;  // the slice has ended
  bool posted_ = false;
  TimerId timer_ = 0;
  Mono checked_;
};

}  // namespace picket
