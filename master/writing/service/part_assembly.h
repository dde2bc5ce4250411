// Prepares the rows that make the chunks of an upload's parts the chunks of one file (docs/protocol/namespace.md,
// I574).
//
// The parts are read over many steps. The result stands as long as neither the upload's directory nor any of the chunks
// changes, which the publishing batch checks without reading them again. Runs on the master's executor.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "master/chunks/state/chunk_reading.h"
#include "master/writing/files/directory_defaults.h"
#include "master/writing/files/session_table.h"
#include "master/writing/files/upload_table.h"
#include "proto/trees.pb.h"

namespace picket {

class PartAssembly {
 public:
  // The reading's check says whether a chunk is synced. `file`: an unused ID.
  PartAssembly(const Namespace& names, const ChunkTable& chunks, std::shared_ptr<ChunkReading> reading, InodeId file)
      : names_(names), chunks_(chunks), reading_(std::move(reading)), file_(file) {}

  // ErrorDetail::kSourceChanged, kInvalidArgument or kPermissionDenied. The request must outlive the call.
  Task<Status> Read(Env* env, const proto::CopyFileRequest* request, StoredUpload upload);
  // kWaitingFor: it must be read again.
  Status CheckCurrent(const StoredUpload& upload) const;

  // False: the bytes must be copied, and the rest means nothing.
  bool IsShareable(const SessionTable& sessions) const;
  // Whether some chunk was written with another chunk size than the file gets.
  bool changes_chunk_size() const { return capacities_differ_ || first_capacity_ != content_.chunk_size(); }
  InodeId file() const { return file_; }
  // Only length, layout and number of chunks are set.
  const record::Inode& content() const { return content_; }
  Batch TakeRows() { return std::move(rows_); }

 private:
  Result<Entry> FindPart(const proto::Caller& caller, const proto::PinnedPart& pinned) const;
  // These return whether the chunks can be shared.
  Result<bool> AddPart(const Entry& part, StepPacer* pacer);
  bool AppendChunk(const CheckedChunk& chunk);

  const Namespace& names_;
  const ChunkTable& chunks_;
  const std::shared_ptr<ChunkReading> reading_;
  const InodeId file_;
  StoredUpload upload_;
  AppliedPolicy coding_;
  bool shareable_ = true;
  uint64_t first_capacity_ = 0;
  bool capacities_differ_ = false;
  std::vector<InodeId> parts_;
  record::Inode content_;
  Batch rows_;
};

}  // namespace picket
