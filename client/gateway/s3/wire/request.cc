#include "client/gateway/s3/wire/request.h"

#include <algorithm>

#include "client/gateway/http/url.h"
#include "client/gateway/s3/wire/text.h"
#include "common/base/utf8.h"

namespace picket::gateway::s3 {

S3Result<Fields> ParseQuery(std::string_view query, FieldList* repeated) {
  constexpr size_t kMaxFields = 128;
  Fields fields;
  while (!query.empty()) {
    std::string_view field = TakeUntil('&', &query);
    if (field.empty()) continue;
    PICKET_ASSIGN(name, PercentDecoded(TakeUntil('=', &field), true, "a parameter's name"));
    PICKET_ASSIGN(value, PercentDecoded(field, true, "a parameter's value"));
    if (!IsUtf8(name) || !IsUtf8(value)) return Refuse(kInvalidArgument, Quote(name) + " is not UTF-8");
    if (!fields.contains(name)) {
      fields.emplace(std::move(name), std::move(value));
    } else if (repeated != nullptr && !Lowered(name).starts_with("x-amz-")) {
      repeated->emplace_back(std::move(name), std::move(value));
    } else {
      return Refuse(kInvalidArgument, Quote(name) + " is given twice");
    }
    if (fields.size() + (repeated != nullptr ? repeated->size() : 0) > kMaxFields)
      return Refuse(kInvalidArgument, "there are more than " + std::to_string(kMaxFields) + " parameters");
  }
  return fields;
}

S3Result<Request> Request::Parse(const HttpRequest& http, std::string_view domain) {
  Request request{http};
  std::string_view query = request.target;
  request.path = PercentDecoded(TakeUntil('?', &query), false, "").value_or("");
  if (!request.path.starts_with('/') || !IsUtf8(request.path))
    return Refuse(kInvalidUri, "the URL's path must begin with '/', and be percent-encoded UTF-8");
  PICKET_ASSIGN(fields, ParseQuery(query, request.reads() ? &request.repeated_parameters : nullptr));
  request.parameters = std::move(fields);
  for (const auto& [parameter, value] : request.parameters) {
    const std::string header = Lowered(parameter);
    if (!header.starts_with("x-amz-")) continue;
    if (!IsHeaderName(header) || !IsHeaderValue(value) || request.headers.emplace(header, value).first->second != value)
      return Refuse(kInvalidArgument,
                    "the parameter " + Quote(parameter) + " is not valid as a header, or contradicts one");
  }

  std::string_view key = std::string_view(request.path).substr(1);
  const std::string host = request.host_name();
  request.virtual_host = !domain.empty() && host.ends_with("." + std::string(domain));
  request.name.bucket =
      request.virtual_host ? host.substr(0, host.size() - domain.size() - 1) : std::string(TakeUntil('/', &key));
  request.name.key = key;
  return request;
}

std::string Request::host_name() const {
  std::string host = Lowered(Header("host").substr(0, Header("host").find(':')));
  if (host.ends_with('.')) host.pop_back();
  return host;
}

S3Result<uint64_t> CountIn(const Fields& fields, std::string_view name, uint64_t fallback, uint64_t most) {
  const auto found = fields.find(name);
  if (found == fields.end() || found->second.empty()) return fallback;
  if (const auto count = ParseNumber<uint64_t>(found->second)) return std::min(*count, most);
  return Refuse(kInvalidArgument, std::string(name) + " must be a whole number, not " + Quote(found->second));
}

}  // namespace picket::gateway::s3
