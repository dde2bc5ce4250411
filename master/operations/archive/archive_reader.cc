#include "master/operations/archive/archive_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "common/base/coding.h"
#include "common/identity/server_proof.h"
#include "master/operations/archive/reconnecting.h"

namespace picket {

ArchiveListing ListingOf(const google::protobuf::RepeatedPtrField<proto::ArchiveFile>& files) {
  ArchiveListing listing;
  for (const proto::ArchiveFile& file : files) {
    if (const auto name = ArchiveName::Parse(file.name())) listing[*name] = file.size();
  }
  return listing;
}

std::optional<ArchiveName> NewestFile(const ArchiveListing& files, uint64_t timeline, ArchiveName::Kind kind) {
  for (const auto& [name, size] : std::views::reverse(files)) {
    if (name.timeline == timeline && name.kind == kind) return name;
  }
  return std::nullopt;
}

Task<Result<proto::ReadArchiveResponse>> ReadArchive(Channel* server, const ClusterSecret* secret,
                                                     proto::ReadArchiveRequest request) {
  constexpr Nanos kTimeout = 10s;  // from the last progress
  const std::string body = request.SerializeAsString();
  const std::string proof = ServerProof(*secret, proto::READ_ARCHIVE, body);
  const auto reply = co_await Reconnecting(
      [&] { return server->Call(proto::READ_ARCHIVE, body, Payload(Buffer::Copy(proof)), kTimeout); });
  if (!reply) co_return Fail(reply.error());
  proto::ReadArchiveResponse response;
  if (!response.ParseFromString(reply->body)) co_return Fail(Code::kCorrupt, "the response does not parse");
  co_return response;
}

Task<Result<std::string_view>> FrameReader::Fetch(uint64_t offset, size_t size) {
  if (offset < buffer_offset_ || offset > buffer_offset_ + buffer_.size()) {
    buffer_.clear();
    buffer_offset_ = offset;
  }
  while (buffer_offset_ + buffer_.size() < offset + size) {
    buffer_.erase(0, offset - buffer_offset_);
    buffer_offset_ = offset;
    proto::ReadArchiveRequest request;
    request.set_name(name_.ToString());
    request.set_offset(offset + buffer_.size());
    request.set_size(static_cast<uint32_t>(std::min<uint64_t>(kMaxArchiveRead, size_ - request.offset())));
    PICKET_CO_ASSIGN(response, co_await ReadArchive(&server_, &secret_, request));
    if (response.data().empty()) co_return Fail(Code::kCorrupt, fmt::format("it ends at byte {}", request.offset()));
    buffer_ += response.data();
  }
  co_return std::string_view(buffer_).substr(offset - buffer_offset_, size);
}

Task<Result<proto::ArchiveFrame>> FrameReader::OpenAt(uint64_t offset, size_t sealed_bytes) {
  if (sealed_bytes > FrameCipher::kMaxSealedBytes) {
    co_return Fail(Code::kCorrupt, fmt::format("it is damaged at byte {}", offset));
  }
  PICKET_CO_ASSIGN(sealed, co_await Fetch(offset + FrameCipher::kSizeBytes, sealed_bytes));
  co_return cipher_.Open(offset, sealed);
}

Task<Result<std::optional<proto::ArchiveFrame>>> FrameReader::Next() {
  if (size_ - next_ < 2 * FrameCipher::kSizeBytes) co_return std::nullopt;
  PICKET_CO_ASSIGN(head, co_await Fetch(next_, FrameCipher::kSizeBytes));
  const size_t sealed_bytes = LoadFixed<uint32_t>(head.data());
  const uint64_t end = next_ + sealed_bytes + (2 * FrameCipher::kSizeBytes);
  if (end > size_) {
    if (!co_await Last()) co_return std::nullopt;
    co_return Fail(Code::kCorrupt, fmt::format("it is damaged at byte {}", next_));
  }
  PICKET_CO_ASSIGN(frame, co_await OpenAt(next_, sealed_bytes));
  next_ = end;
  co_return std::optional(std::move(frame));
}

Task<Result<proto::ArchiveFrame>> FrameReader::Last() {
  const Error torn(Code::kCorrupt, "it does not end with a whole frame");
  if (size_ < 2 * FrameCipher::kSizeBytes) co_return Fail(torn);
  PICKET_CO_ASSIGN(tail, co_await Fetch(size_ - FrameCipher::kSizeBytes, FrameCipher::kSizeBytes));
  const size_t sealed_bytes = LoadFixed<uint32_t>(tail.data());
  if (sealed_bytes > size_ - (2 * FrameCipher::kSizeBytes)) co_return Fail(torn);
  co_return co_await OpenAt(size_ - sealed_bytes - (2 * FrameCipher::kSizeBytes), sealed_bytes);
}

}  // namespace picket
