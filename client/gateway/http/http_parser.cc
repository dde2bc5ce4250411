#include "client/gateway/http/http_parser.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/beast/http/basic_parser.hpp>

#include "common/base/http_text.h"

namespace picket::gateway {

namespace beast = boost::beast;

std::string_view FieldIn(const Fields& fields, std::string_view name) {
  const auto found = fields.find(name);
  return found == fields.end() ? std::string_view() : found->second;
}

// Beast needs each structured part in one piece, so those are collected line by line. Content is never copied.
struct HttpParser::Impl final : beast::http::basic_parser<true> {
  using Text = beast::string_view;
  using Failure = beast::error_code;

  void on_request_impl(beast::http::verb, Text method, Text target, int version, Failure&) override {
    request.method.assign(method.data(), method.size());
    request.target.assign(target.data(), target.size());
    request.http11 = version >= 11;
  }
  void on_field_impl(beast::http::field, Text name, Text value, Failure& failure) override {
    if (head_done) return;  // a trailer
    const auto [entry, first] = request.headers.try_emplace(Lowered({name.data(), name.size()}));
    if (!first && entry->first == "host") failure = beast::http::error::bad_field;  // RFC 9112 §3.2
    if (!first) entry->second += ',';  // without a space, as S3's signatures require
    entry->second.append(value.data(), value.size());
  }
  void on_header_impl(Failure& failure) override {
    head_done = true;
    request.keep_alive = keep_alive();
    if (auto absolute = SplitAbsoluteTarget(request.target)) {
      request.headers["host"] = std::move(absolute->host);
      request.target = std::move(absolute->target);
    }
    if (!chunked()) request.length = content_left = content_length().value_or(0);
    // Any other coding would leave the end of the body in doubt.
    const auto coding = request.headers.find("transfer-encoding");
    if (coding != request.headers.end() && Lowered(coding->second) != "chunked") {
      failure = beast::http::error::bad_transfer_encoding;
    }
  }
  void on_chunk_header_impl(uint64_t size, Text, Failure&) override { content_left = size; }
  size_t on_body_impl(Text body, Failure&) override { return body.size(); }
  size_t on_chunk_body_impl(uint64_t, Text body, Failure&) override { return body.size(); }
  void on_response_impl(int, Text, int, Failure&) override {}
  void on_body_init_impl(const boost::optional<uint64_t>&, Failure&) override {}
  void on_finish_impl(Failure&) override {}

  HttpRequest request;
  bool head_done = false;
  bool failed = false;
  uint64_t content_left = 0;   // of the body, or of the current chunk
  std::string lines;           // that Beast has not taken yet
  size_t structure_bytes = 0;  // since the last content
};

HttpParser::HttpParser() : impl_(std::make_unique<Impl>()) {
  impl_->header_limit(2 * kMaxHeadBytes);
  impl_->body_limit(UINT64_MAX);
}

HttpParser::~HttpParser() = default;

bool HttpParser::head_done() const { return impl_->head_done; }
bool HttpParser::done() const { return impl_->is_done() && !impl_->failed; }
const HttpRequest& HttpParser::request() const { return impl_->request; }

Result<HttpParser::Step> HttpParser::Feed(std::string_view input) {
  Impl& parser = *impl_;
  beast::error_code failure;
  Step step{.body = parser.content_left > 0};
  if (step.body) {
    step.consumed = std::min<uint64_t>(parser.content_left, input.size());
    parser.content_left -= step.consumed;
    parser.structure_bytes = 0;
    parser.put(boost::asio::const_buffer(input.data(), step.consumed), failure);
  } else {
    step.consumed = std::min(input.find('\n'), input.size() - 1) + 1;
    // The client of a binary protocol, such as Picket's own, may never end the line.
    if (input.substr(0, step.consumed).substr(0, kMaxHeadBytes - parser.structure_bytes).contains('\0')) {
      return Fail(Code::kInvalidArgument, "the request is not valid HTTP: it contains a NUL byte");
    }
    parser.structure_bytes += step.consumed;
    if (parser.structure_bytes > kMaxHeadBytes) {
      return Fail(Code::kQuotaExceeded, fmt::format("the request's headers exceed {} bytes", kMaxHeadBytes));
    }
    parser.lines += input.substr(0, step.consumed);
    if (!parser.lines.ends_with('\n')) return step;
    if (!parser.lines.ends_with("\r\n"))
      return Fail(Code::kInvalidArgument, "a line of the request does not end with CRLF");
    // Some clients send an empty line after a body (RFC 9112 §2.2).
    if (parser.lines == "\r\n" && !parser.got_some()) {
      parser.lines.clear();
      return step;
    }
    parser.lines.erase(0, parser.put(boost::asio::const_buffer(parser.lines.data(), parser.lines.size()), failure));
  }
  if (!failure || failure == beast::http::error::need_more) return step;
  parser.failed = true;
  return Fail(Code::kInvalidArgument, "the request is not valid HTTP: " + failure.message());
}

}  // namespace picket::gateway
