// Ends files and locks after the interpreter has gone, because only then is the exit code known.
//
// Python clears a SystemExit before it runs any finalizer or exit handler. on_exit(3) gets its code.
#pragma once

#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <new>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "picket/cancellation.h"
#include "picket/client.h"

namespace picket::python {

inline constexpr uint32_t kCleanUpTimeoutMs = 5000;  // of a step that the expiry of a lease makes up for

// 0: without a timeout.
inline std::shared_ptr<client::Cancellation> NewCancellation(uint32_t timeout_ms) {
  if (timeout_ms == 0) return std::make_shared<client::Cancellation>();
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::milliseconds(timeout_ms);
  return std::make_shared<client::Cancellation>([deadline] { return std::chrono::steady_clock::now() < deadline; });
}

// REQUIRES: the GIL.
class ExitSteps {
 public:
  // Closes the file if the exit code is 0, and abandons it otherwise.
  static void AddFile(std::shared_ptr<client::Writer> writer, std::string path) {
    Registered().files_.emplace_back(std::move(writer), std::move(path));
  }
  // Releases the lock after all files.
  static void AddLock(std::shared_ptr<client::Lock> lock) { Registered().locks_.push_back(std::move(lock)); }

 private:
  // Registers a handler each time, so that it runs before the destructors of all static objects that exist by then.
  static ExitSteps& Registered() {
    [[clang::no_destroy]] static ExitSteps steps;
    if (steps.process_ != ::getpid()) steps = {};
    if (::on_exit(Run, &steps) != 0) throw std::bad_alloc();
    return steps;
  }

  static void Run(int code, void* registered) {
    const ExitSteps steps = std::exchange(*static_cast<ExitSteps*>(registered), {});
    if (steps.process_ != ::getpid()) return;
    std::vector<client::Writer*> unpublished;
    for (const auto& [writer, path] : steps.files_) {
      std::string cause = "the program exits with code " + std::to_string(code);
      if (code == 0) {
        const auto closed = writer->Close();
        if (closed) continue;
        cause = closed.error().ToString();
      }
      unpublished.push_back(writer.get());
      std::ignore = std::fprintf(stderr, "picket: %s was never closed, and is NOT STORED: %s; use `with` or close()\n",
                                 path.c_str(), cause.c_str());
    }
    const auto timeout = NewCancellation(kCleanUpTimeoutMs);
    const client::Cancellation::Scope scope(*timeout);
    for (client::Writer* writer : unpublished) std::ignore = writer->Abandon();
    for (const auto& lock : steps.locks_) std::ignore = lock->Release();
  }

  pid_t process_ = ::getpid();  // a forked child inherits the handlers
  std::vector<std::pair<std::shared_ptr<client::Writer>, std::string>> files_;
  std::vector<std::shared_ptr<client::Lock>> locks_;
};

}  // namespace picket::python
