#include "chunkserver/disk/read_around.h"

#include <algorithm>
#include <cstring>

#include "common/env/volume.h"

namespace picket::cs {

Task<Status> ReadAroundErrors(File* file, uint64_t offset, Buffer into, size_t unit, bool* failed) {
  const auto whole = co_await file->ReadAt(offset, into);
  for (size_t at = 0; !whole && at < into.size(); at += unit) {
    const Buffer part = into.Slice(at, std::min(unit, into.size() - at));
    const auto read = co_await file->ReadAt(offset + at, part);
    if (read) continue;
    if (IsResourceShortage(read.error())) co_return Fail(read.error());
    std::memset(part.data(), 0, part.size());
    *failed = true;
  }
  co_return Status();
}

}  // namespace picket::cs
