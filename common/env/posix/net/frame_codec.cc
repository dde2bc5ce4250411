#include "common/env/posix/net/frame_codec.h"

#include <algorithm>
#include <cstring>

#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"

namespace picket::posix {
namespace {

constexpr char kPrefaceName[] = {'P', 'I', 'C', 'K', 'E', 'T'};
constexpr uint32_t kWithFile = 1U << 31;

std::string AllocateString(size_t size) {
  std::string s;
  s.resize_and_overwrite(size, [](char*, size_t wanted) { return wanted; });
  return s;
}

}  // namespace

std::array<std::byte, kPrefaceSize> EncodePreface() {
  std::array<std::byte, kPrefaceSize> out;
  std::memcpy(out.data(), kPrefaceName, sizeof kPrefaceName);
  StoreFixed<uint16_t>(out.data() + sizeof kPrefaceName, kProtocolNumber);
  return out;
}

std::array<std::byte, kFrameHeadSize> EncodeFrameHead(std::string_view header, size_t payload_size, FrameMark mark,
                                                      bool with_file) {
  std::array<std::byte, kFrameHeadSize> out;
  StoreFixed<uint32_t>(out.data(), static_cast<uint32_t>(mark));
  StoreFixed<uint32_t>(out.data() + 4, static_cast<uint32_t>(header.size()));
  StoreFixed<uint32_t>(out.data() + 8, static_cast<uint32_t>(payload_size) | (with_file ? kWithFile : 0));
  StoreFixed<uint32_t>(out.data() + 12, Crc32c(header));
  return out;
}

FrameDecoder::Partial::Partial(size_t header_size, uint32_t crc, size_t size)
    : header(AllocateString(header_size)), header_crc(crc), payload_size(size) {}

FrameDecoder::FrameDecoder(Allocate allocate, bool expect_preface)
    : allocate_(std::move(allocate)), expect_preface_(expect_preface) {}

// The rest of a small frame is on its way, and probably more of its kind.
bool FrameDecoder::InBurst() const {
  return end_ == buffer_.size() && partial_ && partial_->header.size() + partial_->payload_size < kBufferSize;
}

std::array<FrameDecoder::Space, 2> FrameDecoder::Spaces() {
  if (PayloadLeft() > 0) TakePayload();
  if (buffered() > 0 || InBurst() || buffer_.data() != own_.data()) {
    const Buffer old = std::exchange(buffer_, InBurst() ? allocate_(kBurstSize) : own_);
    std::memmove(buffer_.data(), old.data() + begin_, buffered());
  }
  end_ -= begin_;
  begin_ = 0;
  const Space rest = buffer_.span().subspan(end_);
  if (!partial_) return {rest, Space()};
  PICKET_CHECK(buffered() == 0);  // all is in the partial frame
  Partial& p = *partial_;
  if (p.header_filled < p.header.size()) {
    return {std::as_writable_bytes(std::span(p.header)).subspan(p.header_filled), rest};
  }
  return {p.payload.span().subspan(p.payload_filled), rest};
}

void FrameDecoder::Filled(size_t size) {
  if (partial_) {
    Partial& p = *partial_;
    const bool in_header = p.header_filled < p.header.size();
    size_t& filled = in_header ? p.header_filled : p.payload_filled;
    const size_t wanted = (in_header ? p.header.size() : p.payload.size()) - filled;
    const size_t taken = std::min(size, wanted);
    filled += taken;
    size -= taken;
  }
  end_ += size;
  PICKET_CHECK(end_ <= buffer_.size());
}

size_t FrameDecoder::PayloadLeft() const {
  if (!partial_ || !partial_->header_checked) return 0;
  const size_t missing = partial_->payload_size - partial_->payload_filled;
  return missing - std::min(missing, buffered());
}

Result<std::optional<Frame>> FrameDecoder::Next() {
  if (expect_preface_) {
    if (buffered() < kPrefaceSize) return std::nullopt;
    PICKET_TRY(DecodePreface());
  }
  if (!partial_) {
    if (buffered() < kFrameHeadSize) return std::nullopt;
    PICKET_TRY(DecodeHead());
  }
  Partial& p = *partial_;
  p.header_filled += TakeBuffered(reinterpret_cast<std::byte*>(p.header.data()) + p.header_filled,
                                  p.header.size() - p.header_filled);
  if (p.header_filled < p.header.size()) return std::nullopt;
  if (!p.header_checked) PICKET_TRY(CheckHeader());
  if (PayloadLeft() > 0) return std::nullopt;
  if (p.payload_size > 0) TakePayload();
  Frame frame(std::move(p.header), p.payload_size > 0 ? Payload(std::move(p.payload)) : Payload());
  if (with_file_) frame.file = take_file_();
  partial_.reset();
  return frame;
}

std::optional<std::byte> FrameDecoder::RefusedFirstByte() const {
  return expect_preface_ && buffered() > 0 ? std::optional(buffer_.data()[begin_]) : std::nullopt;
}

void FrameDecoder::TakePayload() {
  Partial& p = *partial_;
  if (p.payload.empty()) p.payload = allocate_(p.payload_size);
  p.payload_filled += TakeBuffered(p.payload.data() + p.payload_filled, p.payload_size - p.payload_filled);
}

size_t FrameDecoder::TakeBuffered(std::byte* to, size_t size_max) {
  const size_t n = std::min(size_max, buffered());
  if (n > 0) std::memcpy(to, buffer_.data() + begin_, n);
  begin_ += n;
  return n;
}

Status FrameDecoder::DecodePreface() {
  const std::byte* at = buffer_.data() + begin_;
  if (std::memcmp(at, kPrefaceName, sizeof kPrefaceName) != 0) {
    return Fail(Code::kCorrupt, "the peer does not speak Picket's protocol");
  }
  const auto number = LoadFixed<uint16_t>(at + sizeof kPrefaceName);
  if (number != kProtocolNumber) {
    return Fail(Code::kCorrupt, "the peer speaks protocol " + std::to_string(number) + ", this is protocol " +
                                    std::to_string(kProtocolNumber));
  }
  begin_ += kPrefaceSize;
  expect_preface_ = false;
  return {};
}

Status FrameDecoder::DecodeHead() {
  const std::byte* at = buffer_.data() + begin_;
  mark_ = static_cast<FrameMark>(LoadFixed<uint32_t>(at));
  const auto length = LoadFixed<uint32_t>(at + 8);
  with_file_ = take_file_ && (length & kWithFile) != 0;
  const size_t payload_size = with_file_ ? length - kWithFile : length;
  if (mark_ != FrameMark::kNone) {
    const bool known = mark_ == FrameMark::kEncryptOnly ||
                       (mark_ == FrameMark::kClearPayload && payload_size >= kMinClearPayload);
    if (!known || !(marks_allowed_ || PICKET_MUTANT(tls_clear_agreed))) {
      if (peer_is_picket_) return Fail(Code::kCorrupt, "the peer sent a malformed message");
      return Fail(Code::kCorrupt, std::memcmp(at, "HTTP/", 5) == 0
                                      ? "this is an HTTP port (WebHDFS, the console or metrics), not a Picket RPC port"
                                      : "this is not a Picket RPC port; it may be a gateway's port for HDFS clients");
    }
  }
  peer_is_picket_ = true;
  const size_t header_size = LoadFixed<uint32_t>(at + 4);
  if (header_size > kMaxFrameHeader || payload_size > kMaxPutPayload) {
    return Fail(Code::kCorrupt, "a frame beyond the limits: header " + std::to_string(header_size) + ", payload " +
                                    std::to_string(payload_size) + " bytes");
  }
  partial_.emplace(header_size, LoadFixed<uint32_t>(at + 12), payload_size);
  begin_ += kFrameHeadSize;
  return {};
}

Status FrameDecoder::CheckHeader() {
  Partial& p = *partial_;
  if (Crc32c(p.header) != p.header_crc) return Fail(Code::kCorrupt, "a frame header does not match its checksum");
  if (mark_ == FrameMark::kClearPayload && buffered() > 0) return Fail(Code::kCorrupt, kClearPayloadInRecord);
  p.header_checked = true;
  return {};
}

}  // namespace picket::posix
