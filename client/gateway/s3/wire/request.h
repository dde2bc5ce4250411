// The head of an S3 request. Unlike Url, it keeps the case of parameters and those without a value. Pure.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "client/gateway/http/http_parser.h"
#include "client/gateway/s3/wire/names.h"

namespace picket::gateway::s3 {

using Fields = std::map<std::string, std::string, std::less<>>;

// Decodes `a=1&b`. Refuses a repeated name, what is not UTF-8, and more than 128 fields.
S3Result<Fields> ParseQuery(std::string_view query);

// Its `headers` include the x-amz-* parameters, which is how presigned URLs carry them.
struct Request : HttpRequest {
  // `domain` is that of virtual hosts, or empty. The bucket and the key are not checked.
  static S3Result<Request> Parse(const HttpRequest& http, std::string_view domain);

  // "" if it is missing.
  std::string_view Parameter(std::string_view parameter) const;
  std::string_view encoded_path() const { return std::string_view(target).substr(0, target.find('?')); }

  std::string path;  // decoded
  bool virtual_host = false;
  ObjectName name;
  Fields parameters;
};

// The value of a header or parameter that counts something, but at most `most`.
S3Result<uint64_t> CountIn(const Fields& fields, std::string_view name, uint64_t fallback, uint64_t most);

}  // namespace picket::gateway::s3
