// The native half of PicketInputStream. Read and Unbuffer are for one thread at a time.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "client/java/jni/wire.h"

namespace picket::java {

class Input {
 public:
  using Sink = std::function<void(std::string_view)>;

  explicit Input(hadoop::Session session) : session_(std::move(session)) {}
  ~Input() { StopReadingAhead(); }
  Input(const Input&) = delete;

  // Replies with the file's status, its readable length, and whether it is being written.
  // The other calls REQUIRE that this has succeeded.
  hadoop::Outcome<std::string> Open(const Request& request);
  // Some of the bytes, and none at the end. Reads ahead once a call has continued the previous one.
  client::Result<size_t> Read(uint64_t position, size_t size, const Sink& sink);
  // Releases what was read ahead.
  client::Result<> Unbuffer();

  client::Reader& reader() const { return *reader_; }
  hadoop::Exception Explain(const client::Error& error) const {
    return session_.ExceptionOf(error, reader_->status().path);
  }

 private:
  // False while too many other streams of the process read ahead.
  bool StartReadingAhead();
  void StopReadingAhead();
  client::Result<> FetchPiece(uint64_t position);
  client::Result<> FetchBlock(uint64_t position);

  const hadoop::Session session_;
  std::unique_ptr<client::Reader> reader_;
  std::string_view piece_;
  std::string block_;  // holds piece_ unless it reads ahead
  bool reads_ahead_ = false;
  uint64_t piece_end_ = 0;
  uint64_t reader_at_ = 0;  // its sequential position
  uint64_t exact_end_ = 0;  // of the last read without read-ahead
};

}  // namespace picket::java
