// DescribeLack, remembered for each set of rules, since it costs a whole placement. Use a new one after a wait.
// Runs on the master's executor.
#pragma once

#include <map>
#include <string>

#include "master/chunks/fragments/fragment_placement.h"
#include "master/chunks/servers/server_table.h"
#include "proto/common.pb.h"

namespace picket {

class CodingLacks {
 public:
  // What the cluster lacks for the policy; empty if nothing.
  const std::string& For(proto::CodingPolicy policy, const ServerTable& servers) {
    policy.clear_after_ms();
    const auto [known, is_new] = lacks_.try_emplace(policy.SerializeAsString());
    if (is_new && policy.code().data() > 0) {
      known->second = DescribeLack(FragmentRules::From(policy), servers.Candidates(), servers.Layout());
    }
    return known->second;
  }

 private:
  std::map<std::string, std::string> lacks_;
};

}  // namespace picket
