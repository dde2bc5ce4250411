// What clients called and what they were answered, in the order in which that happened, until it is judged.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tests/sim/checkers/linearizable.h"

namespace picket::sim {

// The order of all calls and answers of a run: there is one thread.
class Ticks {
 public:
  uint64_t Next() { return ++last_; }

 private:
  uint64_t last_ = 0;
};

// Of one object. `Op` says what was called, and what was answered.
template <class Op>
class History {
 public:
  explicit History(Ticks* ticks) : ticks_(ticks) {}

  // A number for Answered. Whoever never answers, or only that it does not know, leaves it open.
  size_t Called(Op op) {
    calls_.push_back({.begin = ticks_->Next()});
    ops_.push_back(std::move(op));
    return ops_.size() - 1;
  }
  void Answered(size_t call) {
    calls_[call].end = std::min(calls_[call].end, ticks_->Next());
    calls_[call].certain = true;
  }
  // If it has not happened by now, it never will.
  void LastChance(size_t call) { calls_[call].end = std::min(calls_[call].end, ticks_->Next()); }

  Op& op(size_t call) { return ops_[call]; }
  const std::vector<Op>& ops() const { return ops_; }
  const std::vector<Call>& calls() const { return calls_; }
  size_t size() const { return ops_.size(); }

 private:
  Ticks* ticks_;
  std::vector<Op> ops_;
  std::vector<Call> calls_;
};

}  // namespace picket::sim
