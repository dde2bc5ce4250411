// Implements picket/user_load.h.
#include "picket/user_load.h"

#include "client/blocking/error_map.h"
#include "client/blocking/private_loop.h"
#include "client/blocking/text_checks.h"
#include "client/core/user_load_calls.h"

namespace picket::client {
namespace {

UserLimit PublicUserLimit(const proto::UserLimit& limit) {
  const auto if_set = [](auto value) { return value > 0 ? std::optional(value) : std::nullopt; };
  return {limit.user(), if_set(limit.weight()), if_set(limit.requests()), if_set(limit.disk_percent()),
          if_set(limit.streams())};
}

std::vector<UserLoad> PublicUserLoads(const google::protobuf::RepeatedPtrField<proto::UserLoad>& rows) {
  std::vector<UserLoad> loads;
  loads.reserve(static_cast<size_t>(rows.size()));
  for (const proto::UserLoad& row : rows) {
    loads.push_back({row.user(), row.busy_1m(), row.busy_15m(), row.requests_1m(), row.requests_15m(), row.waiting()});
  }
  return loads;
}

}  // namespace

Result<TopUsers> GetTopUsers(const Options& options) {
  const auto call = [](FileSystem& files) { return CallTopUsers(&files); };
  PICKET_ASSIGN(response, ConnectAndCall<proto::TopUsersResponse>(options, call));
  TopUsers top;
  top.master = PublicUserLoads(response.master());
  top.disks = PublicUserLoads(response.disks());
  top.gateways = PublicUserLoads(response.gateways());
  for (const proto::UserLimit& limit : response.limits()) top.limits.push_back(PublicUserLimit(limit));
  top.all_users = response.all_users();
  return top;
}

Result<UserLimit> SetUserLimit(const Options& options, const UserLimit& change) {
  PICKET_TRY(Published(CheckText("user", change.user)));
  proto::UserLimit limit;
  limit.set_user(change.user);
  if (change.weight) limit.set_weight(*change.weight);
  if (change.requests) limit.set_requests(*change.requests);
  if (change.disk_percent) limit.set_disk_percent(*change.disk_percent);
  if (change.streams) limit.set_streams(*change.streams);
  const auto call = [limit](FileSystem& files) { return CallUserLimit(&files, limit); };
  PICKET_ASSIGN(response, ConnectAndCall<proto::UserLimitResponse>(options, call));
  return PublicUserLimit(response.limit());
}

}  // namespace picket::client
