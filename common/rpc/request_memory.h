// A server's one budget for requests in progress and unsent responses. A request that does not fit waits, and nothing
// more is read from its connection. The user who holds the most is stopped first (MayHoldMore). Runs on one executor.
// I731  Users' requests start only while the budget has room for them.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "common/env/env.h"
#include "common/env/one_shot.h"
#include "common/rpc/deadline.h"

namespace picket {

class RequestMemory : public std::enable_shared_from_this<RequestMemory> {
  struct Holder {
    uint64_t bytes = 0;
    size_t connections = 0;
    size_t waiting = 0;
  };
  using Holders = std::map<std::string, Holder, std::less<>>;

 public:
  static constexpr Nanos kRetryEvery = 5ms;

  // What one connection holds. It counts for the user who sends on it, and by itself if there are none or several.
  class Share {
   public:
    Share(std::shared_ptr<RequestMemory> memory, FrameConn& frames);
    ~Share();
    Share(const Share&) = delete;

    // Around each wait for a frame. What arrives meanwhile counts, and the connection is closed if there is no room.
    void BeginFrame() {
      if (!memory_->arriving_.empty()) memory_->CloseSurplus();
    }
    void EndFrame();

    void NoteUser(std::string_view user);
    bool MayTake(uint64_t bytes) const;
    // Waits for room, keeps the caller waiting, and takes `bytes`. The request holds `read_bytes` meanwhile; 0 if it is
    // queued and has taken them. kWaitingFor if its deadline passes, or if there is no room even for those.
    Task<Status> AwaitAndTake(uint64_t bytes, uint64_t read_bytes, Deadline* deadline);
    void Take(uint64_t bytes);
    // Also counts the unsent responses anew.
    void Give(uint64_t bytes);
    // So much of what is taken belongs to queued requests, which must take more before they give anything back.
    void AddQueued(int64_t bytes);

   private:
    friend class RequestMemory;
    void Join(std::string_view name);
    void Leave();
    void NoteArriving(uint64_t bytes);
    bool HasRoom() const;

    const std::shared_ptr<RequestMemory> memory_;
    FrameConn& frames_;
    std::list<Share*>::iterator place_;
    Holders::iterator holder_;
    int users_ = 0;          // up to 2
    uint64_t bytes_ = 0;     // with the next
    uint64_t unsent_ = 0;    // when it was last counted
    uint64_t arriving_ = 0;  // of an incomplete frame
    std::list<Share*>::iterator arriving_place_;
    int64_t queued_ = 0;
    size_t waiting_ = 0;
  };

  RequestMemory(Env& env, uint64_t budget_bytes) : env_(env), budget_(budget_bytes) {}

  uint64_t CountBytes();

 private:
  struct Waiter {
    Waiter(Share& of, uint64_t wanted, uint64_t held, Deadline& until);
    ~Waiter();
    Waiter(const Waiter&) = delete;

    Share& share;
    const uint64_t bytes;
    const uint64_t read_bytes;
    Deadline& deadline;
    OneShot<bool> admitted;
    std::list<Waiter*>::iterator place;
  };

  uint64_t HeldBytes() const;
  void CloseSurplus();
  void ScheduleRetry();
  void AdmitWaiting();

  Env& env_;
  const uint64_t budget_;
  uint64_t taken_ = 0;
  uint64_t queued_ = 0;
  uint64_t waiting_bytes_ = 0;  // with the arriving frames
  Holders holders_;
  std::list<Share*> shares_;
  std::list<Share*> arriving_;  // the one that has stalled for longest first
  std::list<Waiter*> waiters_;  // at most two for each user of a connection
  bool scheduled_ = false;
  Mono next_warning_ = Mono::min();
};

}  // namespace picket
