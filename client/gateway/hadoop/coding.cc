#include "client/gateway/hadoop/coding.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "client/core/coding_calls.h"
#include "client/gateway/hadoop/rules.h"
#include "common/base/printable.h"

namespace picket::gateway {
namespace {

// The gateway's own directory has no policy.
Task<Result<proto::CodingResponse>> PolicyOrNone(Actor& actor, std::string path) {
  if (path == kReservedDirectory) co_return proto::CodingResponse();
  auto response = co_await GetCodingPolicy(&actor.fs, std::move(path));
  if (response) co_return response;
  if (IsAbsent(response.error())) response.error().code = Code::kNotFound;
  co_return response;
}

// "replication" has no data fragments. kInvalidArgument for a name that is no policy's.
Result<proto::CodingPolicy> PolicyNamed(std::string_view name) {
  const auto* const known = std::ranges::find(kHadoopCodingPolicies, name, &HadoopCodingPolicy::name);
  if (known == kHadoopCodingPolicies.end() && name != kHadoopReplicationPolicy) {
    return Fail(Code::kInvalidArgument,
                fmt::format("Policy '{}' does not match any enabled erasure coding policies: [{}]",
                            Printable(Abbreviated(name)),
                            fmt::join(std::views::transform(kHadoopCodingPolicies, &HadoopCodingPolicy::name), ", ")));
  }
  proto::CodingPolicy policy;
  (known == kHadoopCodingPolicies.end() ? ErasureCode() : known->code).CopyTo(policy.mutable_code());
  return policy;
}

}  // namespace

Task<Result<const HadoopCodingPolicy*>> GetHadoopPolicy(Actor& actor) {
  PICKET_CO_ASSIGN(response, co_await PolicyOrNone(actor, actor.path));
  co_return HadoopPolicyOf(ErasureCode::From(response.policy().code()));
}

Task<Status> SetHadoopPolicy(Actor& actor, std::string name) {
  PICKET_CO_ASSIGN(policy, PolicyNamed(name.empty() ? kHadoopCodingPolicies.front().name : name));
  co_return co_await AsStatus(SetCodingPolicy(&actor.fs, actor.path, std::move(policy)));
}

Task<Status> UnsetHadoopPolicy(Actor& actor) {
  const Status removed = co_await AsStatus(RemoveCodingPolicy(&actor.fs, actor.path));
  if (removed || removed.error().code != Code::kConflict) co_return removed;
  co_return Fail(Code::kConflict, "No erasure coding policy explicitly set on " + actor.request.path);
}

Task<Status> CheckPolicyOfNewFile(Actor& actor, std::string name) {
  if (name.empty()) co_return Status();
  PICKET_CO_ASSIGN(policy, PolicyNamed(name));
  // Missing parents may be made with the file.
  for (std::string directory = actor.path;;) {
    const size_t slash = directory.rfind('/');
    const bool last = slash == 0 || slash == std::string::npos;
    directory.resize(last ? 1 : slash);
    const auto response = co_await PolicyOrNone(actor, directory);
    if (!response && response.error().code == Code::kNotFound && !last) continue;
    if (!response) co_return Fail(response.error());
    if (ErasureCode::From(response->policy().code()) == ErasureCode::From(policy.code())) co_return Status();
    co_return Fail(Error(Code::kUnsupported,
                         fmt::format("a file has the erasure coding policy of its directory, which is not {}", name))
                       .WithNextStep("set that policy on the directory with 'hdfs ec -setPolicy'"));
  }
}

Task<Status> EnableHadoopPolicy(Actor&, std::string name) {
  PICKET_CO_TRY(PolicyNamed(name));
  co_return Status();
}

Task<Result<std::string>> WhatPolicyLacks(Actor& actor, std::string name) {
  PICKET_CO_ASSIGN(policy, PolicyNamed(name));
  co_return co_await WhatClusterLacks(&actor.fs, std::move(policy));
}

}  // namespace picket::gateway
