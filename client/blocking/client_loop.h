// Where the calls of one Client run: on a loop that its views share, in that Client's own context.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "client/blocking/loop_thread.h"

namespace picket::client {

class ClientLoop {
 public:
  // Without a `view`, calls use the loop's own FileSystem.
  explicit ClientLoop(std::shared_ptr<LoopThread> thread, std::unique_ptr<FileSystem> view = nullptr,
                      std::function<bool()> keep_waiting = {})
      : thread_(std::move(thread)), view_(std::move(view)), keep_waiting_(std::move(keep_waiting)) {}
  ~ClientLoop() {
    if (view_) thread_->Dispose(std::move(view_));
  }
  ClientLoop(const ClientLoop&) = delete;

  // See LoopThread::Run.
  template <class T, class Make>
  T Run(Make make) {
    return thread_->Run<T>([this, &make](FileSystem& own) { return make(ViewOr(own)); });
  }
  const std::shared_ptr<LoopThread>& thread() const { return thread_; }
  FileSystem& ViewOr(FileSystem& own) const { return view_ ? *view_ : own; }
  // Empty if callers always wait to the end; see interruptible.h.
  const std::function<bool()>& keep_waiting() const { return keep_waiting_; }

 private:
  const std::shared_ptr<LoopThread> thread_;
  std::unique_ptr<FileSystem> view_;
  const std::function<bool()> keep_waiting_;
};

}  // namespace picket::client
