#include "master/operations/status/top_users.h"

#include <algorithm>
#include <iterator>

#include "common/env/step_pacer.h"
#include "common/rpc/user_load.h"
#include "master/metadata/namespace/access/access.h"

namespace picket {

void TopUsersService::Register(RpcServer* server) {
  server->Handle<proto::TOP_USERS>([this](auto request, Mono) { return Serve(std::move(request)); });
}

Task<std::vector<UserUsage>> TopUsersService::Decode(std::vector<std::string> loads) {
  std::vector<UserUsage> rows;
  for (StepPacer pacer(env_); const std::string& load : loads) {
    std::ranges::move(DecodeLoad(load), std::back_inserter(rows));
    if (!pacer.Spend()) continue;
    rows = BusiestUsers(rows, UserAccounts::kMaxUsers);
    co_await pacer.Yield();
  }
  co_return rows;
}

Task<Result<proto::TopUsersResponse>> TopUsersService::Serve(proto::TopUsersRequest request) {
  proto::TopUsersResponse response;
  response.set_all_users(IsSuperuser(in_.names.superusers(), request.caller()));
  const auto hidden = [&](const std::string& user) { return !response.all_users() && user != request.caller().user(); };
  const auto add = [&](std::vector<UserUsage> rows, google::protobuf::RepeatedPtrField<proto::UserLoad>* list) {
    std::erase_if(rows, [&](const UserUsage& row) { return hidden(row.user); });
    for (const UserUsage& row : BusiestUsers(rows, kMaxRows)) ToProto(row, list->Add());
  };
  add(in_.scheduler.Usage(), response.mutable_master());
  add(co_await Decode(in_.activity.Loads()), response.mutable_disks());
  std::vector<std::string> of_gateways;
  for (const auto& [address, gateway] : in_.gateways.all()) {
    if (gateway.listed) of_gateways.push_back(gateway.load);
  }
  add(co_await Decode(std::move(of_gateways)), response.mutable_gateways());

  proto::UserLimits limits;
  if (!limits.ParseFromString(in_.serving.user_limits())) {
    co_return Fail(Code::kCorrupt, "the users' limits do not parse");
  }
  for (const proto::UserLimit& limit : limits.limits()) {
    if (!hidden(limit.user())) *response.add_limits() = limit;
  }
  PICKET_CO_TRY(co_await in_.store.ReadBarrier());
  co_return response;
}

}  // namespace picket
