#include "common/env/posix/net/send_queue.h"

#include <algorithm>

#include "common/base/check.h"

namespace picket::posix {

void SendQueue::PushPreface() {
  const auto preface = EncodePreface();
  Item item;
  std::copy(preface.begin(), preface.end(), item.head.begin());
  item.head_size = preface.size();
  Push(std::move(item));
}

uint64_t SendQueue::Push(Frame frame, bool loading, FrameMark mark) {
  PICKET_CHECK(frame.payload.file() == nullptr || frame.payload.size() > 0);
  Item item;
  if (framed_) {
    item.head = EncodeFrameHead(frame.header, frame.payload.size(), mark, frame.file != nullptr);
    item.head_size = item.head.size();
  }
  item.header = std::move(frame.header);
  item.payload = std::move(frame.payload);
  item.loading = loading;
  item.clear = mark == FrameMark::kClearPayload;
  item.lent = frame.receipt != 0 && item.payload.file() == nullptr && BufferPool::Loan::Possible(item.payload.buffer());
  if (item.lent) loans_.try_emplace(frame.receipt, item.payload.buffer());
  Push(std::move(item));
  return first_ticket_ + items_.size() - 1;
}

void SendQueue::Push(Item item) {
  bytes_ += item.size();
  items_.push_back(std::move(item));
}

void SendQueue::Loaded(uint64_t ticket, Payload payload) {
  if (ticket < first_ticket_) return;
  PICKET_CHECK(ticket - first_ticket_ < items_.size());
  Item& item = items_[ticket - first_ticket_];
  PICKET_CHECK(item.loading && item.payload.size() == payload.size());
  item.payload = std::move(payload);
  item.loading = false;
}

std::vector<std::pair<uint64_t, FileSlice>> SendQueue::BeginLoading(bool (*wanted)(const FileSlice&)) {
  std::vector<std::pair<uint64_t, FileSlice>> slices;
  for (size_t i = 0; i < items_.size(); ++i) {
    const FileSlice* slice = items_[i].payload.file();
    if (slice == nullptr || items_[i].loading || !wanted(*slice)) continue;
    items_[i].loading = true;
    slices.emplace_back(first_ticket_ + i, *slice);
  }
  return slices;
}

SendQueue SendQueue::CopyFront(size_t size) const {
  SendQueue front(framed_);
  for (const Item& item : items_) {
    if (item.loading || front.bytes_ >= size + sent_ || front.frames() == kPiecesMax) break;
    front.Push(item);
  }
  if (!front.empty()) front.Consume(sent_);
  return front;
}

std::vector<std::shared_ptr<File>> SendQueue::Files() const {
  std::vector<std::shared_ptr<File>> files;
  for (const Item& item : items_) {
    if (const FileSlice* slice = item.payload.file()) files.push_back(slice->file);
  }
  return files;
}

SendQueue::Batch SendQueue::Next(std::span<iovec, kPiecesMax> pieces) const {
  Batch batch;
  size_t skip = sent_;
  auto add = [&](const void* data, size_t size) {
    const size_t skipped = std::min(skip, size);
    skip -= skipped;
    if (skipped < size) {
      pieces[batch.pieces++] = {static_cast<char*>(const_cast<void*>(data)) + skipped, size - skipped};
    }
  };
  for (const Item& item : items_) {
    if (batch.pieces + 3 > pieces.size()) break;
    add(item.head.data(), item.head_size);
    add(item.header.data(), item.header.size());
    const FileSlice* file = item.payload.file();
    if (file == nullptr && !item.lent && !item.clear) {
      const Buffer payload = item.payload.buffer();
      add(payload.data(), payload.size());
      continue;
    }
    if (item.loading) break;
    if (batch.pieces > 0) {
      batch.payload_follows = true;
    } else if (item.lent) {
      batch.lent = item.payload.buffer().span().subspan(skip);
    } else if (file == nullptr) {
      add(item.payload.buffer().data(), item.payload.size());
    } else {
      batch.file = file;
      batch.file_sent = skip;
    }
    break;
  }
  return batch;
}

bool SendQueue::AtClearPayload() const {
  if (items_.empty()) return false;
  const Item& item = items_.front();
  return item.clear && !item.loading && sent_ >= item.head_size + item.header.size();
}

void SendQueue::Consume(size_t size) {
  PICKET_CHECK(size <= bytes_);
  bytes_ -= size;
  sent_ += size;
  while (!items_.empty() && sent_ >= items_.front().size()) {
    sent_ -= items_.front().size();
    items_.pop_front();
    ++first_ticket_;
  }
}

void SendQueue::Delivered(uint64_t receipt) {
  for (auto it = loans_.begin(); it != loans_.end() && it->first <= receipt; it = loans_.erase(it)) it->second.Return();
}

void SendQueue::Clear() {
  loans_.clear();
  first_ticket_ += items_.size();
  items_.clear();
  sent_ = bytes_ = 0;
}

}  // namespace picket::posix
