#include "master/operations/admin/user_limits.h"

#include <fmt/format.h>

#include <functional>
#include <map>
#include <tuple>

#include "common/base/printable.h"
#include "common/rpc/user_load.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

Status CheckUserLimit(const proto::UserLimit& limit) {
  if (limit.user().empty() || limit.user().size() > UserAccounts::kMaxNameBytes || !IsPrintable(limit.user())) {
    return Fail(Code::kInvalidArgument,
                fmt::format("the user's name must have 1 to {} bytes, without control characters",
                            UserAccounts::kMaxNameBytes));
  }
  const double weight = limit.weight();
  if (weight != 0 && !(weight >= FairLimit::kMinWeight && weight <= FairLimit::kMaxWeight)) {
    return Fail(Code::kInvalidArgument,
                fmt::format("a weight must be from {} to {}", FairLimit::kMinWeight, FairLimit::kMaxWeight));
  }
  if (limit.disk_percent() > 100) return Fail(Code::kInvalidArgument, "a share of the disks is at most 100 percent");
  return {};
}

}  // namespace

UserLimitService::UserLimitService(MetaStore& store, Changes changes, Serving& serving, const Namespace& names,
                                   FairScheduler& scheduler)
    : store_(store), changes_(changes), serving_(serving), names_(names), scheduler_(scheduler) {
  store_.OnFailure([this] { std::ignore = Load(); });  // if the row cannot be read, the last limits stay
}

Status UserLimitService::Load() {
  PICKET_ASSIGN(row, store_.Get(keys::Counter(keys::kUserLimits)));
  const std::string limits = row.value_or("");
  scheduler_.SetLimits(DecodeLimits(limits, FairResource::kMaster));
  serving_.SetUserLimits(DigestOfLimits(limits), limits);
  return {};
}

void UserLimitService::Register(RpcServer* server) {
  server->Handle<proto::USER_LIMIT>([this](auto request, Mono) { return Serve(std::move(request)); });
}

Task<Result<proto::UserLimitResponse>> UserLimitService::Serve(proto::UserLimitRequest request) {
  auto response = co_await changes_.Run<proto::UserLimitRequest, proto::UserLimitResponse>(
      std::move(request), proto::USER_LIMIT, std::bind_front(&UserLimitService::Change, this));
  if (response) PICKET_CO_TRY(Load());
  co_return response;
}

Result<proto::UserLimitResponse> UserLimitService::Change(const proto::UserLimitRequest& request, Batch* batch) {
  if (!IsSuperuser(names_.superusers(), request.caller())) {
    return Fail(
        Error(Code::kPermissionDenied, fmt::format("user {} may not change limits", Quoted(request.caller().user())))
            .WithNextStep("ask a superuser"));
  }
  PICKET_TRY(CheckUserLimit(request.limit()));
  PICKET_ASSIGN(row, store_.Get(keys::Counter(keys::kUserLimits)));
  proto::UserLimits stored;
  if (!stored.ParseFromString(row.value_or(""))) return Fail(Code::kCorrupt, "the users' limits do not parse");
  std::map<std::string, proto::UserLimit> by_user;
  for (const proto::UserLimit& limit : stored.limits()) by_user[limit.user()] = limit;
  proto::UserLimit& changed = by_user[request.limit().user()];
  changed.MergeFrom(request.limit());
  changed.DiscardUnknownFields();

  stored.Clear();
  for (const auto& [user, limit] : by_user) {
    if (limit.weight() > 0 || limit.requests() > 0 || limit.disk_percent() > 0 || limit.streams() > 0) {
      *stored.add_limits() = limit;
    }
  }
  if (stored.limits_size() > kMaxUsers) {
    return Fail(Error(Code::kInvalidArgument, fmt::format("at most {} users can have limits", kMaxUsers))
                    .WithNextStep("remove some with 'picket user limit --clear NAME'"));
  }
  batch->Put(keys::Counter(keys::kUserLimits), stored.SerializeAsString());
  proto::UserLimitResponse response;
  *response.mutable_limit() = changed;
  return response;
}

}  // namespace picket
