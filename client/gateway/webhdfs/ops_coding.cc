// The WebHDFS operations on erasure coding policies.
#include <string>
#include <utility>

#include "client/gateway/hadoop/coding.h"
#include "client/gateway/webhdfs/web_call.h"

namespace picket::gateway {
namespace {

Json CodingPolicyJson(const HadoopCodingPolicy& policy) {
  const Json schema = {
      {"codecName", policy.codec}, {"numDataUnits", policy.code.data}, {"numParityUnits", policy.code.parity}};
  Json json = {{"name", policy.name}, {"schema", schema}, {"cellSize", kHadoopCellBytes}, {"id", policy.id}};
  json["schema"]["extraOptions"] = Json::object();
  json.update(schema);
  json["replicationPolicy"] = false;
  json["systemPolicy"] = true;
  return json;
}

Task<Status> GetCodingPolicyOp(WebCall& call) {
  PICKET_CO_ASSIGN(policy, co_await GetHadoopPolicy(call.actor));
  co_return call.Answer(policy == nullptr ? Json() : CodingPolicyJson(*policy));
}

Task<Status> CodingPoliciesOp(WebCall& call) {
  Json all = Json::array();
  for (const HadoopCodingPolicy& policy : kHadoopCodingPolicies) {
    all.push_back({{"policy", CodingPolicyJson(policy)},
                   {"state", "ENABLED"},
                   {"enabled", true},
                   {"disabled", false},
                   {"removed", false}});
  }
  co_return call.Answer({{"ErasureCodingPolicies", {{"ErasureCodingPolicyInfo", std::move(all)}}}});
}

Task<Status> CodecsOp(WebCall& call) {
  Json all = Json::object();
  for (const std::string_view codec : kHadoopCodecs) all[std::string(codec)] = kHadoopCoder;
  co_return call.Answer({{"ErasureCodingCodecs", std::move(all)}});
}

}  // namespace

void AddCodingOperations(WebOperations* operations) {
  operations->insert({
      {"getecpolicy", {"GET", GetCodingPolicyOp, kRefused}},
      {"setecpolicy", {"PUT", OpTo(SetHadoopPolicy, "ecpolicy"), kRefused}},
      {"unsetecpolicy", {"POST", OpTo(UnsetHadoopPolicy), kRefused}},
      {"enableecpolicy", {"PUT", OpTo(EnableHadoopPolicy, "ecpolicy"), kRefused}},
      {"getecpolicies", {"GET", CodingPoliciesOp, kRefused}},
      {"geteccodecs", {"GET", CodecsOp, kRefused}},
  });
}

}  // namespace picket::gateway
