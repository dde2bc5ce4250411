// Reader over a FileReader on the loop.
#pragma once

#include <memory>
#include <string>

#include "client/blocking/client_loop.h"
#include "client/blocking/handles/direct_reads.h"
#include "picket/client.h"

namespace picket::client {

class BlockingReader final : public Reader {
 public:
  BlockingReader(std::shared_ptr<ClientLoop> loop, std::unique_ptr<FileReader> file, std::string path);
  ~BlockingReader() override;

  Result<size_t> ReadAt(uint64_t offset, void* into, size_t size) override;
  Result<size_t> ReadPiecesAt(uint64_t offset, size_t size, const std::function<void(std::string_view)>& take) override;
  Result<size_t> Read(void* into, size_t size) override;
  Result<std::string_view> Next() override;
  Result<> Seek(uint64_t offset) override;
  Result<uint64_t> Length() override;
  const FileStatus& status() const override { return status_; }
  bool Poll(uint32_t timeout_ms) override;
  // FileReader::ReadStriped, for `picket get`. REQUIRES: Read and Poll have left no part of a piece.
  Result<PlacedBuffer> NextStriped(size_t chunks);

 private:
  // One request of ReadAt to the loop: bounds the memory of a large one.
  static constexpr size_t kReadAtPart = 8 << 20;

  // Makes sure that piece_ has bytes, unless the file ends here.
  Result<> Fetch();

  // A sequential read that may outlive the Poll that began it, and the reader too.
  using PendingRead = PendingCall<picket::Result<Buffer>>;
  Task<bool> PollOnLoop(Env* env, uint32_t timeout_ms);
  // Polls until that succeeds, or the caller stops waiting.
  Result<> AwaitPoll();
  template <class T, class Start>
  picket::Result<T> Run(Start start, std::optional<Mono>* last_piece = nullptr);

  const std::shared_ptr<ClientLoop> loop_;
  std::shared_ptr<FileReader> file_;
  const FileStatus status_;
  const std::shared_ptr<DirectReads> direct_ = std::make_shared<DirectReads>(status_.chunk_size, status_.length);
  Buffer piece_;           // of the sequential position, what has not been given out yet
  Buffer given_;           // by Next
  std::optional<Mono> fetched_at_;
  std::shared_ptr<PendingRead> pending_;
  std::optional<picket::Result<Buffer>> polled_;
};

}  // namespace picket::client
