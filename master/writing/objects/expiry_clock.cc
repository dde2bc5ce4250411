#include "master/writing/objects/expiry_clock.h"

#include <fmt/format.h>

#include <chrono>

#include "common/base/mutation.h"
#include "common/obs/units.h"

namespace picket {

std::string ExpiryClock::CheckPause() const {
  const Nanos left = day_ - clock_.TimelineAge().value_or(day_);
  if (left <= 0ns || PICKET_MUTANT(expiry_after_restore)) return "";
  return fmt::format("expiry is paused for another {}, because the metadata was restored",
                     FormatDuration(std::chrono::ceil<std::chrono::minutes>(left)));
}

}  // namespace picket
