// Reads and writes of one place in a file, as one object that a history can be checked against. What Picket promises
// of it: a write that was answered is what is read from then on; while one is under way, the place may be read as
// before it or after it, in any order, since replicas take it one after the other; a writer that was fenced changes
// nothing any more, and what it left behind is the same for every reader.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/checkers/history.h"

namespace picket::sim {

struct CellOp {
  enum class Kind : uint8_t {
    kRead,
    kTouch,   // a write has begun: its value may be read, and the one before as well
    kWrite,   // it was answered: only its value is left
    kSettle,  // whoever wrote before is fenced: one value is left, whichever
  };
  Kind kind = Kind::kRead;
  uint64_t value = 0;
  uint64_t generation = 0;  // of the session that writes
  bool answered = false;
};
std::string ToText(const CellOp& op);

// A place that holds 0. `ops` must outlive it and what follows from it.
std::unique_ptr<SequentialState> EmptyCell(const std::vector<CellOp>* ops);

class CellHistory {
 public:
  explicit CellHistory(Ticks* ticks) : history_(ticks) {}

  size_t BeginRead() { return history_.Called({.kind = CellOp::Kind::kRead}); }
  // One that fails is not ended.
  void EndRead(size_t read, uint64_t value);
  size_t BeginWrite(uint64_t value, uint64_t generation);
  // One whose outcome nobody knows is not ended.
  void EndWrite(size_t write);
  // A session is about to be opened, and was, with this generation: whoever has a lower one is fenced.
  size_t BeginFence() { return history_.Called({.kind = CellOp::Kind::kSettle}); }
  void EndFence(size_t fence, uint64_t generation);

  size_t size() const { return history_.size(); }
  const History<CellOp>& history() const { return history_; }
  LinearizableResult Check() const { return CheckLinearizable(history_.calls(), *EmptyCell(&history_.ops())); }

 private:
  History<CellOp> history_;
};

}  // namespace picket::sim
