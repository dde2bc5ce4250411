// Admits a few requests at a time to one disk, and divides the disk's time between their users.
//
// 1. Nobody waits here while holding a chunk's lock, and a command that raises a mark never comes here. A fence thus
//    waits only for work that has been admitted (I740).
// 2. While the disk finishes anything, the callers of waiting requests are told of progress. Overload delays them,
//    and only a disk that hangs lets them time out (I741).
// The RPC server's limits bound the number of waiters. Runs on the chunkserver's executor.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/env/one_shot.h"
#include "common/obs/slow_disk.h"
#include "common/rpc/fair_queue.h"
#include "common/rpc/progress.h"

namespace picket::cs {

inline constexpr char kRepairAccount[] = "(repair)";
inline constexpr char kScrubAccount[] = "(scrub)";
inline constexpr char kDeletionAccount[] = "(deletion)";
inline constexpr char kUnknownAccount[] = "(unknown)";

// The weights of background work, unless an operator sets others.
FairLimits BackgroundLimits();

// Whose request bears this read or write token.
std::string AccountOf(const auto& token) {
  if (!token.user().empty()) return token.user();
  if constexpr (requires { token.account(); }) {
    if (!token.account().empty()) return token.account();
  }
  return kUnknownAccount;
}

inline Error CallerLeftQueue() {
  return {Code::kDeadlineExceeded, "the caller left while its request waited for the disk"};
}

struct DiskUser {
  std::string account;  // empty: the request does not queue
  ProgressReport progress = {};
};

class DiskQueue : public std::enable_shared_from_this<DiskQueue> {
 public:
  // A request's width is one place, or a part of one if many such requests share their syncs.
  static constexpr uint32_t kPlace = 1024;
  static constexpr uint32_t WidthOfPut(uint64_t bytes) {
    return static_cast<uint32_t>(std::min<uint64_t>(1 + (bytes >> 11U), kPlace - 1));
  }
  // A slow disk has a place for each of its worker threads. A fast one has more, so that those never run dry.
  static constexpr uint32_t kSlowPlaces = 4;
  static constexpr uint32_t kFastPlaces = 16;

  // The admission of one request, until it is released or destroyed.
  class Turn {
   public:
    Turn() = default;
    Turn(Turn&&) noexcept = default;
    Turn& operator=(Turn&& other) noexcept;
    ~Turn() { Release(); }
    void Release();
    bool waited() const { return state_.waited; }

   private:
    friend class DiskQueue;
    struct State {
      UserAccounts::Account account;
      uint32_t width = 0;
      Mono begun;
      double clock_ns = 0;
      bool waited = false;
    };
    std::shared_ptr<DiskQueue> queue_;
    State state_;
  };

  explicit DiskQueue(Env& env) : env_(env) { waiting_.SetLimits(BackgroundLimits()); }

  // Does not suspend if there is room. REQUIRES: the caller holds no chunk's lock and no other turn.
  Task<Turn> Enter(DiskUser user, uint32_t width = kPlace);
  bool full() const;
  // The disk is no longer served. Nobody waits from now on.
  void Close();

  void SetLimits(FairLimits limits);
  std::vector<UserUsage> Usage() { return waiting_.Usage(env_.Now()); }
  std::optional<Nanos> Slowness() { return slow_.Slowness(env_.Now()); }
  // Requests have lately waited for seconds, although the disk works.
  bool backlogged() const { return env_.Now() < backlogged_until_; }

 private:
  struct Waiter {
    explicit Waiter(Env& env) : admitted(env) {}
    Turn::State state;
    ProgressReport progress;
    OneShot<> admitted;
  };

  bool HasRoom(Mono now) const;
  void Begin(Turn::State* state, Mono now);
  void End(const Turn::State& state);
  void AdvanceClocks(Mono now);
  void AdmitWaiters(Mono now);
  void Report(Mono now);
  void WakeAt(Mono when);

  // Admitted requests of one kind. Each unit of their width has been charged `clock_ns`.
  struct Admitted {
    uint32_t width = 0;
    double clock_ns = 0;
  };
  Admitted& AdmittedLike(uint32_t width) { return width < kPlace ? sharing_ : single_; }

  Env& env_;
  FairQueue<std::shared_ptr<Waiter>> waiting_;
  SlowDisk slow_;
  Admitted single_;
  Admitted sharing_;
  Mono advanced_;
  Mono slow_until_ = Mono::min();
  Mono backlogged_until_ = Mono::min();
  Mono report_at_;
  Mono wake_at_ = Mono::max();
  bool finished_any_ = false;  // since the last report
  bool closed_ = false;
};

}  // namespace picket::cs
