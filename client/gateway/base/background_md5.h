// The MD5 of a large upload, computed on a thread while the loop receives and stores the next bytes. It takes longer
// than all of the loop's other work on them (bench/tuning.md). The uploads of one loop share a thread, which hashes
// them together (md5.h). Runs on one executor.
#pragma once

#include <deque>
#include <memory>
#include <string>

#include "client/core/session/reserve_buffers.h"
#include "common/env/env.h"

namespace picket::gateway {

class BackgroundMd5 {
  struct Upload;

 public:
  // Smaller uploads gain too little from the thread.
  static constexpr uint64_t kMinUploadBytes = 2 << 20;
  // So much of an upload may wait while the thread hashes as much. The thread idles between two such batches.
  static constexpr size_t kBatchBytes = 2 << 20;

  // One for each loop. It outlives the loop's tasks.
  class Queue {
   public:
    explicit Queue(Env& env) : env_(env) {}

   private:
    friend BackgroundMd5;
    void Add(std::shared_ptr<Upload> upload);
    Task<> FeedThread();

    Env& env_;
    std::deque<std::shared_ptr<Upload>> waiting_;
    bool feeding_ = false;
  };

  // The pieces that it holds count against `reserve`. If that grants nothing, the loop hashes them.
  BackgroundMd5(Queue& queue, ReserveBuffers reserve);

  // Waits while too much is queued. REQUIRES: the piece does not change; one call at a time.
  Task<> Update(Buffer piece);
  // Only once.
  Task<std::string> Finish();

 private:
  Queue& queue_;
  const std::shared_ptr<Upload> upload_;
};

}  // namespace picket::gateway
