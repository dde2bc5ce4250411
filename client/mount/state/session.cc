#include "client/mount/state/session.h"

#include <algorithm>

namespace picket::mount {

WriteState Session::state() const {
  if (close_refusal) return WriteState::kEndRefused;
  if (refusal) return WriteState::kRefused;
  if (written_ns == 0) return WriteState::kUnwritten;
  if (HasBuffered() || unflushed_bytes > 0) return WriteState::kBuffered;
  if (uncommitted_bytes > 0) return WriteState::kFlushed;
  return mtime_ns == stored_mtime_ns ? WriteState::kDescribed : WriteState::kSynced;
}

bool Session::IsSmall() const {
  if (!untouched) return false;
  if (length > Extents::kPacketBytes) {
    return pending.bytes() == length && length <= std::min<uint64_t>(kMaxPutPayload, writer->status().chunk_size());
  }
  return length == 0 || Buffers(length - 1, length);
}

bool Session::Buffers(uint64_t begin, uint64_t end) const {
  return (in_hand && in_hand->offset < end && in_hand->end() > begin) || pending.Overlaps(begin, end);
}

std::vector<Extent> Session::Buffered(uint64_t begin, uint64_t end) const {
  std::vector<Extent> extents = pending.Within(begin, end);
  if (!in_hand) return extents;
  const uint64_t from = std::max(begin, in_hand->offset);
  const uint64_t to = std::min(end, in_hand->end());
  if (from < to) extents.insert(extents.begin(), {from, in_hand->bytes.Slice(from - in_hand->offset, to - from)});
  return extents;
}

void Session::Recharge(Counters* counters) {
  constexpr uint64_t kWriterWindowBytes = 8 << 20;  // what a writer that is not called may still hold
  const uint64_t charge = pending.memory() + (in_hand ? in_hand->bytes.size() : 0) +
                          std::min(unflushed_bytes, kWriterWindowBytes) + writer->UnsyncedMemory();
  counters->buffered_bytes = counters->buffered_bytes + charge - charged_bytes;
  charged_bytes = charge;
}

}  // namespace picket::mount
