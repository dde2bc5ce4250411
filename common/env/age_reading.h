// The present time for whatever is deleted for its age (I1075). It is read from two clocks, one of which may be wrong.
// Stamps take the later and judgements the earlier, so a wrong clock can only delay a deletion. Times are Unix times.
#pragma once

#include <algorithm>
#include <cstdint>

#include "common/base/mutation.h"
#include "common/env/task.h"

namespace picket {

class AgeReading {
 public:
  AgeReading(int64_t safe_ns, int64_t wall_ns)
      : earlier_ns_(PICKET_MUTANT(age_judged_by_earlier) ? wall_ns : std::min(safe_ns, wall_ns)),
        later_ns_(PICKET_MUTANT(age_stamped_by_later) ? wall_ns : std::max(safe_ns, wall_ns)) {}

  // To be stored as the beginning of an age.
  int64_t stamp_ns() const { return later_ns_; }
  // The latest time that has certainly come.
  int64_t passed_ns() const { return earlier_ns_; }
  bool HasPassed(int64_t time_ns) const { return time_ns <= earlier_ns_; }
  // The latest stamp that is certainly `age` old.
  int64_t CutoffNs(Nanos age) const { return earlier_ns_ - age.count(); }

 private:
  int64_t earlier_ns_;
  int64_t later_ns_;
};

}  // namespace picket
