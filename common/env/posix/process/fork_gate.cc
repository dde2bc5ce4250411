#include "common/env/posix/process/fork_gate.h"

#include <openssl/crypto.h>

#include <atomic>
#include <chrono>
#include <thread>

namespace picket::posix {
namespace {

enum class GateState : int { kOpen, kShutting, kShut, kClosed };

// Only atomics, because a mutex of the gate's own could be left locked in the child.
std::atomic<GateState> gate_state = GateState::kOpen;
std::atomic<int> threads_with_pass = 0;
std::atomic<int> running_look_ups = 0;
thread_local int passes_of_thread = 0;

// OpenSSL would do this a moment later, under one of its locks but without a pass.
struct OpenSslThreadState {
  ~OpenSslThreadState() {
    if (const ForkGate::Pass pass(ForkGate::Holder::kWorker); pass) OPENSSL_thread_stop();
  }
};

void CleanUpAtThreadExit() {
  thread_local bool registered = false;
  if (std::exchange(registered, true)) return;
  thread_local const OpenSslThreadState state;
}

void SetGateState(GateState state) {
  if (gate_state == GateState::kClosed) return;
  gate_state = state;
  gate_state.notify_all();
}

void AwaitAtMost(const std::atomic<int>& count, int limit, std::chrono::steady_clock::time_point deadline) {
  constexpr Nanos kPollPeriod = 50us;
  while (count > limit && std::chrono::steady_clock::now() < deadline) std::this_thread::sleep_for(kPollPeriod);
}

void AwaitOtherPasses(std::chrono::steady_clock::time_point deadline) {
  AwaitAtMost(threads_with_pass, ForkGate::ThisThreadHasPass() ? 1 : 0, deadline);
}

}  // namespace

ForkGate::Pass::Pass(Holder holder) {
  while (passes_of_thread == 0) {
    ++threads_with_pass;
    const GateState state = gate_state;
    if (state == GateState::kOpen || (state == GateState::kShutting && holder == Holder::kWorker)) break;
    --threads_with_pass;
    if (state == GateState::kClosed) {
      valid_ = false;
      return;
    }
    gate_state.wait(state);
  }
  ++passes_of_thread;
  CleanUpAtThreadExit();
}

ForkGate::Pass::~Pass() {
  if (valid_ && --passes_of_thread == 0) --threads_with_pass;
}

ForkGate::LookUp::LookUp() {
  // Not with a Pass, whose clean-up would enter OpenSSL from a detached thread, perhaps during exit().
  for (++running_look_ups; gate_state == GateState::kShut && !ThisThreadHasPass(); ++running_look_ups) {
    --running_look_ups;
    gate_state.wait(GateState::kShut);
  }
}

ForkGate::LookUp::~LookUp() { --running_look_ups; }

void ForkGate::AwaitLookUps(Nanos timeout) {
  AwaitAtMost(running_look_ups, 0, std::chrono::steady_clock::now() + timeout);
}

bool ForkGate::ThisThreadHasPass() { return passes_of_thread > 0; }

void ForkGate::Shut(const std::function<void()>& wake, Nanos timeout) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  SetGateState(GateState::kShutting);
  wake();
  AwaitOtherPasses(deadline);
  SetGateState(GateState::kShut);
  AwaitOtherPasses(deadline);  // of workers that came in between
}

void ForkGate::Open() { SetGateState(GateState::kOpen); }

void ForkGate::OpenInChild() {
  running_look_ups = 0;
  threads_with_pass = ThisThreadHasPass() ? 1 : 0;
  Open();
}

void ForkGate::Close() { SetGateState(GateState::kClosed); }

}  // namespace picket::posix
