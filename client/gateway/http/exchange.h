// The requests of one HTTP connection and their responses, all with streamed bodies. Runs on one executor.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "client/gateway/base/byte_stream.h"
#include "client/gateway/http/http_parser.h"

namespace picket::gateway {

inline constexpr std::string_view kJsonType = "application/json";
inline constexpr std::string_view kBytesType = "application/octet-stream";

class Exchange {
 public:
  Exchange(ByteStream& stream, Nanos idle_timeout) : stream_(stream), idle_timeout_(idle_timeout) {}

  // What HttpParser refuses, or kConnectionLost.
  Task<Status> ReadHead();
  const HttpRequest& request() const { return parser_.request(); }
  // The next piece of the body; empty at its end. The first call answers `Expect: 100-continue`.
  Task<Result<Buffer>> ReadBody();

  // Sets how long the client may stay silent, and whether the connection ends after this response.
  void LimitConnection(Nanos idle_timeout, bool last) {
    idle_timeout_ = idle_timeout;
    last_ = last;
  }
  Nanos idle_timeout() const { return idle_timeout_; }
  // A stopping gateway does not wait for this request.
  void MarkLongPoll() { stream_.at_stop = ByteStream::AtStop::kClose; }
  // `check` is called for each piece of a streamed body, and its error ends the transfer.
  void CheckEachPiece(std::function<Task<Status>()> check) { check_ = std::move(check); }

  // REQUIRES: `value` has no line break.
  void AddHeader(std::string_view name, std::string_view value);
  // Replaces the Content-Security-Policy, which otherwise allows nothing. REQUIRES: `policy` outlives the exchange.
  void SetSecurityPolicy(std::string_view policy) { policy_ = policy; }
  // Lets pages of other sites embed the response. `policy` is as above, or empty for none.
  void AllowEmbedding(std::string_view policy) {
    policy_ = policy;
    may_embed_ = true;
  }
  // Leaves out `Cache-Control: no-cache`.
  void AllowCaching() { may_cache_ = true; }
  void Respond(unsigned status, std::string_view type, const std::string& body);
  void RespondWithBytes(unsigned status, std::string_view type, Buffer body);
  // Or in steps. Without a length the body is chunked.
  void Begin(unsigned status, std::string_view type, std::optional<uint64_t> length);
  Task<Status> Send(Buffer piece);
  void End();

  bool begun() const { return begun_; }
  bool head_only() const { return parser_.head_done() && request().method == "HEAD"; }
  // Request and response are both complete, and the client wants to go on.
  bool reusable() const { return ended_ && keep_alive_; }
  bool request_read() const { return parser_.done(); }
  bool complete() const { return ended_; }
  const std::string& client_ip() const { return proxied() ? forwarded_for_ : stream_.peer_host(); }
  // The peer is a trusted proxy, which forwards the request of that address.
  void SetForwardedFor(std::string address) { forwarded_for_ = std::move(address); }
  bool proxied() const { return !forwarded_for_.empty(); }
  std::shared_ptr<const PeerIdentity> peer() const { return stream_.conn().Identity(); }

 private:
  std::string BeginHead(unsigned status, std::string_view type, std::optional<uint64_t> length);

  ByteStream& stream_;
  Nanos idle_timeout_;
  bool last_ = false;
  std::function<Task<Status>()> check_;
  HttpParser parser_;
  std::string headers_;
  std::string forwarded_for_;
  std::string_view policy_ = "default-src 'none'; frame-ancestors 'none'; sandbox";
  bool may_cache_ = false;
  bool may_embed_ = false;
  bool continued_ = false;
  bool begun_ = false;
  bool ended_ = false;
  bool chunked_ = false;
  bool keep_alive_ = false;
};

// Responds with `error` in the form of its protocol, unless the response has begun. `status` is set if HTTP prescribes
// one. The request may be incomplete.
using ErrorRenderer = std::function<void(Exchange& http, const Error& error, std::optional<unsigned> status)>;

// Passes each request to `answer`, which responds unless it fails. `render_error` is called for each failure, and for
// each request that does not parse.
Task<> ServeRequests(std::shared_ptr<ByteStream> stream, Nanos idle_timeout,
                     std::function<Task<Status>(Exchange&)> answer, ErrorRenderer render_error);

}  // namespace picket::gateway
