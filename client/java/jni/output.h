// The native half of PicketOutputStream. Java's bytes are copied once, into the packet that is sent. For one thread at
// a time. Destroying it without a close leaves the file to its lease.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string>

#include "client/java/jni/wire.h"

namespace picket::java {

class Output {
 public:
  // What follows a write, in the order of PicketOutputStream.Then.
  enum class Then : uint8_t { kNothing, kFlush, kSync, kSyncAndPublishLength, kClose };
  // Copies the caller's bytes from `offset` on.
  using Source = std::function<void(size_t offset, std::span<char> into)>;

  explicit Output(hadoop::Session session) : session_(std::move(session)) {}

  // Performs "create" or "append", and replies with the file's length.
  hadoop::Outcome<std::string> Open(Request request);
  // After a failure only a part of the bytes may have been taken. REQUIRES: Open has succeeded.
  client::Result<> Write(size_t size, const Source& source, Then then);

  hadoop::Exception Explain(const client::Error& error) const { return session_.ExceptionOf(error, path_); }

 private:
  client::Result<> Take(size_t size, const Source& source);

  const hadoop::Session session_;
  std::unique_ptr<client::Writer> writer_;
  std::string path_;
};

}  // namespace picket::java
