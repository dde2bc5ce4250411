#include "client/gateway/s3/wire/cors_rules.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "client/gateway/http/url.h"
#include "client/gateway/s3/wire/text.h"

namespace picket::gateway::s3 {
namespace {

S3Status AddToCorsRule(const XmlElement& element, proto::CorsRule* rule) {
  const std::string& name = element.name;
  const std::string text(Trim(element.text));
  const auto invalid = [&](std::string_view expected) {
    return Refuse(kInvalidRequest,
                  fmt::format("the CORS rule's {} is {}, but must be {}", Quote(name), Quote(text), expected));
  };
  if (!element.children.empty() || text.size() > kMaxCorsTextBytes || !IsHeaderValue(text))
    return invalid(fmt::format("a printable text of at most {} bytes", kMaxCorsTextBytes));
  if (name == "AllowedOrigin" || name == "AllowedHeader") {
    if (text.empty() || std::ranges::count(text, '*') > 1) return invalid("a text with at most one '*'");
    *(name == "AllowedOrigin" ? rule->add_origins() : rule->add_headers()) = text;
  } else if (name == "AllowedMethod") {
    if (!ListContains("GET HEAD PUT POST DELETE", ' ', text)) return invalid("GET, HEAD, PUT, POST or DELETE");
    rule->add_methods(text);
  } else if (name == "ExposeHeader") {
    if (!IsHeaderName(Lowered(text)) || (text != "*" && text.contains('*'))) return invalid("the name of a header");
    rule->add_exposed_headers(text);
  } else if (name == "MaxAgeSeconds" && !rule->has_max_age_seconds()) {
    const auto seconds = ParseNumber<uint64_t>(text);
    if (!seconds || *seconds > INT32_MAX) return invalid("a number of seconds");
    rule->set_max_age_seconds(static_cast<uint32_t>(*seconds));
  } else if (name == "ID" && rule->id().empty()) {
    rule->set_id(text);
  } else {
    return Refuse(kMalformedXml, "a CORS rule has the unknown or repeated element " + Quote(name));
  }
  return {};
}

bool AnyPatternMatches(const google::protobuf::RepeatedPtrField<std::string>& patterns, std::string_view text) {
  return std::ranges::any_of(patterns, [text](std::string_view pattern) {
    if (!pattern.contains('*')) return SameIgnoringCase(pattern, text);
    const std::string_view head = TakeUntil('*', &pattern);
    return text.size() >= head.size() + pattern.size() && SameIgnoringCase(head, text.substr(0, head.size())) &&
           SameIgnoringCase(pattern, text.substr(text.size() - pattern.size()));
  });
}

bool CorsRuleAllows(const proto::CorsRule& rule, CorsQuestion question) {
  if (std::ranges::count(rule.methods(), question.method) == 0 || !AnyPatternMatches(rule.origins(), question.origin))
    return false;
  for (int count = 1; !question.headers.empty(); ++count) {
    const std::string_view header = Trim(TakeUntil(',', &question.headers));
    if (count > kMaxCorsRequestHeaders || (!header.empty() && !AnyPatternMatches(rule.headers(), header))) return false;
  }
  return true;
}

}  // namespace

S3Result<proto::CorsConfiguration> ParseCors(std::string_view document) {
  if (document.size() > kMaxCorsBytes)
    return Refuse(kMalformedXml, fmt::format("the CORS configuration exceeds {} bytes", kMaxCorsBytes));
  PICKET_ASSIGN(root, ParseXml(document, "CORSConfiguration"));
  if (root.children.empty() || root.children.size() > kMaxCorsRules)
    return Refuse(kMalformedXml, fmt::format("a CORS configuration needs 1 to {} rules", kMaxCorsRules));
  proto::CorsConfiguration configuration;
  for (const XmlElement& given : root.children) {
    proto::CorsRule* const rule = configuration.add_rules();
    for (const XmlElement& element : given.children) PICKET_TRY(AddToCorsRule(element, rule));
    if (given.name != "CORSRule" || rule->origins().empty() || rule->methods().empty())
      return Refuse(kMalformedXml, "each element must be a CORSRule with an AllowedOrigin and an AllowedMethod");
  }
  return configuration;
}

XmlWriter CorsXml(const proto::CorsConfiguration& configuration) {
  XmlWriter xml("CORSConfiguration");
  for (const proto::CorsRule& rule : configuration.rules()) {
    xml.Open("CORSRule");
    if (!rule.id().empty()) xml.Add("ID", rule.id());
    for (const std::string& origin : rule.origins()) xml.Add("AllowedOrigin", origin);
    for (const std::string& method : rule.methods()) xml.Add("AllowedMethod", method);
    for (const std::string& header : rule.headers()) xml.Add("AllowedHeader", header);
    for (const std::string& header : rule.exposed_headers()) xml.Add("ExposeHeader", header);
    if (rule.has_max_age_seconds()) xml.Add("MaxAgeSeconds", rule.max_age_seconds());
    xml.Close();
  }
  return xml;
}

proto::CorsConfiguration OpenCors() {
  proto::CorsConfiguration configuration;
  proto::CorsRule* const rule = configuration.add_rules();
  rule->add_origins("*");
  rule->add_headers("*");
  for (const char* method : {"GET", "HEAD", "PUT", "POST", "DELETE"}) rule->add_methods(method);
  for (const char* header : {"ETag", "*"}) rule->add_exposed_headers(header);
  return configuration;
}

Fields AnswerCors(const proto::CorsConfiguration& configuration, const CorsQuestion& question) {
  for (const proto::CorsRule& rule : configuration.rules()) {
    if (!CorsRuleAllows(rule, question)) continue;
    const bool any_origin = std::ranges::count(rule.origins(), std::string_view("*")) > 0;
    Fields headers = {
        {"Access-Control-Allow-Origin", std::string(any_origin ? "*" : question.origin)},
        {"Access-Control-Allow-Credentials", any_origin ? "" : "true"},
        {"Access-Control-Allow-Methods", fmt::format("{}", fmt::join(rule.methods(), ", "))},
        {"Access-Control-Allow-Headers", std::string(question.headers)},
        {"Access-Control-Expose-Headers", fmt::format("{}", fmt::join(rule.exposed_headers(), ", "))},
        {"Access-Control-Max-Age", rule.has_max_age_seconds() ? std::to_string(rule.max_age_seconds()) : ""}};
    // The master stores any text that a bucket's owner sends it.
    std::erase_if(headers, [](const auto& header) { return header.second.empty() || !IsHeaderValue(header.second); });
    return headers;
  }
  return {};
}

}  // namespace picket::gateway::s3
