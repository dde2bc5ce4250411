// Where the bytes of a new object come from, and the one function that stores them.
//
// An object is published only after its source has ended without an error. Runs on one executor.
#pragma once

#include <optional>

#include "client/gateway/base/background_md5.h"
#include "client/gateway/s3/object.h"
#include "client/gateway/s3/wire/body_decoder.h"

namespace picket::gateway::s3 {

// Some tools put a few bytes into the key "d/". They are kept in an attribute of the directory.
inline constexpr uint64_t kMaxDirectoryContentBytes = 1024;

class ContentSource {
 public:
  virtual ~ContentSource() = default;
  // The next piece. Empty at the end, and then everything has been verified and `tag` is set.
  virtual Task<S3Result<Buffer>> Read() = 0;

  std::optional<uint64_t> length;  // Read never returns more
  proto::ContentTag tag;

 protected:
  void SetTag(const ContentDigests& digests);
};

class RequestBody final : public ContentSource {
 public:
  RequestBody(Exchange& http, BodyDecoder decoder) : http_(http), decoder_(std::move(decoder)) {
    length = decoder_.length();
  }
  // Before the first Read. Nothing changes if the body is small, or the gateway has one thread.
  void HashInBackground(Context& context);
  Task<S3Result<Buffer>> Read() override;

 private:
  Exchange& http_;
  BodyDecoder decoder_;
  std::optional<BackgroundMd5> md5_;
  Buffer input_;
};

// A range of one file, whatever happens to its name. OperationAborted if the file is removed meanwhile.
class ObjectReader {
 public:
  ObjectReader(Call& call, const proto::FileStatus& file, PieceStream::Range range);
  // Empty at the end.
  Task<S3Result<Buffer>> Read();

 private:
  std::optional<PieceStream> pieces_;
  Buffer of_directory_;
};

// Sets call.document.
Task<S3Status> ReadDocument(Call& call, bool checksum_is_of_body);
// Durable on return. After a failure the key has its old object, unless the master's response was lost.
Task<S3Result<proto::FileStatus>> Store(Call& call, ObjectWrite write, ContentSource& source);

}  // namespace picket::gateway::s3
