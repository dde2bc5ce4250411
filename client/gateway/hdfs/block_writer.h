// The write session that a gateway adopts for one HDFS block, and that the connections of a fan-out client share.
//
// I187  The gateway writes only under the generation that the request bears.
// I189  Bytes below the end of the file are skipped, and a gap is an error.
// Runs on one executor.
#pragma once

#include <memory>
#include <optional>

#include "client/core/write/write_session.h"
#include "client/gateway/hdfs/hdfs_context.h"
#include "client/gateway/hdfs/secure/block_tokens.h"
#include "proto/hdfs/hadoop.pb.h"

namespace picket::gateway {

enum WriteStage : uint8_t { kStreamingRecovery = 3, kCloseRecovery = 5, kCreateBlock = 6 };

// A new block has at least three nodes, so a client that names no further ones writes to each of them itself.
inline bool IsFanOut(const hadoop::WriteBlock& request) {
  return request.stage() == kCreateBlock && request.targets().empty();
}

class BlockWriter {
 public:
  // The writer of the request's block. The caller must Leave it once.
  static Task<Result<std::shared_ptr<BlockWriter>>> Join(HdfsContext& hdfs, const hadoop::WriteBlock& request,
                                                         const BlockAccess& access);
  // When the last connection leaves, the session stops. That seals and closes nothing.
  void Leave();

  explicit BlockWriter(Context& context) : context_(context) {}

  // Queues a packet that begins at offset `begin` of the file, and starts the sync or the seal that it asks for.
  Task<Status> Write(uint64_t begin, Buffer data, bool sync, bool last);
  // A Write is in progress, and the session has one caller at a time.
  bool busy() const { return lock_.waiting() > 0; }
  const std::shared_ptr<WriteSession>& session() const { return session_; }

 private:
  Task<Status> Adopt(const hadoop::WriteBlock& request, const BlockAccess& access);

  Context& context_;
  FifoLock lock_{context_.env};
  std::shared_ptr<WriteSession> session_;
  size_t connections_ = 0;
  std::optional<uint64_t> sync_end_;  // the file offset up to which a sync was started
};

}  // namespace picket::gateway
