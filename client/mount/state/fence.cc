#include "client/mount/state/fence.h"

#include <algorithm>
#include <set>

#include "common/base/inode_path.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket::mount {
namespace {

// Has the master end the file's session, if that still has this generation. `known`: the mount was writing in it.
// Otherwise it may be the lock of a guard, which must stay.
Task<Status> RecoverIfOpen(Client client, uint64_t inode, uint64_t generation, bool known) {
  const auto status = co_await client->Stat(PathAt(inode));
  if (!status) co_return status.error().code == Code::kNotFound ? Status() : Fail(status.error());
  if (!status->open() || status->generation() != generation) co_return Status();
  const bool kept = status->has_link_count() && status->link_count() == 0;  // an unlinked file is no guard's lock
  if (!known && !kept) {
    PICKET_CO_ASSIGN(shown, co_await client->ShowLease(PathAt(inode)));
    if (shown.lease().generation() != generation || shown.lease().lock()) co_return Status();
  }
  const auto recovered = co_await client->RecoverLease(PathAt(inode), /*wait=*/false);
  co_return recovered ? Status() : Fail(recovered.error());
}

}  // namespace

void Fence::DropSession(Node& node) {
  const auto session = std::exchange(node.active->session, nullptr);
  if (!session) return;
  counters_.buffered_bytes -= std::exchange(session->charged_bytes, 0);
  --counters_.write_sessions;
  session->pending.Clear();
  session->in_hand.reset();
  if (const auto room = std::move(session->room)) room->Close(session->writer->revision());
  session->idle.reset();
  session->writer->Abandon();
  memory_freed_.NotifyAll();
}

uint64_t Fence::Discard(Node& node) {
  const Session* session = node.session();
  const uint64_t bytes = session != nullptr ? session->uncommitted_bytes : 0;
  if (session != nullptr && attachment_.Holds(session->client) && !volume_lost_) {
    StartEnding(session->client, node.key.first, node.own_generation, /*known=*/true);
  }
  DropSession(node);
  counters_.bytes_discarded += bytes;
  if (bytes > 0) node.lost_bytes = bytes + (std::exchange(node.failure_reported, false) ? 0 : node.lost_bytes);
  ++node.content_changes;
  nodes_.Expire(node);
  node.own_generation = 0;
  node.cached.reset();
  return bytes;
}

void Fence::FailLocksOfWriters(const Node& node, const Error& cause) {
  if (cause.code == Code::kNotFound || PICKET_MUTANT(mount_loss_fails_job)) return;
  Error loss = cause;
  loss.message = fmt::format("an earlier write to {} was not stored: {}", node.Describe(), cause.message);
  const auto fail = [&](const Handle& handle) {
    if (!handle.flags.write || handle.node->id != node.id) return;
    for (const auto& lock : handle.locks) lock->loss = lock->loss.value_or(loss);
  };
  for (const auto& [id, handle] : handles_.all()) fail(*handle);
  for (const auto& [id, handle] : closing_) fail(*handle);
  if (options_.job_process != 0 && unreported_.empty()) unreported_.push_back(loss.ToString());
}

void Fence::WriterFailed(const NodeRef& node, Error cause) {
  // A process that has found the file's name may be about to open it, which a dead node would refuse.
  const bool deleted_unwritten = cause.code == Code::kNotFound && node->session() && node->session()->written_ns == 0;
  if (!deleted_unwritten || node->failure) return Kill(node, std::move(cause));
  const NodeTable::Use use(nodes_, node);
  Discard(*node);
}

void Fence::Kill(const NodeRef& node, Error cause) {
  if (node->failure) return;
  const NodeTable::Use use(nodes_, node);
  const bool lost = LosesSession(cause.code) || cause.code == Code::kNotFound || cause.code == Code::kStaleTimeline;
  // After corruption, only this file's open handles fail and the volume stays mounted, provided that no recovery can
  // still change the file's length. A new node would cache the wrong length for ever.
  const Session* const session = node->session();
  const bool keeps_volume = (cause.code == Code::kCorrupt || cause.code == Code::kIntegrity) && session != nullptr &&
                            (session->length == node->status.length() || !session->writer->HasOpenChunk());
  const uint64_t bytes = Discard(*node);
  PICKET_LOG(env_, kWarning, "{} can no longer be written through its open handles; {} bytes were not committed: {}",
             node->Describe(), bytes, cause.ToString());
  if (lost) {
    ++counters_.nodes_fenced;
    if (!IsFenced(cause.code)) cause.code = Code::kStaleGeneration;
  }
  if (bytes > 0) FailLocksOfWriters(*node, cause);
  if (PICKET_MUTANT(mount_node_dies)) return;
  node->failure = std::move(cause);
  node->names_at_failure = node->names;
  if (node->owned && keeps_volume) {
    for (const Node::Name& name : node->names) kernel_.InvalidateEntry(name.parent, name.name, [] {});
  }
  nodes_.Retire(*node);
  kernel_.InvalidateNode(node->id, 0, 0, nullptr);
  if (node->active->handles == 0) NoteUnreported(*node);
  // The loss of an unlinked file cannot make the volume's caches wrong, so it does not end the volume.
  const bool named = !node->removed && node->removals == 0;
  if (keeps_volume) return;
  if (node->owned && named && !PICKET_MUTANT(volume_ends_with_session)) LoseVolume(node->failure.value_or(Error()));
}

void Fence::LoseVolume(const Error& cause) {
  if (volume_lost_) return;
  volume_lost_ = Error(Code::kStaleAttachment, "the mount has lost its volume: " + cause.message);
  // The kernel needs a directory's attributes to walk through it, so from now on every path fails.
  for (const NodeId node : nodes_.Ids()) kernel_.InvalidateNode(node, 0, 0, nullptr);
  for (const NodeRef& node : nodes_.Active()) {
    if (node->holds_something()) Kill(node, *volume_lost_);
  }
  env_.Spawn(GiveUpVolume());
  if (options_.on_volume_lost) options_.on_volume_lost(*volume_lost_);
}

// After a failure the successor waits for the lease to end.
Task<> Fence::GiveUpVolume() { std::ignore = co_await attachment_.Detach(); }

void Fence::LosePages(const NodeRef& node, uint64_t bytes, Error cause) {
  if (!node->failure && std::exchange(node->failure_reported, false)) node->lost_bytes = 0;
  FailLocksOfWriters(*node, cause);
  Kill(node, std::move(cause));
  node->lost_bytes += bytes;
  counters_.bytes_discarded += bytes;
}

void Fence::AttachmentLost(const Error& cause) {
  ++counters_.attachments_lost;
  if (attachment_.in_volume()) return LoseVolume(cause);
  std::set<std::string> lock_users;
  for (const NodeRef& node : nodes_.Active()) {
    if (!node->holds_something()) continue;
    const NodeTable::Use use(nodes_, node);
    Activity& active = *node->active;
    if (!active.locks.empty()) --counters_.locked_files;
    for (const auto& [owner, held] : std::exchange(active.locks, {})) {
      if (held.releasing || held.ranges.empty()) continue;
      lost_locks_.emplace(held.handle, LostLock{held.processes, attachment_.NameOf(held.user), node->key.first});
      lock_users.insert(attachment_.NameOf(held.user));
    }
    active.kept_by.reset();
    Kill(node, cause);
  }
  for (const auto& [id, handle] : handles_.all()) {
    const bool guarded = handle->flags.write && lock_users.contains(attachment_.NameOf(handle->user));
    if (guarded && !PICKET_MUTANT(mount_lock_loss_spreads)) Kill(handle->node.ref(), cause);
  }
}

Status Fence::Check(const NodeRef& node) {
  if (const Session* session = node->session(); session != nullptr && session->writer->failure() && !session->cutting) {
    Error cause = *session->writer->failure();
    if (cause.code == Code::kStaleAttachment) attachment_.Lose(session->client->call().attachment, cause);
    WriterFailed(node, std::move(cause));
  }
  return node->failure ? Fail(*node->failure) : Status();
}

Task<Status> Fence::Confirm(NodeRef node) {
  if (attachment_.InDoubt() && node->holds_something() && !PICKET_MUTANT(mount_confirms_lease)) {
    co_await attachment_.Confirm();
  }
  co_return Check(node);
}

uint32_t Fence::ProcessOf(uint32_t pid) const {
  if (!options_.process_of || pid == 0 || pid == kHiddenProcess) return pid;
  const uint32_t process = options_.process_of(pid);
  return process != 0 ? process : kHiddenProcess;
}

Status Fence::CheckProcess(const Caller& caller) const {
  if (lost_locks_.empty() || caller.pid == 0 || PICKET_MUTANT(mount_process_fenced)) return {};
  const auto is_visible = [this](uint32_t process) { return ProcessOf(process) != kHiddenProcess; };
  uint32_t process = ProcessOf(caller.pid);
  for (const auto& [handle, lost] : lost_locks_) {
    // If the holders have ended, some process has inherited the file and is no longer their descendant.
    const bool unknown = process == kHiddenProcess || std::ranges::none_of(lost.processes, is_visible);
    if (unknown && lost.user == attachment_.NameOf(caller.user) && !PICKET_MUTANT(mount_hidden_fenced)) {
      return Stale("an unknown process has lost a lock, and its user can change nothing until that file is closed");
    }
  }
  std::vector<uint32_t> lineage;
  while (std::ssize(lineage) < kMaxAncestors && process != 0 && process != kHiddenProcess) {
    lineage.push_back(process);
    process = options_.parent_of ? options_.parent_of(process) : 0;
  }
  for (const auto& [handle, lost] : lost_locks_) {
    const auto holder = std::ranges::find_first_of(lineage, lost.processes);
    if (holder == lineage.end() && !HasInherited(lineage, lost.inode)) continue;
    return Stale(fmt::format("process {} has lost a lock, and can change nothing until it closes that file",
                             holder == lineage.end() ? lineage.front() : *holder));
  }
  return {};
}

// A process whose parent has ended is no longer a descendant of the holder, but still has its descriptor.
bool Fence::HasInherited(const std::vector<uint32_t>& lineage, uint64_t inode) const {
  if (!options_.has_open || PICKET_MUTANT(mount_orphan_fenced)) return false;
  if (env_.Now() >= unrelated_until_) {
    unrelated_.clear();
    unrelated_until_ = env_.Now() + 1s;
  }
  const auto has_open = [&](uint32_t process) {
    if (unrelated_.contains({process, inode})) return false;
    if (options_.has_open(process, inode)) return true;
    unrelated_.emplace(process, inode);
    return false;
  };
  const auto opened_by_them = [&](const auto& entry) {
    const Handle& handle = *entry.second;
    return handle.node->key.first == inode && std::ranges::count(lineage, ProcessOf(handle.pid)) > 0;
  };
  return std::ranges::any_of(lineage, has_open) && std::ranges::none_of(handles_.all(), opened_by_them);
}

Status Fence::CheckWritable(const Node& node) const {
  if (options_.read_only) return Refuse(std::errc::read_only_file_system, "the mount is read-only");
  if (node.in_snapshot()) return Refuse(std::errc::read_only_file_system, "a snapshot is read-only");
  return {};
}

Status Fence::CheckJob(const Caller& caller) const {
  for (const auto& lock : caller.locks) {
    if (const auto& loss = lock->loss; loss && !lock->released) return Fail(*loss);
  }
  if (options_.job_process == 0 || !caller.locks.empty()) return {};
  return Fail(Error(Code::kPermissionDenied,
                    "this mount is private to the command of picket lock, and the calling "
                    "process is not known to descend from that")
                  .WithDetail(ErrorDetail::kGuarded));
}

Task<> Fence::CommitReleased(HandleRef handle, Task<Status> commit) {
  const Session* session = handle->node->session();
  // Do not make the job wait for bytes that a full quota refuses. Its next change may be the one that frees space.
  if (session != nullptr && session->uncommitted_bytes > 0 && !session->refusal) {
    closing_.emplace(handle->id, handle.get());
  }
  std::ignore = co_await std::move(commit);
  if (closing_.erase(handle->id) > 0) closed_.NotifyAll();
}

Task<> Fence::AwaitReleased(CarriedLocks locks) {
  if (PICKET_MUTANT(mount_awaits_released)) co_return;
  std::vector<HandleId> earlier;
  for (const auto& [id, handle] : closing_) {
    if (std::ranges::find_first_of(locks, handle->locks) != locks.end()) earlier.push_back(id);
  }
  for (const HandleId id : earlier) {
    while (closing_.contains(id)) co_await closed_.Wait();
  }
}

Status Fence::MayChange(const Caller& caller, const Node& node) const {
  PICKET_TRY(CheckWritable(node));
  PICKET_TRY(CheckJob(caller));
  return CheckProcess(caller);
}

Task<bool> Fence::ShouldRepeat(Client client, Error error, CallingProcess* process) {
  if (error.code == Code::kStaleAttachment) {
    attachment_.Lose(client->call().attachment, error);
    co_return true;
  }
  // A database would take a master that is read-only for a while for a broken disk.
  const bool waits = attachment_.sole_writer() && IsReadOnlyForNow(error) && !process->HasLeft();
  if (!IsTransient(error) && !waits) co_return false;
  ++counters_.retries;
  co_await env_.Sleep(kRepeatDelay);
  co_return true;
}

Task<bool> Fence::ShouldInsist(Client client, Error error) {
  if ((!IsRetryable(error.code) && !MayPass(error)) || PICKET_MUTANT(mount_cleanup_retried)) co_return false;
  co_await env_.Sleep(kInsistDelay);
  co_return attachment_.Holds(client);
}

// Only one recovery of a file runs at a time. A second could arrive late, and end the file's next session.
void Fence::EndOrphan(const Client& client, uint64_t inode, uint64_t generation) {
  if (ending_.contains(inode) || PICKET_MUTANT(mount_ends_orphan)) return;
  StartEnding(client, inode, generation, /*known=*/false);
}

void Fence::StartEnding(Client client, uint64_t inode, uint64_t generation, bool known) {
  ending_.insert(inode);
  env_.Spawn(EndSession(std::move(client), inode, generation, known));
}

Task<> Fence::EndSession(Client client, uint64_t inode, uint64_t generation, bool known) {
  Status ended = co_await RecoverIfOpen(client, inode, generation, known);
  while (!ended) {
    if (!co_await ShouldInsist(client, ended.error())) break;
    ended = co_await RecoverIfOpen(client, inode, generation, known);
  }
  ending_.erase(ending_.find(inode));
  if (!ended && ended.error().code == Code::kStaleLock) co_return;  // the master ends the session itself
  if (!ended) PICKET_LOG(env_, kWarning, "inode {} stays open: {}", inode, ended.error().ToString());
}

void Fence::NoteUnreported(Node& node) {
  const std::optional<Error>& cause = node.failure;
  if (!cause || node.lost_bytes == 0 || node.removed || std::exchange(node.failure_reported, true)) return;
  if (unreported_.size() < kMaxUnreported) {
    unreported_.push_back(
        fmt::format("{}: up to {} bytes were lost: {}", node.Describe(), node.lost_bytes, cause->ToString()));
  } else if (unreported_.size() == kMaxUnreported) {
    unreported_.emplace_back("further files lost writes too; the log names them");
  }
}

}  // namespace picket::mount
