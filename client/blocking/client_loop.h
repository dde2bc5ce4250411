// Where the calls of one Client run: on a loop that its views share, in that Client's own context.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "client/blocking/interruptible.h"
#include "client/blocking/successor.h"

namespace picket::client {

// Always owned by a shared_ptr. Thread-safe.
class ClientLoop : public std::enable_shared_from_this<ClientLoop> {
 public:
  // Without a `view`, calls use the loop's own FileSystem.
  explicit ClientLoop(std::shared_ptr<LoopThread> thread, std::unique_ptr<FileSystem> view = nullptr,
                      std::function<bool()> keep_waiting = {})
      : thread_(std::move(thread)), view_(std::move(view)), keep_waiting_(std::move(keep_waiting)) {}
  ~ClientLoop() {
    if (view_) ReleaseOnLoop(*thread_, std::move(view_));
  }
  ClientLoop(const ClientLoop&) = delete;

  // RunInterruptibly in this context, so the task must own all that it uses. In a forked child it connects again.
  template <class T, class Make>
  T Run(Make make, typename PendingCall<T>::Undo undo = nullptr) {
    return RunInView<T>(std::ref(make), undo);
  }
  // This object, or in a forked child its successor, which is connected on first use.
  picket::Result<ClientLoop*> InThisProcess();
  // Where the last Run has run, and so where a handle that it has returned belongs.
  ClientLoop& latest() { return successor_.get() != nullptr ? successor_.get()->latest() : *this; }

  const std::shared_ptr<LoopThread>& thread() const { return thread_; }
  FileSystem& ViewOr(FileSystem& own) const { return view_ ? *view_ : own; }
  bool IsUnderLock() const { return !(view_ ? view_->call().sequencers : thread_->options().sequencers).empty(); }
  Waiting waiting(std::optional<Mono>* last_piece = nullptr) const {
    return {.keep_waiting = keep_waiting_ ? &keep_waiting_ : nullptr, .last_piece = last_piece};
  }

 private:
  template <class T>
  T RunInView(const StartTask<T>& make, typename PendingCall<T>::Undo undo) {
    PICKET_ASSIGN(found, InThisProcess());
    const ClientLoop& loop = *found;
    const auto start = [&](FileSystem& own) {
      return loop.view_ ? KeepingAlive(loop.view_, make(*loop.view_)) : make(own);
    };
    return RunInterruptibly<T>(*loop.thread_, start, waiting(), undo);
  }

  const std::shared_ptr<LoopThread> thread_;
  std::shared_ptr<FileSystem> view_;
  const std::function<bool()> keep_waiting_;
  Successor<ClientLoop> successor_;
};

}  // namespace picket::client
