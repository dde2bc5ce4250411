#include "common/rpc/user_load.h"

#include <algorithm>
#include <map>
#include <utility>

#include "common/base/crc32c.h"
#include "common/base/printable.h"
#include "proto/load.pb.h"

namespace picket {

std::vector<UserUsage> BusiestUsers(const std::vector<UserUsage>& rows, size_t count) {
  std::map<std::string, UserUsage> sums;
  for (const UserUsage& row : rows) {
    UserUsage& sum = sums[row.user.empty() ? "(unknown)" : Printable(row.user)];
    sum.busy_1m += row.busy_1m;
    sum.busy_15m += row.busy_15m;
    sum.requests_1m += row.requests_1m;
    sum.requests_15m += row.requests_15m;
    sum.waiting += row.waiting;
  }
  std::vector<UserUsage> busiest;
  busiest.reserve(sums.size());
  for (const auto& [user, sum] : sums) busiest.emplace_back(sum).user = user;
  std::ranges::sort(busiest, std::greater(), [](const UserUsage& u) {
    return std::pair(u.busy_1m + u.busy_15m, u.requests_1m + u.requests_15m);
  });
  busiest.resize(std::min(count, busiest.size()));
  return busiest;
}

void ToProto(const UserUsage& usage, proto::UserLoad* out) {
  out->set_user(usage.user);
  out->set_busy_1m(usage.busy_1m);
  out->set_busy_15m(usage.busy_15m);
  out->set_requests_1m(usage.requests_1m);
  out->set_requests_15m(usage.requests_15m);
  out->set_waiting(usage.waiting);
}

std::string EncodeLoad(const std::vector<UserUsage>& rows) {
  if (rows.empty()) return {};
  proto::ServerLoad load;
  for (const UserUsage& usage : BusiestUsers(rows)) ToProto(usage, load.add_users());
  return load.SerializeAsString();
}

std::vector<UserUsage> DecodeLoad(const std::string& load) {
  proto::ServerLoad parsed;
  std::vector<UserUsage> rows;
  if (!parsed.ParseFromString(load)) return rows;
  const auto sane = [](double rate) { return rate > 0 && rate < 1e12 ? rate : 0; };  // NaN could not be sorted
  for (const proto::UserLoad& u : parsed.users()) {
    if (rows.size() == kReportedUsers) break;
    rows.push_back(
        {u.user(), sane(u.busy_1m()), sane(u.busy_15m()), sane(u.requests_1m()), sane(u.requests_15m()), u.waiting()});
  }
  return rows;
}

FairLimits DecodeLimits(const std::string& limits, FairResource resource, FairLimits defaults) {
  proto::UserLimits parsed;
  if (!parsed.ParseFromString(limits)) return defaults;
  for (const proto::UserLimit& limit : parsed.limits()) {
    FairLimit& out = defaults[limit.user()];
    if (limit.weight() > 0) out.weight = std::clamp(limit.weight(), FairLimit::kMinWeight, FairLimit::kMaxWeight);
    if (resource == FairResource::kMaster) out.requests_per_second = limit.requests();
    if (resource == FairResource::kDisk) out.busy = limit.disk_percent() / 100.0;
    if (resource == FairResource::kGateway) out.held = limit.streams();
  }
  return defaults;
}

uint64_t DigestOfLimits(const std::string& limits) {
  return limits.empty() ? 0 : uint64_t{limits.size()} << 32 | Crc32c(limits);
}

}  // namespace picket
