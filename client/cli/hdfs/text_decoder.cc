#include "client/cli/hdfs/text_decoder.h"

#define ZLIB_CONST
#include <fmt/format.h>
#include <zlib.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <utility>

#include "client/blocking/error_map.h"
#include "client/cli/output/text.h"

namespace picket::cli {
namespace {

using namespace std::string_view_literals;

constexpr size_t kSignatureBytes = 16;
constexpr size_t kInflateBytes = 64 << 10;
constexpr int kGzipWindowBits = 16 + MAX_WBITS;

struct UndecodedFormat {
  std::string_view name;
  std::string_view suffix;     // for the codecs that Hadoop chooses by name
  std::string_view signature;  // the first bytes, of which '?' matches any
  std::string_view filter;     // a command that decodes it from a pipe
};

constexpr UndecodedFormat kUndecodedFormats[] = {
    {"bzip2", ".bz2", "BZh?1AY&SY", "bzip2 -dc"},
    {"Zstandard", ".zst", "\x28\xb5\x2f\xfd", "zstd -dc"},
    {"xz", "", "\xfd\x37zXZ\0"sv, "xz -dc"},
    {"LZ4 frame", "", "\x04\x22\x4d\x18", "lz4 -dc"},
    {"LZO", ".lzo", "\x89LZO\0"sv, "lzop -dc"},
    {"zip", "", "PK\x03\x04", "funzip"},
    {"Hadoop Snappy", ".snappy", "", ""},
    {"Hadoop LZ4", ".lz4", "", ""},
    {"Hadoop LZO", ".lzo_deflate", "", ""},
    {"SequenceFile", "", "SEQ\x06", ""},
    {"SequenceFile", "", "SEQ\x05", ""},
    {"SequenceFile", "", "SEQ\x04", ""},
    {"Avro", "", "Obj\x01", ""},
};

// Hadoop's -text cannot decode these either.
constexpr std::pair<std::string_view, std::string_view> kColumnarFormats[] = {{"Parquet", "PAR1\x15"}, {"ORC", "ORC"}};

bool HasSignature(std::string_view head, std::string_view signature) {
  const auto same = [](char wanted, char found) { return wanted == '?' || wanted == found; };
  return !signature.empty() && std::ranges::equal(signature, head.substr(0, signature.size()), same);
}

std::unexpected<client::Error> NotDecoded(std::string_view format, std::string next_step) {
  return client::PublicFailure(Code::kUnsupported, fmt::format("the {} format is not decoded", format),
                               std::move(next_step));
}

client::Result<> CheckDecodable(const std::string& path, std::string_view head) {
  for (const UndecodedFormat& format : kUndecodedFormats) {
    if (!HasSignature(head, format.signature) && (format.suffix.empty() || !path.ends_with(format.suffix))) continue;
    return NotDecoded(format.name, format.filter.empty()
                                       ? "use Hadoop's own -text through a gateway; picket cat prints the bytes"
                                       : fmt::format("use: picket cat {} | {}", ShellQuoted(path), format.filter));
  }
  const bool binary = std::ranges::any_of(head, [](uint8_t c) { return c < ' ' && std::isspace(c) == 0; });
  for (const auto& [name, signature] : kColumnarFormats) {
    if (binary && HasSignature(head, signature)) {
      return NotDecoded(name, "read it with a program such as Spark; picket cat prints the bytes");
    }
  }
  return {};
}

std::unexpected<client::Error> InvalidCompression(std::string_view cause) {
  return client::PublicFailure(Code::kCorrupt, fmt::format("the content cannot be decompressed: {}", cause),
                               "picket cat prints the bytes as they were stored");
}

}  // namespace

TextDecoder::TextDecoder(std::string path, std::function<void(std::string_view)> write)
    : path_(std::move(path)), write_(std::move(write)) {}

TextDecoder::~TextDecoder() {
  if (stream_) inflateEnd(stream_.get());
}

client::Result<> TextDecoder::Add(std::string_view bytes) {
  if (started_) return Decode(bytes);
  head_ += bytes;
  return head_.size() < kSignatureBytes ? client::Result<>() : Start();
}

client::Result<> TextDecoder::Finish() {
  if (!started_ && !head_.empty()) PICKET_TRY(Start());
  if (in_member_) return InvalidCompression("it ends too early");
  return {};
}

client::Result<> TextDecoder::Start() {
  started_ = true;
  const bool gzip = head_.starts_with("\x1f\x8b");
  if (!gzip) {
    PICKET_TRY(CheckDecodable(path_, std::string_view(head_).substr(0, kSignatureBytes)));
    if (path_.ends_with(".gz")) return InvalidCompression("its name ends in .gz, but it is not in gzip format");
  }
  if (gzip || path_.ends_with(".deflate")) {
    stream_ = std::make_unique<z_stream>();
    if (const int code = inflateInit2(stream_.get(), gzip ? kGzipWindowBits : MAX_WBITS); code != Z_OK) {
      return std::unexpected(client::Error{.code = "INTERNAL", .message = fmt::format("zlib: {}", zError(code))});
    }
    in_member_ = true;
  }
  return Decode(std::exchange(head_, ""));
}

client::Result<> TextDecoder::Decode(std::string_view bytes) {
  if (!stream_) {
    write_(bytes);
    return {};
  }
  std::array<char, kInflateBytes> output;
  bool more_output = false;
  while (!bytes.empty() || more_output) {
    if (!in_member_) {
      // Zeros after a member are padding, as for gzip(1).
      bytes.remove_prefix(std::min(bytes.find_first_not_of('\0'), bytes.size()));
      if (bytes.empty()) break;
      inflateReset(stream_.get());
    }
    const size_t offered = std::min(bytes.size(), kInflateBytes);
    stream_->next_in = reinterpret_cast<const Bytef*>(bytes.data());
    stream_->avail_in = static_cast<uInt>(offered);
    stream_->next_out = reinterpret_cast<Bytef*>(output.data());
    stream_->avail_out = kInflateBytes;
    const int code = inflate(stream_.get(), Z_NO_FLUSH);
    write_({output.data(), output.size() - stream_->avail_out});
    if (code != Z_OK && code != Z_STREAM_END && code != Z_BUF_ERROR) {
      return InvalidCompression(stream_->msg != nullptr ? stream_->msg : zError(code));
    }
    bytes.remove_prefix(offered - stream_->avail_in);
    in_member_ = code != Z_STREAM_END;
    more_output = in_member_ && stream_->avail_out == 0;
  }
  return {};
}

}  // namespace picket::cli
