// Bytes that come over the wire, or from a file that others wrote.
#include <algorithm>
#include <cstring>

#include "common/base/check.h"
#include "common/base/crc32c.h"
#include "common/base/record_frame.h"
#include "common/env/posix/net/frame_codec.h"
#include "common/identity/sequencer_text.h"
#include "tests/fuzz/target.h"

namespace picket::fuzz {
namespace {

std::string_view AsText(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

// The first byte says in what pieces the rest arrives, and at which end of a connection.
void DecodeFrames(std::string_view input) {
  Choices choices(input);
  const uint8_t how = choices.Byte();
  size_t piece = size_t{1} << (how & 15);
  posix::FrameDecoder decoder([](size_t size) { return Buffer::Allocate(size); }, (how & 128) != 0);
  for (;;) {
    auto frame = decoder.Next();
    if (!frame) return;
    if (*frame) {
      PICKET_CHECK((*frame)->payload.size() <= kMaxPutPayload);
      continue;
    }
    if (choices.empty()) return;
    auto spaces = decoder.Spaces();
    size_t filled = 0;
    for (auto space : spaces) {
      const std::string_view bytes = choices.Bytes(std::min(space.size(), piece - filled));
      if (!bytes.empty()) std::memcpy(space.data(), bytes.data(), bytes.size());
      filled += bytes.size();
      if (bytes.size() < space.size()) break;
    }
    decoder.Filled(filled);
  }
}

std::vector<std::string> Frames() {
  const std::string preface(AsText(posix::EncodePreface()));
  auto frame = [](std::string header, std::string payload) {
    return std::string(AsText(posix::EncodeFrameHead(header, payload.size()))) + header + payload;
  };
  return {"\x02" + frame("header", "") + frame("", "payload"), "\x84" + preface + frame("h", std::string(70'000, 'p')),
          "\x8f" + preface + frame(std::string(20'000, 'h'), "x") + frame("h", "y")};
}

void DecodeRecord(std::string_view input) {
  (void)MayBeginRecord(input.substr(0, std::min<size_t>(input.size(), kRecordHeaderSize)));
  auto judge = [](std::string_view bytes) {
    auto header = DecodeRecordHeader(bytes);
    if (!header) return;
    // What decodes is what is encoded: nobody can hide bytes in a header.
    PICKET_CHECK(EncodeRecordHeader(*header) == bytes.substr(0, kRecordHeaderSize));
  };
  if (input.size() < kRecordHeaderSize) return;
  judge(input);
  // Once more with the checksum that fits, or a fuzzer never gets past it.
  std::string fixed(input.substr(0, kRecordHeaderSize));
  const uint32_t crc = Crc32c(std::string_view(fixed).substr(0, kRecordHeaderSize - 4));
  std::memcpy(fixed.data() + kRecordHeaderSize - 4, &crc, 4);
  judge(fixed);
}

std::vector<std::string> Records() {
  RecordHeader record;
  record.length = 5;
  record.client = 7;
  record.sequence = 9;
  record.crc = Crc32c("hello");
  return {EncodeRecordHeader(record) + "hello", MakePadding(100), MakePadding(kRecordHeaderSize)};
}

void DecodeSequencer(std::string_view input) {
  auto sequencer = ParseSequencer(input);
  if (sequencer) PICKET_CHECK(SequencerText(*sequencer) == input);  // exactly one text stands for a sequencer
}

std::vector<std::string> Sequencers() {
  proto::Sequencer sequencer;
  sequencer.set_cluster("c");
  sequencer.set_path("/lock");
  sequencer.set_generation(uint64_t{1} << 32 | 7);
  return {SequencerText(sequencer), SequencerText({})};
}

}  // namespace

const Target kFrame = {"frame", "a connection's bytes", DecodeFrames, Frames, 2000};
const Target kRecordFrame = {"record_frame", "a record's header", DecodeRecord, Records, 5000};
const Target kSequencer = {"sequencer", "a sequencer's text", DecodeSequencer, Sequencers, 5000};

}  // namespace picket::fuzz
