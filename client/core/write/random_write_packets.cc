// RandomWriteChunk: packets on their way, and the waits for them.
#include <algorithm>
#include <iterator>

#include "client/core/write/put_chunk.h"
#include "client/core/write/random_write_chunk.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"

namespace picket {
namespace {

// Fewer zeros are sent as bytes.
constexpr uint64_t kMinGapBytes = 256 << 10;
// A file system without holes must write them within a packet's time.
constexpr uint64_t kMaxGapBytes = 64 << 20;

// All gaps share these, so that a gap costs no memory while it is kept.
const Buffer& GapZeros() {
  static const Buffer zeros = Buffer::Zeros(kMaxPacketSize);
  return zeros;
}

bool IsWholeBlocks(uint64_t offset, uint64_t size) { return offset % kBlockSize == 0 && size % kBlockSize == 0; }

Packet ZeroPacket(uint64_t offset, uint64_t size) {
  if (!IsWholeBlocks(offset, size)) return MakePacket(offset, GapZeros().Slice(0, size));
  static const uint32_t crc = Crc32c(GapZeros().data(), kBlockSize);
  return {offset, GapZeros().Slice(0, size), std::vector<uint32_t>(size / kBlockSize, crc)};
}

}  // namespace

// Takes in what the stream has learned.
void RandomWriteChunk::Absorb() {
  while (sent_ > 0 && ops_.front().serial <= stream_->acked_serial()) {
    const Op& op = ops_.front();
    replaced_ = replaced_ || op.overwrite;
    if (file_.options.resumable && op.number != 0) {
      unsynced_.Add(op.packet.offset, op.packet.data, /*shared=*/op.packet.data.memory() == GapZeros().memory());
    }
    ops_.pop_front();
    --sent_;
    chunk_.Progressed();
  }
  if (stream_->acked() > acked_) {
    acked_ = stream_->acked();
    TraceAcknowledged(&env_, stream_->grant(), acked_);
  }
  shown_ = std::max(shown_, stream_->told());
  while (!unseen_.empty() && (ops_.empty() || unseen_.front().number < ops_.front().number) &&
         unseen_.front().offset + unseen_.front().bytes.size() <= shown_) {
    unseen_.pop_front();
  }
  if (sync_serial_ != 0 && stream_->synced_serial() >= sync_serial_) {
    sync_serial_ = 0;
    dirty_ = sync_wanted_ = replaced_ = false;
    durable_ = acked_;
    unsynced_.Clear();
  }
}

Status RandomWriteChunk::Rewind() {
  NoteGrant();
  const uint64_t length = stream_->acked();
  acked_ = length;
  shown_ = std::min(shown_, length);
  sync_serial_ = 0;
  // All of the set have what was appended below L; overwrites they may have or not.
  sent_ = 0;
  tail_ = length;
  std::deque<Op> again;
  for (Op& op : ops_) {
    op.serial = 0;
    if (!op.overwrite && op.packet.end() <= length) continue;
    if (!op.overwrite && op.packet.offset < length) {
      auto rest = TailOf(op.packet, length);
      if (!rest) return Fail(std::move(rest).error());
      op.packet = std::move(*rest);
    }
    tail_ = std::max(tail_, op.packet.end());
    if (op.overwrite && PICKET_MUTANT(client_resend_overwrites)) continue;
    again.push_back(std::move(op));
  }
  ops_ = std::move(again);
  return {};
}

void RandomWriteChunk::ResendUnsynced(uint64_t length) {
  std::erase_if(ops_, [](const Op& op) { return op.number == 0; });
  std::vector<Op> again;
  for (const bool overwrite : {true, false}) {
    for (Extent& extent : overwrite ? unsynced_.Within(0, length) : unsynced_.Within(length, UINT64_MAX)) {
      again.push_back({MakePacket(extent.offset, std::move(extent.bytes)), overwrite});
    }
  }
  ops_.insert(ops_.begin(), std::make_move_iterator(again.begin()), std::make_move_iterator(again.end()));
}

size_t RandomWriteChunk::GapEnd() const {
  uint64_t bytes = 0;
  size_t end = sent_;
  for (; end < ops_.size() && !ops_[end].overwrite; ++end) {
    const Packet& packet = ops_[end].packet;
    if (packet.data.memory() != GapZeros().memory() || !IsWholeBlocks(packet.offset, packet.data.size())) break;
    if (packet.offset != stream_->end() + bytes || bytes + packet.data.size() > kMaxGapBytes) break;
    bytes += packet.data.size();
  }
  return bytes >= kMinGapBytes ? end : sent_;
}

void RandomWriteChunk::SendGap(size_t end) {
  std::vector<uint32_t> crcs;
  for (size_t i = sent_; i < end; ++i) std::ranges::copy(ops_[i].packet.crcs, std::back_inserter(crcs));
  stream_->SendGap(crcs);
  for (; sent_ < end; ++sent_) ops_[sent_].serial = stream_->serial();
  dirty_ = true;
}

void RandomWriteChunk::SendNext() {
  const size_t gap_end = GapEnd();
  if (gap_end > sent_) return SendGap(gap_end);
  Op& op = ops_[sent_];
  // The last packet carries the sync that is being waited for.
  const bool sync = sync_wanted_ && tell_wanted_ && sent_ + 1 == ops_.size();
  if (op.overwrite) {
    stream_->Overwrite(op.packet, sync);
  } else {
    stream_->Send(op.packet, sync, /*flush=*/sync);
  }
  op.serial = stream_->serial();
  if (sync) sync_serial_ = op.serial;
  ++sent_;
  dirty_ = true;
}

Task<Status> RandomWriteChunk::Drive(Condition done) {
  chunk_.LeaveSilentMember();
  while (true) {
    Absorb();
    if (file_.error) co_return Fail(*file_.error);
    if (done(*this)) co_return Status();
    if (!AllSent()) chunk_.LeaveSlowMember();
    if (stream_->expired() && stream_->in_flight() > 0) {
      co_await news_->Wait();
    } else if (stream_->broken()) {
      PICKET_CO_TRY(co_await chunk_.Recover(file_.options.resumable ? durable_ : UINT64_MAX));
    } else if (!AllSent() && stream_->room()) {
      SendNext();
    } else if (sync_wanted_ && AllSent() && stream_->room() && sync_serial_ == 0) {
      stream_->SendSync();
      sync_serial_ = stream_->serial();
    } else if (tell_wanted_ && ops_.empty() && stream_->in_flight() == 0 && !Told()) {
      stream_->Tell();
    } else {
      co_await news_->Wait();
    }
  }
}

void RandomWriteChunk::Queue(Packet packet) {
  ++numbered_;
  if (file_.options.resumable) unseen_.push_back({numbered_, packet.offset, packet.data});
  const bool overwrite = packet.offset < tail_;
  tail_ = std::max(tail_, packet.end());
  ops_.push_back({std::move(packet), overwrite, 0, numbered_});
}

void RandomWriteChunk::QueueZerosUpTo(uint64_t end) {
  while (tail_ < end) Queue(ZeroPacket(tail_, std::min(end - tail_, PacketRoom(tail_, file_.chunk_size()))));
}

// From a position at or below the planned end.
Task<Status> RandomWriteChunk::Put(uint64_t at, Buffer data, bool sync_follows) {
  while (!data.empty()) {
    uint64_t size = std::min<uint64_t>(data.size(), PacketRoom(at, file_.chunk_size()));
    if (at < tail_) size = std::min(size, tail_ - at);
    Queue(MakePacket(at, data.Slice(0, size)));
    at += size;
    data = data.Slice(size, data.size() - size);
    if (data.empty() && sync_follows) break;
    PICKET_CO_TRY(co_await Drive([](const RandomWriteChunk& s) { return s.AllSent(); }));
  }
  co_return Status();
}

Task<Status> RandomWriteChunk::WriteAt(uint64_t at, Buffer data, bool sync_follows) {
  // After a refusal the caller gives the same bytes again, which must not pile up.
  if (!AllSent()) PICKET_CO_TRY(co_await Drive([](const RandomWriteChunk& s) { return s.AllSent(); }));
  if (tail_ < at) {
    const uint64_t blocks_begin = BlocksIn(tail_) * kBlockSize;
    const uint64_t blocks_end = at / kBlockSize * kBlockSize;
    if (blocks_begin + kMinGapBytes <= blocks_end) {
      QueueZerosUpTo(blocks_begin);
      QueueZerosUpTo(blocks_end);
    }
    QueueZerosUpTo(at);
    PICKET_CO_TRY(co_await Drive([](const RandomWriteChunk& s) { return s.AllSent(); }));
  }
  co_return co_await Put(at, std::move(data), sync_follows);
}

Task<Status> RandomWriteChunk::Flush() {
  tell_wanted_ = true;
  Status done = co_await Drive([](const RandomWriteChunk& s) { return s.Flushed() && !s.sync_wanted_ && s.Told(); });
  tell_wanted_ = false;
  co_return done;
}

Task<Status> RandomWriteChunk::Sync() {
  sync_wanted_ = dirty_ || !AllSent();
  PICKET_CO_TRY(co_await Flush());
  co_return doubt_ ? Fail(*doubt_) : Status();
}

void RandomWriteChunk::AddUnseen(uint64_t begin, uint64_t end, std::vector<Extent>* unseen) const {
  const uint64_t start = index_ * file_.chunk_size();
  if (end <= start) return;
  for (Extent& extent : unsynced_.Within(begin - std::min(begin, start), end - start)) {
    unseen->push_back({start + extent.offset, std::move(extent.bytes)});
  }
  for (const Unseen& written : unseen_) {
    const uint64_t offset = start + written.offset;
    const uint64_t from = std::max(begin, offset);
    const uint64_t to = std::min(end, offset + written.bytes.size());
    if (from < to) unseen->push_back({from, written.bytes.Slice(from - offset, to - from)});
  }
}

bool RandomWriteChunk::ShowsAllBelow(uint64_t end) const {
  const uint64_t start = index_ * file_.chunk_size();
  return std::ranges::none_of(unseen_, [&](const Unseen& written) { return start + written.offset < end; }) &&
         std::ranges::none_of(ops_, [&](const Op& op) { return start + op.packet.offset < end; });
}

void RandomWriteChunk::Stop() {
  if (stream_) stream_->Stop();
  news_->NotifyAll();
}

}  // namespace picket
