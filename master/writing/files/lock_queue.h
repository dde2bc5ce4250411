// The clients that want each lock, in their order of arrival (docs/protocol/fencing.md, "Waiting for a lock"; I693,
// I694).
//
// It is in memory only, and no safety rule depends on it. Queues go by path, so that they survive a holder that deletes
// the lock's file. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/rpc/deadline.h"

namespace picket {

class LockQueue {
 public:
  // A client beyond these limits counts as the last, and polls.
  static constexpr size_t kMaxWaiters = 16384;
  static constexpr size_t kMaxWaitersOfLock = 1024;
  static constexpr size_t kMaxWaitersOfClient = 256;  // their long polls must leave room for its renewals
  // How long a place lasts without a request. Clients wait up to 2 s between attempts.
  static constexpr Nanos kGrace = 3s;

  struct Id {
    ClientId client;
    uint64_t waiter = 0;  // tells the calls of one client apart
    std::string user = {};
    auto operator<=>(const Id&) const = default;
  };
  struct Waiter {
    Id id;
    std::string path;
    bool shared = false;
    uint64_t position = 0;
    bool first = false;  // it is taking over its own lock
    // The queue sets the rest.
    bool listed = false;
    int requests = 0;  // in progress
    Mono asked = {};
    Mono answered = {};
    std::optional<Deadline> poll = {};  // of its last request, if that was a long poll
  };
  using Place = std::shared_ptr<Waiter>;

  enum class Turn : uint8_t {
    kNow,
    kBehind,
    kUnknown,  // those ahead may have gone, which will be known within kGrace
  };

  explicit LockQueue(Env& env) : env_(env) {}

  // Both begin a request, which End must follow. A newcomer keeps a position that it brings along.
  Place Enter(Waiter waiter, uint32_t epoch);
  Place BeginPoll(const Id& id, const Deadline& poll);  // null if there is no such place
  void End(const Place& place, bool keep);

  Turn TurnOf(const Waiter& waiter, uint32_t epoch) const;
  size_t CountAhead(const Waiter& waiter) const;
  // Removes all waiters of a lock, which then ask for it again.
  void Dismiss(const std::string& path);

  // Returns when a waiter has left, after Wake(file), or after `timeout`. REQUIRES: the waiter is listed.
  Task<> AwaitChange(Place place, InodeId file, Nanos timeout);
  void Wake(InodeId file);
  bool empty() const { return places_.empty(); }

 private:
  struct Line {
    explicit Line(Env& env) : changed(env) {}
    std::vector<Place> places;
    Signal changed;
    InodeId file;
  };
  bool HasRoom(const Waiter& waiter) const;
  bool HasExpired(const Waiter& waiter) const;
  bool Counts(const Waiter& waiter) const;
  void Add(const Place& place, uint32_t epoch);
  void Remove(const Place& place);
  void RemoveExpired();

  Env& env_;
  std::map<Id, Place> places_;
  std::map<std::string, std::shared_ptr<Line>> lines_;
  std::map<InodeId, std::shared_ptr<Line>> line_of_file_;
  uint64_t last_position_ = 0;
  std::optional<Mono> first_return_;  // of a waiter of an earlier master
  Mono swept_;
};

}  // namespace picket
