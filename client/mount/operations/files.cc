#include "client/mount/operations/files.h"

#include <algorithm>

#include "client/core/read/chunk_reader.h"
#include "client/mount/state/interruptible.h"
#include "common/base/mutation.h"

namespace picket::mount {
namespace {

uint32_t RightsToOpen(OpenFlags flags) {
  if (flags.execute) return kExecuteRight;
  return (flags.read ? kReadRight : 0) | (flags.write || flags.truncate ? kWriteRight : 0);
}

// The outcome of fsync or close.
Status Reported(Node& node, Status outcome) {
  if (!outcome && node.failure) node.failure_reported = true;
  return outcome;
}

}  // namespace

Opened Files::AddHandle(const Caller& caller, const NodeRef& node, OpenFlags flags) {
  const HandleRef handle = handles_.Add(node, caller, flags);
  if (flags.truncate) node->kernel_size.MayBecome(0);
  // Direct I/O saves a copy. But shared mappings need the page cache, and the kernel clears set-ID bits only in cached
  // writes.
  const bool only_writes = flags.write && !flags.read && (node->status.mode() & kSetIdBits) == 0;
  handle->direct_io = flags.vanished || (only_writes && !node->owned);
  return {.handle = handle->id, .direct_io = handle->direct_io};
}

// ---- creating --------------------------------------------------------------------------------------

Task<Result<Created>> Files::Create(Caller caller, NodeId parent_id, std::string name, NewNode made, OpenFlags flags) {
  if (caller.pid != kHiddenProcess) told_stale_.erase(caller.pid);
  while (true) {
    PICKET_CO_ASSIGN(parent, names_.ParentToChange(caller, parent_id, name));
    auto created = co_await CreateNew(caller, parent, name, made, flags);
    if (created) co_return created;
    const bool taken = created.error().code == Code::kIsDirectory ||
                       (created.error().code == Code::kConflict && RefusalOf(created.error()) == 0);
    if (flags.exclusive && taken) created.error().code = Code::kAlreadyExists;
    if (flags.exclusive || created.error().code != Code::kAlreadyExists) co_return created;
    // Another client has created it since the kernel's lookup, and may delete it again.
    created = co_await OpenExisting(caller, parent_id, name, flags);
    if (!created && IsFenced(created.error().code)) NoteStale(caller.pid);
    if (created || created.error().code != Code::kNotFound) co_return created;
    PICKET_CO_TRY(CheckWanted(caller));
  }
}

Task<Result<Created>> Files::CreateNew(Caller caller, NodeRef parent, std::string name, NewNode made, OpenFlags flags) {
  auto request = names_.NewRequest<proto::CreateRequest>(caller, *parent, name, made);
  request.set_replication(options_.replication);
  request.set_reserve(flags.write);
  request.set_checks_room(true);
  if (flags.exclusive) request.mutable_conditions()->set_if_absent(true);  // a hidden file may have reserved the name
  *request.mutable_limits() = sessions_.limits();
  PICKET_CO_ASSIGN(question, co_await names_.BeginAddition(caller, parent));
  question.Stamp(request.mutable_caller());
  Client client;
  auto answer = co_await sessions_.Create(caller, std::move(request), &client);
  PICKET_CO_ASSIGN(added, names_.Added(caller, question, name, answer));
  const NodeTable::Use node(nodes_, added);
  if (attachment_.Holds(client) && node->session() == nullptr) {
    if (Status begun = sessions_.Begin(node.ref(), client, OpenedSession::Of(std::move(*answer))); !begun) {
      nodes_.Forget(node->id, 1);
      co_return Fail(std::move(begun).error());
    }
    node->cached = node->content();
    node->active->created = true;
    write_back_.EndUnlessWritten(node.ref());
  }
  co_return Created{names_.EntryOf(caller, *parent, name, *node), AddHandle(caller, node.ref(), flags)};
}

Task<Result<Created>> Files::OpenExisting(Caller caller, NodeId parent, std::string name, OpenFlags flags) {
  PICKET_CO_ASSIGN(entry, co_await names_.Lookup(caller, parent, std::move(name)));
  const NodeRef node = nodes_.Get(entry.node).value_or(nullptr);
  if (!node) co_return Misdirected();
  Result<Opened> opened = Stale("the name leads to a special file");
  if (entry.attributes.kind == Kind::kFile) {
    opened = co_await OpenNode(caller, node, flags, /*looked_up=*/true);
    if (!opened && co_await HasVanished(caller, node, opened.error())) opened.error().code = Code::kNotFound;
  }
  if (!opened) {
    nodes_.Forget(node->id, 1);
    co_return Fail(std::move(opened).error());
  }
  entry.attributes = ReportAttributes(*node, env_.Now());
  co_return Created{std::move(entry), *opened};
}

// ---- opening ---------------------------------------------------------------------------------------

// Only for `cache_names`. If the revalidation of a cached name fails, the kernel looks it up once more at once. The
// second attempt to open is over only if that lookup fails too.
void Files::LookupEnded(uint32_t pid, Mono begun, bool found) {
  const auto told = told_stale_.find(pid);
  if (!options_.cache_names || told == told_stale_.end() || (found && !told->second.name_missing)) return;
  if (told->second.name_missing && (!found || begun - told->second.when > kLookupRepeatedWithin)) {
    told_stale_.erase(told);
  } else {
    told->second = {env_.Now(), !found};
  }
}

void Files::NoteStale(uint32_t pid) {
  if (told_stale_.size() >= kMaxToldStale) {
    told_stale_.erase(std::ranges::min_element(told_stale_, {}, [](const auto& told) { return told.second.when; }));
  }
  told_stale_[pid] = {env_.Now()};
}

// Without `cache_names`, every walk uses only current names, so a first attempt may safely be taken for a second.
bool Files::MayBeLastWalk(uint32_t pid) const {
  const auto told = told_stale_.find(pid);
  if (told == told_stale_.end()) return false;
  const Nanos age = env_.Now() - told->second.when;
  if (options_.cache_names) return !told->second.name_missing && age < kRepeatedWithin;
  return pid != kHiddenProcess || age < kHiddenRepeatedWithin;
}

Task<Result<Opened>> Files::Open(Caller caller, NodeId id, OpenFlags flags) {
  PICKET_CO_ASSIGN(node, nodes_.Get(id));
  const bool repeated = MayBeLastWalk(caller.pid);
  // Hidden threads share one ID, and another one's last walk may be yet to come.
  const bool shared = caller.pid == kHiddenProcess && !options_.cache_names;
  if (!shared) told_stale_.erase(caller.pid);
  if (flags.execute) caller.user = attachment_.Executing(caller.user);
  auto opened = co_await OpenNode(caller, node, flags, repeated);
  if (opened || !IsFenced(opened.error().code)) co_return opened;
  if (!repeated) NoteStale(caller.pid);
  if (!repeated || flags.execute || !co_await HasVanished(caller, node, opened.error())) co_return opened;
  // The file was deleted after the second lookup. The kernel does not say whether the open has O_CREAT, so neither
  // ENOENT nor a new file would be right. The open succeeds as if it had come just before the deletion.
  if (node->session() == nullptr) node->removed = true;
  co_return AddHandle(caller, node, {.read = flags.read, .truncate = flags.truncate, .vanished = true});
}

Task<bool> Files::HasVanished(Caller caller, NodeRef node, Error error) {
  if (error.code != Code::kStaleGeneration || error.detail == ErrorDetail::kNameMoved || node->in_snapshot() ||
      PICKET_MUTANT(mount_opens_vanished)) {
    co_return false;
  }
  if (!fence_.CheckProcess(caller) || (!caller.locks.empty() && !fence_.CheckJob(caller))) co_return false;
  if (!node->failure) co_return true;
  // A node also dies when the mount is fenced.
  const Client client = attachment_.As(caller.user);
  const Status exists = co_await client->Access(node->Path(), 0);
  co_return !exists && exists.error().code == Code::kNotFound;
}

Task<Result<Opened>> Files::OpenNode(Caller caller, NodeRef node, OpenFlags flags, bool looked_up) {
  if (flags.write) PICKET_CO_TRY(fence_.CheckWritable(*node));
  if (flags.write) PICKET_CO_TRY(fence_.CheckJob(caller));
  if (flags.truncate) PICKET_CO_TRY(fence_.MayChange(caller, *node));
  const NodeTable::Use use(nodes_, node);
  co_await names_.AwaitRemovals(node);
  ++node->active->opening;
  auto opened = co_await Prepare(std::move(caller), node, flags, looked_up);
  --node->active->opening;
  if (opened) co_return opened;
  co_await names_.ReleaseIfUnused(node);
  // A truncation first closes the mount's session, and may find the file gone. ENOENT would end an open that may
  // create.
  co_return FailOfNode(std::move(opened).error());
}

Task<Result<Opened>> Files::Prepare(Caller caller, NodeRef node, OpenFlags flags, bool looked_up) {
  // Whatever ended a dead node, ESTALE makes the kernel look up a new one.
  if (!co_await fence_.Confirm(node)) co_return Stale("the node is dead");
  if (node->owned) co_return co_await OpenOwned(std::move(caller), std::move(node), flags);
  if (flags.write) co_await reports_.ReportOpening(caller.user, node);
  Result<uint64_t> revision = co_await Ask(caller, node, flags, /*by_name=*/!looked_up);
  if (!revision && revision.error().detail == ErrorDetail::kNameMoved) co_return Fail(revision.error());
  // The file was replaced after the lookup. The kernel will not try again, so open the one that the lookup found.
  if (!revision && IsFenced(revision.error().code) && looked_up && !PICKET_MUTANT(mount_opens_replaced)) {
    if (auto replaced = co_await AskForReplaced(caller, node, flags)) {
      revision = *replaced;
      flags.truncate = false;
    }
  }
  if (!revision) co_return Fail(revision.error());
  if (flags.read && flags.write) PICKET_CO_TRY(co_await writes_.CheckMayMap(caller, node));
  const bool keep_cache = node->PagesAreCurrent() || PICKET_MUTANT(mount_open_revalidates);
  if (flags.truncate) PICKET_CO_TRY(co_await set_ids_.Change(caller, node, lengths_.Empty(caller, node)));
  if (flags.truncate) node->kernel_length = 0;
  if (!keep_cache) co_await revalidation_.Revalidate(caller.user, node, *revision);
  if (!fence_.Check(node)) co_return Stale("the node is dead");
  // An invalidation does not correct the size that O_APPEND and lseek(2) start from. A lookup does.
  if (!looked_up && !keep_cache && node->kernel_length != node->length()) co_return Stale("the size has changed");
  Opened opened = AddHandle(caller, node, flags);
  opened.keep_cache = keep_cache;
  co_return opened;
}

// The kernel has checked the rights, and its pages are current.
Task<Result<Opened>> Files::OpenOwned(Caller caller, NodeRef node, OpenFlags flags) {
  if (env_.Now() >= node->valid_until && !node->removed) PICKET_CO_TRY(co_await revalidation_.Fetch(caller.user, node));
  if (node->removed && !node->kept()) co_return Stale("the file has been deleted");
  if (flags.truncate) {
    PICKET_CO_TRY(co_await set_ids_.Change(caller, node, lengths_.Empty(caller, node)));
    node->kernel_length = 0;
  }
  if (!node->PagesAreCurrent()) co_await revalidation_.DropStalePages(node);
  if (!fence_.Check(node)) co_return Stale("the node is dead");
  Opened opened = AddHandle(caller, node, flags);
  opened.keep_cache = true;
  co_return opened;
}

Task<Result<proto::GetFileResponse>> Files::AskAt(Caller caller, NodeRef node, std::string path, bool locate) {
  const Client client = attachment_.As(caller.user);
  proto::StatRequest request;
  request.set_path(path);
  while (true) {
    PICKET_CO_TRY(co_await lease_.AdmitAct(caller, node, NameLease::Reach::kByPath));
    const uint64_t holder = lease_.Stamp(caller, request.mutable_caller());
    Result<proto::GetFileResponse> file;
    if (locate) {
      const auto sent = holder != 0 ? std::optional(request.caller().name_holder()) : std::nullopt;
      file = co_await client->chunks()->Locate(path, 0, ChunkReader::kLocatePage, sent);
    } else if (auto answer = co_await client->Ask<proto::StatResponse>(proto::STAT, request)) {
      file->set_revision(answer->revision());
      file->mutable_status()->Swap(answer->mutable_status());
    } else {
      file = Fail(std::move(answer).error());
    }
    if (!file && lease_.WasRefused(holder, file.error())) continue;
    if (file || !locate || !IsTransient(file.error()) || !CheckWanted(caller)) co_return file;
    co_await env_.Sleep(100ms);
  }
}

Task<Result<uint64_t>> Files::Ask(Caller caller, NodeRef node, OpenFlags flags, bool by_name) {
  const Node::Name name = by_name && node->OnlyName() != nullptr ? *node->OnlyName() : Node::Name();
  const NodeRef parent = nodes_.Get(name.parent).value_or(nullptr);
  const bool locate = flags.read && !flags.execute && !flags.truncate;
  const Mono asked = env_.Now();
  std::string path = parent ? parent->PathOf(name.name) : node->Path();
  auto file = co_await AskAt(caller, node, std::move(path), locate);
  const bool replaced =
      file ? file->status().inode() != node->key.first || file->status().as_of() != node->status.as_of()
           : file.error().code == Code::kNotFound || file.error().detail == ErrorDetail::kSpecialFile;
  if (replaced) {
    if (parent) names_.NoteReplaced(*parent, name.name, node);
    if (!parent) nodes_.Expire(*node);
    co_return Stale("the name no longer leads to this file");
  }
  if (!file) co_return Fail(std::move(file).error());
  nodes_.Update(*node, std::move(*file->mutable_status()), asked);
  // GET_FILE by name has checked the right to read. By inode it has not, because there an owner may always read.
  const uint32_t rights = RightsToOpen(flags) & ~(locate && parent ? kReadRight : 0);
  if (rights != 0 && !PICKET_MUTANT(mount_open_rights)) {
    PICKET_CO_TRY(co_await revalidation_.CheckRights(caller.user, node, rights));
  }
  co_return file->revision();
}

Task<std::optional<uint64_t>> Files::AskForReplaced(Caller caller, NodeRef node, OpenFlags flags) {
  if (node->in_snapshot()) co_return std::nullopt;
  const Mono asked = env_.Now();
  auto file = co_await revalidation_.AskByInode(caller.user, node);
  if (!file || (flags.execute && (file->status().mode() & 0111) == 0)) co_return std::nullopt;
  // Only a deleted file is opened for writing without a check of the rights, since the master refuses all its writes.
  if ((flags.write || flags.truncate) && file->status().link_count() != 0) co_return std::nullopt;
  if (flags.truncate && file->status().length() > 0) co_return std::nullopt;
  nodes_.Update(*node, std::move(*file->mutable_status()), asked);
  co_return file->revision();
}

// ---- closing ---------------------------------------------------------------------------------------

Task<Status> Files::Flush(Caller caller, HandleRef handle, uint64_t lock_owner) {
  const NodeRef& node = handle->node.ref();
  Status outcome;
  if (handle->flags.write || !node->active->locks.empty() || fence_.HasLostLock(handle->id)) {
    outcome = co_await fence_.Confirm(node);
    if (!handle->flags.write && !fence_.HasLostLock(handle->id)) outcome = Status();
  }
  if (handle->flags.write && outcome) {
    const bool wrote = handle->has_written || node->active->maps_pages;
    outcome = co_await write_back_.On(std::move(caller), node, WriteEvent::kClose, wrote);
  }
  const Status unlocked = co_await locks_.ReleaseOwner(node, lock_owner);
  co_return Reported(*node, outcome ? unlocked : outcome);
}

Task<Status> Files::Fsync(Caller caller, HandleRef handle, bool data_only) {
  const WriteEvent event = data_only ? WriteEvent::kDataSync : WriteEvent::kSync;
  Status synced = co_await write_back_.On(caller, handle->node.ref(), event);
  // The kernel takes back the size of a write whose O_DSYNC has failed.
  if (!synced || !CheckWanted(caller)) handle->node->kernel_size.MayBecome(0);
  co_return Reported(*handle->node, std::move(synced));
}

Task<> Files::Release(HandleId id) {
  const HandleRef handle = handles_.Get(id).value_or(nullptr);
  if (!handle) co_return;
  const NodeRef& node = handle->node.ref();
  handles_.Remove(*handle);
  handle->ahead.reset();
  fence_.HandleReleased(id);
  for (auto& [owner, held] : node->active->locks) held.releasing = held.releasing || held.handle == id;
  const bool may_have_session = node->session() != nullptr || node->active->session_turn.waiting() > 0;
  if (may_have_session && node->active->writers == 0 && !node->kept()) {
    co_await fence_.CommitReleased(handle, write_back_.End(node));
  }
  co_await locks_.ReleaseHandle(handle);
  co_await names_.ReleaseIfUnused(node);
  if (node->active->handles == 0) fence_.NoteUnreported(*node);
}

}  // namespace picket::mount
