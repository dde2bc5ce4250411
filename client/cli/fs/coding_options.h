// The options of `attr set` that make up an erasure coding policy, and how `attr show` prints one.
#pragma once

#include <expected>
#include <optional>
#include <string>

#include "client/cli/shell/arguments.h"
#include "picket/coding.h"

namespace picket::cli {

struct CodingOptions {
  std::string code;
  std::string after;
  bool share_hosts = false;
  bool ignore_racks = false;

  void AddTo(Arguments& arguments);
  // The policy, nullopt for "inherit" or no --coding, or the mistake.
  std::expected<std::optional<client::CodingPolicy>, std::string> Parse() const;
};

// "rs-6-3 after 1h"
std::string CodingPolicyText(const client::CodingPolicy& policy);
Json CodingPolicyFacts(const client::CodingInfo& info);

}  // namespace picket::cli
