// The response to one S3 request. Runs on one executor.
#pragma once

#include <string>

#include "client/gateway/http/exchange.h"
#include "client/gateway/s3/wire/xml.h"

namespace picket::gateway::s3 {

class Reply {
 public:
  // Adds the headers that every response has.
  Reply(Env& env, Exchange& exchange);

  S3Status SendEmpty(unsigned status);
  Task<S3Status> SendXml(XmlWriter& xml, unsigned status = 200) { return SendDocument(status, xml.Finish()); }
  // If an object's content has begun, this sends nothing, and the connection breaks.
  Task<> SendError(S3Error error);
  std::string ErrorDocument(const S3Error& error) const;
  // Keeps the client waiting during a long copy, by sending white space now and then. As in S3, the status is then 200
  // even if an error follows.
  Task<Status> KeepAlive();

  Exchange& http;
  std::string resource;  // the request's path for an error, once it is known

 private:
  static constexpr Nanos kMaxSilence = 5s;

  Task<S3Status> SendDocument(unsigned status, std::string document);

  Env& env_;
  std::string request_id_;
  Mono silent_since_;
  bool kept_alive_ = false;
};

}  // namespace picket::gateway::s3
