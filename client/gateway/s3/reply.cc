#include "client/gateway/s3/reply.h"

#include <fmt/format.h>

#include "client/gateway/http/url.h"

namespace picket::gateway::s3 {

Reply::Reply(Env& env, Exchange& exchange)
    : http(exchange), env_(env), request_id_(fmt::format("{:016X}", env.Random())), silent_since_(env.Now()) {
  http.AddHeader("x-amz-request-id", request_id_);
}

S3Status Reply::SendEmpty(unsigned status) {
  http.Respond(status, "", "");
  return {};
}

Task<S3Status> Reply::SendDocument(unsigned status, std::string document) {
  if (kept_alive_) {
    PICKET_CO_TRY(co_await http.Send(Buffer::Copy(document.substr(kXmlDeclaration.size()))));
    http.End();
  } else if (!http.begun()) {
    http.RespondWithBytes(status, kXmlType, Buffer::Copy(document));
  }
  co_return S3Status();
}

std::string Reply::ErrorDocument(const S3Error& error) const {
  return XmlWriter("Error")
      .Add("Code", error.kind.name)
      .Add("Message", error.Message())
      .Add("Resource", PercentEncoded(resource))
      .Add("RequestId", request_id_)
      .Finish();
}

Task<> Reply::SendError(S3Error error) {
  if (error.kind == kMethodNotAllowed) http.AddHeader("Allow", "GET, HEAD, PUT, POST, DELETE, OPTIONS");
  [[maybe_unused]] const S3Status sent = co_await SendDocument(error.kind.status, ErrorDocument(error));
}

Task<Status> Reply::KeepAlive() {
  if (env_.Now() - silent_since_ < kMaxSilence) co_return Status();
  silent_since_ = env_.Now();
  const bool first = !std::exchange(kept_alive_, true);
  if (first) http.Begin(200, kXmlType, std::nullopt);
  co_return co_await http.Send(Buffer::Copy(first ? kXmlDeclaration : " "));
}

}  // namespace picket::gateway::s3
