// A WriteSession whose file is small: put whole, and committed together with the file's close.
#include <algorithm>
#include <cstring>
#include <utility>

#include "client/core/write/put_chunk.h"
#include "client/core/write/write_session.h"

namespace picket {

uint64_t WriteSession::BytesToHold() const {
  static_assert(kMaxPutPayload <= kMaxQueued * kMaxPacketSize);
  const uint64_t limit = may_put_ ? PutLimit(*file_.opened.reserved) : 0;
  return limit > kMaxPacketSize && file_.options.expected_bytes <= limit ? limit : 0;
}

void WriteSession::StopHolding() {
  hold_bytes_ = 0;
  news_->NotifyAll();
}

bool WriteSession::MayPut() const {
  if (!may_put_ || queue_.front().packet.offset != 0 || queue_.back().index != 0) return false;
  if (queue_.back().packet.end() > PutLimit(*file_.opened.reserved)) return false;
  // The checksums of a packet that a flush has cut cannot be joined with those of the next.
  const auto is_full = [](const Queued& queued) { return queued.packet.data.size() == kMaxPacketSize; };
  if (!std::all_of(queue_.begin(), queue_.end() - 1, is_full)) return false;
  return closing_ || (adopted() && TellWanted());
}

Packet WriteSession::JoinQueue() {
  if (queue_.size() == 1) return queue_.front().packet;
  Packet whole{0, env_.Allocate(queue_.back().packet.end()), {}};
  for (Queued& queued : queue_) {
    Packet& packet = queued.packet;
    const Buffer place = whole.data.Slice(packet.offset, packet.data.size());
    std::memcpy(place.data(), packet.data.data(), place.size());
    packet.data = place;  // so that the bytes are in memory only once
    whole.crcs.insert(whole.crcs.end(), packet.crcs.begin(), packet.crcs.end());
  }
  return whole;
}

// Tried once. The packets stay in the queue until the file is closed: whatever goes wrong, the next step begins a chunk
// of its own for them.
Task<Status> WriteSession::Put() {
  may_put_ = false;
  const auto packets = std::ssize(queue_);
  const Packet content = JoinQueue();
  const proto::WriteGrant& reserved = *file_.opened.reserved;
  const bool sync = file_.options.sync || SyncWanted();
  auto put = PutChunk(&env_, file_.keeper->channels(), reserved, content, sync);
  const auto committed = co_await file_.PutAndCommit(std::move(put), &reserved, content.end(), sync, !adopted());
  if (!committed) co_return Fail(committed.error());
  if (!*committed) co_return Status();
  queue_.erase(queue_.begin(), queue_.begin() + packets);
  if (reserve_) reserve_(queue_.size());
  Sealed(reserved, content.end(), sync);
  co_return Status();
}

}  // namespace picket
