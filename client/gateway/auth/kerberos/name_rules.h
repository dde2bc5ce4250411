// Maps Kerberos principals to user names, by rules in the syntax of Hadoop's hadoop.security.auth_to_local. Pure.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/error.h"
#include "common/env/gss.h"

namespace picket::gateway {

// Nothing if it has more than two components, an empty part, an escape or a control character.
std::optional<KerberosPrincipal> ParseKerberosPrincipal(std::string_view text);

class NameRules {
 public:
  static constexpr size_t kMaxNameBytes = 1024;  // of a principal, and of what a rule makes of it
  static constexpr size_t kMaxPatternBytes = 1024;

  // Without rules, only plain names map.
  NameRules() = default;
  // `text` holds rules separated by white space. DEFAULT applies to `default_realm`. kInvalidArgument names the rule.
  static Result<NameRules> Parse(std::string_view text, std::string default_realm);

  // The result of the first rule that applies. A name without '/' and '@' maps to itself. kPermissionDenied if no rule
  // applies, or if the result is empty or contains '/' or '@'.
  Result<std::string> UserOf(std::string_view principal) const;

 private:
  struct Parsed;
  std::shared_ptr<const Parsed> parsed_;
};

}  // namespace picket::gateway
