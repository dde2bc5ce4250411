// The native half of PicketInputStream. ReadAt and Length are thread-safe; the others are for one thread at a time.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/java/jni/session.h"

namespace picket::java {

class Input {
 public:
  static constexpr size_t kMaxReadBytes = 8 << 20;

  explicit Input(std::shared_ptr<Session> session) : session_(std::move(session)) {}

  // Replies with the file's status, its readable length, and whether it is being written.
  // The other calls REQUIRE that this has succeeded.
  Result<std::string> Open(const Request& request, const KeepWaiting& keep_waiting);
  // Fewer bytes only at the end of the file, or beyond kMaxReadBytes.
  Result<std::vector<Buffer>> ReadAt(uint64_t position, size_t size, const KeepWaiting& keep_waiting) const;
  // Some of the bytes, and none at the end. Reads ahead once a call has continued the previous one.
  Result<Buffer> Read(uint64_t position, size_t size, const KeepWaiting& keep_waiting);
  Result<uint64_t> Length(const KeepWaiting& keep_waiting) const;
  // Releases what was read ahead.
  Status Unbuffer(const KeepWaiting& keep_waiting);

  const Session& session() const { return *session_; }
  const std::string& path() const { return path_; }

 private:
  struct File {
    std::unique_ptr<FileReader> reader;
    std::optional<FifoLock> stream;  // a call that was given up may still be using it
  };
  static Task<Status> OpenFile(std::shared_ptr<File> file, gateway::Actor& actor, Decoder& arguments, Encoder& reply);
  static Task<Result<Buffer>> NextPiece(std::shared_ptr<File> file, uint64_t position);
  static Task<Status> DropStream(std::shared_ptr<File> file);

  const std::shared_ptr<Session> session_;
  const LoopState<File> file_{&session_->loop()};
  std::string path_;
  Buffer piece_;
  uint64_t piece_begin_ = 0;
  std::optional<Mono> fetched_at_;
};

}  // namespace picket::java
