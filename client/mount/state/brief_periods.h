// Numbers the periods of brief promises (docs/protocol/namespace.md, "Name leases"). Pure.
//
// In a directory that others are changing, a file's name is promised only briefly: each poll gives up the promises
// from before the previous period. `ls -l` leaves many such promises, and another client that renames those files pays
// a round trip for each. So when recalls keep coming for promises that are no longer used, two periods are skipped,
// and the next poll gives up all of them.
#pragma once

#include "common/env/env.h"

namespace picket::mount {

class BriefPeriods {
 public:
  static constexpr Nanos kLength = 500ms;

  explicit BriefPeriods(Mono now) : started_(now) {}

  // Never 0.
  uint64_t At(Mono now) const { return 1 + skipped_ + static_cast<uint64_t>((now - started_) / kLength); }
  void NoteUse(Mono now) { in_use_until_ = now + kInUseFor; }
  void NoteRecall(Mono now) {
    if (++recalls_ < kManyRecalls || now < in_use_until_) return;
    recalls_ = 0;
    skipped_ += 2;
  }

 private:
  static constexpr uint64_t kManyRecalls = 8;
  static constexpr Nanos kInUseFor = 20ms;

  const Mono started_;
  Mono in_use_until_;
  uint64_t skipped_ = 0;
  uint64_t recalls_ = 0;  // since periods were last skipped
};

}  // namespace picket::mount
