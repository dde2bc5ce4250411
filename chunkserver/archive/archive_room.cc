#include "chunkserver/archive/archive_room.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/mutation.h"

namespace picket::cs {
namespace {

constexpr uint64_t kRounding = 8 << 10;  // two files may end within a block

}  // namespace

Task<Status> ArchiveRoom::Begin(Write write) {
  constexpr uint64_t kShareOfDisk = 1024;
  PICKET_CO_ASSIGN(space, co_await fs_.Space(write.dir));
  const uint64_t free = space.free_bytes - std::min(space.free_bytes, keep_free_);
  uint64_t wanted = std::min(keep_free_, std::clamp(space.total_bytes / kShareOfDisk, kLeastSpare, kMostSpare));
  if (PICKET_MUTANT(archive_spare_room)) wanted = 0;
  const uint64_t left = left_.value_or(write.newest_log.empty() ? 0 : wanted);
  const bool refills = left < wanted - (wanted / 8) && free >= wanted;
  if (write.path == holder_ && write.size <= left && !refills) {
    left_ = left - write.size;
    co_return Status();
  }
  if (write.size <= free && (!write.is_log || wanted == 0)) co_return Status();
  if (free + left < write.size + (write.is_log ? 0 : wanted / 2)) {
    co_return Fail(Code::kNoSpace, fmt::format("{} has only {} bytes free", write.dir, space.free_bytes));
  }
  if (!write.newest_log.empty()) std::ignore = co_await Preallocate(write.newest_log, 0);
  holder_.clear();
  const uint64_t rest = free + left - write.size;
  left_ = std::min(wanted, rest - std::min(rest, kRounding));
  co_return Status();
}

Task<> ArchiveRoom::End(Write write, Status outcome) {
  constexpr uint64_t kAttempts = 8;
  if (!outcome && outcome.error().code == Code::kNoSpace) left_ = 0;
  std::string segment = write.is_log ? std::move(write.path) : std::move(write.newest_log);
  if (!holder_.empty() || segment.empty() || !left_) co_return;
  // After a start it was only estimated, and other software may have taken a part of it meanwhile.
  uint64_t bytes = *left_;
  for (uint64_t attempt = 1; bytes > 0; ++attempt) {
    const Status held = co_await Preallocate(segment, bytes);
    if (held) break;
    std::ignore = co_await Preallocate(segment, 0);  // a failed call may have allocated a part
    const auto space = co_await fs_.Space(write.dir);
    const uint64_t most = std::min(bytes, space.value_or(SpaceInfo()).free_bytes);
    bytes = attempt == kAttempts ? 0 : most - std::min(most, kRounding * attempt * attempt);
  }
  left_ = bytes;
  holder_ = std::move(segment);
}

Task<Status> ArchiveRoom::Preallocate(std::string path, uint64_t bytes) {
  PICKET_CO_ASSIGN(file, co_await fs_.Open(std::move(path), OpenMode::kReadWrite));
  PICKET_CO_ASSIGN(size, co_await file->Size());
  if (bytes == 0) co_return co_await file->Truncate(size);
  co_return co_await file->Reserve(size + bytes);
}

}  // namespace picket::cs
