// The frames a connection has yet to hand to the kernel, how far it has come, and what the kernel has on loan. No I/O.
#pragma once

#include <sys/uio.h>

#include <array>
#include <deque>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "common/env/net.h"
#include "common/env/posix/buffer_pool.h"
#include "common/env/posix/net/frame_codec.h"

namespace picket::posix {

class SendQueue {
 public:
  static constexpr size_t kPiecesMax = 256;

  // What goes out next: pieces of memory for one sendmsg, else bytes of a file, else bytes that need no copy, else
  // (all empty) nothing, because the queue is empty or waits for Loaded().
  struct Batch {
    size_t pieces = 0;        // of those given to Next()
    bool payload_follows = false;  // by a call of its own
    const FileSlice* file = nullptr;  // valid until the queue changes
    size_t file_sent = 0;     // bytes of the slice that are out
    std::span<const std::byte> lent;
  };

  // `framed`: each frame begins with its head (frame_codec.h).
  explicit SendQueue(bool framed = true) : framed_(framed) {}

  void PushPreface();
  // A file slice is not empty. `loading`: the caller reads the file slice itself and hands the bytes to Loaded(), by the ticket
  // returned here. The frame's `file`, if any, has been passed.
  uint64_t Push(Frame frame, bool loading, FrameMark mark = FrameMark::kNone);
  // Ignored if a job has sent that frame meanwhile.
  void Loaded(uint64_t ticket, Payload payload);
  // The queued slices that `wanted` chooses, with their tickets. They now wait for Loaded().
  std::vector<std::pair<uint64_t, FileSlice>> BeginLoading(bool (*wanted)(const FileSlice&));

  // For a job: the first frames that can be sent, until they have `size` bytes. It shares their payloads.
  SendQueue CopyFront(size_t size) const;
  // Of its slices.
  std::vector<std::shared_ptr<File>> Files() const;

  Batch Next(std::span<iovec, kPiecesMax> pieces) const;
  // The next batch is a payload that goes outside TLS, and nothing else.
  bool AtClearPayload() const;
  // The kernel took so many bytes of the batch.
  void Consume(size_t size);
  // FrameConn::Delivered.
  void Delivered(uint64_t receipt);
  void Clear();

  bool empty() const { return items_.empty(); }
  size_t frames() const { return items_.size(); }
  size_t bytes() const { return bytes_; }

 private:
  struct Item {
    std::array<std::byte, kFrameHeadSize> head;
    size_t head_size = 0;
    std::string header;
    Payload payload;
    bool loading = false;
    bool lent = false;
    bool clear = false;
    size_t size() const { return head_size + header.size() + payload.size(); }
  };
  void Push(Item item);

  const bool framed_;
  std::deque<Item> items_;
  std::map<uint64_t, BufferPool::Loan> loans_;  // by receipt
  uint64_t first_ticket_ = 0;
  size_t sent_ = 0;   // of the first item
  size_t bytes_ = 0;  // of all items, without sent_
};

}  // namespace picket::posix
