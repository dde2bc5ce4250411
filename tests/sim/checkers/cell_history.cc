#include "tests/sim/checkers/cell_history.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

namespace picket::sim {
namespace {

using Kind = CellOp::Kind;

class Cell final : public SequentialState {
 public:
  explicit Cell(const std::vector<CellOp>* ops) : ops_(ops) {}

  std::unique_ptr<SequentialState> After(size_t call) const override {
    const CellOp& op = (*ops_)[call];
    // What nobody knows of a write is said by its beginning.
    if (!op.answered && op.kind != Kind::kTouch) return nullptr;
    auto next = std::make_unique<Cell>(*this);
    switch (op.kind) {
      case Kind::kRead:
        if (!values_.contains(op.value)) return nullptr;
        if (settled_) next->values_ = {op.value};
        break;
      case Kind::kTouch:
        if (op.generation < generation_) return nullptr;
        next->values_.insert(op.value);
        next->settled_ = false;
        break;
      case Kind::kWrite:
        if (op.generation < generation_) return nullptr;
        next->values_ = {op.value};
        break;
      case Kind::kSettle:
        next->settled_ = true;
        next->generation_ = std::max(generation_, op.generation);
        break;
    }
    return next;
  }
  std::string Key() const override {
    return fmt::format("{} {} {}", settled_, generation_, fmt::join(values_, " "));
  }

 private:
  const std::vector<CellOp>* ops_;
  std::set<uint64_t> values_ = {0};  // any of them may be read
  bool settled_ = true;              // always the same one
  uint64_t generation_ = 0;          // whoever has a lower one is fenced
};

}  // namespace

std::string ToText(const CellOp& op) {
  switch (op.kind) {
    case Kind::kRead: return fmt::format("read {}", op.value);
    case Kind::kTouch: return fmt::format("write of {} begins", op.value);
    case Kind::kWrite: return fmt::format("write of {}", op.value);
    case Kind::kSettle: return "fence";
  }
  return {};
}

std::unique_ptr<SequentialState> EmptyCell(const std::vector<CellOp>* ops) { return std::make_unique<Cell>(ops); }

void CellHistory::EndRead(size_t read, uint64_t value) {
  history_.op(read).value = value;
  history_.op(read).answered = true;
  history_.Answered(read);
}

// Two steps: what may be read from now on, and, the number that is returned, what must be read once it is answered.
size_t CellHistory::BeginWrite(uint64_t value, uint64_t generation) {
  history_.Called({.kind = Kind::kTouch, .value = value, .generation = generation});
  return history_.Called({.kind = Kind::kWrite, .value = value, .generation = generation});
}

void CellHistory::EndWrite(size_t write) {
  history_.op(write).answered = true;
  history_.Answered(write);
  history_.LastChance(write - 1);
}

void CellHistory::EndFence(size_t fence, uint64_t generation) {
  for (size_t call = 0; call < history_.size(); ++call) {
    const CellOp& op = history_.op(call);
    if (op.generation != 0 && op.generation < generation) history_.LastChance(call);
  }
  history_.op(fence).generation = generation;
  history_.op(fence).answered = true;
  history_.Answered(fence);
}

}  // namespace picket::sim
