// Finds the credential of a WebHDFS request to a secure gateway. Pure.
//
// I293  A credential counts only over TLS, a token only for its owner, and a ticket only for a transfer of content.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "client/gateway/auth/authenticator.h"
#include "client/gateway/http/http_parser.h"
#include "client/gateway/http/url.h"

namespace picket::gateway {

inline constexpr std::string_view kTicketParameter = "ticket";

// Nothing in it has been verified.
struct WebCredential {
  // The first of: `delegation`, a ticket, a certificate of the cluster, `Authorization: Negotiate`.
  // kPermissionDenied if it is malformed or not for such a request. The error does not quote it.
  static Result<WebCredential> Of(const HttpRequest& request, const Url& url, const PeerIdentity& peer);

  proto::Caller::Authentication method = proto::Caller::SIMPLE;  // SIMPLE: there is none
  std::string user = {};                                         // of a token or a certificate
  std::string identifier = {};                                   // of a token
  std::string secret = {};                                       // a token's password, a ticket, or a GSS token
};

// What a ticket for the URL's operation allows; nothing if that operation is not redirected.
std::optional<AccessMode> TicketModeOf(const Url& url);

}  // namespace picket::gateway
