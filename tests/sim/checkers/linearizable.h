// Could what clients saw have come from one object that does one operation at a time? Wing and Gong's search for such
// an order, which remembers what it has tried: each operation takes effect once, between its call and its answer.
//
// One whose outcome nobody knows may have taken effect at any time since, or never. One that is known to have had its
// last chance (its writer was fenced) ends there, and may still never have happened.
//
// Pure. For small histories: at most kMaxCalls operations.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

namespace picket::sim {

struct Call {
  static constexpr uint64_t kNever = UINT64_MAX;
  uint64_t begin = 0;       // in the order of all calls and answers
  uint64_t end = kNever;
  bool certain = false;     // it was answered, so it has happened
};

// The object, as it is between two operations. Immutable.
class SequentialState {
 public:
  virtual ~SequentialState() = default;
  // As it is after call number `call`; null when that call can't be next: here it would have been answered otherwise.
  virtual std::unique_ptr<SequentialState> After(size_t call) const = 0;
  // Equal for states that nothing will ever tell apart.
  virtual std::string Key() const = 0;
};

enum class Linearizable : uint8_t {
  kYes,
  kNo,
  kUnknown,  // given up after kMaxStates
};

struct LinearizableResult {
  Linearizable verdict = Linearizable::kYes;
  // The most that could be put in order before something did not fit: for whoever looks at a failure.
  std::vector<size_t> order;
};

inline constexpr size_t kMaxCalls = 64;
inline constexpr size_t kMaxStates = 20'000;

// REQUIRES: at most kMaxCalls; a call that is `certain` has an end.
LinearizableResult CheckLinearizable(std::span<const Call> calls, const SequentialState& initial);

}  // namespace picket::sim
