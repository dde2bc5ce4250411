#include "client/cli/fs/coding_options.h"

#include <fmt/format.h>

#include <chrono>

#include "common/base/erasure/code.h"
#include "common/obs/units.h"

namespace picket::cli {

void CodingOptions::AddTo(Arguments& arguments) {
  arguments
      .Text("--coding", code, "CODE",
            "Erasure code for new and existing files: rs-6-3, rs-3-2, rs-10-4, rs-2-1, none or \"inherit\"")
      .Text("--coding-after", after, "TIME", "Convert a file when it has not been modified for this long; default 1h")
      .Flag("--coding-share-hosts", share_hosts, "Allow several fragments of a chunk on one host (superusers)")
      .Flag("--coding-ignore-racks", ignore_racks, "Do not require that a chunk survives losing a rack (superusers)");
}

std::expected<std::optional<client::CodingPolicy>, std::string> CodingOptions::Parse() const {
  const bool has_code = !code.empty() && code != "inherit" && code != "none";
  if (!has_code && (!after.empty() || share_hosts || ignore_racks)) {
    return std::unexpected(
        "--coding-after, --coding-share-hosts and --coding-ignore-racks need a code, such as --coding rs-6-3");
  }
  if (code.empty() || code == "inherit") return std::nullopt;
  if (const auto known = ErasureCode::Parse(code); has_code && !known) {
    return std::unexpected(fmt::format("--coding: {}; {} or inherit", known.error().message, known.error().next_step));
  }
  client::CodingPolicy policy{.code = code, .share_hosts = share_hosts, .ignore_racks = ignore_racks};
  if (!after.empty()) {
    const auto age = ParseDuration(after);
    if (!age) return std::unexpected(fmt::format("--coding-after: \"{}\" is not a time such as 1h or 0s", after));
    policy.after_ms = static_cast<uint64_t>(*age / std::chrono::milliseconds(1));
  }
  return policy;
}

std::string CodingPolicyText(const client::CodingPolicy& policy) {
  std::string text = policy.code;
  if (policy.after_ms) text += " after " + FormatDuration(std::chrono::milliseconds(*policy.after_ms));
  if (policy.share_hosts) text += ", shares hosts";
  if (policy.ignore_racks) text += ", ignores racks";
  return text;
}

Json CodingPolicyFacts(const client::CodingInfo& info) {
  if (!info.policy) return {{"value", Json()}, {"from", Json()}};
  return {{"value", info.policy->code},
          {"from", info.directory},
          {"after_ms", info.policy->after_ms ? Json(*info.policy->after_ms) : Json()},
          {"share_hosts", info.policy->share_hosts},
          {"ignore_racks", info.policy->ignore_racks},
          {"warning", info.warning.empty() ? Json() : Json(info.warning)}};
}

}  // namespace picket::cli
