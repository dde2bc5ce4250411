// Stops the open chunks of a file from changing, so that a snapshot can be taken without ending the writer.
//
//   a grant that the master keeps → SEAL at the agreed length → one batch: sealed, and suspended in the session
//
// 1. The session keeps its generation. Its writer meets STALE_VERSION and asks for a grant, which copies the suspended
//    chunk for the snapshot and reopens it (I255).
// 2. An empty chunk cannot be sealed, and cannot be dropped while its writer names it. It stays open under a version
//    that no writer has, and the snapshot leaves it out (I256).
// 3. After a failure or a crash at any step, the writer's next grant repairs the pipeline as usual.
// Runs on the master's executor.
#pragma once

#include <map>
#include <memory>
#include <optional>

#include "common/env/sync.h"
#include "common/rpc/client.h"
#include "master/metadata/txn/duty_handle.h"
#include "master/writing/leases/grant.h"
#include "master/writing/leases/standing_grant.h"
#include "master/writing/write/commit_seal.h"

namespace picket {

class ChunkSuspender {
 public:
  ChunkSuspender(Env& env, DutyHandle duty, const SessionTable& sessions, const ChunkTable& chunks, LeaseTable& leases,
                 StandingGrants& standing, Granter& granter, CommitSeal& seals)
      : env_(env),
        duty_(duty),
        sessions_(sessions),
        chunks_(chunks),
        leases_(leases),
        standing_(standing),
        granter_(granter),
        seals_(seals),
        channels_(env) {}

  // Tries until the deadline, and returns no later. Also succeeds if the session has ended or is being recovered.
  Task<Status> Suspend(InodeId file, Mono deadline);
  // The same for one chunk, but it may return after the deadline. REQUIRES: the file's turn (StandingGrants::Turn).
  Task<Status> SuspendInTurn(InodeId file, ChunkId chunk, Mono deadline);
  bool IsResuming(InodeId file) const { return standing_.IsResuming(file); }
  // Whether only a lease recovery helps after this error: flushed bytes may be lost, or a chunkserver refuses the
  // master's seal.
  static bool NeedsRecovery(const Error& error) {
    return error.code == Code::kIntegrity || error.code == Code::kPermissionDenied;
  }
  // The chunk's index in its file, if it is open and empty, and no writer has its version.
  std::optional<uint64_t> IndexIfEmpty(ChunkId chunk) const;

 private:
  struct Job {
    explicit Job(Env& env) : ended(env) {}
    InodeId file;
    Mono deadline;
    const char* reason = "a snapshot is being taken";
    Status result = Fail(Code::kDeadlineExceeded, "its chunkservers have not answered");
    bool done = false;
    Signal ended;
  };
  Task<> Run(std::shared_ptr<Job> job);
  Task<Status> SuspendChunk(std::shared_ptr<Job> job, ChunkId chunk);
  Task<Status> GrantAndSeal(Granter::Ask ask);

  Env& env_;
  const DutyHandle duty_;
  const SessionTable& sessions_;
  const ChunkTable& chunks_;
  LeaseTable& leases_;
  StandingGrants& standing_;
  Granter& granter_;
  CommitSeal& seals_;
  ChannelPool channels_;
  std::map<ChunkId, Version> empty_;  // outdated entries go when it is larger than twice the number of sessions
};

}  // namespace picket
