// The WebHDFS operations on erasure coding policies.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <string>
#include <vector>

#include "client/gateway/hadoop/coding.h"
#include "client/gateway/webhdfs/web_call.h"

namespace picket::gateway {
namespace {

std::string CodingPolicyJson(const HadoopCodingPolicy& policy) {
  const std::string schema = fmt::format(R"("codecName":"{}","numDataUnits":{},"numParityUnits":{})", policy.codec,
                                         policy.code.data, policy.code.parity);
  return fmt::format(R"({{"name":"{}","schema":{{{},"extraOptions":{{}}}},"cellSize":{},"id":{},{},)"
                     R"("replicationPolicy":false,"systemPolicy":true}})",
                     policy.name, schema, kHadoopCellBytes, policy.id, schema);
}

Task<Status> GetCodingPolicyOp(WebCall& call) {
  const auto policy = co_await GetHadoopPolicy(call.actor);
  if (!policy) co_return Fail(policy.error());
  co_return call.Json(*policy == nullptr ? "null" : CodingPolicyJson(**policy));
}

Task<Status> SetCodingPolicyOp(WebCall& call) {
  const std::string name = call.url.Required("ecpolicy");
  PICKET_CO_TRY(call.url.problem());
  co_return call.Done(co_await SetHadoopPolicy(call.actor, name));
}

Task<Status> UnsetCodingPolicyOp(WebCall& call) { co_return call.Done(co_await UnsetHadoopPolicy(call.actor)); }

Task<Status> EnableCodingPolicyOp(WebCall& call) {
  const std::string name = call.url.Required("ecpolicy");
  PICKET_CO_TRY(call.url.problem());
  PICKET_CO_TRY(CodeOfHadoopPolicy(name));
  co_return call.Done({});
}

Task<Status> CodingPoliciesOp(WebCall& call) {
  std::vector<std::string> all;
  all.reserve(kHadoopCodingPolicies.size());
  for (const HadoopCodingPolicy& policy : kHadoopCodingPolicies) {
    all.push_back(fmt::format(R"({{"policy":{},"state":"ENABLED","enabled":true,"disabled":false,"removed":false}})",
                              CodingPolicyJson(policy)));
  }
  co_return call.Json(
      fmt::format(R"({{"ErasureCodingPolicies":{{"ErasureCodingPolicyInfo":[{}]}}}})", fmt::join(all, ",")));
}

Task<Status> CodecsOp(WebCall& call) {
  std::vector<std::string> all;
  all.reserve(kHadoopCodecs.size());
  for (const std::string_view codec : kHadoopCodecs) all.push_back(fmt::format(R"("{}":"{}")", codec, kHadoopCoder));
  co_return call.Json(fmt::format(R"({{"ErasureCodingCodecs":{{{}}}}})", fmt::join(all, ",")));
}

}  // namespace

void AddCodingOperations(WebOperations* operations) {
  constexpr auto kRefused = WebOperation::Conditions::kRefused;
  operations->insert({
      {"getecpolicy", {"GET", GetCodingPolicyOp, kRefused}},
      {"setecpolicy", {"PUT", SetCodingPolicyOp, kRefused}},
      {"unsetecpolicy", {"POST", UnsetCodingPolicyOp, kRefused}},
      {"enableecpolicy", {"PUT", EnableCodingPolicyOp, kRefused}},
      {"getecpolicies", {"GET", CodingPoliciesOp, kRefused}},
      {"geteccodecs", {"GET", CodecsOp, kRefused}},
  });
}

}  // namespace picket::gateway
