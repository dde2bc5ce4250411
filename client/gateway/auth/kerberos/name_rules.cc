#include "client/gateway/auth/kerberos/name_rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/regex.hpp>
#include <optional>
#include <vector>

#include "common/base/ascii.h"
#include "common/base/printable.h"

namespace picket::gateway {
namespace {

constexpr std::string_view kRuleSpace = " \t\r\n\f\v";

// Literal text, followed by a numbered value unless it is the end of its template.
struct TemplatePiece {
  std::string text;
  std::optional<size_t> value;
};
using NameTemplate = std::vector<TemplatePiece>;

struct NameRule {
  bool is_default = false;
  size_t components = 0;
  NameTemplate format;  // value 0 is the realm
  std::optional<boost::regex> filter;
  std::optional<boost::regex> pattern;
  NameTemplate replacement;  // the values are the groups of `pattern`
  bool repeat = false;
  bool lower_case = false;
};

bool TakePrefix(std::string_view prefix, std::string_view* text) {
  if (!text->starts_with(prefix)) return false;
  text->remove_prefix(prefix.size());
  return true;
}

Status TakeRuleField(char end, std::string_view* text, std::string_view* field) {
  const size_t size = text->find(end);
  if (size == std::string_view::npos) return Fail(Code::kInvalidArgument, fmt::format("'{}' is missing", end));
  *field = text->substr(0, size);
  text->remove_prefix(size + 1);
  return {};
}

bool StartsWithDigit(std::string_view text) { return !text.empty() && text[0] >= '0' && text[0] <= '9'; }

// Takes digits for as long as the number does not exceed `most`, as Java does in a replacement.
std::optional<size_t> TakeRuleNumber(size_t most, std::string_view* text) {
  std::optional<size_t> number;
  for (; StartsWithDigit(*text); text->remove_prefix(1)) {
    const size_t longer = number.value_or(0) * 10 + static_cast<size_t>(text->front() - '0');
    if (longer > most) break;
    number = longer;
  }
  return number;
}

// Only a replacement has escapes, and digits directly after a value.
Status ParseNameTemplate(std::string_view text, size_t last_value, bool is_replacement, NameTemplate* pieces) {
  pieces->emplace_back();
  while (!text.empty()) {
    if (TakePrefix("$", &text)) {
      pieces->back().value = TakeRuleNumber(last_value, &text);
      if (!pieces->back().value || (!is_replacement && StartsWithDigit(text))) {
        return Fail(Code::kInvalidArgument, fmt::format("'$' needs a number from 0 to {}", last_value));
      }
      pieces->emplace_back();
      continue;
    }
    if (is_replacement && TakePrefix("\\", &text) && text.empty()) {
      return Fail(Code::kInvalidArgument, "the replacement ends with a backslash");
    }
    pieces->back().text += text.front();
    text.remove_prefix(1);
  }
  return {};
}

Status TakeRulePattern(char end, std::string_view* text, std::optional<boost::regex>* pattern) {
  std::string_view source;
  PICKET_TRY(TakeRuleField(end, text, &source));
  if (source.size() > NameRules::kMaxPatternBytes) {
    return Fail(Code::kInvalidArgument, fmt::format("a pattern is longer than {} bytes", NameRules::kMaxPatternBytes));
  }
  // Boost would take the characters literally, and so match names that the rule excludes.
  if (source.contains("&&")) return Fail(Code::kInvalidArgument, "Java's operator && is not supported in a pattern");
  try {
    pattern->emplace(std::string(source), boost::regex::perl);
  } catch (const std::exception&) {
    return Fail(Code::kInvalidArgument, fmt::format("'{}' is not a regular expression", Printable(source)));
  }
  return {};
}

Status TakeNameRule(std::string_view* text, NameRule* rule) {
  constexpr size_t kMaxComponents = 99;
  rule->is_default = TakePrefix("DEFAULT", text);
  if (!rule->is_default) {
    if (!TakePrefix("RULE:[", text)) return Fail(Code::kInvalidArgument, "it begins with neither RULE:[ nor DEFAULT");
    const auto components = TakeRuleNumber(kMaxComponents, text);
    if (!components || !TakePrefix(":", text)) return Fail(Code::kInvalidArgument, "'[' needs a number and a colon");
    rule->components = *components;
    std::string_view field;
    PICKET_TRY(TakeRuleField(']', text, &field));
    PICKET_TRY(ParseNameTemplate(field, rule->components, false, &rule->format));
    if (TakePrefix("(", text)) PICKET_TRY(TakeRulePattern(')', text, &rule->filter));
    if (TakePrefix("s/", text)) {
      PICKET_TRY(TakeRulePattern('/', text, &rule->pattern));
      PICKET_TRY(TakeRuleField('/', text, &field));
      PICKET_TRY(ParseNameTemplate(field, rule->pattern->mark_count(), true, &rule->replacement));
      rule->repeat = TakePrefix("g", text);
    }
  }
  TakePrefix("/", text);
  rule->lower_case = TakePrefix("L", text);
  return {};
}

// Stops early once `name` is too long.
void ExpandName(const NameTemplate& pieces, const std::vector<std::string>& values, std::string* name) {
  for (const TemplatePiece& piece : pieces) {
    if (name->size() > NameRules::kMaxNameBytes) return;
    *name += piece.text + (piece.value ? values.at(*piece.value) : "");
  }
}

// Unlike boost::regex_replace, Java goes on at the next character after an empty match.
std::string SubstituteName(const NameRule& rule, const std::string& name) {
  std::string result;
  auto copied = name.begin();
  boost::smatch match;
  for (auto from = copied;;) {
    const auto flags = from == name.begin() ? boost::match_default : boost::match_prev_avail;
    if (!boost::regex_search(from, name.end(), match, *rule.pattern, flags, name.begin())) break;
    result.append(copied, std::max(copied, match[0].first));
    ExpandName(rule.replacement, std::vector<std::string>(match.begin(), match.end()), &result);
    copied = std::max(from, match[0].second);
    const bool empty = copied == from || copied == match[0].first;
    if (!rule.repeat || (empty && copied == name.end())) break;
    from = empty ? copied + 1 : copied;
  }
  return result.append(copied, name.end());
}

// Nothing if the rule does not apply. Boost throws if a match takes too many steps.
std::optional<std::string> ApplyNameRule(const NameRule& rule, const KerberosPrincipal& principal,
                                         const std::string& default_realm) {
  if (rule.is_default) {
    if (principal.realm.empty() || principal.realm != default_realm) return std::nullopt;
    return principal.name;
  }
  if (rule.components != (principal.host.empty() ? 1 : 2)) return std::nullopt;
  std::string name;
  ExpandName(rule.format, {principal.realm, principal.name, principal.host}, &name);
  if (name.size() > NameRules::kMaxNameBytes) return name;
  if (rule.filter && !boost::regex_match(name, *rule.filter)) return std::nullopt;
  if (rule.pattern) name = SubstituteName(rule, name);
  return rule.lower_case ? Lowered(name) : name;
}

bool IsPlainName(std::string_view name) {
  return !name.empty() && name.size() <= NameRules::kMaxNameBytes && name.find_first_of("/@") == std::string_view::npos;
}

}  // namespace

std::optional<KerberosPrincipal> ParseKerberosPrincipal(std::string_view text) {
  // Kerberos shows a separator inside a component with a backslash.
  if (text.size() > NameRules::kMaxNameBytes || !IsPrintable(text) || text.contains('\\')) return std::nullopt;
  const auto take_last = [&text](char separator, std::string* part) {
    const size_t at = text.find(separator);
    if (at == std::string_view::npos) return true;
    *part = text.substr(at + 1);
    text = text.substr(0, at);
    return IsPlainName(*part);
  };
  KerberosPrincipal principal;
  if (!take_last('@', &principal.realm) || !take_last('/', &principal.host) || text.empty()) return std::nullopt;
  principal.name = text;
  return principal;
}

struct NameRules::Parsed {
  std::vector<NameRule> rules;
  std::string default_realm;
};

Result<NameRules> NameRules::Parse(std::string_view text, std::string default_realm) {
  auto parsed = std::make_shared<Parsed>();
  parsed->default_realm = std::move(default_realm);
  while (text.find_first_not_of(kRuleSpace) != std::string_view::npos) {
    text.remove_prefix(text.find_first_not_of(kRuleSpace));
    const std::string_view source = text.substr(0, text.find_first_of(kRuleSpace));
    if (const Status taken = TakeNameRule(&text, &parsed->rules.emplace_back()); !taken) {
      return Fail(
          Error(Code::kInvalidArgument, fmt::format("auth_to_local: rule {} ({}) is invalid: {}", parsed->rules.size(),
                                                    Printable(Abbreviated(source)), taken.error().message))
              .WithNextStep("write DEFAULT or RULE:[n:format](regex)s/pattern/replacement/g/L"));
    }
  }
  NameRules rules;
  rules.parsed_ = std::move(parsed);
  return rules;
}

Result<std::string> NameRules::UserOf(std::string_view principal) const {
  const auto refused = [principal](const std::string& cause) {
    return Fail(Error(Code::kPermissionDenied,
                      fmt::format("the principal '{}' maps to no user: {}", Printable(Abbreviated(principal)), cause))
                    .WithNextStep("use another principal, or have the operator change the gateway's auth_to_local"));
  };
  if (IsPlainName(principal)) return std::string(principal);
  const auto parts = ParseKerberosPrincipal(principal);
  if (!parts) return refused("it is neither name@REALM nor name/host@REALM");
  for (size_t i = 0; parsed_ && i < parsed_->rules.size(); ++i) {
    try {
      const auto user = ApplyNameRule(parsed_->rules[i], *parts, parsed_->default_realm);
      if (!user) continue;
      if (IsPlainName(*user)) return *user;
      return refused(fmt::format("rule {} gives '{}', which is not a user name", i + 1, Printable(Abbreviated(*user))));
    } catch (const std::exception&) {
      return refused(fmt::format("rule {} takes too many steps", i + 1));
    }
  }
  return refused("no rule applies");
}

}  // namespace picket::gateway
