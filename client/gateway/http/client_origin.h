// The scheme and host by which an HTTP client reaches the gateway, which a proxy may change. Pure.
#pragma once

#include <string>

#include "client/gateway/base/options.h"
#include "client/gateway/http/exchange.h"

namespace picket::gateway {

struct ClientOrigin {
  bool tls = false;
  std::string host;      // with its port, if one was given; empty if the request names none
  bool proxied = false;  // then the client may be unable to reach any other address

  // From Forwarded (RFC 7239), X-Forwarded-Proto, X-Forwarded-Host and Host. They only affect the sender's own answer.
  static ClientOrigin Of(const HttpRequest& request, const Options& options);
  // For the S3 port, whose scheme differs from connection to connection.
  static ClientOrigin Of(const Exchange& http, const Options& options);
  std::string ToString() const { return (tls ? "https://" : "http://") + host; }
};

}  // namespace picket::gateway
