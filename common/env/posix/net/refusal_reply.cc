#include "common/env/posix/net/refusal_reply.h"

#include <fmt/format.h>

#include <bit>

#include "common/base/coding.h"
#include "common/env/posix/net/frame_codec.h"

namespace picket::posix {
namespace {

// This layer is below the generated messages, so it writes the few fields of Protobuf's wire format itself.
std::string Varint(uint64_t value) {
  std::string bytes;
  for (; value >= 0x80; value >>= 7) bytes += static_cast<char>(value | 0x80);
  return bytes + static_cast<char>(value);
}
std::string NumberField(uint64_t field, uint64_t value) { return Varint(field << 3) + Varint(value); }
std::string BytesField(uint64_t field, const std::string& bytes) {
  return Varint(field << 3 | 2) + Varint(bytes.size()) + bytes;
}

// An RpcHeader of proto/rpc.proto. The first request of every connection has the ID 1.
std::string PicketRefusal(const Error& error) {
  std::string header = Varint(1 << 3 | 1);
  PutFixed<uint64_t>(&header, 1);
  header += NumberField(2, 1) + BytesField(5, NumberField(1, static_cast<uint64_t>(error.code)) +
                                                  BytesField(2, error.message) + BytesField(6, error.next_step));
  const auto head = EncodeFrameHead(header, 0);
  return std::string(reinterpret_cast<const char*>(head.data()), head.size()) + header;
}

// Hadoop's RpcResponseHeaderProto, for no call in particular.
std::string HadoopRefusal(const std::string& text) {
  constexpr uint64_t kStatusFatal = 2;
  constexpr uint64_t kIpcVersion = 9;
  constexpr uint64_t kFatalUnauthorized = 15;
  const std::string header = NumberField(1, UINT32_MAX) + NumberField(2, kStatusFatal) + NumberField(3, kIpcVersion) +
                             BytesField(4, "org.apache.hadoop.security.AccessControlException") + BytesField(5, text) +
                             NumberField(6, kFatalUnauthorized);
  const std::string delimited = Varint(header.size()) + header;
  std::string reply;
  PutFixed(&reply, std::byteswap(static_cast<uint32_t>(delimited.size())));
  return reply + delimited;
}

std::string HttpRefusal(std::string_view head, const std::string& text) {
  std::string_view type = "text/plain; charset=utf-8";
  std::string body = text + "\n";
  if (head.contains(" /webhdfs/")) {
    type = "application/json";
    body = fmt::format(R"({{"RemoteException":{{"exception":"AccessControlException","javaClassName":)"
                       R"("org.apache.hadoop.security.AccessControlException","message":"{}"}}}})",
                       text);
  } else if (head.contains("AWS4-")) {
    type = "application/xml";
    body = fmt::format("<Error><Code>AccessDenied</Code><Message>{}</Message></Error>", text);
  }
  return fmt::format("HTTP/1.1 403 Forbidden\r\nContent-Type: {}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{}",
                     type, body.size(), head.starts_with("HEAD ") ? "" : body);
}

}  // namespace

std::optional<std::string> RefusalReply(std::string_view received, const Error& error) {
  // Picket's client drops a response that comes before it has sent its request, which follows the preface.
  if (received.size() <= kPrefaceSize) return std::nullopt;
  if (received.starts_with("PICKET")) return PicketRefusal(error);
  const std::string text = error.message + "; " + error.next_step;
  if (received.starts_with("hrpc")) return HadoopRefusal(text);
  if (received.starts_with("\x16\x03")) return std::string{0x15, 3, 3, 0, 2, 2, 49};  // access_denied (RFC 8446, 6.2)
  if (received.front() < 'A' || received.front() > 'Z') return "";
  const size_t end = received.find("\r\n\r\n");
  if (end == std::string_view::npos) return std::nullopt;
  return HttpRefusal(received.substr(0, end), text);
}

}  // namespace picket::posix
