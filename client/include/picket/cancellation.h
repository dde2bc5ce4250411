// Ends blocking calls early.
//
//   Cancellation cancellation;               // another thread calls cancellation.Cancel()
//   Cancellation::Scope scope(cancellation);
//   auto status = client.Stat("/a");         // kTimeout, about 100 ms after that at the latest
//
// It covers Connect, the calls of a Client and its handles, and the functions that connect by themselves. A cancelled
// call no longer uses its arguments. A change that is on its way may still be made, but never after a later change of
// the same name. A lock or file that the call obtains late is released. A Client, Reader, RecordAppender or Lock stays
// usable. The other handles fail from then on, except for Writer::Abandon, and the Close of a writer from
// Client::Append.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <utility>

namespace picket::client {

class Cancellation {
 public:
  Cancellation() = default;
  // A waiting thread calls `keep_waiting` about ten times a second, and false cancels its call. The function runs
  // outside the library and outside all scopes, so it may block and use clients. It must not throw.
  explicit Cancellation(std::function<bool()> keep_waiting) : keep_waiting_(std::move(keep_waiting)) {}

  // Cancels the running and future calls in its scopes. For any thread, and for signal handlers.
  void Cancel() { cancelled_ = true; }

  // Covers the calls that this thread makes while it lives. Of nested scopes, each can cancel a call.
  class Scope {
   public:
    // REQUIRES: `cancellation` outlives the scope.
    explicit Scope(const Cancellation& cancellation);
    explicit Scope(const Cancellation&&) = delete;
    ~Scope();
    Scope(const Scope&) = delete;

   private:
    friend class ThreadScopes;
    const Cancellation& cancellation_;
    Scope* const outer_;
    int64_t asked_ns_;
  };

 private:
  friend class ThreadScopes;
  std::atomic<bool> cancelled_ = false;
  std::function<bool()> keep_waiting_;
};

}  // namespace picket::client
