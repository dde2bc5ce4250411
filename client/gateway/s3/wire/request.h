// The head of an S3 request. Unlike Url, it keeps the case of parameters and those without a value. Pure.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/gateway/http/http_parser.h"
#include "client/gateway/s3/wire/names.h"

namespace picket::gateway::s3 {

using gateway::Fields;
using FieldList = std::vector<std::pair<std::string, std::string>>;

inline constexpr std::string_view kAddressingRemedy =
    "if the host name has the bucket, set the client to path style, or set the gateway's s3_domain";

// Decodes `a=1&b`. Refuses what is not UTF-8, and more than 128 fields. The further values of a name go to `repeated`,
// and are refused without it.
S3Result<Fields> ParseQuery(std::string_view query, FieldList* repeated = nullptr);

// Its `headers` include the x-amz-* parameters, which is how presigned URLs carry them.
struct Request : HttpRequest {
  // `domain` is that of virtual hosts, or empty. The bucket and the key are not checked.
  static S3Result<Request> Parse(const HttpRequest& http, std::string_view domain);

  std::string_view Parameter(std::string_view parameter) const { return FieldIn(parameters, parameter); }
  // In lower case, without a port or a final dot. Of an IPv6 address, only the beginning.
  std::string host_name() const;
  bool reads() const { return method == "GET" || method == "HEAD"; }
  std::string_view encoded_path() const { return std::string_view(target).substr(0, target.find('?')); }

  std::string path;  // decoded
  bool virtual_host = false;
  ObjectName name;
  Fields parameters;
  FieldList repeated_parameters;  // only of GET and HEAD; Route refuses those that have a meaning
};

// The value of a header or parameter that counts something, but at most `most`.
S3Result<uint64_t> CountIn(const Fields& fields, std::string_view name, uint64_t fallback, uint64_t most);

}  // namespace picket::gateway::s3
