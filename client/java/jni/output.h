// The native half of PicketOutputStream. Java's bytes are copied once, into the packet that is sent. For one thread at
// a time. Destroying it without a close leaves the file to its lease.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "client/java/jni/session.h"

namespace picket::java {

class Output {
 public:
  // What follows a write, in the order of PicketOutputStream.Then.
  enum class Then : uint8_t { kNothing, kFlush, kSync, kSyncAndPublishLength, kClose };
  // Copies the caller's bytes from `offset` on.
  using Source = std::function<void(size_t offset, std::span<std::byte> into)>;

  explicit Output(std::shared_ptr<Session> session) : session_(std::move(session)) {}

  // Performs "create" or "append", and replies with the file's length.
  Result<std::string> Open(const Request& request, const KeepWaiting& keep_waiting);
  // After a failure only a part of the bytes may have been taken. REQUIRES: Open has succeeded.
  Status Write(size_t size, const Source& source, Then then, const KeepWaiting& keep_waiting);

  const Session& session() const { return *session_; }
  const std::string& path() const { return path_; }

 private:
  struct File {
    std::optional<FileSystem> files;
    std::unique_ptr<FileWriter> writer;
    std::optional<FifoLock> turns;  // a call that was given up may still be using the writer
  };
  static Task<Status> OpenFile(std::shared_ptr<File> file, gateway::Actor& actor, Decoder& arguments, Encoder& reply);
  static Task<Status> Send(std::shared_ptr<File> file, Buffer packet, Then then);
  Status Pass(Then then, const KeepWaiting& keep_waiting);
  // For a wait after which Java cannot close the file. If it is given up, a close is queued behind its call.
  KeepWaiting OrElseClose(const KeepWaiting& keep_waiting);

  const std::shared_ptr<Session> session_;
  const LoopState<File> file_{&session_->loop()};
  std::string path_;
  Buffer packet_;
  size_t filled_ = 0;
  uint64_t end_ = 0;  // of the file, with what is in packet_
  std::optional<Mono> passed_at_;
};

}  // namespace picket::java
