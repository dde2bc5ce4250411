#include "master/metadata/store/age_clock.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "common/obs/units.h"
#include "proto/chunkserver_master.pb.h"

namespace picket {

AgeClock::AgeClock(Env& env) : env_(env), origin_(env.Now() - Nanos(wall_ns())), observed_(env.Now()) {}

void AgeClock::Continue(record::AgeClock row, Options options) {
  options_ = options;
  observed_ = env_.Now();
  origin_ = observed_ - Nanos(row.running_ns());
  row_ = std::move(row);
}

record::AgeClock AgeClock::Row() const {
  record::AgeClock row = row_;
  row.set_running_ns(running_ns());
  return row;
}

void AgeClock::Read(proto::AgeTimes* times) const {
  const AgeReading now = Read();
  times->set_earlier_ns(now.passed_ns());
  times->set_later_ns(now.stamp_ns());
}

std::optional<Nanos> AgeClock::TimelineAge() const {
  if (row_.timeline() == 0) return std::nullopt;
  return Nanos(running_ns() - row_.timeline_began_ns());
}

void AgeClock::Observe(ClockVotes votes) {
  // A master that was paused has not seen the hosts meanwhile.
  const Nanos elapsed = std::min(env_.Now() - observed_, 2 * observation_period());
  observed_ = env_.Now();
  votes_ = PICKET_MUTANT(age_needs_hosts) ? ClockVotes{.hosts = 1, .agreeing = 1} : votes;
  if (votes_.refute()) return BeginDay();
  const int64_t offset_ns = wall_ns() - running_ns();
  const bool first = !row_.has_lowest_offset_ns() || PICKET_MUTANT(age_smallest_difference);
  row_.set_lowest_offset_ns(first ? offset_ns : std::min(offset_ns, row_.lowest_offset_ns()));
  row_.set_highest_offset_ns(first ? offset_ns : std::max(offset_ns, row_.highest_offset_ns()));
  if (votes_.confirm()) row_.set_agreed_ns(row_.agreed_ns() + elapsed.count());
  if (Nanos(row_.agreed_ns()) < DayLength() || PICKET_MUTANT(age_catches_up)) return;
  if (const Nanos moved(NextOffsetNs() - row_.safe_offset_ns()); !IsClose(moved) && !row_.provisional()) {
    PICKET_LOG(env_, kInfo, "the safe clock moves {} by {}, because most hosts have confirmed the time for a day",
               moved > 0ns ? "forward" : "back", FormatDurationRounded(std::chrono::abs(moved)));
  }
  row_.set_safe_offset_ns(NextOffsetNs());
  row_.set_provisional(false);
  BeginDay();
}

Nanos AgeClock::Accept() {
  const Nanos lead = WallLead();
  row_.set_safe_offset_ns(row_.safe_offset_ns() + lead.count());
  row_.set_provisional(false);
  BeginDay();
  return lead;
}

int64_t AgeClock::NextOffsetNs() const {
  if (!row_.has_lowest_offset_ns()) return wall_ns() - running_ns();
  return std::min(std::max(row_.safe_offset_ns(), row_.lowest_offset_ns()), row_.highest_offset_ns());
}

void AgeClock::BeginDay() {
  row_.clear_agreed_ns();
  row_.clear_lowest_offset_ns();
  row_.clear_highest_offset_ns();
}

std::optional<Nanos> AgeClock::TimeUntilAccepted() const {
  if (IsClose(WallLead()) || !votes_.confirm()) return std::nullopt;
  const Nanos rest_of_day = std::max(DayLength() - Nanos(row_.agreed_ns()), 0ns);
  return IsClose(Nanos(wall_ns() - running_ns() - NextOffsetNs())) ? rest_of_day : rest_of_day + options_.day;
}

std::string AgeClock::DescribeDelay() const {
  const Nanos lead = WallLead();
  if (IsClose(lead) || (row_.provisional() && !votes_.refute()) || PICKET_MUTANT(age_delay_shows)) return "";
  const std::string fact =
      fmt::format("the master's clock is {} {} the safe clock, which delays deletion by age",
                  FormatDurationRounded(std::chrono::abs(lead)), lead > 0ns ? "ahead of" : "behind");
  if (const auto left = TimeUntilAccepted()) {
    return fmt::format("{}; it resumes in {}, unless the clocks change", fact, FormatDurationRounded(*left));
  }
  return fmt::format(
      "{}; it resumes when that clock is set right, or within two days after most hosts agree with it "
      "({} of {} do)",
      fact, votes_.agreeing, votes_.hosts);
}

}  // namespace picket
