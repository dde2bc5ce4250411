#include "common/rpc/message_bytes.h"

#include <optional>
#include <utility>

#include "common/base/coding.h"

namespace picket {
namespace {

using Wire = google::protobuf::internal::WireFormatLite;

constexpr uint32_t kIdTag = Wire::MakeTag(proto::RpcHeader::kIdFieldNumber, Wire::WIRETYPE_FIXED64);
constexpr uint32_t kBodyTag = Wire::MakeTag(proto::RpcHeader::kBodyFieldNumber, Wire::WIRETYPE_LENGTH_DELIMITED);
constexpr uint32_t VarintTag(int number) { return Wire::MakeTag(number, Wire::WIRETYPE_VARINT); }

// Removes a varint of at most four bytes from the front.
bool TakeShortVarint(std::string_view* bytes, uint32_t* value) {
  for (unsigned shift = 0; shift < 28 && !bytes->empty(); shift += 7) {
    const auto byte = static_cast<uint8_t>(bytes->front());
    bytes->remove_prefix(1);
    *value |= (byte & 0x7fU) << shift;
    if (byte < 0x80) return true;
  }
  return false;
}

// Reads a header that has only the fields of an everyday call, with the body last, and returns the size of the body.
// Every other header, also a malformed one, is left to Protobuf.
std::optional<size_t> ParseUsualHeader(std::string_view bytes, proto::RpcHeader* header) {
  constexpr size_t kIdBytes = 1 + sizeof(uint64_t);
  if (bytes.size() < kIdBytes || static_cast<uint8_t>(bytes.front()) != kIdTag) return std::nullopt;
  header->Clear();
  header->set_id(LoadFixed<uint64_t>(bytes.data() + 1));
  for (bytes.remove_prefix(kIdBytes); !bytes.empty();) {
    const auto tag = static_cast<uint8_t>(bytes.front());
    bytes.remove_prefix(1);
    uint32_t value = 0;
    if (!TakeShortVarint(&bytes, &value)) return std::nullopt;
    switch (tag) {
      case VarintTag(proto::RpcHeader::kResponseFieldNumber):
        header->set_response(value != 0);
        break;
      case VarintTag(proto::RpcHeader::kMethodFieldNumber):
        header->set_method(static_cast<proto::Method>(value));
        break;
      case VarintTag(proto::RpcHeader::kTimeoutMsFieldNumber):
        header->set_timeout_ms(value);
        break;
      case VarintTag(proto::RpcHeader::kAcceptsProgressFieldNumber):
        header->set_accepts_progress(value != 0);
        break;
      case VarintTag(proto::RpcHeader::kAcceptsSparseFieldNumber):
        header->set_accepts_sparse(value != 0);
        break;
      case VarintTag(proto::RpcHeader::kReleaseFieldNumber):
        header->set_release(value);
        break;
      default:
        return tag == kBodyTag && value == bytes.size() ? std::optional(bytes.size()) : std::nullopt;
    }
  }
  return 0;
}

}  // namespace

bool TakeHeader(std::string* bytes, proto::RpcHeader* header) {
  if (const auto body_size = ParseUsualHeader(*bytes, header)) {
    bytes->erase(0, bytes->size() - *body_size);
    return true;
  }
  if (!header->ParseFromString(*bytes)) return false;
  *bytes = std::exchange(*header->mutable_body(), {});
  return true;
}

}  // namespace picket
