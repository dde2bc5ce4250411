#include "client/mount/state/path_fence.h"

namespace picket::mount {

void PathFence::HolderLost(Mono now, Moves moves) {
  if (state_ == State::kOpen) {
    lost_at_ = now;
    changed_parents_ = moves.changed_parents;
  }
  state_ = State::kChecking;
}

void PathFence::Checked(Mono now, Lost lost) {
  if (state_ != State::kChecking) return;
  state_ = State::kCatchingUp;
  catch_up_end_ = now + kLongestCatchUp;
  if (lost.directory || lost.symlink) misdirected_before_ = now;
  if (lost.directory) changed_parents_.reset();
}

void PathFence::CaughtUp(Mono now, Moves moves) {
  if (state_ != State::kCatchingUp) return;
  state_ = State::kOpen;
  if (!moves.unfinished && changed_parents_ == moves.changed_parents) return;
  // A waiting call may hold the lock that a move needs, so the kernel's second attempt could come too early as well.
  misplaced_before_ = now + (moves.unfinished ? kRestOfCall : 0ns);
  std::erase_if(misplaced_threads_, [now](const auto& thread) { return thread.second < now; });
}

// A call by descriptor concerns only its own file, so the names of other nodes do not matter to it.
bool PathFence::IsMisdirected(const Call& call) const {
  return call.begun < misdirected_before_ && !call.descriptor_found;
}

bool PathFence::IsMisplaced(const Call& call) const {
  if (call.descriptor_found && *call.descriptor_found < lost_at_) return false;  // no path has led to it since
  const auto thread = misplaced_threads_.find(call.thread);
  if (thread != misplaced_threads_.end() && call.begun < thread->second) return true;
  return call.begun < misplaced_before_ && !call.node_is_open;
}

void PathFence::LookupEnded(uint32_t thread, Mono begun, Mono now) {
  if (begun < misplaced_before_) misplaced_threads_[thread] = now + kRestOfCall;
}

}  // namespace picket::mount
