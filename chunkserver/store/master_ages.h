// The time by which a chunkserver deletes what is old. It is the master's, continued by the monotonic clock, so this
// machine's wall clock plays no part (I1081). Runs on the chunkserver's executor.
#pragma once

#include <cstdint>
#include <optional>

#include "common/base/mutation.h"
#include "common/env/age_reading.h"
#include "common/env/env.h"

namespace picket::cs {

class MasterAges {
 public:
  explicit MasterAges(Env& env) : env_(env) {}

  // From the response to a registration or heartbeat that was sent at `sent`.
  template <class Response>
  void Learn(const Response& response, Mono sent) {
    if (!response.has_ages() || PICKET_MUTANT(age_of_master)) return;
    earlier_ = Heard{response.ages().earlier_ns(), env_.Now()};
    later_ = Heard{response.ages().later_ns(), sent};
  }

  // Before the first registration this is the wall clock. Nothing is deleted for its age until then.
  AgeReading Read() const { return {Continued(earlier_), Continued(later_)}; }

 private:
  struct Heard {
    int64_t time_ns = 0;
    Mono at;
  };
  int64_t Continued(const std::optional<Heard>& heard) const {
    return heard ? heard->time_ns + (env_.Now() - heard->at).count() : env_.WallNanos();
  }

  Env& env_;
  std::optional<Heard> earlier_;
  std::optional<Heard> later_;
};

}  // namespace picket::cs
