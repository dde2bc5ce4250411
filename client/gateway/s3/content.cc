#include "client/gateway/s3/content.h"

#include <fmt/format.h>

#include <cstring>

#include "client/gateway/base/whole_upload.h"
#include "common/base/hex.h"

namespace picket::gateway::s3 {
namespace {

Task<S3Result<proto::FileStatus>> StoreDirectory(Call& call, ObjectWrite write, ContentSource& source) {
  std::string content;
  while (std::max<uint64_t>(content.size(), source.length.value_or(0)) <= kMaxDirectoryContentBytes) {
    PICKET_CO_ASSIGN(piece, co_await source.Read());
    content += piece.view();
    if (!piece.empty()) continue;
    AddAttribute(kContentAttribute, content, &write.attributes);
    co_return co_await call.bucket.PutDirectory(std::move(write));
  }
  co_return Refuse(kEntityTooLarge, fmt::format("a key that ends in '/' is a directory, and holds at most {} bytes",
                                                kMaxDirectoryContentBytes));
}

Task<S3Result<proto::FileStatus>> StoreSmall(Call& call, ObjectWrite write, ContentSource& source) {
  const Buffer content = call.context.env.Allocate(*source.length);
  size_t filled = 0;
  for (;;) {
    PICKET_CO_ASSIGN(piece, co_await source.Read());
    if (piece.empty()) break;
    std::memcpy(content.Slice(filled, piece.size()).data(), piece.data(), piece.size());
    filled += piece.size();
  }
  PICKET_CHECK(filled == content.size());
  co_return co_await call.bucket.Put(std::move(write), content, source.tag);
}

Task<S3Result<proto::FileStatus>> WriteAndPublish(FileWriter& writer, ContentSource& source) {
  for (;;) {
    PICKET_CO_ASSIGN(piece, co_await source.Read());
    if (piece.empty()) break;
    PICKET_CO_TRY(co_await writer.Write(std::move(piece)));
  }
  writer.set_content_tag(source.tag);
  co_return co_await writer.Close();
}

Task<S3Result<proto::FileStatus>> StoreBySize(Call& call, ObjectWrite write, ContentSource& source) {
  if (call.name.is_directory()) co_return co_await StoreDirectory(call, std::move(write), source);
  ReserveBuffers reserve = call.context.FurtherBuffers();
  if (source.length && ReserveWholeFile(reserve, *source.length)) {
    co_return co_await StoreSmall(call, std::move(write), source);
  }
  write.expected_bytes = source.length.value_or(0);
  PICKET_CO_ASSIGN(writer, co_await call.bucket.Create(std::move(write)));
  writer->set_reserve(std::move(reserve));
  auto published = co_await WriteAndPublish(*writer, source);
  if (!published) {
    // If this fails too, the master abandons the file when its lease expires.
    [[maybe_unused]] const Status abandoned = co_await writer->Abandon();
  }
  co_return published;
}

}  // namespace

void ContentSource::SetTag(const ContentDigests& digests) {
  tag.set_etag(BytesToHex(digests.md5));
  if (digests.checksum) tag.set_checksum(digests.checksum->Encode());
}

void RequestBody::HashInBackground(Context& context) {
  if (!context.options.hashes_on_threads || length.value_or(UINT64_MAX) < BackgroundMd5::kMinUploadBytes) return;
  decoder_.LeaveMd5();
  md5_.emplace(context.md5_queue, context.FurtherBuffers());
}

Task<S3Result<Buffer>> RequestBody::Read() {
  for (;;) {
    if (input_.empty()) {
      PICKET_CO_ASSIGN(received, co_await http_.ReadBody());
      if (received.empty()) break;
      input_ = std::move(received);
    }
    PICKET_CO_ASSIGN(step, decoder_.Feed(input_.view()));
    Buffer piece = input_.Slice(0, step.consumed);
    input_ = input_.Slice(step.consumed, input_.size() - step.consumed);
    if (!step.body) continue;
    if (md5_) co_await md5_->Update(piece);
    co_return piece;
  }
  std::string md5;
  if (md5_) md5 = co_await md5_->Finish();
  PICKET_CO_ASSIGN(digests, decoder_.Finish(std::move(md5)));
  SetTag(digests);
  co_return Buffer();
}

ObjectReader::ObjectReader(Call& call, const proto::FileStatus& file, PieceStream::Range range) {
  if (file.type() == proto::DIRECTORY) {
    of_directory_ = Buffer::Copy(
        AttributeIn(file.object_attributes(), kContentAttribute).substr(range.begin, range.end - range.begin));
  } else if (range.begin < range.end) {
    pieces_.emplace(call.context.ReadRange(call.fs, file, range));
  }
}

Task<S3Result<Buffer>> ObjectReader::Read() {
  if (!pieces_ || pieces_->done()) co_return std::exchange(of_directory_, {});
  auto piece = co_await pieces_->Next();
  if (piece) co_return std::move(piece->data);
  if (piece.error().code != Code::kNotFound) co_return Fail(piece.error());
  co_return Refuse(kOperationAborted, "the object was replaced or deleted while it was being read; try again");
}

Task<S3Status> ReadDocument(Call& call, bool checksum_is_of_body) {
  constexpr size_t kUncountedBytes = 16 << 10;
  PICKET_CO_ASSIGN(decoder, BodyDecoder::For(call.request, call.chain, {kMaxXmlBytes, checksum_is_of_body}));
  RequestBody body(call.http, std::move(decoder));
  for (;;) {
    PICKET_CO_ASSIGN(piece, co_await body.Read());
    if (piece.empty()) co_return S3Status();
    call.document += piece.view();
    if (call.document.size() > kUncountedBytes) PICKET_CO_TRY(co_await call.BeginStream());
  }
}

Task<S3Result<proto::FileStatus>> Store(Call& call, ObjectWrite write, ContentSource& source) {
  const bool copies = call.request.headers.contains("x-amz-copy-source");
  PICKET_CO_TRY(co_await call.BeginStream(copies ? StreamKind::kLarge : StreamKind::kUpload));
  auto published = co_await StoreBySize(call, std::move(write), source);
  // The directory or the upload was removed meanwhile.
  if (FailedWith(published, kNoSuchKey))
    published.error().kind = call.request.parameters.contains("uploadId") ? kNoSuchUpload : kOperationAborted;
  co_return published;
}

}  // namespace picket::gateway::s3
