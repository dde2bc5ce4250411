// The life of a chunk that has one writer: grant, stream, pipeline recovery, seal and commit. The writer owns the
// packets and sends them on stream().
//
// 1. A grant is accepted only if it goes on from L with acknowledged <= L <= sent (D6). If power cuts have left less
//    than that, a writer that has kept its unsynced bytes goes on from any L that is not below the durable length.
// 2. A failure that is returned is final, unless the file Survives it. Only D18 names a server as failed.
// Runs on one executor, with one call at a time. After a seal it can begin another chunk.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "client/core/write/acquire_chunk.h"
#include "client/core/write/chunk_stream.h"
#include "client/core/write/pipeline_recovery.h"

namespace picket {

class WritableChunk {
 public:
  // `file` must outlive this object. `rewind` is called whenever stream() starts over from its acked(): the writer must
  // then send again whatever that does not cover.
  WritableChunk(SessionFile& file, std::shared_ptr<Signal> news, std::function<Status()> rewind)
      : file_(file), news_(std::move(news)), rewind_(std::move(rewind)) {}
  WritableChunk(const WritableChunk&) = delete;

  // Set from the grant until the commit. It may be broken.
  const std::shared_ptr<ChunkStream>& stream() const { return stream_; }

  Task<Status> Begin(WantedChunk wanted);
  // `durable`: the writer can send everything from this length on again.
  // REQUIRES: the stream is broken, and has nothing in flight if it is expired.
  Task<Status> Recover(uint64_t durable = UINT64_MAX);
  // Seals and commits, and with `close` closes the file. Leaves no stream, or a broken one.
  // REQUIRES: nothing in flight.
  Task<Status> Seal(bool sync, bool close);
  // Packets were acknowledged.
  void Progressed() { patience_.Progressed(); }

  // Breaks the stream if a slow member is worth replacing, which the master does in the recovery. For a writer that has
  // more to send.
  void LeaveSlowMember();
  // Breaks the stream if another write found a member silent after this grant. Saves a timeout.
  void LeaveSilentMember() { stream_->LeaveSilentMember(); }

 private:
  Task<Status> OpenStream(proto::WriteGrant grant, uint64_t acked);
  Task<Status> Refresh(Error cause);
  Status MayRecover() const;

  SessionFile& file_;
  Env& env_ = file_.env;
  const std::shared_ptr<Signal> news_;
  const std::function<Status()> rewind_;
  bool waits_for_servers_ = false;
  std::shared_ptr<ChunkStream> stream_;
  uint64_t sent_end_ = 0;  // the furthest byte that was there or sent before the last failure
  // Since the last grant, the master has found less than was acknowledged. It may have committed that length since.
  bool acked_lost_ = false;
  WritePatience patience_{env_, file_.options.patience};
  PipelineRecovery recovery_{file_, patience_};
};

}  // namespace picket
