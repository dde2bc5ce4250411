// Users' accounts and limits as they travel between servers (load.proto). Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/rpc/user_accounts.h"

namespace picket {
namespace proto {
class UserLoad;
}

// So many users of a server are reported to the master, and exported as metrics.
inline constexpr size_t kReportedUsers = 10;
inline constexpr size_t kMaxLoadBytes = 16 << 10;  // a larger report is ignored

// Adds up the rows of each user, and returns at most `count`, the busiest first. The names are made printable.
std::vector<UserUsage> BusiestUsers(const std::vector<UserUsage>& rows, size_t count = kReportedUsers);
void ToProto(const UserUsage& usage, proto::UserLoad* out);
// A serialised ServerLoad with the busiest users.
std::string EncodeLoad(const std::vector<UserUsage>& rows);
// Empty if it does not parse.
std::vector<UserUsage> DecodeLoad(const std::string& load);

enum class FairResource : uint8_t { kMaster, kDisk, kGateway };
// What a serialised UserLimits means for one resource. A user keeps the weight in `defaults` unless it sets another.
FairLimits DecodeLimits(const std::string& limits, FairResource resource, FairLimits defaults = {});
// By which a server tells the master what it has; 0 for no limits.
uint64_t DigestOfLimits(const std::string& limits);

}  // namespace picket
