#include "client/gateway/http/conditions.h"

#include <fmt/format.h>

#include "common/base/printable.h"

namespace picket::gateway {
namespace {

// Only quotes delimit our tags, so finding one in the list is enough. A weak tag matches only where `weak` allows it.
bool ListHasTag(std::string_view list, const proto::FileStatus* present, bool weak) {
  if (present == nullptr) return false;
  if (list == "*") return true;
  const std::string tag = ETagOf(*present);
  if (tag.empty()) return false;
  if (list == tag.substr(1, tag.size() - 2)) return true;  // typed without the quotes
  const size_t at = list.find(tag);
  return at != list.npos && (weak || !list.substr(0, at).ends_with("W/"));
}

}  // namespace

std::string ETagOf(const proto::FileStatus& status) {
  return status.open() ? "" : fmt::format("\"{}-{}\"", status.create_revision(), status.mod_revision());
}

Result<WebConditions> WebConditions::Of(const HttpRequest& request, const Url& url) {
  const auto header = [&](std::string_view name, std::string_view parameter) {
    return request.Header(name).empty() ? url.Text(parameter) : std::string(request.Header(name));
  };
  WebConditions conditions{header("if-match", "ifmatch"), header("if-none-match", "ifnonematch"),
                           url.Text("resourceversion")};
  // An empty condition is usually an unset variable. Ignoring it would turn the request into an unconditional one.
  const bool empty = url.IsEmpty("resourceversion") ||
                     (request.headers.contains("if-match") && conditions.if_match.empty()) ||
                     (request.headers.contains("if-none-match") && conditions.if_none_match.empty());
  if (empty || conditions.resource_version.find_first_not_of("0123456789") != std::string::npos) {
    return Fail(Error(Code::kInvalidArgument, fmt::format("the condition '{}' is no resourceVersion or ETag",
                                                          Printable(Abbreviated(conditions.resource_version))))
                    .WithNextStep("take it from op=GETFILESTATUS"));
  }
  return conditions;
}

unsigned WebConditions::Judge(const proto::FileStatus* present, bool reads) const {
  if (!if_match.empty() && !ListHasTag(if_match, present, false)) return 412;
  if (!resource_version.empty()) {
    const std::string version = present == nullptr ? "0" : std::to_string(present->mod_revision());
    if (resource_version != version || (present != nullptr && present->open())) return 409;
  }
  if (!if_none_match.empty() && ListHasTag(if_none_match, present, true)) return reads ? 304 : 412;
  return 0;
}

proto::Conditions WebConditions::Pinned(const proto::FileStatus* present) const {
  proto::Conditions pinned;
  pinned.set_if_absent(present == nullptr);
  if (present == nullptr) return pinned;
  pinned.set_if_revision(present->create_revision());
  if (if_match != "*" || !if_none_match.empty() || !resource_version.empty())
    pinned.set_if_version(present->mod_revision());
  return pinned;
}

}  // namespace picket::gateway
