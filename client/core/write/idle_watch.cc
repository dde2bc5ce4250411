#include "client/core/write/idle_watch.h"

#include <algorithm>

#include "client/core/write/write_failure.h"
#include "common/base/mutation.h"

namespace picket {

bool IdleWatch::MayPostpone(const Error& failure) {
  return IsRetryable(failure.code) || MayPass(failure) || failure.code == Code::kNotEnoughReplicas;
}

void IdleWatch::Start(std::weak_ptr<void> owner) {
  timer_.emplace(file_.env, kPeriod, [this, owner = std::move(owner)] {
    if (auto alive = owner.lock()) file_.env.Spawn(Check(std::move(alive)));
  });
}

Task<> IdleWatch::Check(std::shared_ptr<void> owner) {
  // The program may not call its failed writer for a long time. Without renewals the master recovers the file.
  if (file_.error && found_unreadable_) file_.StopRenewing();
  if (file_.ended() || PICKET_MUTANT(idle_writer_recovers)) co_return;
  if (const OpenChunk open = open_chunk_(); open.pipeline) {
    const std::pair state(open.pipeline->version(), open.progress);
    if (std::exchange(seen_, state) == state) {
      found_unreadable_ = co_await IsUnreadable(open);
    } else {
      found_unreadable_ = false;
    }
    if (found_unreadable_) {
      co_await recover_(open.pipeline,
                        Error(Code::kReplicaUnclean, "its replicas became unreadable while the writer was idle"));
    }
  }
  Start(owner);
}

Task<bool> IdleWatch::IsUnreadable(OpenChunk open) const {
  proto::GetFileRequest request;
  request.set_inode(file_.inode().value);
  request.set_first_index(open.index);
  request.set_limit(1);
  request.set_all_replicas(true);
  const auto file =
      co_await file_.master->Read<proto::GetFileResponse>(proto::GET_FILE, request, file_.env.Now() + kPeriod);
  if (!file || file->chunks().empty()) co_return false;
  const proto::ChunkLocation& chunk = file->chunks(0);
  if (chunk.chunk() != open.pipeline->chunk().value || chunk.sealed()) co_return false;
  // While all members are merely away, a recovery has nobody to ask.
  const auto has_restarted = [&open](const proto::ReplicaLocation& replica) {
    return std::ranges::any_of(open.pipeline->grant().chain(), [&now = replica.hop()](const proto::Hop& member) {
      return member.server() == now.server() && now.incarnation() != 0 && member.incarnation() != now.incarnation();
    });
  };
  const bool damaged = std::ranges::count(chunk.replicas(), proto::CORRUPT, &proto::ReplicaLocation::state) > 0;
  co_return std::ranges::none_of(chunk.replicas(), &proto::ReplicaLocation::readable) &&
      (damaged || std::ranges::any_of(chunk.replicas(), has_restarted));
}

}  // namespace picket
