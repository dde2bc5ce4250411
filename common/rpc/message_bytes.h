// Serialised messages, written field by field: where the message itself would only be copied.
#pragma once

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "proto/rpc.pb.h"

namespace picket {

inline constexpr size_t kFieldHeadRoom = 10;

// The tag and the length of a field whose bytes come next: a string, or a message.
inline void AppendFieldHead(int number, size_t size, std::string* message) {
  using google::protobuf::internal::WireFormatLite;
  using google::protobuf::io::CodedOutputStream;
  std::array<uint8_t, kFieldHeadRoom> head;
  uint8_t* end = CodedOutputStream::WriteTagToArray(
      WireFormatLite::MakeTag(number, WireFormatLite::WIRETYPE_LENGTH_DELIMITED), head.data());
  end = CodedOutputStream::WriteVarint32ToArray(static_cast<uint32_t>(size), end);
  message->append(reinterpret_cast<const char*>(head.data()), static_cast<size_t>(end - head.data()));
}

inline void AppendField(int number, std::string_view bytes, std::string* message) {
  AppendFieldHead(number, bytes.size(), message);
  message->append(bytes);
}

// What AppendField adds. REQUIRES: number < 16.
inline size_t FieldSize(std::string_view bytes) {
  return 1 + google::protobuf::io::CodedOutputStream::VarintSize32(static_cast<uint32_t>(bytes.size())) + bytes.size();
}

// The header with that body, which is copied once.
inline std::string WithBody(const proto::RpcHeader& header, std::string_view body) {
  std::string bytes;
  const size_t size = header.ByteSizeLong();
  bytes.reserve(size + FieldSize(body));
  bytes.resize(size);
  header.SerializeWithCachedSizesToArray(reinterpret_cast<uint8_t*>(bytes.data()));
  if (!body.empty()) AppendField(proto::RpcHeader::kBodyFieldNumber, body, &bytes);
  return bytes;
}

// The inverse: parses `bytes` into `header`, and leaves only the body in them. False if they are malformed.
[[nodiscard]] bool TakeHeader(std::string* bytes, proto::RpcHeader* header);

}  // namespace picket
