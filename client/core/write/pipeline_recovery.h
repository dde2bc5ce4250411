// Pipeline recovery for every kind of writer: decides which server failed, and asks the master for a new version of
// the chunk on the others. The caller then resends whatever was not acknowledged.
// Runs on one executor, with one recovery at a time.
#pragma once

#include <functional>
#include <optional>
#include <set>

#include "client/core/write/pipeline.h"
#include "client/core/write/session_file.h"
#include "client/core/write/write_failure.h"
#include "client/core/write/write_patience.h"

namespace picket {

class PipelineRecovery {
 public:
  struct Writer {
    // An error ends the recovery. Checked after every wait.
    std::function<Status()> usable;
    // Adds the acknowledged length to a request.
    std::function<void(proto::GrantRequest*)> complete;
    // Only for a chunk that has several writers: whether another one has sealed it.
    std::function<Task<Result<bool>>()> sealed_by_another = nullptr;
  };

  // The references must outlive this object.
  PipelineRecovery(SessionFile& file, WritePatience& patience) : file_(file), patience_(patience) {}

  // For a writer that has more to send: the cause for a recovery, if a slow member is worth replacing in it.
  std::optional<Error> LeaveSlowMember(const Pipeline& pipeline);
  // Records a failure of this pipeline, and says what follows from it.
  WriteFailure Classify(const Error& cause, const Pipeline& pipeline);
  // Names the failed server, if there is one, in the next requests for a grant; probes a silent primary first.
  // Returns that server.
  Task<std::optional<ServerId>> Blame(WriteFailure failure, const Pipeline* broken);
  // Asks for a new version of `broken`'s chunk until it is granted, refused for good, or the writer's time is up.
  // Returns no grant if another writer has sealed the chunk.
  Task<Result<std::optional<proto::WriteGrant>>> Regrant(const Pipeline* broken, Error cause, Writer writer);

  // The servers that were named since the last grant.
  const std::set<ServerId>& failed() const { return failed_; }
  void Granted() { failed_.clear(); }

 private:
  SessionFile& file_;
  Env& env_ = file_.env;
  WritePatience& patience_;
  std::set<ServerId> failed_;
};

}  // namespace picket
