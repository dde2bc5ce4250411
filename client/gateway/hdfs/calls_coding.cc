// The calls of `hdfs ec`.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <string>
#include <vector>

#include "client/gateway/hadoop/coding.h"
#include "client/gateway/hdfs/calls.h"

namespace picket::gateway {
namespace {

constexpr int kMaxVerifiedPolicies = 16;

void DescribeCodingPolicy(const HadoopCodingPolicy& policy, hadoop::CodingPolicy* out) {
  constexpr uint32_t kEnabled = 2;
  out->set_id(policy.id);
  out->set_state(kEnabled);
  // Java needs only the ID of a system policy; other clients read these.
  out->set_name(std::string(policy.name));
  out->set_cell_size(kHadoopCellBytes);
  out->mutable_schema()->set_codec(std::string(policy.codec));
  out->mutable_schema()->set_data(policy.code.data);
  out->mutable_schema()->set_parity(policy.code.parity);
}

Task<Status> GetCodingPolicyCall(Actor& actor, const PathRequest&, hadoop::CodingPolicies* response) {
  PICKET_CO_ASSIGN(policy, co_await GetHadoopPolicy(actor));
  if (policy != nullptr) DescribeCodingPolicy(*policy, response->add_policies());
  co_return Status();
}

Task<Status> CodingPoliciesCall(Actor&, const hadoop::Empty&, hadoop::CodingPolicies* response) {
  for (const HadoopCodingPolicy& policy : kHadoopCodingPolicies) DescribeCodingPolicy(policy, response->add_policies());
  co_return Status();
}

Task<Status> CodecsCall(Actor&, const hadoop::Empty&, hadoop::Codecs* response) {
  for (const std::string_view name : kHadoopCodecs) {
    hadoop::TwoTexts* codec = response->add_codecs();
    codec->set_first(std::string(name));
    codec->set_second(std::string(kHadoopCoder));
  }
  co_return Status();
}

Task<Status> VerifyClusterCall(Actor& actor, const hadoop::CodingPolicyNames& request,
                               hadoop::TopologyResponse* response) {
  if (request.names_size() > kMaxVerifiedPolicies) {
    co_return Fail(Code::kInvalidArgument, fmt::format("at most {} policies can be verified", kMaxVerifiedPolicies));
  }
  std::vector<std::string> names(request.names().begin(), request.names().end());
  if (names.empty()) {
    for (const HadoopCodingPolicy& policy : kHadoopCodingPolicies) names.emplace_back(policy.name);
  }
  std::vector<std::string> problems;
  for (const std::string& name : names) {
    PICKET_CO_ASSIGN(lack, co_await WhatPolicyLacks(actor, name));
    if (!lack.empty()) problems.push_back(fmt::format("{}: {}", name, lack));
  }
  hadoop::TopologyResponse::Result* result = response->mutable_result();
  result->set_supported(problems.empty());
  result->set_message(problems.empty()
                          ? fmt::format("The cluster setup can support EC policies: {}", fmt::join(names, ", "))
                          : fmt::format("{}", fmt::join(problems, "\n")));
  co_return Status();
}

}  // namespace

void AddCodingCalls(Calls* calls) {
  calls->insert({
      {"getErasureCodingPolicy", CallOf(GetCodingPolicyCall)},
      {"setErasureCodingPolicy", CallTo(SetHadoopPolicy, kMutates, &hadoop::PathAndText::text)},
      {"unsetErasureCodingPolicy", CallTo(UnsetHadoopPolicy, kMutates)},
      {"getErasureCodingPolicies", CallOf(CodingPoliciesCall)},
      {"getErasureCodingCodecs", CallOf(CodecsCall)},
      {"enableErasureCodingPolicy", CallTo(EnableHadoopPolicy, !kMutates, &hadoop::Text::value)},
      {"getECTopologyResultForPolicies", CallOf(VerifyClusterCall)},
  });
}

}  // namespace picket::gateway
