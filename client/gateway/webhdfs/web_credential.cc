#include "client/gateway/webhdfs/web_credential.h"

#include <fmt/format.h>

#include "common/base/base64.h"
#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/base/text_input.h"

namespace picket::gateway {
namespace {

Result<WebCredential> DelegationOf(const Url& url) {
  PICKET_ASSIGN(token, ParseTokenUrl(url.Text("delegation")));
  PICKET_ASSIGN(fields, ParseTokenIdentifier(token.identifier));
  if (url.Text("doas", fields.owner()) != fields.owner() && !PICKET_MUTANT(web_token_doas)) {
    return Fail(Error(Code::kPermissionDenied, fmt::format("a token of '{}' cannot act for others, such as '{}'",
                                                           fields.owner(), Abbreviated(url.Text("doas"))))
                    .WithDetail(ErrorDetail::kProxyDenied)
                    .WithNextStep("leave doas out, or use Kerberos or a certificate"));
  }
  return WebCredential{proto::Caller::TOKEN, fields.owner(), std::move(token.identifier), std::move(token.password)};
}

Result<WebCredential> TicketOf(const Url& url) {
  // A first step would be answered with a new ticket, so that the access would never expire.
  const bool transfers = TicketModeOf(url) && url.Text("datanode") == "true";
  if (!transfers && !PICKET_MUTANT(web_ticket_scope)) {
    return Fail(InvalidToken("the ticket of a redirect allows only the transfer of its file")
                    .WithNextStep("use a token, a certificate or Kerberos for this request"));
  }
  return WebCredential{.method = proto::Caller::TICKET, .secret = url.Text(kTicketParameter)};
}

// RFC 4559. A header with another scheme counts as missing.
Result<WebCredential> NegotiateOf(std::string_view header) {
  constexpr std::string_view kScheme = "negotiate ";
  if (Lowered(header.substr(0, kScheme.size())) != kScheme) return WebCredential{};
  std::string token = FromBase64(TrimSpace(header.substr(kScheme.size()))).value_or("");
  if (token.empty()) {
    return Fail(Error(Code::kPermissionDenied, "the Authorization header has no base64 token after Negotiate")
                    .WithNextStep("run kinit, and use a client with SPNEGO, such as curl --negotiate -u :"));
  }
  return WebCredential{.method = proto::Caller::KERBEROS, .secret = std::move(token)};
}

}  // namespace

Result<WebCredential> WebCredential::Of(const HttpRequest& request, const Url& url, const PeerIdentity& peer) {
  if (peer.role == Role::kPlaintext && !PICKET_MUTANT(web_tls_only)) {
    return Fail(Error(Code::kPermissionDenied, "this gateway requires TLS")
                    .WithNextStep(url.Has("delegation") ? "use https, and cancel this token: it was sent unencrypted"
                                                        : "use https or swebhdfs, with the cluster's ca.pem"));
  }
  if (url.Has("delegation")) return DelegationOf(url);
  if (url.Has(kTicketParameter)) return TicketOf(url);
  if (peer.role != Role::kUnverified) return WebCredential{proto::Caller::CERTIFICATE, peer.name};
  return NegotiateOf(request.Header("authorization"));
}

std::optional<AccessMode> TicketModeOf(const Url& url) {
  const std::string op = Lowered(url.Text("op"));
  if (op == "open" || op == "getfilechecksum") return AccessMode::kRead;
  if (op == "create" || op == "append") return AccessMode::kWrite;
  return std::nullopt;
}

}  // namespace picket::gateway
