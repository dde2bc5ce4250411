// RESERVE_FILE and COMMIT_FILE: a small file whose bytes are stored first, and which then appears, closed, in one batch
// (docs/protocol/writes.md, "Whole files"). It never has a write session, so nobody sees it unfinished and nothing is to be recovered.
//
// 1. A reservation promises nothing about the name. Rights, conditions, quotas and layout are judged in the batch of the
//    commit, as those of a CREATE that arrives then.
// 2. A commit ends the reservation, also one that is refused: its writer goes another way, and a copy of the request that
//    comes late must not make the file a second time.
//
// COPY_FILE makes a file in the same way, whose chunks are those of another file (docs/protocol/writes.md).
// FILE_BATCH carries many of these three requests (whole_files_batch.cc).
// Runs on the master's executor.
#pragma once

#include "common/rpc/server.h"
#include "master/chunks/state/chunk_reading.h"
#include "master/chunks/state/chunk_view.h"
#include "master/metadata/txn/change.h"
#include "master/writing/service/file_service.h"
#include "master/writing/write/commit_seal.h"
#include "master/writing/write/reserved_chunks.h"
#include "master/writing/write/shared_chunks.h"
#include "proto/trees.pb.h"
#include "proto/whole_file.pb.h"

namespace picket {

class PartAssembly;

class WholeFiles {
 public:
  WholeFiles(MetaStore& store, const Serving& serving, Changes changes, Namespace& names, OpenFiles& files,
             const FileService& creates, ReservedChunks& reserved, CommitSeal& seals, SessionTable& sessions,
             const ChunkTable& chunks, const SharedChunks& shared, const ChunkView& view)
      : store_(store),
        serving_(serving),
        changes_(changes),
        names_(names),
        files_(files),
        creates_(creates),
        reserved_(reserved),
        seals_(seals),
        sessions_(sessions),
        chunks_(chunks),
        shared_(shared),
        view_(view),
        watch_(chunks) {}

  // Before server->Start.
  void Register(RpcServer* server);

 private:
  // It waits for no commit, as it tells of none: whatever speaks against the file, there is just no reservation.
  proto::ReserveFileResponse Reserve(const proto::CreateRequest& request, ReservedChunks::Placed* last);
  Task<Result<proto::ReserveFileResponse>> ReserveOne(proto::CreateRequest request);
  // kSuperseded: write it the ordinary way. Else what CREATE and COMMIT_SEAL refuse.
  Task<Result<proto::CommitFileResponse>> Commit(proto::CommitFileRequest request);
  // The gate has limited its size. Refusals are counted in `server`.
  Task<Result<proto::FileBatchResponse>> RunBatch(proto::FileBatchRequest batch, RpcServer* server);
  struct BatchProgress {
    int commits = 0;
    int copies = 0;
  };
  using AddOutcome = std::function<void(proto::Method, Result<std::string>)>;
  // Stages the changes that fit in one step, and waits for them. True: only copies that must run alone are left.
  Task<bool> RunRound(proto::FileBatchRequest* batch, BatchProgress* done, AddOutcome add);

  // A commit before and after the wait for `made.revision`. REQUIRES: its mutation is not in progress.
  struct Committing {
    Changes::Made made;
    std::optional<record::Chunk> taken;  // not by a request that is answered again
  };
  Committing BeginCommit(proto::CommitFileRequest* request);
  Result<std::string> EndCommit(const proto::CommitFileRequest& request, Committing commit, const Status& durable);
  // Adds a spare reservation to the serialised response of a commit, if enough servers are available.
  void ReserveNext(const proto::CreateRequest& committed, FileLayout layout, std::string* response);

  struct Plan {
    OpenFiles::CreateSpec spec;
    FileLayout layout;
    std::optional<proto::ContentTag> tag = {};
    std::optional<StoredUpload> completed = {};
  };
  Result<Plan> Judge(const proto::CreateRequest& request, Resolved* at, bool charged_already = false) const;
  // `taken`: the record that its chunk had while it was reserved.
  Result<proto::CommitFileResponse> Make(const proto::CommitFileRequest& request, Batch* batch,
                                         std::optional<record::Chunk>* taken);
  // What the copies of one step may still read. A copy that needs more is refused with kWaitingFor, which is not
  // remembered.
  struct CopyBudget {
    uint64_t chunks = 512;
    InodeId postponed;  // the source of that copy
    std::shared_ptr<ChunkReading> reading;  // of the sources; begun by the first copy
  };
  // The chunks of the source, if the caller may read it and a copy may share all of them; else none.
  Result<std::vector<CheckedChunk>> Shareable(const proto::CopyFileRequest& request, CopyBudget* budget,
                                              record::Inode* source_row);
  Result<bool> IsSynced(ChunkId chunk) const;
  bool MayShare(const CheckedChunk& chunk, const record::Inode& source) const;
  Result<proto::CommitFileResponse> Copy(const proto::CopyFileRequest& request, Batch* batch, CopyBudget* budget);
  // A large source is read in steps, and then copied in a step of its own.
  Task<Result<proto::CommitFileResponse>> CopyOne(proto::CopyFileRequest request);
  // Gives the new file, which has its content, its time and its name.
  proto::CommitFileResponse Link(Batch* batch, const Plan& plan, Resolved* at, Entry file);
  // The same for a file whose chunks the batch has shared. It gets the length and layout of `content`.
  proto::CommitFileResponse LinkShared(Batch* batch, const Plan& plan, Resolved* at, InodeId id,
                                       const record::Inode& content);

  // COPY_FILE with parts (whole_files_parts.cc).
  Task<Result<proto::CommitFileResponse>> CompleteUpload(proto::CopyFileRequest request);
  Result<StoredUpload> UploadOf(const proto::CreateRequest& create) const;
  Result<proto::CommitFileResponse> PublishParts(proto::CreateRequest create, const StoredUpload& upload,
                                                 PartAssembly* parts, Batch* batch);

  MetaStore& store_;
  const Serving& serving_;
  const Changes changes_;
  Namespace& names_;
  OpenFiles& files_;
  const FileService& creates_;
  ReservedChunks& reserved_;
  CommitSeal& seals_;
  SessionTable& sessions_;
  const ChunkTable& chunks_;
  const SharedChunks& shared_;
  const ChunkView& view_;
  ChunkWatch watch_;
};

}  // namespace picket
