#include "client/gateway/s3/wire/form_policy.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "client/gateway/http/url.h"
#include "client/gateway/s3/wire/metadata.h"
#include "client/gateway/s3/wire/text.h"
#include "common/base/base64.h"
#include "common/base/mutation.h"

namespace picket::gateway::s3 {
namespace {

std::unexpected<S3Error> BadFormPolicy(const std::string& problem) {
  return Refuse(kInvalidPolicyDocument, "the form's policy " + problem);
}

// S3 allows the escape \$ and trailing commas. `members` counts those of all objects, because the JSON parser would
// silently drop one whose name is repeated.
std::string StrictJson(std::string_view text, size_t* members) {
  std::string strict;
  bool in_string = false;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (in_string && c == '\\' && i + 1 < text.size()) {
      if (text[++i] != '$') strict += c;
    } else if (c == '"') {
      in_string = !in_string;
    } else if (!in_string) {
      if (c == ':') ++*members;
      const size_t next = c == ',' ? text.find_first_not_of(" \t\r\n", i + 1) : text.npos;
      if (next != text.npos && (text[next] == ']' || text[next] == '}')) continue;
    }
    strict += text[i];
  }
  return strict;
}

S3Result<std::string> ConditionText(const nlohmann::json& value) {
  if (value.is_string()) return value.get<std::string>();
  if (value.is_number_unsigned()) return std::to_string(value.get<uint64_t>());
  return BadFormPolicy("has a value that is neither a text nor a whole number from 0");
}

S3Status AddFormCondition(const nlohmann::json& given, FormPolicy* policy) {
  if (given.is_object() && !given.empty()) {
    for (auto member = given.begin(); member != given.end(); ++member) {
      PICKET_ASSIGN(value, ConditionText(*member));
      policy->conditions.push_back({Lowered(member.key()), std::move(value)});
    }
    return {};
  }
  if (!given.is_array() || given.size() != 3)
    return BadFormPolicy("has a condition that is neither {FIELD: VALUE} nor a list of three elements");
  PICKET_ASSIGN(name, ConditionText(given[0]));
  PICKET_ASSIGN(first, ConditionText(given[1]));
  PICKET_ASSIGN(second, ConditionText(given[2]));
  const std::string test = Lowered(name);
  if (test == "content-length-range" && ParseNumber<uint64_t>(first) && ParseNumber<uint64_t>(second)) {
    policy->min_bytes = std::max(policy->min_bytes, *ParseNumber<uint64_t>(first));
    policy->max_bytes = std::min(policy->max_bytes, *ParseNumber<uint64_t>(second));
  } else if ((test == "eq" || test == "starts-with") && first.starts_with('$')) {
    policy->conditions.push_back({Lowered(first.substr(1)), std::move(second), test != "eq"});
  } else {
    return BadFormPolicy("has the condition " + Quote(name) + " on " + Quote(first) +
                         "; use eq or starts-with on a $FIELD, or content-length-range with two numbers");
  }
  return {};
}

bool FormConditionHolds(const FormPolicy::Condition& condition, std::string_view value) {
  if (!condition.prefix) return value == condition.value;
  // A browser would take "image/png,text/html" for HTML.
  while (condition.field == "content-type" && value.contains(',')) {
    if (!TakeUntil(',', &value).starts_with(condition.value)) return false;
    value = Trim(value);
  }
  return value.starts_with(condition.value);
}

}  // namespace

S3Result<FormPolicy> FormPolicy::Parse(std::string encoded) {
  std::erase_if(encoded, [](char c) { return c == '\r' || c == '\n'; });
  const auto text = FromBase64(encoded);
  if (!text || text->size() > kMaxBytes)
    return BadFormPolicy(fmt::format("is not the Base64 of at most {} bytes", kMaxBytes));
  size_t members = 0;
  const auto root = nlohmann::json::parse(StrictJson(*text, &members), nullptr, /*allow_exceptions=*/false);
  if (root.is_discarded()) return BadFormPolicy("is not valid JSON: it has a syntax error");
  if (!root.contains("expiration") || !root.contains("conditions") || root.size() != 2 ||
      !root["conditions"].is_array())
    return BadFormPolicy("must be a JSON object with only 'expiration' and the list 'conditions'");
  PICKET_ASSIGN(expiration, ConditionText(root["expiration"]));
  const auto expiry = ParseDate(expiration);
  if (!expiry) return BadFormPolicy("has the expiration " + Quote(expiration) + "; write it as 2030-01-31T12:00:00Z");
  FormPolicy policy{.expiry_seconds = *expiry};
  for (const nlohmann::json& condition : root["conditions"]) {
    PICKET_TRY(AddFormCondition(condition, &policy));
    if (condition.is_object()) members -= condition.size();
  }
  if (members != root.size()) return BadFormPolicy("repeats a name within one object");
  if (policy.conditions.size() > kMaxConditions)
    return BadFormPolicy(fmt::format("has more than {} conditions", kMaxConditions));
  return policy;
}

S3Status FormPolicy::Check(Fields form, const std::string& bucket, int64_t now_seconds) const {
  if (now_seconds > expiry_seconds)
    return Refuse(kAccessDenied, "the form's policy has expired; the gateway's time is " + IsoDate(now_seconds));
  form["bucket"] = bucket;
  for (const Condition& condition : conditions) {
    // No value is quoted, because one may be a session token.
    if (!FormConditionHolds(condition, FieldIn(form, condition.field)) && !PICKET_MUTANT(s3_form_policy))
      return Refuse(kAccessDenied, "the form does not meet its policy's condition on " + Quote(condition.field));
  }
  for (const Condition& condition : conditions) form.erase(condition.field);
  for (const auto& [name, value] : form) {
    if (!ListContains("awsaccesskeyid policy signature x-amz-signature", ' ', name) &&
        !name.starts_with("x-amz-checksum-"))
      return Refuse(kAccessDenied, "the form's policy needs a condition on " + Quote(name));
  }
  return {};
}

S3Result<Request> PutRequestOfForm(const Request& post, const Fields& form) {
  Request put;
  put.method = "PUT";
  put.virtual_host = post.virtual_host;
  put.name = {post.name.bucket, std::string(FieldIn(form, "key"))};
  if (put.name.key.empty()) return Refuse(kInvalidArgument, "the form needs the field 'key' before its file");
  put.path = (put.virtual_host ? "/" : "/" + put.name.bucket + "/") + put.name.key;
  for (const auto& [name, value] : post.headers) {
    if (name.starts_with("if-")) put.headers.emplace(name, value);
    if (name.starts_with("x-amz-") && !ListContains("x-amz-content-sha256 x-amz-date x-amz-user-agent", ' ', name))
      return Refuse(kInvalidArgument, "a form upload takes " + Quote(name) + " only as a field");
  }
  for (auto [field, value] : form) {
    if (field == "tagging" && !value.empty()) {
      PICKET_ASSIGN(tags, ParseTagging(value));
      PICKET_ASSIGN(query, EncodeTags(tags, kMaxObjectTags));
      value = std::move(query);
    }
    const std::string name = field == "acl" || field == "tagging" ? "x-amz-" + field : field;
    if (!name.starts_with("x-amz-") && !name.starts_with("if-") && name != "content-md5" && !IsContentHeader(name))
      continue;
    if (name.starts_with("x-amz-copy-source")) return Refuse(kInvalidArgument, "a form cannot copy an object");
    if (!IsHeaderName(name) || !IsHeaderValue(value) || put.headers.emplace(name, value).first->second != value)
      return Refuse(kInvalidArgument,
                    "the form's field " + Quote(field) + " is not valid as a header, or contradicts one");
  }
  return put;
}

}  // namespace picket::gateway::s3
