// What each user has lately cost one resource, such as an event loop or a disk, and what the user may have of it.
// Pure: the caller passes the time.
#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/task.h"

namespace picket {

// A cap of 0 is no cap.
struct FairLimit {
  static constexpr double kMinWeight = 0.01;
  static constexpr double kMaxWeight = 100;

  double weight = 1;
  double requests_per_second = 0;
  double busy = 0;  // seconds of cost per second
  uint32_t held = 0;
};
using FairLimits = std::map<std::string, FairLimit, std::less<>>;

// Moving averages per second, as in proto::UserLoad.
struct UserUsage {
  std::string user;
  double busy_1m = 0;
  double busy_15m = 0;
  double requests_1m = 0;
  double requests_15m = 0;
  uint32_t waiting = 0;
};

// Whether a user may take more of a pool. The largest user is stopped first, and a lone one leaves an eighth free.
constexpr bool MayHoldMore(uint64_t held, uint64_t free) { return held < 7 * free; }

class UserAccount {
 public:
  const std::string& user() const { return usage_.user; }
  const FairLimit& limit() const { return limit_; }
  uint32_t waiting() const { return usage_.waiting; }
  // A cap keeps the user's next request waiting until then.
  Mono capped_until() const { return capped_until_; }

 private:
  friend class UserAccounts;
  UserUsage usage_;
  FairLimit limit_;
  // Cost divided by weight, on the scale of UserAccounts::level_ns_.
  double served_ns_ = std::numeric_limits<double>::lowest();
  Mono capped_until_ = Mono::min();
  Nanos new_cost_{};  // these two are not in the averages yet
  uint64_t new_requests_ = 0;
};

class UserAccounts {
 public:
  // An account is kept while one of these exists.
  using Account = std::shared_ptr<UserAccount>;

  // Further users without a limit share the account kOthers.
  static constexpr size_t kMaxUsers = 4096;
  static constexpr std::string_view kOthers = "(others)";
  static constexpr size_t kMaxNameBytes = 256;  // a longer name is cut

  Account Of(std::string_view user);
  // Replaces all limits. Waiting requests may be due afterwards.
  void SetLimits(FairLimits limits);
  // Counts a request that starts without having been queued.
  void Start(UserAccount& account, Mono now);
  // The same for requests that another thread has started, which no cap has delayed.
  static void Count(UserAccount& account, uint64_t requests) { account.new_requests_ += requests; }
  // Adds work that has been done.
  void Charge(UserAccount& account, Nanos cost, Mono now);
  // Of all recent users, ordered by name.
  std::vector<UserUsage> Usage(Mono now);
  size_t users() const { return accounts_.size(); }
  size_t waiting() const { return waiting_; }

 protected:
  // The lowest goes next.
  double RankOf(const UserAccount& account) const;
  void NoteChosen(const UserAccount& account);
  void AddWaiting(UserAccount& account, int64_t change);

 private:
  void UpdateAverages(Mono now);

  std::map<std::string, Account, std::less<>> accounts_;
  FairLimits limits_;
  double level_ns_ = 0;  // how far the busy users have been served
  Mono averaged_;
  size_t waiting_ = 0;
};

}  // namespace picket
