#include "client/gateway/s3/wire/lifecycle_xml.h"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <set>
#include <string>
#include <utility>

#include "client/gateway/s3/wire/metadata.h"
#include "client/gateway/s3/wire/text.h"
#include "common/rpc/lifecycle_rules.h"

namespace picket::gateway::s3 {
namespace {

using proto::LifecycleRule;
using ElementNames = std::initializer_list<std::string_view>;

// Each child must be one of `values`, which contain only text, or one of `groups`. Only rules and tags may be repeated.
S3Status CheckShape(const XmlElement& element, ElementNames values, ElementNames groups = {}) {
  if (!Trim(element.text).empty()) return Refuse(kMalformedXml, element.name + " must not contain text");
  std::set<std::string_view> seen;
  for (const XmlElement& child : element.children) {
    const bool is_value = std::ranges::count(values, child.name) > 0 && child.children.empty();
    if (!is_value && std::ranges::count(groups, child.name) == 0)
      return Refuse(kMalformedXml,
                    fmt::format("{} has an unknown or malformed element {}", element.name, Quote(child.name)));
    if (!seen.insert(child.name).second && child.name != "Rule" && child.name != "Tag")
      return Refuse(kMalformedXml, fmt::format("{} has more than one {}", element.name, child.name));
  }
  return {};
}

// Does nothing if `parent` has no such child.
template <class Number>
S3Status ReadRuleNumber(const XmlElement& parent, std::string_view name, void (LifecycleRule::*set)(Number),
                        LifecycleRule* rule) {
  if (parent.Find(name) == nullptr) return {};
  const auto number = ParseNumber<uint64_t>(Trim(parent.TextOf(name)));
  if (!number || !std::in_range<std::make_signed_t<Number>>(*number))
    return Refuse(kInvalidArgument, fmt::format("{} is not a valid number for {}", Quote(parent.TextOf(name)), name));
  (rule->*set)(static_cast<Number>(*number));
  return {};
}

S3Result<int64_t> ParseRuleDate(std::string_view text) {
  std::string date(Trim(text));
  if (date.ends_with("+00:00")) date.replace(date.size() - 6, 6, "Z");
  if (date.size() == 10) date += "T00:00:00Z";
  const auto seconds = ParseDate(date);
  if (seconds && *seconds % kCalendarDaySeconds == 0) return *seconds;
  return Refuse(kInvalidArgument, "the date " + Quote(text) + " is not a midnight of UTC, like 2030-01-01T00:00:00Z");
}

S3Status NarrowPrefix(std::string_view prefix, LifecycleRule* rule) {
  if (prefix.starts_with(rule->prefix())) rule->set_prefix(std::string(prefix));
  if (rule->prefix().starts_with(prefix)) return {};
  return Refuse(kInvalidRequest, "a rule has two prefixes that exclude each other; write a rule for each");
}

// AWS wants And around several conditions. Ceph does not, and they can only mean the same without it.
S3Status ReadFilter(const XmlElement& filter, LifecycleRule* rule) {
  PICKET_TRY(CheckShape(filter, {"Prefix", "ObjectSizeGreaterThan", "ObjectSizeLessThan"}, {"Tag", "And"}));
  PICKET_TRY(NarrowPrefix(filter.TextOf("Prefix"), rule));
  if ((rule->has_larger_than() && filter.Find("ObjectSizeGreaterThan") != nullptr) ||
      (rule->has_smaller_than() && filter.Find("ObjectSizeLessThan") != nullptr))
    return Refuse(kMalformedXml, "a filter states the same limit of the size twice");
  PICKET_TRY(ReadRuleNumber(filter, "ObjectSizeGreaterThan", &LifecycleRule::set_larger_than, rule));
  PICKET_TRY(ReadRuleNumber(filter, "ObjectSizeLessThan", &LifecycleRule::set_smaller_than, rule));
  for (const XmlElement& child : filter.children) {
    if (child.name == "And") PICKET_TRY(ReadFilter(child, rule));
    if (child.name != "Tag") continue;
    PICKET_TRY(CheckShape(child, {"Key", "Value"}));
    PICKET_ASSIGN(tag, EncodeTags({{std::string(child.TextOf("Key")), std::string(child.TextOf("Value"))}}, 1));
    const std::string key = tag.substr(0, tag.find('=') + 1);
    if (std::cmp_equal(rule->tags_size(), kMaxObjectTags) ||
        std::ranges::any_of(rule->tags(), [&key](const std::string& other) { return other.starts_with(key); }))
      return Refuse(kInvalidRequest, fmt::format("a filter takes up to {} tags with different keys", kMaxObjectTags));
    rule->add_tags(std::move(tag));
  }
  return {};
}

S3Status ReadExpiration(const XmlElement& element, LifecycleRule* rule) {
  PICKET_TRY(CheckShape(element, {"Days", "Date", "ExpiredObjectDeleteMarker"}));
  size_t choices = element.children.size();
  if (const XmlElement* markers = element.Find("ExpiredObjectDeleteMarker")) {
    const std::string_view flag = Trim(markers->text);
    if (flag != "true" && flag != "false") return Refuse(kMalformedXml, markers->name + " must be true or false");
    rule->set_delete_markers(flag == "true");
    if (flag == "false" && choices > 1) --choices;  // some SDKs always send it
  }
  if (choices != 1) return Refuse(kMalformedXml, "Expiration needs one of Days, Date and ExpiredObjectDeleteMarker");
  if (element.Find("Date") != nullptr) {
    PICKET_ASSIGN(date, ParseRuleDate(element.TextOf("Date")));
    rule->set_date(date);
  }
  return ReadRuleNumber(element, "Days", &LifecycleRule::set_days, rule);
}

S3Status ReadLifecycleRule(const XmlElement& element, LifecycleRule* rule) {
  for (const XmlElement& child : element.children) {
    if (child.name != "Transition" && child.name != "NoncurrentVersionTransition") continue;
    if (child.Find("Date") != nullptr) PICKET_TRY(ParseRuleDate(child.TextOf("Date")));
    return Refuse(kNotImplemented, "there are no storage classes; remove " + child.name + " from the rules");
  }
  PICKET_TRY(CheckShape(element, {"ID", "Status", "Prefix"},
                        {"Filter", "Expiration", "AbortIncompleteMultipartUpload", "NoncurrentVersionExpiration"}));
  rule->set_id(std::string(element.TextOf("ID")));
  const std::string_view status = Trim(element.TextOf("Status"));
  if (status != "Enabled" && status != "Disabled") return Refuse(kMalformedXml, "Status must be Enabled or Disabled");
  rule->set_enabled(status == "Enabled");
  rule->set_prefix(std::string(element.TextOf("Prefix")));
  rule->set_without_filter(element.Find("Filter") == nullptr);
  if (const XmlElement* filter = element.Find("Filter")) PICKET_TRY(ReadFilter(*filter, rule));
  if (const XmlElement* expiration = element.Find("Expiration")) PICKET_TRY(ReadExpiration(*expiration, rule));
  if (const XmlElement* uploads = element.Find("AbortIncompleteMultipartUpload")) {
    PICKET_TRY(CheckShape(*uploads, {"DaysAfterInitiation"}));
    PICKET_TRY(ReadRuleNumber(*uploads, "DaysAfterInitiation", &LifecycleRule::set_upload_days, rule));
  }
  if (const XmlElement* versions = element.Find("NoncurrentVersionExpiration")) {
    PICKET_TRY(CheckShape(*versions, {"NoncurrentDays", "NewerNoncurrentVersions"}));
    PICKET_TRY(ReadRuleNumber(*versions, "NoncurrentDays", &LifecycleRule::set_noncurrent_days, rule));
    PICKET_TRY(ReadRuleNumber(*versions, "NewerNoncurrentVersions", &LifecycleRule::set_noncurrent_versions, rule));
  }
  return {};
}

void NameRules(proto::Lifecycle* lifecycle) {
  std::set<std::string> taken{""};
  for (const LifecycleRule& rule : lifecycle->rules()) taken.insert(rule.id());
  for (int number = 0; LifecycleRule& rule : *lifecycle->mutable_rules()) {
    if (!rule.id().empty()) continue;
    while (taken.contains(rule.id())) rule.set_id(fmt::format("rule-{}", ++number));
  }
}

void WriteFilter(const LifecycleRule& rule, XmlWriter& xml) {
  const int others = rule.tags_size() + int{rule.has_larger_than()} + int{rule.has_smaller_than()};
  const bool with_prefix = others == 0 || !rule.prefix().empty();
  const bool several = others + int{with_prefix} > 1;
  xml.Open("Filter");
  if (several) xml.Open("And");
  if (with_prefix) xml.Add("Prefix", rule.prefix());
  for (const std::string& tag : rule.tags()) {
    for (const auto& [key, value] : ParseQuery(tag).value_or(Fields()))
      xml.Open("Tag").Add("Key", key).Add("Value", value).Close();
  }
  if (rule.has_larger_than()) xml.Add("ObjectSizeGreaterThan", rule.larger_than());
  if (rule.has_smaller_than()) xml.Add("ObjectSizeLessThan", rule.smaller_than());
  if (several) xml.Close();
  xml.Close();
}

void WriteActions(const LifecycleRule& rule, XmlWriter& xml) {
  if (rule.has_days()) xml.Open("Expiration").Add("Days", rule.days()).Close();
  if (rule.has_date()) xml.Open("Expiration").Add("Date", IsoDate(rule.date())).Close();
  if (rule.has_delete_markers())
    xml.Open("Expiration").AddFlag("ExpiredObjectDeleteMarker", rule.delete_markers()).Close();
  if (rule.has_upload_days())
    xml.Open("AbortIncompleteMultipartUpload").Add("DaysAfterInitiation", rule.upload_days()).Close();
  if (!rule.has_noncurrent_days() && !rule.has_noncurrent_versions()) return;
  xml.Open("NoncurrentVersionExpiration");
  if (rule.has_noncurrent_days()) xml.Add("NoncurrentDays", rule.noncurrent_days());
  if (rule.has_noncurrent_versions()) xml.Add("NewerNoncurrentVersions", rule.noncurrent_versions());
  xml.Close();
}

}  // namespace

S3Result<proto::Lifecycle> ParseLifecycle(std::string_view document) {
  PICKET_ASSIGN(root, ParseXml(document, "LifecycleConfiguration"));
  PICKET_TRY(CheckShape(root, {}, {"Rule"}));
  if (root.children.empty() || std::cmp_greater(root.children.size(), kMaxLifecycleRules))
    return Refuse(kMalformedXml, fmt::format("a lifecycle configuration needs 1 to {} rules", kMaxLifecycleRules));
  proto::Lifecycle lifecycle;
  for (const XmlElement& rule : root.children) PICKET_TRY(ReadLifecycleRule(rule, lifecycle.add_rules()));
  NameRules(&lifecycle);
  PICKET_TRY(CheckLifecycle(lifecycle));
  return lifecycle;
}

XmlWriter LifecycleXml(const proto::Lifecycle& lifecycle) {
  XmlWriter xml("LifecycleConfiguration");
  for (const LifecycleRule& rule : lifecycle.rules()) {
    xml.Open("Rule").Add("ID", rule.id());
    if (rule.without_filter()) {
      xml.Add("Prefix", rule.prefix());
    } else {
      WriteFilter(rule, xml);
    }
    xml.Add("Status", rule.enabled() ? "Enabled" : "Disabled");
    WriteActions(rule, xml);
    xml.Close();
  }
  return xml;
}

}  // namespace picket::gateway::s3
