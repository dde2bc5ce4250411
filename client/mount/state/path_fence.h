// Which calls may go on after the master has forgotten this mount's holder (I1087, I1103). Pure.
//
// Other clients may then have changed names that the kernel was still using. A call whose path may have passed such a
// name is refused with ESTALE, and the kernel walks the path again.
//
//   State         Calls that came by a path                                     Left by
//   kOpen         go on                                                         HolderLost
//   kChecking     wait, while the names that were used last are checked         Checked
//   kCatchingUp   wait for at most a second, while the mount gets a new holder  CaughtUp, HolderLost
//                 and the kernel moves the directories that were renamed
//
// There are two ways to go wrong. A call is *misdirected* if its path has passed a name that now means something else.
// It is *misplaced* if it has followed ".." out of a directory that now has another parent.
#pragma once

#include <map>
#include <optional>

#include "common/env/env.h"

namespace picket::mount {

class PathFence {
 public:
  enum class State : uint8_t { kOpen, kChecking, kCatchingUp };
  static constexpr Nanos kLongestCatchUp = 1s;
  static constexpr Nanos kRestOfCall = 200ms;  // from a lookup to the open or change of the same system call

  struct Call {
    Mono begun;
    uint32_t thread = 0;
    bool node_is_open = false;
    // FUSE sends fchmod(2), futimens(3) and the like without their handle, and the kernel does not repeat them after
    // ESTALE. For a call that may be one of them, this is when a lookup last found its file.
    std::optional<Mono> descriptor_found = {};
  };
  // What the check has found among the names that were used last.
  struct Lost {
    bool directory = false;
    bool symlink = false;
  };
  struct Moves {
    uint64_t changed_parents = 0;  // how often a directory has got another parent
    bool unfinished = false;
  };

  State state() const { return state_; }
  Mono catch_up_end() const { return catch_up_end_; }

  // Each of these does nothing in a state that it does not leave.
  void HolderLost(Mono now, Moves moves);
  void Checked(Mono now, Lost lost);
  void CaughtUp(Mono now, Moves moves);

  // For the nodes of a call in general. Node::misdirected_until judges each single one.
  bool IsMisdirected(const Call& call) const;
  // For an open or a change. Refusing the lookup would not do: the kernel would ask again in the same directory.
  bool IsMisplaced(const Call& call) const;
  void LookupEnded(uint32_t thread, Mono begun, Mono now);
  // Its call was refused, so its next one walks the path anew.
  void Forgive(uint32_t thread) { misplaced_threads_.erase(thread); }

 private:
  State state_ = State::kOpen;
  Mono lost_at_;
  Mono catch_up_end_;
  std::optional<uint64_t> changed_parents_;  // when the holder was lost; unset if a directory has lost its name
  // These two apply to the calls that have begun earlier.
  Mono misdirected_before_;
  Mono misplaced_before_;
  std::map<uint32_t, Mono> misplaced_threads_;  // that have made a misplaced lookup, and until when that counts
};

}  // namespace picket::mount
