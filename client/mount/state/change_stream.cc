#include "client/mount/state/change_stream.h"

#include <algorithm>

#include "common/base/inode_watch.h"
#include "common/base/mutation.h"
#include "proto/watch.pb.h"

namespace picket::mount {

Mono ChangeStream::NeededBy(uint32_t pid) {
  if (first_uses_.size() >= kMaxThreads) first_uses_.clear();
  // A program that was started after a change expects to see it.
  Mono needed = first_uses_.try_emplace(pid, env_.Now()).first->second;
  // The other half of the timeout is left to the kernel's caches.
  if (!PICKET_MUTANT(mount_proof_expires)) needed = std::max(needed, env_.Now() - options_.cache_timeout / 2);
  if (!PICKET_MUTANT(mount_proof_after_own)) needed = std::max(needed, nodes_.cache_period().last_own_change());
  return needed;
}

Task<bool> ChangeStream::CatchUp(UserRef user, Mono needed) {
  while (!cursor_.empty() && proven_ < needed) {
    if (!polling_since_) {
      StartPoll(user);
      continue;
    }
    const Nanos left = *polling_since_ + kLongestDelay - env_.Now();
    if (left <= 0ns) co_return PICKET_MUTANT(mount_late_stream);
    co_await polled_.WaitFor(left);
  }
  co_return !cursor_.empty();
}

bool ChangeStream::Covers(const UserRef& user, uint64_t position) {
  if (!cursor_.empty()) return position == position_ || PICKET_MUTANT(mount_answer_overtaken);
  Begin(user);
  return false;
}

void ChangeStream::Begin(const UserRef& user) {
  if (attachment_.sole_writer()) return;
  if (options_.cache_timeout > 0ns && !polling_since_ && env_.Now() >= paused_until_) StartPoll(user);
}

void ChangeStream::StartPoll(const UserRef& user) {
  polling_since_ = env_.Now();
  env_.Spawn(Poll(user, env_.Now()));
}

Task<> ChangeStream::Poll(UserRef user, Mono asked) {
  const Client client = attachment_.As(user);
  auto changes = co_await client->Watch({.path = std::string(kEveryInode), .cursor = cursor_});
  if (changes) {
    if (cursor_.empty() || !changes->events().empty()) ++position_;
    for (const proto::WatchEvent& event : changes->events()) Apply(event);
    cursor_ = std::move(*changes->mutable_cursor());
    proven_ = asked;
  } else {
    Lose(changes.error());
  }
  polling_since_.reset();
  polled_.NotifyAll();
}

void ChangeStream::Apply(const proto::WatchEvent& event) {
  if (event.inode() == 0) return answers_.RightsChanged();
  const bool deleted = event.kind() == proto::WatchEvent::DELETE;
  answers_.InodeChanged(event.inode(), deleted);
  new_directories_.Changed(event.inode(), event.revision(), event.revision_count());
  // Names are left to expire (I398). So are a deleted file's attributes, or a stat that has found its name would fail.
  const NodeRef node = nodes_.OfInode(event.inode());
  if (!node || deleted || node->session() != nullptr || node->status.mod_revision() >= event.revision()) return;
  if (std::exchange(node->valid_until, Mono()) > env_.Now()) kernel_.InvalidateNode(node->id, -1, 0, nullptr);
}

void ChangeStream::Lose(const Error& cause) {
  cursor_.clear();
  proven_ = Mono();
  new_directories_.Clear();
  if (!PICKET_MUTANT(mount_lost_stream)) answers_.Clear();
  // After any other error a new cursor would be refused too, as by a master that lacks this watch.
  const bool expired = cause.code == Code::kCompacted || cause.code == Code::kHistoryLost;
  if (!expired) paused_until_ = env_.Now() + kPauseAfterRefusal;
}

}  // namespace picket::mount
