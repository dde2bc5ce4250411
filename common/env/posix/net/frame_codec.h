// The bytes of a connection (docs/protocol/README.md, "Frames and RPCs"). No I/O: see TcpConn.
//
//   preface, once, from the connecting side: "PICKET", protocol number (2 bytes)
//   frame: magic, header length, payload length, CRC32C of the header (4 bytes each), header, payload
//
// The top bit of the payload length says that a file comes with the frame (file_passer.h).
// Integers are little-endian. The payload has no checksum here: its owner's CRCs travel in the header.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "common/base/error.h"
#include "common/env/buffer.h"
#include "common/env/net.h"

namespace picket::posix {

inline constexpr uint16_t kProtocolNumber = 1;
inline constexpr size_t kPrefaceSize = 8;
inline constexpr size_t kFrameHeadSize = 16;
inline constexpr uint32_t kFrameMagic = 0x46544b50;  // "PKTF"

// The magic of a frame. The last two occur only inside TLS, at the level `authenticate`.
enum class FrameMark : uint32_t {
  kNone = kFrameMagic,
  kClearPayload = 0x43544b50,  // "PKTC": the payload follows outside TLS
  kEncryptOnly = 0x45544b50,   // "PKTE": the sender's policy has changed, and it wants no more clear payloads
};
// Smaller payloads stay inside TLS.
inline constexpr size_t kMinClearPayload = 16 << 10;
inline constexpr char kClearPayloadInRecord[] = "a TLS record goes on where a clear payload should begin";

std::array<std::byte, kPrefaceSize> EncodePreface();
std::array<std::byte, kFrameHeadSize> EncodeFrameHead(std::string_view header, size_t payload_size,
                                                      FrameMark mark = FrameMark::kNone, bool with_file = false);

// Turns received bytes into frames. The caller reads into Spaces(), reports the count with Filled()
// and takes frames with Next() until there is none. Small frames share one buffer and one system
// call; the payload of a large one lands in its final buffer.
class FrameDecoder {
 public:
  using Allocate = std::function<Buffer(size_t)>;
  using Space = std::span<std::byte>;

  // `expect_preface`: on the accepting side.
  FrameDecoder(Allocate allocate, bool expect_preface);

  // Where the next bytes go, in this order; the second may be empty, both never are.
  // REQUIRES: Next() has just returned nothing.
  std::array<Space, 2> Spaces();
  void Filled(size_t size);
  // Of the payload that Spaces() begins with, so much has not come yet; 0 when it begins with something else.
  size_t PayloadLeft() const;
  // Of the frame that has begun, if any.
  size_t HeaderLeft() const { return partial_ ? partial_->header.size() - partial_->header_filled : 0; }
  // What is allocated, and an eighth for the gaps that large headers leave in the heap.
  size_t PartialBytes() const { return partial_ ? partial_->header.size() / 8 * 9 + partial_->payload.size() : 0; }
  bool InLargeFrame() const { return partial_ && partial_->header.size() + partial_->payload_size > kBufferSize; }
  // Small frames have filled the small buffer, and the next Spaces() has room for many.
  bool BurstBegins() const { return buffer_.size() == kBufferSize && InBurst(); }

  // A frame, nothing (more bytes are needed), or kCorrupt, after which the decoder is of no use.
  Result<std::optional<Frame>> Next();
  // Frees the frame that has begun. The decoder is of no use afterwards.
  void Abandon() { partial_.reset(); }

  // From now on, frames may have every FrameMark.
  void AllowMarks() { marks_allowed_ = true; }
  // From now on, frames may come with a file, which `take` gives.
  void AllowFiles(std::function<std::shared_ptr<File>()> take) { take_file_ = std::move(take); }
  // Of the last frame that has begun.
  FrameMark mark() const { return mark_; }
  // The next bytes are those of a payload outside TLS.
  bool AtClearPayload() const { return mark_ == FrameMark::kClearPayload && partial_ && partial_->header_checked; }
  // The first byte of the connection, as long as no preface has been accepted.
  std::optional<std::byte> RefusedFirstByte() const;

 private:
  // Bigger wastes a copy of the payload's first part, smaller costs system calls for small frames.
  static constexpr size_t kBufferSize = 16 << 10;
  // While small frames come faster than that holds them. It is borrowed: an idle connection has the small one only.
  static constexpr size_t kBurstSize = 256 << 10;

  // A frame whose head is decoded and whose rest has not all come yet.
  struct Partial {
    Partial(size_t header_size, uint32_t header_crc, size_t payload_size);
    std::string header;
    size_t header_filled = 0;
    uint32_t header_crc;
    bool header_checked = false;
    size_t payload_size;
    Buffer payload;  // allocated as late as can be: that of the frame before may be free by then, and in the cache
    size_t payload_filled = 0;
  };

  size_t buffered() const { return end_ - begin_; }
  bool InBurst() const;
  void TakePayload();
  size_t TakeBuffered(std::byte* to, size_t size_max);
  Status DecodePreface();
  Status DecodeHead();
  Status CheckHeader();

  const Allocate allocate_;
  bool expect_preface_;
  bool marks_allowed_ = false;
  std::function<std::shared_ptr<File>()> take_file_;
  bool with_file_ = false;  // of the last frame that has begun
  bool peer_is_picket_ = expect_preface_;  // a frame has begun, or a preface comes first
  FrameMark mark_ = FrameMark::kNone;
  const Buffer own_ = Buffer::Allocate(kBufferSize);
  Buffer buffer_ = own_;
  size_t begin_ = 0;
  size_t end_ = 0;
  std::optional<Partial> partial_;
};

}  // namespace picket::posix
