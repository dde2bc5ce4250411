#include "client/gateway/hdfs/wire.h"

#include <fmt/format.h>

#include <bit>

#include "common/base/coding.h"
#include "common/base/mutation.h"

namespace picket::gateway {
namespace {

Result<std::string_view> TakeDelimited(std::string_view what, std::string_view* bytes) {
  uint64_t size = 0;
  for (size_t i = 0; i < 5 && i < bytes->size(); ++i) {
    const auto byte = static_cast<uint8_t>((*bytes)[i]);
    size |= uint64_t{byte & 0x7fu} << (7 * i);
    if (byte >= 0x80) continue;
    if (size > bytes->size() - i - 1) break;
    const std::string_view message = bytes->substr(i + 1, size);
    bytes->remove_prefix(i + 1 + size);
    return message;
  }
  return Fail(Code::kInvalidArgument, fmt::format("{} does not fit into its frame", what));
}

Status TakeMessage(std::string_view what, std::string_view* bytes, google::protobuf::MessageLite* message) {
  const auto taken = TakeDelimited(what, bytes);
  return taken ? ParseMessage(what, *taken, message) : Fail(taken.error());
}

size_t HeaderSizeOf(std::string_view prefix) { return std::byteswap(LoadFixed<uint16_t>(prefix.data() + 4)); }

}  // namespace

void AppendDelimited(const google::protobuf::MessageLite& message, std::string* out) {
  const size_t size = message.ByteSizeLong();
  size_t rest = size;
  for (; rest >= 0x80; rest >>= 7) out->push_back(static_cast<char>(rest | 0x80));
  out->push_back(static_cast<char>(rest));
  out->resize(out->size() + size);
  message.SerializeWithCachedSizesToArray(reinterpret_cast<uint8_t*>(out->data() + out->size() - size));
}

std::string Delimited(const google::protobuf::MessageLite& message) {
  std::string bytes;
  AppendDelimited(message, &bytes);
  return bytes;
}

Status ParseMessage(std::string_view what, std::string_view bytes, google::protobuf::MessageLite* message) {
  if (message->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return {};
  return Fail(Code::kInvalidArgument, fmt::format("{} does not parse", what));
}

Status ParseRpcFrame(std::string_view bytes, RpcFrame* frame) {
  PICKET_TRY(TakeMessage("the RPC header", &bytes, &frame->header));
  if (!frame->header.has_call_id()) return Fail(Code::kInvalidArgument, "the RPC header has no call id");
  const int32_t id = frame->header.call_id();
  if (id == kPingCallId) return {};
  if (id < 0 && id != kContextCallId && id != kSaslCallId) {
    return Fail(Code::kInvalidArgument, fmt::format("there is no call id {}", id));
  }
  if (id >= 0) PICKET_TRY(TakeMessage("the method header", &bytes, &frame->method));
  PICKET_ASSIGN(body, TakeDelimited("the request", &bytes));
  frame->body = body;
  return {};
}

hadoop::ResponseHeader ResponseHeaderFor(const hadoop::RequestHeader& request) {
  hadoop::ResponseHeader header;
  header.set_call_id(static_cast<uint32_t>(request.has_call_id() ? request.call_id() : -1));
  header.set_status(0);
  header.set_version(kRpcVersion);
  header.set_client_id(request.client_id());
  header.set_retry_count(request.retry_count());
  return header;
}

std::string RpcResponseFrame(const hadoop::ResponseHeader& header, const google::protobuf::MessageLite* body) {
  std::string frame;
  frame.reserve(256);
  frame.resize(4);
  AppendDelimited(header, &frame);
  if (body != nullptr) AppendDelimited(*body, &frame);
  StoreFixed(frame.data(), std::byteswap(static_cast<uint32_t>(frame.size() - 4)));
  return frame;
}

std::string SaslResponseFrame(SaslState state, hadoop::Sasl message) {
  hadoop::RequestHeader request;
  request.set_call_id(kSaslCallId);
  message.set_state(state);
  return RpcResponseFrame(ResponseHeaderFor(request), &message);
}

Result<size_t> PacketSize(std::string_view prefix) {
  const size_t length = LoadBigEndian32(prefix.data());  // counts its own four bytes, and not the header
  const size_t header_size = HeaderSizeOf(prefix);
  if (length >= 4 && length - 4 <= kMaxPacketBytes && header_size <= kMaxPacketHeaderBytes)
    return header_size + length - 4;
  return Fail(Code::kInvalidArgument, fmt::format("a packet of {} bytes with a header of {}; the limits are {} and {}",
                                                  length, header_size, kMaxPacketBytes, kMaxPacketHeaderBytes));
}

Result<size_t> ParsePacket(std::string_view prefix, std::string_view rest, CrcType type, uint32_t unit,
                           hadoop::PacketHeader* header) {
  PICKET_TRY(ParseMessage("the packet header", rest.substr(0, HeaderSizeOf(prefix)), header));
  rest.remove_prefix(HeaderSizeOf(prefix));
  const size_t length = static_cast<uint32_t>(header->length());
  const size_t crc_bytes = type == CrcType::kNone ? 0 : 4 * ((length + unit - 1) / unit);
  if (header->offset() < 0 || crc_bytes + length != rest.size()) {
    return Fail(Code::kInvalidArgument,
                fmt::format("a packet of {} bytes at offset {} has {} bytes of checksums and data", header->length(),
                            header->offset(), rest.size()));
  }
  if (!CrcsMatch(type, unit, rest.substr(0, crc_bytes), rest.substr(crc_bytes)) && !PICKET_MUTANT(gateway_packet_crc)) {
    return Fail(Code::kCorrupt, fmt::format("the packet at offset {} does not match its checksums", header->offset()));
  }
  return length;
}

std::string PacketHead(const hadoop::PacketHeader& header, std::string_view crcs) {
  std::string head;
  AppendBigEndian32(static_cast<uint32_t>(4 + crcs.size()) + static_cast<uint32_t>(header.length()), &head);
  PutFixed(&head, std::byteswap(static_cast<uint16_t>(header.ByteSizeLong())));
  header.AppendToString(&head);
  head += crcs;
  return head;
}

}  // namespace picket::gateway
