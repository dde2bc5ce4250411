// What happens when the mount loses a session, a lock or its attachment (I353 to I355).
//
// The node dies: its buffered bytes are dropped, every later change through it fails, and the next lookup of its file
// gets a new node, with a clean page cache. Other failures of a writer end the node in the same way with their own
// error. A refusal that MayPass is no failure of the writer, and costs no byte (I396).
//
// A lock usually guards other files. So its loss also ends the nodes that its user has open for writing, and its
// holders and their descendants can change nothing until the locked file is closed. If the mount cannot tell who those
// are, that goes for all processes of the user.
//
// The mount of a volume ends as a whole when it loses its attachment. So does the sole writer when it loses a session,
// because its caches are then wrong (I1007).
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "client/core/write/write_failure.h"
#include "client/mount/state/handles.h"
#include "client/mount/state/interruptible.h"
#include "client/mount/state/name_lease.h"

namespace picket::mount {

inline std::unexpected<Error> Stale(std::string message) { return Fail(Code::kStaleGeneration, std::move(message)); }

// The error does not reject the request itself, so sending it again may succeed.
inline bool IsTransient(const Error& error) { return IsRetryable(error.code) && error.code != Code::kSafeMode; }

inline bool IsReadOnlyForNow(const Error& error) {
  return error.code == Code::kSafeMode || error.code == Code::kReadOnly;
}

// For a call about a node itself: if its file is gone, the error is ESTALE as in NFS.
inline std::unexpected<Error> FailOfNode(Error error) {
  if (error.code == Code::kNotFound && error.detail != ErrorDetail::kNoXattr) error.code = Code::kStaleGeneration;
  return Fail(std::move(error));
}

class Fence {
 public:
  Fence(Env& env, KernelCache& kernel, const Options& options, Counters& counters, Attachment& attachment,
        NodeTable& nodes, const Handles& handles, NameLease& lease, LostNames& lost_names)
      : env_(env),
        kernel_(kernel),
        options_(options),
        counters_(counters),
        attachment_(attachment),
        nodes_(nodes),
        handles_(handles),
        lease_(lease),
        lost_names_(lost_names) {}

  void Kill(const NodeRef& node, Error cause);
  // The node's writer has failed. Its session ends, and the node dies.
  void WriterFailed(const NodeRef& node, Error cause);
  // Dirty pages of a mapping could not be written. No call is waiting for that error, so it is recorded in the node.
  void LosePages(const NodeRef& node, uint64_t bytes, Error cause);
  void AttachmentLost(const Error& cause);
  // Why the mount has lost its volume, if it has.
  const std::optional<Error>& volume_lost() const { return volume_lost_; }
  // The node's failure, if it is dead. It notices a writer that has failed in the background.
  Status Check(const NodeRef& node);
  // The same. But if the node has a session or a lock, and the attachment may have expired, it first waits until the
  // attachment is renewed or known to be lost.
  Task<Status> Confirm(NodeRef node);
  // Fails if the node is read-only, or if the thread's process has lost a lock.
  Status MayChange(const Caller& caller, const Node& node) const;
  Status CheckWritable(const Node& node) const;
  Status CheckProcess(const Caller& caller) const;
  // EACCES on the private mount of a job that the caller is no part of.
  Status CheckJob(const Caller& caller) const;
  // Runs the commit of a released handle. Mapped pages can arrive after the last close(2), so no process waits for it.
  // If it fails, later changes under the handle's locks fail too.
  Task<> CommitReleased(HandleRef handle, Task<Status> commit);
  // Waits for such commits that have begun under one of those locks. They need their nodes' session_turn.
  Task<> AwaitReleased(CarriedLocks locks);
  // kHiddenProcess if it is not known.
  uint32_t ProcessOf(uint32_t pid) const;
  bool HasLostLock(HandleId handle) const { return lost_locks_.contains(handle); }
  void HandleReleased(HandleId handle) { lost_locks_.erase(handle); }

  // Sends a change under the attachment. After a loss it attaches again and repeats the change, unless the loss
  // concerns the caller or `subject`, which may be null. `used` receives the client of the last attempt.
  template <class Response, class Request>
  Task<Result<Response>> Change(Caller caller, NodeRef subject, proto::Method method, Request request,
                                Client* used = nullptr) {
    const auto process = std::make_shared<CallingProcess>(caller);
    // A link has a second node, its new directory.
    const auto reach = method == proto::LINK ? NameLease::Reach::kByPath : NameLease::Reach::kByPathOrDescriptor;
    while (true) {
      if (attachment_.id() == 0) PICKET_CO_TRY(co_await attachment_.Ensure());
      PICKET_CO_TRY(co_await lease_.AdmitAct(caller, subject, reach));
      if (subject) PICKET_CO_TRY(Check(subject));
      PICKET_CO_TRY(CheckProcess(caller));
      const Client client = attachment_.For(caller);
      if (!attachment_.Holds(client)) continue;
      if constexpr (requires { request.holder(); }) request.set_holder(client->id().value);
      const uint64_t holder = lease_.Stamp(caller, request.mutable_caller());
      std::optional<LostNames::OwnRemoval> removal;
      if (method == proto::DELETE || method == proto::RENAME) removal.emplace(lost_names_);
      const LostNames::Waiting waiting = lease_.Waits();
      auto answer = co_await client->Change<Response>(method, request).OnBehalfOf(process.get());
      if (!answer && answer.error().code == Code::kOvertaken && process->HasLeft()) co_return Interrupted();
      if (!answer && lease_.WasRefused(holder, answer.error())) continue;
      // A duplicate of the request may be executed after safe mode. The master recalls nothing for a mount's own
      // change, so the cached names would then stay wrong.
      const bool applies_itself = request.caller().name_holder().period() != 0;
      if (!answer && answer.error().code == Code::kSafeMode && applies_itself) lease_.Abandon(holder);
      if (used != nullptr) *used = client;
      if (answer || !co_await ShouldRepeat(client, answer.error(), process.get())) co_return answer;
    }
  }

  // For a clean-up that has failed with `error`: pauses, and returns whether to try again under that client.
  Task<bool> ShouldInsist(Client client, Error error);

  // Has the master end the write session of that generation, which it has opened for `client` without telling it.
  void EndOrphan(const Client& client, uint64_t inode, uint64_t generation);

  // Records writes that were lost, if no call has reported it. For a node whose last handle is gone.
  void NoteUnreported(Node& node);
  std::vector<std::string> TakeUnreported() { return std::exchange(unreported_, {}); }
  // Forgets the node's session and its buffered bytes. Its writer sends nothing more.
  void DropSession(Node& node);
  Signal& memory_freed() { return memory_freed_; }

 private:
  static constexpr size_t kMaxUnreported = 100;
  static constexpr int kMaxAncestors = 128;
  static constexpr Nanos kRepeatDelay = 200ms;
  static constexpr Nanos kInsistDelay = 1s;

  struct LostLock {
    std::vector<uint32_t> processes;  // that held it
    std::string user;
    uint64_t inode = 0;
  };

  // Whether the first process, or one of its ancestors that follow, has a locked file open that none of them opened.
  bool HasInherited(const std::vector<uint32_t>& lineage, uint64_t inode) const;

  // Drops the node's session, and has the master end it. Returns the bytes that may have been lost.
  uint64_t Discard(Node& node);
  // Shells ignore the errors of close(2), and would go on to publish the damaged file.
  void FailLocksOfWriters(const Node& node, const Error& cause);

  Task<bool> ShouldRepeat(Client client, Error error, CallingProcess* process);
  void LoseVolume(const Error& cause);
  Task<> GiveUpVolume();
  // Has the master end the session of a failed writer, which the attachment would otherwise keep alive for ever.
  void StartEnding(Client client, uint64_t inode, uint64_t generation, bool known);
  Task<> EndSession(Client client, uint64_t inode, uint64_t generation, bool known);

  Env& env_;
  KernelCache& kernel_;
  const Options& options_;
  Counters& counters_;
  Attachment& attachment_;
  NodeTable& nodes_;
  const Handles& handles_;
  NameLease& lease_;
  LostNames& lost_names_;
  std::optional<Error> volume_lost_;
  std::multimap<HandleId, LostLock> lost_locks_;
  // Processes and files that /proc has shown to be unrelated. A process inherits nothing later, but its ID is reused.
  mutable std::set<std::pair<uint32_t, uint64_t>> unrelated_;
  mutable Mono unrelated_until_;
  std::vector<std::string> unreported_;
  std::multiset<uint64_t> ending_;  // the inodes that EndSession runs for
  Signal memory_freed_{env_};
  std::map<HandleId, const Handle*> closing_;  // in CommitReleased
  Signal closed_{env_};
};

}  // namespace picket::mount
