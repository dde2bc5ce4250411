#include "client/core/read_ranges.h"

#include <algorithm>

#include "client/core/read/file_reader.h"
#include "client/core/session/requester.h"
#include "common/env/sync.h"

namespace picket {
namespace {

int64_t ClampedBound(int64_t bound, int64_t length) {
  return std::clamp<int64_t>(bound < 0 ? length + bound : bound, 0, length);
}

Task<> ReadWantedRange(FileReader* reader, int64_t length, WantedRange range, const TakeRange* take) {
  const int64_t begin = ClampedBound(range.begin, length);
  const int64_t end = std::max(begin, ClampedBound(range.end, length));
  const auto bytes = co_await reader->ReadAt(static_cast<uint64_t>(begin), static_cast<size_t>(end - begin));
  (*take)(range.index, bytes);
}

Task<> ReadRangesOfFile(FileSystem* files, const RangesByPath::value_type* file, Status* reachable,
                        const TakeRange* take) {
  const std::vector<WantedRange>& ranges = file->second;
  const auto fail_all = [&](const Error& error) {
    for (const WantedRange& range : ranges) (*take)(range.index, Fail(error));
  };
  Requester* const caller = co_await CurrentRequester();
  if (caller != nullptr && caller->HasLeft()) *reachable = Fail(Code::kDeadlineExceeded, "the caller has left");
  if (!*reachable) co_return fail_all(reachable->error());
  const auto reader = co_await files->Open(file->first);
  if (!reader) {
    const Code code = reader.error().code;
    if (code == Code::kUnavailable || code == Code::kDeadlineExceeded) *reachable = Fail(reader.error());
    co_return fail_all(reader.error());
  }
  const auto length = co_await (*reader)->Length();
  if (!length) co_return fail_all(length.error());
  const auto read = [&](size_t i) {
    return ReadWantedRange(reader->get(), static_cast<int64_t>(*length), ranges[i], take);
  };
  co_await InLanes(&files->env(), FileReader::kMaxPieces, ranges.size(), read);
}

}  // namespace

Task<> ReadFileRanges(FileSystem* files, RangesByPath ranges, TakeRange take) {
  Status reachable;
  auto next = ranges.cbegin();
  const auto read = [&](size_t) { return ReadRangesOfFile(files, &*next++, &reachable, &take); };
  co_await InLanes(&files->env(), FileSystem::kFilesInFlight, ranges.size(), read);
}

}  // namespace picket
