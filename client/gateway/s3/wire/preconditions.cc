#include "client/gateway/s3/wire/preconditions.h"

#include "client/gateway/http/url.h"
#include "client/gateway/s3/wire/text.h"

namespace picket::gateway::s3 {
namespace {

bool HasETag(std::string_view list, std::string_view etag, bool weak) {
  while (!list.empty()) {
    std::string_view element = Trim(TakeUntil(',', &list));
    if (weak && element.starts_with("W/")) element.remove_prefix(2);
    // minio-go quotes the asterisk.
    if (Unquoted(element) == "*" || Unquoted(element) == etag) return true;
  }
  return false;
}

}  // namespace

std::string_view Unquoted(std::string_view etag) {
  return etag.size() >= 2 && etag.starts_with('"') && etag.ends_with('"') ? etag.substr(1, etag.size() - 2) : etag;
}

S3Result<Preconditions> Preconditions::Of(const Fields& headers, std::string_view prefix) {
  Preconditions conditions;
  for (const auto& [header, value] : headers) {
    if (!header.starts_with(prefix)) continue;
    const std::string_view name = std::string_view(header).substr(prefix.size());
    bool valid = !value.empty();
    if (name == "if-match") {
      conditions.match = value;
    } else if (name == "if-none-match") {
      conditions.none_match = value;
    } else if (name == "if-modified-since") {
      valid = (conditions.modified_since = ParseDate(value)).has_value();
    } else if (name == "if-unmodified-since") {
      valid = (conditions.unmodified_since = ParseDate(value)).has_value();
    } else if (name == "x-amz-if-match-last-modified-time") {
      valid = (conditions.modified_at = ParseDate(value)).has_value();
    } else if (name == "x-amz-if-match-size") {
      valid = (conditions.size = ParseNumber<uint64_t>(value)).has_value();
    } else {
      continue;
    }
    if (!valid) return Refuse(kInvalidArgument, Quote(value) + " is not a valid value for " + header);
  }
  return conditions;
}

S3Result<Preconditions> Preconditions::OfRead(const Fields& headers, bool of_object) {
  Fields kept;
  for (const auto& [name, value] : headers) {
    const bool is_date = name == "if-modified-since" || name == "if-unmodified-since";
    if (is_date && (!of_object || !ParseDate(value))) continue;
    if (name == "if-none-match" && !of_object && value != "*") continue;
    if (name.contains("if-")) kept.emplace(name, value);
  }
  return Of(kept);
}

bool Preconditions::Matches(const ObjectSummary& object) const {
  if ((size && *size != object.size) || (modified_at && *modified_at != object.modified_seconds)) return false;
  if (!match.empty()) return HasETag(match, object.etag, false);
  return !unmodified_since || object.modified_seconds <= *unmodified_since;
}

bool Preconditions::Differs(const ObjectSummary& object) const {
  if (!none_match.empty()) return !HasETag(none_match, object.etag, true);
  return !modified_since || object.modified_seconds > *modified_since;
}

S3Status Preconditions::Check(const ObjectSummary& object) const {
  if (Matches(object) && Differs(object)) return {};
  return Refuse(kPreconditionFailed, "At least one of the pre-conditions you specified did not hold");
}

}  // namespace picket::gateway::s3
