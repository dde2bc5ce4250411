// Parses one HTTP/1.x request from bytes that arrive in any pieces, with Boost.Beast. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/ascii.h"
#include "common/base/error.h"

namespace picket::gateway {

using Fields = std::map<std::string, std::string, std::less<>>;

// "" if it is missing.
std::string_view FieldIn(const Fields& fields, std::string_view name);

struct HttpRequest {
  std::string method;
  std::string target;  // of a whole URL, the path and the query; its host is in `headers`
  bool http11 = true;
  bool keep_alive = true;
  std::optional<uint64_t> length;  // of the body; none if it is chunked
  Fields headers;                  // by lower-case name; repeated ones joined with commas

  std::string_view Header(std::string_view name) const { return FieldIn(headers, name); }
};

class HttpParser {
 public:
  // Of the request line and headers together, and of a chunk's header with the trailers. A percent-encoded path and
  // rename destination of the greatest length fit.
  static constexpr size_t kMaxHeadBytes = 64 << 10;

  HttpParser();
  ~HttpParser();
  HttpParser(const HttpParser&) = delete;

  struct Step {
    size_t consumed = 0;  // at least 1
    bool body = false;    // the consumed bytes are content
  };
  // kInvalidArgument; kQuotaExceeded beyond kMaxHeadBytes. REQUIRES: !input.empty(), !done(), no earlier error.
  Result<Step> Feed(std::string_view input);

  bool head_done() const;
  // False after an error: where that request ends is unknown.
  bool done() const;
  // Complete once head_done().
  const HttpRequest& request() const;

 private:
  struct Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace picket::gateway
