// The master's promises to this mount (docs/protocol/namespace.md, "Name leases"). Pure.
//
// A promise says that one name, or all entries of a directory, will not change without a recall, which is a message
// that takes the promise back. The mount may cache a name only under a promise. The master knows the mount as a
// *holder*, and limits the number of its promises.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "client/mount/state/latest_changes.h"
#include "common/env/env.h"
#include "proto/file_status.pb.h"

namespace picket::mount {

struct Promise {
  bool held = true;     // once false, it stays so
  uint64_t period = 0;  // 0 unless it is brief (brief_periods.h)
  uint64_t taken = 0;   // see Ticket::position
  uint64_t gaps = 0;    // how often the master has skipped changes of attributes in its directory
  Mono kernel_until;    // the kernel may use a name under it until then
};
using PromiseRef = std::shared_ptr<Promise>;

inline bool IsHeld(const PromiseRef& promise) { return promise && promise->held; }

// Taken before a request is sent. When the response arrives, it shows which recalls and grants have come in between.
struct Ticket {
  uint64_t holder = 0;
  uint64_t position = 0;  // among all grants and recalls
  uint64_t period = 0;
};

class Promises {
 public:
  // The promises that one response has granted in one directory. One that was recalled meanwhile is null (I1085).
  class Grant {
   public:
    const PromiseRef& entries() const { return entries_; }
    // The promise under which the name leads to that inode. For a directory, it prefers the lasting one.
    PromiseRef On(const std::string& name, const proto::FileStatus& status) const;

   private:
    friend class Promises;
    Promises* promises_ = nullptr;
    Ticket ticket_;
    uint64_t directory_ = 0;
    bool directory_names_ = false;
    bool file_names_ = false;
    PromiseRef entries_;
  };

  uint64_t holder() const { return holder_; }
  // Ends all promises.
  void SetHolder(uint64_t holder);

  Ticket Issue(uint64_t period) const { return {.holder = holder_, .position = position_, .period = period}; }
  Grant Accept(const Ticket& ticket, uint64_t directory, const proto::Promises& granted);
  // An empty name stands for the directory's entries, here and below.
  bool IsOvertaken(const Ticket& ticket, uint64_t directory, const std::string& name) const;
  // The entries promise, if it has been held since before the ticket.
  PromiseRef EntriesSince(const Ticket& ticket, uint64_t directory) const;

  // Returns the promise that has ended, or null.
  PromiseRef Recall(uint64_t directory, const std::string& name);
  void NoteGap(uint64_t directory);
  // Gives up the brief promises from before `period`, but stops at a period whose names the kernel still caches.
  // Returns the first period that is kept.
  uint64_t EndPeriods(uint64_t period, Mono now);

 private:
  using Key = std::pair<uint64_t, std::string>;

  static uint64_t HashOf(uint64_t directory, const std::string& name);
  // `period` 0: it is not brief.
  PromiseRef Take(const Ticket& ticket, uint64_t directory, const std::string& name, uint64_t period);

  uint64_t holder_ = 0;  // 0: none
  uint64_t position_ = 0;
  uint64_t first_period_ = 0;
  uint64_t last_period_ = 0;  // of any brief promise
  std::map<Key, PromiseRef> held_;
  LatestChanges recalled_;
};

}  // namespace picket::mount
