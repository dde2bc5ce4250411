#include "tests/sim/workloads/closing_program.h"

#include <algorithm>

#include "tests/sim/checkers/pattern.h"

namespace picket::sim {

Status ClosingProgram::End(Status outcome) {
  if (outcome) file_.history.Succeed(world_.now());
  return outcome;
}

Task<Status> ClosingProgram::Open() {
  const bool creates = std::exchange(file_.state, ClosingFile::State::kTaken) == ClosingFile::State::kMissing;
  const bool truncates = file_.length > 0 && rng_.Chance(0.2);
  const uint32_t mode = creates ? DrawMode() : 0;
  if (creates) {
    file_.name = NewName();
    Begin({FileCall::Kind::kCreate, mode, file_.name});
  } else if (truncates) {
    file_.length = 0;
    Begin({FileCall::Kind::kTruncate, 0});
  }
  const auto opened = co_await host_.Open(caller_, file_.name, {.write = true, .truncate = truncates}, mode);
  if (!opened) {
    if (!creates && !truncates) file_.state = ClosingFile::State::kClosed;
    co_return Fail(opened.error());
  }
  open_ = *opened;
  if (creates || truncates) file_.history.Succeed(world_.now());
  co_return Status();
}

Task<Status> ClosingProgram::Step() {
  const uint64_t kind = rng_.Below(100);
  if (kind < 45) co_return co_await Write();
  if (kind < 53) co_return co_await Truncate();
  if (kind < 66) {
    const uint32_t mode = DrawMode();
    co_return co_await SetAttribute({FileCall::Kind::kChmod, mode}, {.mode = mode});
  }
  if (kind < 72) {
    const uint64_t id = 1000 + file_.history.calls();
    const std::string name = std::to_string(id);
    co_return co_await SetAttribute({FileCall::Kind::kChown, id}, {.owner = name, .group = name});
  }
  if (kind < 81) {
    const uint64_t time_ns = file_.history.calls() * 1'000'000'000;  // long before any clock of the run
    const auto time = static_cast<int64_t>(time_ns);
    co_return co_await SetAttribute({FileCall::Kind::kSetTimes, time_ns}, {.atime_ns = time, .mtime_ns = time});
  }
  if (kind < 87) co_return co_await Rename();
  co_return co_await Sync();
}

Task<Status> ClosingProgram::Close() {
  Begin({FileCall::Kind::kClose});
  PICKET_CO_TRY(End(co_await host_.Close(open_)));
  file_.state = ClosingFile::State::kClosed;
  co_return Status();
}

Task<> ClosingProgram::Abandon() { std::ignore = co_await host_.Close(open_); }

// Most files stay small, and some get a few bytes around the end of a chunk.
Task<Status> ClosingProgram::Write() {
  uint64_t offset = rng_.Chance(0.5) ? file_.length : rng_.Below(file_.length + 1);
  if (rng_.Chance(0.02)) offset = kChunkBytes - rng_.Below(5'000);
  const uint64_t size = 8 + rng_.Below(rng_.Chance(0.03) ? 400'000 : 8'000);
  const std::string bytes(PatternBuffer(rng_.Next(), 0, size).view());
  file_.length = std::max(file_.length, offset + size);
  Begin({FileCall::Kind::kWrite, offset, bytes});
  co_return End(co_await host_.Write(open_, offset, bytes));
}

Task<Status> ClosingProgram::Truncate() {
  const bool shrinks = file_.length > 0 && rng_.Chance(0.6);
  file_.length = shrinks ? rng_.Below(file_.length) : file_.length + 1 + rng_.Below(5'000);
  Begin({FileCall::Kind::kTruncate, file_.length});
  co_return End(co_await host_.Truncate(open_, file_.length));
}

Task<Status> ClosingProgram::SetAttribute(FileCall call, mount::AttributeChange change) {
  Begin(std::move(call));
  const auto set = co_await host_.mount().SetAttributes(caller_, open_.node, std::move(change));
  if (!set) co_return Fail(set.error());
  co_return End(Status());
}

Task<Status> ClosingProgram::Rename() {
  const std::string from = std::exchange(file_.name, NewName());
  Begin({FileCall::Kind::kRename, 0, file_.name});
  co_return End(co_await host_.Rename(caller_, from, file_.name));
}

Task<Status> ClosingProgram::Sync() {
  Begin({FileCall::Kind::kSync});
  co_return End(co_await host_.mount().Fsync(caller_, open_.opened.handle, /*data_only=*/rng_.Chance(0.5)));
}

}  // namespace picket::sim
