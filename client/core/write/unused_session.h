// Ends the session of a writer that failed before it changed anything, so that the next writer need not wait for its
// lease to expire. Runs on one executor.
#pragma once

#include <memory>
#include <utility>

#include "client/core/write/write_failure.h"
#include "client/core/write/write_session.h"

namespace picket {

// Best effort. It leaves a session that is lost already, and one that created its file, which the caller abandons.
inline Task<> ReleaseUnusedSession(Env* env, std::shared_ptr<MasterClient> master,
                                   std::shared_ptr<SessionKeeper> keeper, const OpenedSession* opened, Code failure) {
  constexpr Nanos kTimeout = 3s;  // the failure may be that no master answers
  // These reject a grant, whose chunk is open then. Only a lease recovery can close such a file.
  const bool granted = failure == Code::kIntegrity || failure == Code::kInternal;
  if (opened->created || granted || LosesSession(failure)) co_return;
  proto::CloseRequest request;
  request.set_inode(opened->status.inode());
  request.set_generation(opened->generation);
  request.set_holder(master->client().value);
  request.set_mtime_ns(opened->status.mtime_ns());
  const auto closed =
      co_await master->Mutate<proto::CloseResponse>(proto::CLOSE, std::move(request), env->Now() + kTimeout);
  if (closed) keeper->Remove(*master, InodeId(opened->status.inode()), Generation(opened->generation));
}

}  // namespace picket
