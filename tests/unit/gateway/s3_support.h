// What the tests of the S3 front end share.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "client/gateway/s3/wire/request.h"

namespace picket::gateway::s3 {

template <class T>
std::string CodeIn(const S3Result<T>& result) {
  return std::string(result ? "ok" : result.error().kind.name);
}

inline HttpRequest Http(std::string method, std::string target, Fields headers = {}) {
  return {.method = std::move(method), .target = std::move(target), .headers = std::move(headers)};
}

}  // namespace picket::gateway::s3
