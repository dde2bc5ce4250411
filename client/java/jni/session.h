// One user's connection to a cluster, which any number of Java threads and streams share. Thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "client/gateway/hadoop/actor.h"
#include "client/java/jni/interruptible.h"
#include "client/java/jni/wire.h"

namespace picket::java {

struct Request {
  explicit Request(std::string bytes) : arguments(std::move(bytes)) {}

  Decoder arguments;
  std::string operation = arguments.Take<std::string>();  // HDFS's name, on which the wording of errors depends
  std::string path = arguments.Take<std::string>();
};

// Runs on the loop. Its three parameters outlive its task.
using Operation = std::function<Task<Status>(gateway::Actor& actor, Decoder& arguments, Encoder& reply)>;

class Session {
 public:
  // `settings` are those of Settings.java.
  static Result<std::shared_ptr<Session>> Connect(Decoder settings, const KeepWaiting& keep_waiting);
  Session(std::shared_ptr<client::LoopThread> loop, bool trash) : loop_(std::move(loop)), trash_(trash) {}

  // Returns the reply.
  Result<std::string> Run(const Operation& operation, const Request& request, const KeepWaiting& keep_waiting) const;
  gateway::JavaException Explain(const Error& error, std::string_view operation, const std::string& path) const;
  client::LoopThread& loop() const { return *loop_; }

 private:
  const std::shared_ptr<client::LoopThread> loop_;
  const bool trash_;
  const LoopState<std::unique_ptr<FileSystem>> files_{loop_.get()};  // as the job's user, under its locks
};

}  // namespace picket::java
