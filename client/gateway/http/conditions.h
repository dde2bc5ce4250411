// The conditions of an HTTP request: If-Match and If-None-Match (RFC 9110), and resourceVersion (as in Kubernetes).
// Pure.
#pragma once

#include <string>

#include "client/gateway/http/http_parser.h"
#include "client/gateway/http/url.h"
#include "proto/client_master.pb.h"

namespace picket::gateway {

// With its quotes; "" for a file that is open, whose content changes without a new version.
std::string ETagOf(const proto::FileStatus& status);

struct WebConditions {
  std::string if_match;
  std::string if_none_match;
  std::string resource_version;  // "0": the path must not exist

  // Headers count also as the parameters `ifmatch` and `ifnonematch`, in which a redirect carries them.
  static Result<WebConditions> Of(const HttpRequest& request, const Url& url);
  bool empty() const { return if_match.empty() && if_none_match.empty() && resource_version.empty(); }
  bool wants_absent() const { return if_none_match == "*" || resource_version == "0"; }

  // 0 if they hold, else the HTTP status: 409, 412, or 304 for a request that only reads. Null: nothing is there.
  unsigned Judge(const proto::FileStatus* present, bool reads) const;
  // What the master checks in the batch of the change: that nothing has changed since they were judged.
  proto::Conditions Pinned(const proto::FileStatus* present) const;
};

}  // namespace picket::gateway
