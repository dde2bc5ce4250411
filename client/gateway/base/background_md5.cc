#include "client/gateway/base/background_md5.h"

#include <algorithm>
#include <vector>

#include "client/gateway/base/md5.h"
#include "client/gateway/base/stream_pool.h"
#include "common/env/sync.h"

namespace picket::gateway {
namespace {

// A smaller piece is not worth waking a thread for, and may keep as much memory from being freed.
constexpr size_t kMinThreadPiece = 64 << 10;

size_t HeldBytes(const std::deque<Buffer>& pieces) {
  size_t bytes = 0;
  for (const Buffer& piece : pieces) bytes += std::max(piece.size(), kMinThreadPiece);
  return bytes;
}

// An upload's part of a batch. The thread has it to itself.
struct Md5Work {
  Md5 md5;
  std::deque<Buffer> pieces;  // none is empty
};

// Leaves pieces over if too few uploads have any: the next batch may have more.
void HashBatch(std::vector<Md5Work>& batch) {
  if (batch.size() < Md5::kMinLanes) {
    for (Md5Work& work : batch) {
      for (const Buffer& piece : std::exchange(work.pieces, {})) work.md5.Update(piece.view());
    }
    return;
  }
  std::vector<Md5Work*> active;
  active.reserve(batch.size());
  for (Md5Work& work : batch) active.push_back(&work);
  // Lanes that are mostly empty are a waste too.
  const size_t fewest = std::max(Md5::kMinLanes, batch.size() - 2);
  for (std::vector<Md5::Lane> lanes; active.size() >= fewest; lanes.clear()) {
    for (Md5Work* work : active) lanes.push_back({&work->md5, work->pieces.front().view()});
    Md5::UpdateTogether(lanes);
    for (size_t i = 0; i < lanes.size(); ++i) {
      Buffer& piece = active[i]->pieces.front();
      piece = piece.Slice(piece.size() - lanes[i].bytes.size(), lanes[i].bytes.size());
      if (piece.empty()) active[i]->pieces.pop_front();
    }
    std::erase_if(active, [](const Md5Work* work) { return work->pieces.empty(); });
  }
}

}  // namespace

struct BackgroundMd5::Upload {
  Upload(Env& env, ReserveBuffers r) : reserve(std::move(r)), progressed(env) {}

  // For what it holds, and so much more. The first buffer is granted without being counted.
  bool Reserve(size_t more) const {
    const size_t bytes = hashing_bytes + HeldBytes(queued) + more;
    const size_t buffers = 1 + (bytes + StreamPool::kBufferBytes - 1) / StreamPool::kBufferBytes;
    return !reserve || reserve(buffers) >= buffers;
  }

  const ReserveBuffers reserve;
  Md5 md5;  // out of date while a batch has a copy
  std::deque<Buffer> queued;
  size_t hashing_bytes = 0;
  bool pending = false;  // it waits in the queue, or is in the batch
  Signal progressed;
};

void BackgroundMd5::Queue::Add(std::shared_ptr<Upload> upload) {
  waiting_.push_back(std::move(upload));
  if (!std::exchange(feeding_, true)) env_.SpawnNow(FeedThread());
}

Task<> BackgroundMd5::Queue::FeedThread() {
  while (!waiting_.empty()) {
    std::vector<std::shared_ptr<Upload>> uploads;
    const auto batch = std::make_shared<std::vector<Md5Work>>();
    for (; !waiting_.empty() && uploads.size() < Md5::kMaxLanes; waiting_.pop_front()) {
      Upload& upload = *uploads.emplace_back(waiting_.front());
      Md5Work& work = batch->emplace_back(upload.md5);
      for (; !upload.queued.empty() && HeldBytes(work.pieces) < kBatchBytes; upload.queued.pop_front()) {
        work.pieces.push_back(std::move(upload.queued.front()));
      }
      upload.hashing_bytes = HeldBytes(work.pieces);
      upload.progressed.NotifyAll();
    }
    Fn hash = [batch] { HashBatch(*batch); };
    co_await env_.OffloadRead(std::move(hash));
    for (size_t i = 0; i < uploads.size(); ++i) {
      Upload& upload = *uploads[i];
      const Md5Work& work = (*batch)[i];
      upload.md5 = work.md5;
      upload.queued.insert(upload.queued.begin(), work.pieces.begin(), work.pieces.end());
      upload.hashing_bytes = 0;
      upload.Reserve(0);
      upload.pending = !upload.queued.empty();
      if (upload.pending) waiting_.push_back(uploads[i]);
      upload.progressed.NotifyAll();
    }
  }
  feeding_ = false;
}

BackgroundMd5::BackgroundMd5(Queue& queue, ReserveBuffers reserve)
    : queue_(queue), upload_(std::make_shared<Upload>(queue.env_, std::move(reserve))) {}

Task<> BackgroundMd5::Update(Buffer piece) {
  if (piece.empty()) co_return;
  Upload& upload = *upload_;
  const size_t cost = std::max(piece.size(), kMinThreadPiece);
  while (upload.pending && (HeldBytes(upload.queued) >= kBatchBytes || !upload.Reserve(cost))) {
    co_await upload.progressed.Wait();
  }
  if (!upload.pending && (piece.size() < kMinThreadPiece || !upload.Reserve(cost))) {
    co_return upload.md5.Update(piece.view());
  }
  upload.queued.push_back(std::move(piece));
  if (!std::exchange(upload.pending, true)) queue_.Add(upload_);
}

Task<std::string> BackgroundMd5::Finish() {
  while (upload_->pending) co_await upload_->progressed.Wait();
  co_return upload_->md5.Finish();
}

}  // namespace picket::gateway
