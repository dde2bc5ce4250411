// Follows the master's watch of all inodes, and so knows up to when the known answers are true (I481).
//
// It polls only when a call is about to use one of them, so an idle mount sends nothing. The answer to a poll proves
// the state at the time at which the poll was sent.
#pragma once

#include <optional>
#include <string>
#include <unordered_map>

#include "client/mount/state/known_answers.h"
#include "client/mount/state/new_directories.h"
#include "client/mount/state/node_table.h"

namespace picket::proto {
class WatchEvent;
}  // namespace picket::proto

namespace picket::mount {

class ChangeStream {
 public:
  ChangeStream(Env& env, KernelCache& kernel, const Options& options, Attachment& attachment, NodeTable& nodes,
               KnownAnswers& answers)
      : env_(env), kernel_(kernel), options_(options), attachment_(attachment), nodes_(nodes), answers_(answers) {}

  // Asks for a cursor in the background. No answer is kept until there is one.
  void Begin(const UserRef& user);
  // The known answers lack no change from before this time.
  Mono proven() const { return proven_; }
  // The time that must be proven before that thread may use them.
  Mono NeededBy(uint32_t pid);
  // The thread's next use needs a poll from after now.
  void Restart(uint32_t pid) { first_uses_.erase(pid); }
  // Polls as that user until `needed` is proven. False if the stream is lost or late.
  Task<bool> CatchUp(UserRef user, Mono needed);

  // To be taken before a request is sent, and given to Covers with its answer.
  uint64_t position() const { return position_; }
  // Whether a later poll will report every change after that answer. It begins a lost stream anew.
  bool Covers(const UserRef& user, uint64_t position);
  NewDirectories& new_directories() { return new_directories_; }

 private:
  static constexpr Nanos kLongestDelay = 1s;
  static constexpr Nanos kPauseAfterRefusal = 10s;
  static constexpr size_t kMaxThreads = 4096;

  void StartPoll(const UserRef& user);
  Task<> Poll(UserRef user, Mono asked);
  void Apply(const proto::WatchEvent& event);
  void Lose(const Error& cause);

  Env& env_;
  KernelCache& kernel_;
  const Options& options_;
  Attachment& attachment_;
  NodeTable& nodes_;
  KnownAnswers& answers_;
  NewDirectories new_directories_;
  std::string cursor_;     // empty: the stream has not begun, or is lost
  uint64_t position_ = 0;  // counts the polls that began the stream or reported a change
  Mono proven_;
  std::optional<Mono> polling_since_;
  Mono paused_until_;
  Signal polled_{env_};
  std::unordered_map<uint32_t, Mono> first_uses_;  // by thread
};

}  // namespace picket::mount
