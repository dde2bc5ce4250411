// Where the calls of one Client run: on a loop that its views share, in that Client's own context.
#pragma once

#include <memory>
#include <utility>

#include "client/blocking/loop_thread.h"

namespace picket::client {

class ClientLoop {
 public:
  // Without a `view`, calls use the loop's own FileSystem.
  explicit ClientLoop(std::shared_ptr<LoopThread> thread, std::unique_ptr<FileSystem> view = nullptr)
      : thread_(std::move(thread)), view_(std::move(view)) {}
  ~ClientLoop() {
    if (view_) thread_->Dispose(std::move(view_));
  }
  ClientLoop(const ClientLoop&) = delete;

  // See LoopThread::Run.
  template <class T, class Make>
  T Run(Make make) {
    return thread_->Run<T>([this, &make](FileSystem& own) { return make(view_ ? *view_ : own); });
  }
  const std::shared_ptr<LoopThread>& thread() const { return thread_; }

 private:
  const std::shared_ptr<LoopThread> thread_;
  std::unique_ptr<FileSystem> view_;
};

}  // namespace picket::client
