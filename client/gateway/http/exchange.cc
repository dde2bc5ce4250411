#include "client/gateway/http/exchange.h"

#include <fmt/format.h>

#include <boost/beast/http/status.hpp>

#include "common/base/http_text.h"

namespace picket::gateway {

Task<Status> Exchange::ReadHead() {
  while (!parser_.head_done()) {
    PICKET_CO_TRY(co_await stream_.Fill());
    PICKET_CO_ASSIGN(step, parser_.Feed(stream_.buffered()));
    stream_.Skip(step.consumed);
  }
  stream_.NeverExpire();
  co_return Status();
}

Task<Result<Buffer>> Exchange::ReadBody() {
  // Also for an empty body, or botocore misreads the connection's next response.
  if (!std::exchange(continued_, true) && request().http11 && Lowered(request().Header("expect")) == "100-continue") {
    stream_.Send("HTTP/1.1 100 Continue\r\n\r\n");
  }
  while (!parser_.done()) {
    stream_.ExpireAfter(idle_timeout_);
    PICKET_CO_TRY(co_await stream_.Fill());
    stream_.NeverExpire();
    if (check_) PICKET_CO_TRY(co_await check_());
    auto step = parser_.Feed(stream_.buffered());
    if (!step) co_return Fail(Code::kInvalidArgument, step.error().message);
    if (step->body) co_return co_await stream_.Read(step->consumed);
    stream_.Skip(step->consumed);
  }
  co_return Buffer();
}

void Exchange::AddHeader(std::string_view name, std::string_view value) {
  PICKET_CHECK(value.find_first_of("\r\n") == value.npos);
  headers_.append(name).append(": ").append(value).append("\r\n");
}

std::string Exchange::BeginHead(unsigned status, std::string_view type, std::optional<uint64_t> length) {
  begun_ = true;
  chunked_ = !length && request().http11;
  keep_alive_ = !last_ && !stream_.stopping && parser_.done() && request().keep_alive && request().http11;
  AddHeader("Date", HttpDate(Nanos(stream_.env().WallNanos()) / 1s));
  if (!type.empty()) AddHeader("Content-Type", type);
  if (length && status != 204 && status != 304) AddHeader("Content-Length", std::to_string(*length));
  if (chunked_) AddHeader("Transfer-Encoding", "chunked");
  if (!keep_alive_) AddHeader("Connection", "close");
  // By default, a browser neither renders what it is made to fetch nor hands it to another site.
  if (!policy_.empty()) AddHeader("Content-Security-Policy", policy_);
  if (!may_embed_) headers_ += "Cross-Origin-Resource-Policy: same-origin\r\n";
  headers_ += "X-Content-Type-Options: nosniff\r\n";
  if (!may_cache_) AddHeader("Cache-Control", "no-cache");
  const auto reason = boost::beast::http::obsolete_reason(boost::beast::http::int_to_status(status));
  return fmt::format("HTTP/1.1 {} {}\r\n{}\r\n", status, std::string_view(reason.data(), reason.size()), headers_);
}

void Exchange::Begin(unsigned status, std::string_view type, std::optional<uint64_t> length) {
  stream_.Send(BeginHead(status, type, length));
}

Task<Status> Exchange::Send(Buffer piece) {
  if (piece.empty() || head_only()) co_return Status();
  if (check_) PICKET_CO_TRY(co_await check_());
  bool sent = stream_.Send(chunked_ ? fmt::format("{:x}\r\n", piece.size()) : "", piece);
  if (chunked_) sent = stream_.Send("\r\n");
  if (!sent) co_return Fail(Code::kConnectionLost, "the client has gone");
  stream_.ExpireAfter(idle_timeout_);
  co_await stream_.Drained(0);
  stream_.NeverExpire();
  co_return Status();
}

void Exchange::End() {
  if (chunked_ && !head_only()) stream_.Send("0\r\n\r\n");
  ended_ = true;
}

void Exchange::Respond(unsigned status, std::string_view type, const std::string& body) {
  Begin(status, type, body.size());
  if (!body.empty() && !head_only()) stream_.Send(body);
  End();
}

void Exchange::RespondWithBytes(unsigned status, std::string_view type, Buffer body) {
  std::string head = BeginHead(status, type, body.size());
  stream_.Send(std::move(head), head_only() ? Buffer() : std::move(body));
  End();
}

Task<> ServeRequests(std::shared_ptr<ByteStream> stream, Nanos idle_timeout,
                     std::function<Task<Status>(Exchange&)> answer, ErrorRenderer render_error) {
  for (Nanos timeout = kRequestTimeout; co_await stream->AwaitRequest(timeout);) {
    Exchange http(*stream, idle_timeout);
    Status answered = co_await http.ReadHead();
    if (!answered && answered.error().code == Code::kConnectionLost) co_return;
    stream->at_stop = ByteStream::AtStop::kAwait;
    std::optional<unsigned> status;
    if (!answered && answered.error().code == Code::kQuotaExceeded) status = 431;
    if (answered) answered = co_await answer(http);
    if (!answered) render_error(http, answered.error(), status);
    if (!http.complete()) co_return;  // the client sees that the body is too short
    timeout = http.idle_timeout();
    stream->ExpireAfter(timeout);
    co_await stream->Drained(0);
    stream->at_stop = ByteStream::AtStop::kClose;
    if (http.reusable()) continue;
    if (!http.request_read()) co_await stream->Linger();
    co_return;
  }
}

}  // namespace picket::gateway
