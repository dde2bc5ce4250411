// Releasing and taking the GIL in threads that may outlive the interpreter.
//
// Before 3.14, Python ends a daemon thread with pthread_exit when it asks for the GIL during shutdown. Unwinding its
// stack would release Python objects without the GIL, so such a thread sleeps until the process ends instead.
#pragma once

#include <pybind11/pybind11.h>
#include <unistd.h>

namespace picket::python {

// Runs a function of Python's C API that may ask for the GIL.
template <class Function>
void ParkAtShutdown(Function function) {
  struct Guard {
    ~Guard() {
      while (!returned) ::pause();  // NOLINT(bugprone-infinite-loop)
    }
    bool returned = false;
  } guard;
  function();
  guard.returned = true;
}

class ReleasedGil {
 public:
  ReleasedGil() : thread_(PyEval_SaveThread()) {}
  ~ReleasedGil() { Acquire(); }
  ReleasedGil(const ReleasedGil&) = delete;

  // Holds the GIL while `function` runs.
  template <class Function>
  auto WithGil(Function function) {
    struct Guard {
      ~Guard() { PyEval_SaveThread(); }
    };
    Acquire();
    const Guard guard;
    return function();
  }

 private:
  void Acquire() {
    ParkAtShutdown([this] { PyEval_RestoreThread(thread_); });
  }

  PyThreadState* const thread_;
};

}  // namespace picket::python
