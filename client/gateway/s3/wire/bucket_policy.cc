#include "client/gateway/s3/wire/bucket_policy.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "client/gateway/http/json.h"
#include "client/gateway/http/url.h"
#include "client/gateway/s3/wire/text.h"
#include "common/base/mutation.h"

namespace picket::gateway::s3 {
namespace {

using KeyPattern = proto::PublicPolicy::Pattern;

std::unexpected<S3Error> BeyondPublicReading(std::string_view what) {
  return Refuse(
      kNotImplemented,
      fmt::format("Picket does not support a policy with {}; it can only allow s3:GetObject, s3:ListBucket and "
                  "s3:GetBucketLocation for '*'. Limit a key with 'picket s3 key create --bucket'",
                  what));
}

std::string SyntaxErrorAt(std::string_view document, size_t offset) {
  const std::string_view before = document.substr(0, offset);
  const size_t column = before.size() - (before.rfind('\n') + 1) + 1;
  return fmt::format("is not valid JSON: there is a syntax error at line {}, column {}",
                     std::ranges::count(before, '\n') + 1, column);
}

// Refuses deep nesting, and a repeated name, of which the parser would keep only the last value.
struct PolicyShape final : Json::json_sax_t {
  explicit PolicyShape(std::string_view text) : document(text) {}

  bool start_object(size_t /*size*/) override {
    names.emplace_back();
    if (std::ssize(names) > kMaxBucketPolicyDepth)
      problem = fmt::format("has more than {} levels", kMaxBucketPolicyDepth);
    return problem.empty();
  }
  bool end_object() override {
    names.pop_back();
    return true;
  }
  bool key(std::string& name) override {
    if (!names.back().insert(name).second) problem = "repeats the name " + Quote(name) + " within one object";
    return problem.empty();
  }
  bool start_array(size_t size) override { return start_object(size); }
  bool end_array() override { return end_object(); }
  bool null() override { return true; }
  bool boolean(bool /*value*/) override { return true; }
  bool number_integer(int64_t /*value*/) override { return true; }
  bool number_unsigned(uint64_t /*value*/) override { return true; }
  bool number_float(double /*value*/, const std::string& /*text*/) override { return true; }
  bool string(std::string& /*value*/) override { return true; }
  bool binary(binary_t& /*value*/) override { return false; }
  bool parse_error(size_t bytes_read, const std::string& /*token*/, const Json::exception& /*error*/) override {
    problem = SyntaxErrorAt(document, bytes_read - 1);
    return false;
  }

  std::string_view document;
  std::string problem;
  std::vector<std::set<std::string>> names;  // of each open object or array
};

S3Result<Json> ParsePolicyJson(std::string_view document) {
  if (document.size() > kMaxBucketPolicyBytes)
    return Refuse(kMalformedPolicy, fmt::format("the policy exceeds {} bytes", kMaxBucketPolicyBytes));
  // The parser would take a NUL byte for the end.
  if (const size_t at = document.find('\0'); at != std::string_view::npos)
    return Refuse(kMalformedPolicy, "the policy " + SyntaxErrorAt(document, at));
  PolicyShape shape(document);
  if (!Json::sax_parse(document, &shape)) return Refuse(kMalformedPolicy, "the policy " + shape.problem);
  Json policy = Json::parse(document, nullptr, /*allow_exceptions=*/false);
  if (policy.is_object()) return policy;
  return Refuse(kMalformedPolicy, "the policy must be a JSON object");
}

S3Status CheckPolicyElements(const Json& object, std::string_view known) {
  if (!object.is_object()) return Refuse(kMalformedPolicy, "a statement must be an object");
  for (const auto& member : object.items()) {
    if (!ListContains(known, ' ', member.key()) && !PICKET_MUTANT(policy_whole))
      return Refuse(kMalformedPolicy, "the policy cannot have the element " + Quote(member.key()));
  }
  return {};
}

// A policy may give one text instead of a list.
S3Result<std::vector<std::string>> PolicyTexts(const Json& object, const std::string& name) {
  std::vector<std::string> texts;
  const auto value = object.find(name);
  if (value != object.end() && !value->is_object()) {
    for (const Json& item : *value) {
      if (item.is_string()) texts.push_back(item.get<std::string>());
    }
    if (!texts.empty() && texts.size() == value->size()) return texts;
  }
  return Refuse(kMalformedPolicy, "the policy needs a text or a list of texts as " + Quote(name));
}

S3Result<KeyPattern> KeyPatternOf(std::string_view text, bool has_wildcards) {
  KeyPattern pattern;
  pattern.set_exact(!has_wildcards || !text.ends_with('*'));
  pattern.set_text(std::string(pattern.exact() ? text : text.substr(0, text.find_last_not_of('*') + 1)));
  if (text.contains("${") || (has_wildcards && pattern.text().find_first_of("*?") != std::string::npos))
    return BeyondPublicReading("a variable, or a wildcard other than a final '*', as in " + Quote(text));
  return pattern;
}

S3Status CheckAllowsEverybody(const Json& statement) {
  PICKET_ASSIGN(effects, PolicyTexts(statement, "Effect"));
  for (const std::string& effect : effects) {
    if (effect == "Deny") return BeyondPublicReading("Deny");
    if (effect != "Allow") return Refuse(kMalformedPolicy, Quote(effect) + " is not an Effect");
  }
  const auto principal = statement.find("Principal");
  const bool by_kind = principal != statement.end() && principal->is_object();
  if (by_kind && (principal->size() != 1 || !principal->contains("AWS"))) return BeyondPublicReading("that Principal");
  PICKET_ASSIGN(names, by_kind ? PolicyTexts(*principal, "AWS") : PolicyTexts(statement, "Principal"));
  for (const std::string& name : names) {
    if (name != "*") return BeyondPublicReading("the principal " + Quote(name));
  }
  return {};
}

struct PolicyResources {
  bool bucket = false;
  std::vector<KeyPattern> keys;
};

S3Result<PolicyResources> ResourcesOf(const Json& statement, std::string_view bucket) {
  constexpr std::string_view kArn = "arn:aws:s3:::";
  PICKET_ASSIGN(texts, PolicyTexts(statement, "Resource"));
  PolicyResources resources;
  for (const std::string& text : texts) {
    std::string_view key = text.starts_with(kArn) ? std::string_view(text).substr(kArn.size()) : "";
    const bool has_key = key.contains('/');
    PICKET_ASSIGN(name, KeyPatternOf(TakeUntil('/', &key), true));
    if (name.exact() ? bucket != name.text() : !bucket.starts_with(name.text()))
      return Refuse(kMalformedPolicy,
                    fmt::format("the resource {} is not in the bucket {}", Quote(text), Quote(bucket)));
    // A '*' in the bucket's name also matches slashes.
    if (!name.exact() && has_key && key != "*") return BeyondPublicReading("the resource " + Quote(text));
    resources.bucket = resources.bucket || !has_key;
    PICKET_ASSIGN(pattern, KeyPatternOf(name.exact() ? key : "*", true));
    if (has_key || !name.exact()) resources.keys.push_back(std::move(pattern));
  }
  return resources;
}

// The values of s3:prefix that the condition allows.
S3Result<std::vector<KeyPattern>> AllowedPrefixes(const Json& condition) {
  const auto has_one_member = [](const Json& json) { return json.is_object() && json.size() == 1; };
  const auto test = condition.begin();
  if (!has_one_member(condition) || !ListContains("StringEquals StringLike", ' ', test.key()) ||
      !has_one_member(*test) || Lowered(test->begin().key()) != "s3:prefix") {
    return BeyondPublicReading("a condition other than one StringEquals or StringLike on s3:prefix");
  }
  PICKET_ASSIGN(texts, PolicyTexts(*test, test->begin().key()));
  std::vector<KeyPattern> prefixes;
  for (const std::string& text : texts) {
    PICKET_ASSIGN(pattern, KeyPatternOf(text, test.key() == "StringLike"));
    prefixes.push_back(std::move(pattern));
  }
  return prefixes;
}

S3Status AddStatement(const Json& statement, std::string_view bucket, proto::PublicPolicy* policy) {
  PICKET_TRY(CheckPolicyElements(statement, "Sid Effect Principal Action Resource Condition"));
  PICKET_TRY(CheckAllowsEverybody(statement));
  PICKET_ASSIGN(actions, PolicyTexts(statement, "Action"));
  PICKET_ASSIGN(resources, ResourcesOf(statement, bucket));
  const auto condition = statement.find("Condition");
  const bool conditional = condition != statement.end() && !condition->empty();
  PICKET_ASSIGN(prefixes, conditional ? AllowedPrefixes(*condition) : std::vector<KeyPattern>(1));
  bool applies = false;
  for (std::set<std::string> seen; const std::string& given : actions) {
    const std::string action = Lowered(given);
    if (!seen.insert(action).second) continue;
    if (action == "s3:listbucket") {
      if (resources.bucket) policy->mutable_prefixes()->Add(prefixes.begin(), prefixes.end());
    } else if (conditional) {
      return BeyondPublicReading("a condition on " + Quote(given));
    } else if (action == "s3:getobject") {
      policy->mutable_keys()->Add(resources.keys.begin(), resources.keys.end());
    } else if (action == "s3:getbucketlocation") {
      if (resources.bucket) policy->set_location(true);
    } else {
      return BeyondPublicReading("the action " + Quote(given));
    }
    applies = applies || (action == "s3:getobject" ? !resources.keys.empty() : resources.bucket);
  }
  if (applies) return {};
  return Refuse(kMalformedPolicy,
                "no action of a statement applies to its resources; s3:GetObject needs "
                "arn:aws:s3:::BUCKET/PREFIX*, and the others arn:aws:s3:::BUCKET");
}

}  // namespace

S3Result<proto::PublicPolicy> ParseBucketPolicy(std::string_view document, std::string_view bucket) {
  PICKET_ASSIGN(root, ParsePolicyJson(document));
  PICKET_TRY(CheckPolicyElements(root, "Version Id ID Statement"));  // MinIO writes ID
  if (root.contains("Version") && root["Version"] != "2012-10-17" && root["Version"] != "2008-10-17")
    return Refuse(kMalformedPolicy, "the policy's Version must be 2012-10-17");
  const Json& statements = root["Statement"];
  if (!statements.is_structured()) return Refuse(kMalformedPolicy, "the policy needs a Statement, or a list of them");
  proto::PublicPolicy policy;
  if (statements.is_object()) {
    PICKET_TRY(AddStatement(statements, bucket, &policy));
  } else {
    for (const Json& statement : statements) PICKET_TRY(AddStatement(statement, bucket, &policy));
  }
  policy.set_document(std::string(document));
  return policy;
}

}  // namespace picket::gateway::s3
