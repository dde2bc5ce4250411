// Keeps fork() and exit() apart from code that takes process-wide locks, above all those of OpenSSL.
//
// A child has only the thread that forked, so a lock that another thread held stays locked there. Such code therefore
// runs under a Pass, and the gate is shut around a fork. All functions are thread-safe.
#pragma once

#include <cstdint>
#include <functional>

#include "common/env/task.h"

namespace picket::posix {

class ForkGate {
 public:
  enum class Holder : uint8_t {
    kCaller,  // waits from the moment that the gate begins to shut
    kWorker,  // passes until all callers have left, because they may be waiting for it
  };

  // Waits while the gate is shut. Passes nest.
  class Pass {
   public:
    explicit Pass(Holder holder = Holder::kCaller);
    ~Pass();
    Pass(const Pass&) = delete;
    // False after Close: the process is exiting, and OpenSSL may be gone.
    explicit operator bool() const { return valid_; }

   private:
    bool valid_ = true;
  };

  // Covers a call of the name service, which takes locks of libc and may block for long. It waits while the gate is
  // shut, and exit() does not wait for it.
  class LookUp {
   public:
    LookUp();
    ~LookUp();
    LookUp(const LookUp&) = delete;
  };

  static bool ThisThreadHasPass();

  // Waits until no LookUp is running, or for `timeout`. REQUIRES: the gate is shut.
  static void AwaitLookUps(Nanos timeout);
  // Waits until no other thread has a pass, or for `timeout`. `wake` must wake those that sleep with one.
  // REQUIRES: one of the next three follows before the next Shut.
  static void Shut(const std::function<void()>& wake, Nanos timeout);
  static void Open();
  static void OpenInChild();
  // Final: the three above have no effect afterwards.
  static void Close();
};

}  // namespace picket::posix
