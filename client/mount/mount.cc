// Builds the parts of a mount, and makes each of their calls interruptible.
#include "client/mount/mount.h"

#include <algorithm>

#include "client/mount/operations/directories.h"
#include "client/mount/operations/files.h"
#include "client/mount/operations/holes.h"
#include "client/mount/operations/metadata.h"
#include "client/mount/operations/open_file_reports.h"
#include "client/mount/operations/reads.h"
#include "client/mount/state/interruptible.h"
#include "client/mount/state/lock_holders.h"
#include "client/mount/state/progress_watch.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket::mount {

struct Mount::Parts {
  Parts(FileSystem client, KernelCache& kernel_cache, Options settings)
      : fs(std::move(client)), kernel(kernel_cache), options(std::move(settings)) {}

  // For a call on a node that the kernel may have found by a path.
  Caller ByPath(Caller caller) const {
    caller.by_path = env.Now();
    return caller;
  }
  template <class T>
  Task<Result<T>> Run(const Caller& caller, Task<Result<T>> call, typename Interruptible<T>::Undo undo = {}) {
    if (!root_found) call = AfterFindingRoot(caller.user, std::move(call));
    if (options.volume) call = WhileHolding(std::move(call));
    return Interruptible<T>::Run(env, caller.interrupt, std::move(call), std::move(undo));
  }
  template <class T>
  Task<Result<T>> WhileHolding(Task<Result<T>> call) {
    if (const auto& lost = fence.volume_lost(); lost && !PICKET_MUTANT(volume_mount_stays_dead)) co_return Fail(*lost);
    auto result = co_await std::move(call);
    if (!result && result.error().code == Code::kStaleAttachment) attachment.Lose(attachment.id(), result.error());
    co_return result;
  }
  // Wraps a change of those names and of the node. The kernel takes an interrupted call for a failure, although the
  // change may still happen. A volume's caches never expire, so they must be invalidated then.
  template <class T>
  Task<Result<T>> Uncaching(const Caller& caller, Task<Result<T>> call, std::vector<Node::Name> changed,
                            NodeId node = 0) {
    if (!attachment.sole_writer() || !caller.interrupt || PICKET_MUTANT(volume_uncaches)) return call;
    return UncachingIfAbandoned(caller.interrupt, std::move(call), std::move(changed), node);
  }
  template <class T>
  Task<Result<T>> UncachingIfAbandoned(std::shared_ptr<Interrupt> interrupt, Task<Result<T>> call,
                                       std::vector<Node::Name> changed, NodeId node) {
    auto result = co_await std::move(call);
    if (!interrupt->abandoned()) co_return result;
    for (Node::Name& name : changed) {
      kernel.InvalidateEntry(name.parent, std::move(name.name), nullptr);
      kernel.InvalidateNode(name.parent, 0, 0, nullptr);
    }
    if (node != 0) kernel.InvalidateNode(node, 0, 0, nullptr);
    co_return result;
  }
  template <class T>
  Task<Result<T>> AfterFindingRoot(UserRef user, Task<Result<T>> call) {
    const Client client = attachment.As(user);
    PICKET_CO_TRY(co_await FindRoot(client.get()));
    co_return co_await std::move(call);
  }
  // For a change of the node's own attributes.
  template <class T>
  Task<Result<T>> RunAt(const Caller& caller, NodeId node, Task<Result<T>> call) {
    if (NodeRef known = nodes.Get(node).value_or(nullptr); known && known->pruned) {
      call = AfterReviving(caller, std::move(known), std::move(call));
    }
    return Run(caller, Uncaching(caller, std::move(call), {}, node));
  }
  template <class T>
  Task<Result<T>> AfterReviving(Caller caller, NodeRef directory, Task<Result<T>> call) {
    PICKET_CO_TRY(co_await UnderLocks(&Names::Revive, &names, std::move(caller), std::move(directory)));
    co_return co_await std::move(call);
  }
  // Runs a change by path with the locks that its process holds. It first waits until the files that were closed under
  // those locks are stored, because it must fail if one of them is lost (I716). Writes does the same for a handle.
  template <class Part, class T, class... Parameters>
  Task<T> UnderLocks(Task<T> (Part::*change)(Caller, Parameters...), Part* part, Caller caller,
                     std::type_identity_t<Parameters>... arguments) {
    caller = holders.WithLocks(ByPath(std::move(caller)));
    if (!caller.locks.empty()) co_await fence.AwaitReleased(caller.locks);
    PICKET_CO_TRY(CheckWanted(caller));
    co_return co_await (part->*change)(std::move(caller), std::move(arguments)...);
  }
  // The kernel checks a directory's rights before chdir(2). Holding that call until the directory's outdated name is
  // invalidated keeps getcwd(3) from giving the old path.
  template <class T>
  Task<Result<T>> Examining(NodeId id, Task<Result<T>> call) {
    NodeRef node = nodes.Get(id).value_or(nullptr);
    if (!node || node->own_invalidations == 0) return call;
    return After(lost_names.AwaitOwnInvalidation(std::move(node)), std::move(call));
  }
  template <class T>
  static Task<Result<T>> After(Task<> first, Task<Result<T>> call) {
    co_await std::move(first);
    co_return co_await std::move(call);
  }
  Task<Status> FindRoot(FileSystem* client);
  Task<Result<Entry>> RunForEntry(const Caller& caller, Task<Result<Entry>> call) {
    return Run(caller, std::move(call), [this](const Result<Entry>& entry) { nodes.Forget(entry->node, 1); });
  }
  // `start` is given the handle, and returns the call.
  template <class Start>
  auto RunOnHandle(const Caller& caller, HandleId id, Start start) -> decltype(start(HandleRef())) {
    auto handle = handles.Get(id);
    if (!handle) return Failed<typename decltype(start(HandleRef()))::value_type>(std::move(handle).error());
    return Run(caller, start(std::move(*handle)));
  }
  // For a change of content through a handle.
  Task<Status> Changing(const Caller& caller, const HandleRef& handle, WriteFlags flags, Task<Status> change) {
    if (handle->flags.vanished) return Failed<Status>(Stale("the file has been deleted").error());
    return set_ids.Change(caller, handle, flags, std::move(change));
  }
  template <class T>
  static Task<Result<T>> Known(T value) {
    co_return value;
  }
  template <class R>
  static Task<R> Failed(Error error) {
    co_return Fail(std::move(error));
  }

  Task<Result<Entry>> Lookup(Caller caller, NodeId parent, std::string name);
  Task<Result<Created>> Create(Caller caller, NodeId parent, std::string name, NewNode made, OpenFlags flags);
  Task<Status> Allocate(Caller caller, HandleRef handle, uint64_t begin, uint64_t end);
  Task<Result<Entry>> Link(Caller caller, NodeId node, NodeId parent, std::string name);
  Task<Status> Rename(Caller caller, NodeId parent, std::string name, NodeId new_parent, std::string new_name,
                      bool no_replace);
  // The master releases a lock in a guarded tree when the guard's lock ends, so the request names the caller's locks.
  Task<Status> Lock(Caller caller, HandleRef handle, FileLock lock, bool flock, bool wait) {
    if (lock.type != FileLock::Type::kUnlock) {
      caller.locks = handle->flags.write ? handle->locks : holders.WithLocks(caller).locks;
    }
    return locks.Set(std::move(caller), std::move(handle), lock, flock, wait);
  }
  Task<> Finish(Nanos timeout);

  FileSystem fs;
  Env& env = fs.env();
  KernelCache& kernel;
  const Options options;
  Counters counters;
  bool root_found = false;
  bool finished = false;
  Signal finishing{env};
  Attachment attachment{fs, options, [this](const Error& cause) { fence.AttachmentLost(cause); }};
  KnownAnswers answers{2 * std::min(options.max_nodes, UINT64_MAX / 2)};
  NodeTable nodes{env, kernel, options, fs.master(), answers};
  Handles handles{nodes};
  Promises promises;
  DirectoryMover mover{env, kernel, attachment, nodes, promises};
  LostNames lost_names{env, kernel, attachment, nodes, answers, mover};
  NameLease lease{env, kernel, options, attachment, nodes, answers, promises, lost_names};
  Fence fence{env, kernel, options, counters, attachment, nodes, handles, lease, lost_names};
  MetadataCache cache{env, attachment, nodes, answers, lease};
  Revalidation revalidation{env, kernel, attachment, nodes, cache};
  KeptReleases releases{env, attachment, fence};
  Room room{env, nodes, releases};
  Sessions sessions{env, options, counters, attachment, nodes, fence, revalidation, room};
  CloseGroups close_groups{env};
  WriteSteps write_steps{env, counters, attachment, nodes, fence, close_groups};
  WriteBack write_back{env, options, counters, nodes, fence, write_steps};
  Writes writes{env, options, counters, fence, revalidation, sessions, room, write_back};
  Lengths lengths{env, counters, nodes, fence, sessions, write_steps, write_back, writes};
  Holes holes{env, room, write_steps, write_back, writes};
  Reads reads{env, options, counters, attachment, handles, fence, revalidation};
  OpenFileReports reports{env, attachment, nodes, handles, revalidation};
  LockHolders holders{options};
  GuardFlocks guards{env, attachment, nodes, handles, holders, fence, revalidation, write_back};
  Locks locks{env, counters, attachment, nodes, fence, revalidation, write_back, reports, guards};
  Names names{env, options, attachment, nodes, fence, cache, lease, lost_names, revalidation, releases};
  SetIds set_ids{env, attachment, nodes, fence, revalidation, write_back};
  Files files{env,    options,    attachment, nodes, handles, fence,   revalidation, sessions,
              writes, write_back, lengths,    locks, names,   set_ids, reports,      lease};
  Directories directories{env, options, cache, nodes, handles};
  Metadata metadata{env,          attachment, nodes,   handles, fence,   cache,
                    revalidation, write_back, lengths, files,   set_ids, room};
};

Mount::Mount(const FileSystem& fs, KernelCache& kernel, Options options)
    : parts_(std::make_unique<Parts>(fs, kernel, std::move(options))) {}
Mount::~Mount() = default;

// ---- start and stop --------------------------------------------------------------------------------

Task<Status> Mount::Parts::FindRoot(FileSystem* client) {
  PICKET_CO_ASSIGN(root, co_await client->Stat(options.root));
  if (root.type() != proto::DIRECTORY) {
    co_return Fail(Error(Code::kNotDirectory, options.root + " is not a directory").WithNextStep("mount a directory"));
  }
  if (std::exchange(root_found, true)) co_return Status();
  const uint64_t inode = root.inode();
  const bool in_snapshot = root.as_of() != 0;
  nodes.SetRoot(std::move(root), attachment.sole_writer());
  if (!in_snapshot && !attachment.sole_writer()) lease.Start(inode);
  if (!in_snapshot && !options.volume) co_await reports.KeepRoot(*client, inode);
  co_return Status();
}

Task<Status> Mount::Start() {
  Parts& p = *parts_;
  PICKET_CO_TRY(co_await p.attachment.Connect());
  if (p.options.volume) {
    const Client client = p.attachment.As(nullptr);
    PICKET_CO_TRY(co_await p.FindRoot(client.get()));
    if (!p.attachment.sole_writer()) p.env.Spawn(p.reports.Run());
    co_return Status();
  }
  const Status found = co_await p.FindRoot(&p.fs);
  // A host need not be allowed to act for the user who mounts. The first caller who may see the root finds it then.
  if (!found && !(p.options.several_users && found.error().code == Code::kPermissionDenied)) co_return found;
  if (!p.options.read_only) PICKET_CO_TRY(co_await p.attachment.Ensure());
  p.env.Spawn(p.reports.Run());
  co_return Status();
}

Task<> Mount::Parts::Finish(Nanos timeout) {
  reports.Stop();
  std::vector<Task<Status>> commits;
  commits.push_back(lease.Stop());
  for (const NodeRef& node : nodes.Active()) {
    if (!node->kept()) commits.push_back(write_back.End(node));
  }
  co_await WhenAll(&env, std::move(commits));  // a failure stays with its node
  const Mono end = env.Now() + timeout;
  const auto is_refused = [](const NodeRef& node) {
    return node->session() != nullptr && node->session()->close_refusal;
  };
  while (std::ranges::any_of(nodes.Active(), is_refused) && env.Now() < end) {
    co_await fence.memory_freed().WaitFor(end - env.Now());
  }
  const Status ended = co_await attachment.Detach();
  if (!ended) PICKET_LOG(env, kWarning, "cannot detach: {}", ended.error().ToString());
  finished = true;
  finishing.NotifyAll();
}

Task<std::vector<std::string>> Mount::Stop(Nanos timeout) {
  Parts& p = *parts_;
  const ProgressWatch watch(p.env, std::min(timeout, kForever));
  p.env.Spawn(p.Finish(std::min(timeout, kForever)));
  while (!p.finished && watch.left() > 0ns) co_await p.finishing.WaitFor(watch.left());
  for (const NodeRef& node : p.nodes.Active()) {
    if (node->session() != nullptr && !node->kept()) {
      const Error silence(Code::kUnavailable, "the mount stopped while the cluster took no data");
      p.fence.Kill(node, node->session()->refusal.value_or(silence));
    }
    p.fence.NoteUnreported(*node);
  }
  co_return p.fence.TakeUnreported();
}

bool Mount::sole_writer() const { return parts_->attachment.sole_writer(); }

const std::optional<Error>& Mount::volume_lost() const { return parts_->fence.volume_lost(); }

Counters Mount::counters() const {
  Counters counters = parts_->counters;
  counters.attached = parts_->attachment.id() != 0;
  counters.refused_files = parts_->write_back.refused().size();
  counters.nodes = parts_->nodes.size();
  counters.handles = parts_->handles.all().size() + parts_->directories.size();
  return counters;
}

// ---- names and attributes --------------------------------------------------------------------------

Task<Result<Entry>> Mount::Parts::Lookup(Caller caller, NodeId parent, std::string name) {
  if (kernel.IsVisitor(caller.pid)) {
    if (auto entry = mover.Lookup(parent, name)) co_return std::move(*entry);
  }
  if (attachment.sole_writer()) {
    auto entry = co_await names.Lookup(caller, parent, name);
    // The kernel caches every listing, and snapshots come and go without this mount.
    if (entry && name == kSnapshotDirectory) co_await revalidation.Invalidate(entry->node, 0, 0);
    co_return entry;
  }
  close_groups.LookupBegan(parent, caller.pid);
  const Mono begun = env.Now();
  auto entry = co_await names.Lookup(ByPath(caller), parent, std::move(name));
  files.LookupEnded(caller.pid, begun, entry.has_value());
  lease.LookupEnded(caller.pid, begun);
  if (!entry && IsFenced(entry.error().code)) files.NoteStale(caller.pid);
  co_return entry;
}

Task<Result<Entry>> Mount::Lookup(const Caller& caller, NodeId parent, std::string name) {
  return parts_->RunForEntry(caller, parts_->Lookup(caller, parent, std::move(name)));
}

std::optional<Entry> Mount::LookupAtOnce(uint32_t pid, NodeId parent, const std::string& name) {
  if (sole_writer() || volume_lost()) return std::nullopt;
  if (parts_->kernel.IsVisitor(pid)) return parts_->mover.Lookup(parent, name);
  auto entry = parts_->names.LookupAtOnce(parent, name);
  if (!entry) return entry;
  parts_->close_groups.LookupBegan(parent, pid);
  parts_->files.LookupEnded(pid, parts_->env.Now(), /*found=*/true);
  return entry;
}

void Mount::Deliver(std::span<Entry* const> entries, const std::function<void()>& reply) {
  parts_->lease.Deliver(entries, reply);
}

Nanos Mount::MissingFor(NodeId parent, const std::string& name) const {
  const auto directory = parts_->nodes.Get(parent);
  return directory && (*directory)->owned && name != kSnapshotDirectory ? kForever : 0ns;
}

void Mount::Forget(NodeId node, uint64_t lookups) { parts_->nodes.Forget(node, lookups); }

Task<Result<Attributes>> Mount::GetAttributes(const Caller& caller, NodeId node) {
  if (parts_->kernel.IsVisitor(caller.pid)) {
    if (auto attributes = parts_->mover.GetAttributes(node)) return Parts::Known(std::move(*attributes));
  }
  return parts_->Run(caller, parts_->Examining(node, parts_->metadata.Get(caller, node)));
}

Task<Result<Attributes>> Mount::SetAttributes(const Caller& caller, NodeId node, AttributeChange change) {
  return parts_->RunAt(caller, node,
                       parts_->UnderLocks(&Metadata::Set, &parts_->metadata, caller, node, std::move(change)));
}

Task<Status> Mount::Access(const Caller& caller, NodeId node, uint32_t rights) {
  return parts_->Run(caller, parts_->Examining(node, parts_->metadata.Access(caller, node, rights)));
}

Task<Result<std::string>> Mount::ReadLink(const Caller& caller, NodeId node) {
  return parts_->Run(caller, parts_->metadata.ReadLink(node));
}

Task<Result<Entry>> Mount::Mknod(const Caller& caller, NodeId parent, std::string name, NewNode made) {
  auto change = parts_->UnderLocks(&Names::Mknod, &parts_->names, caller, parent, name, made, "");
  return parts_->RunForEntry(caller, parts_->Uncaching(caller, std::move(change), {{parent, std::move(name)}}));
}

Task<Result<Entry>> Mount::Mkdir(const Caller& caller, NodeId parent, std::string name, NewNode made) {
  auto change = parts_->UnderLocks(&Names::Mkdir, &parts_->names, caller, parent, name, made);
  return parts_->RunForEntry(caller, parts_->Uncaching(caller, std::move(change), {{parent, std::move(name)}}));
}

Task<Result<Entry>> Mount::Symlink(const Caller& caller, NodeId parent, std::string name, std::string target) {
  const NewNode made{.kind = Kind::kSymlink, .mode = 0777};
  auto change = parts_->UnderLocks(&Names::Mknod, &parts_->names, caller, parent, name, made, std::move(target));
  return parts_->RunForEntry(caller, parts_->Uncaching(caller, std::move(change), {{parent, std::move(name)}}));
}

// Like a rename, a link may be how a program publishes a finished file, so its writes are stored first.
Task<Result<Entry>> Mount::Parts::Link(Caller caller, NodeId node, NodeId parent, std::string name) {
  if (const auto file = nodes.Get(node)) {
    PICKET_CO_TRY(co_await write_back.OnAll(caller, *file, WriteEvent::kNewName));
    PICKET_CO_TRY(write_back.CheckNothingLost(*file, {}));
  }
  co_return co_await names.Link(std::move(caller), node, parent, std::move(name));
}

Task<Result<Entry>> Mount::Link(const Caller& caller, NodeId node, NodeId parent, std::string name) {
  auto change = parts_->UnderLocks(&Parts::Link, parts_.get(), caller, node, parent, name);
  return parts_->RunForEntry(caller, parts_->Uncaching(caller, std::move(change), {{parent, std::move(name)}}, node));
}

Task<Status> Mount::Unlink(const Caller& caller, NodeId parent, std::string name) {
  auto change = parts_->UnderLocks(&Names::Remove, &parts_->names, caller, parent, name, proto::REGULAR);
  return parts_->Run(caller, parts_->Uncaching(caller, std::move(change), {{parent, std::move(name)}}));
}

Task<Status> Mount::Rmdir(const Caller& caller, NodeId parent, std::string name) {
  auto change = parts_->UnderLocks(&Names::Remove, &parts_->names, caller, parent, name, proto::DIRECTORY);
  return parts_->Run(caller, parts_->Uncaching(caller, std::move(change), {{parent, std::move(name)}}));
}

Task<Status> Mount::Parts::Rename(Caller caller, NodeId parent, std::string name, NodeId new_parent,
                                  std::string new_name, bool no_replace) {
  if (const auto from = nodes.Get(parent)) {
    const NodeRef moved = nodes.Child(**from, name);
    if (moved) PICKET_CO_TRY(co_await write_back.OnAll(caller, moved, WriteEvent::kNewName));
    PICKET_CO_TRY(write_back.CheckNothingLost(moved, {parent, name}));
  }
  co_return co_await names.Rename(std::move(caller), parent, std::move(name), new_parent, std::move(new_name),
                                  no_replace);
}

Task<Status> Mount::Rename(const Caller& caller, NodeId parent, std::string name, NodeId new_parent,
                           std::string new_name, bool no_replace) {
  auto change =
      parts_->UnderLocks(&Parts::Rename, parts_.get(), caller, parent, name, new_parent, new_name, no_replace);
  return parts_->Run(caller, parts_->Uncaching(caller, std::move(change),
                                               {{parent, std::move(name)}, {new_parent, std::move(new_name)}}));
}

Task<Result<Space>> Mount::StatFileSystem(const Caller& caller) {
  return parts_->Run(caller, parts_->metadata.StatFileSystem(caller));
}

// ---- files -----------------------------------------------------------------------------------------

Task<Result<Created>> Mount::Parts::Create(Caller caller, NodeId parent, std::string name, NewNode made,
                                           OpenFlags flags) {
  auto created = co_await files.Create(caller, parent, std::move(name), made, flags);
  close_groups.Created(parent, caller.pid);
  co_return created;
}

Task<Result<Created>> Mount::Create(const Caller& caller, NodeId parent, std::string name, NewNode made,
                                    OpenFlags flags) {
  auto change = parts_->UnderLocks(&Parts::Create, parts_.get(), caller, parent, name, made, flags);
  return parts_->Run(caller, parts_->Uncaching(caller, std::move(change), {{parent, std::move(name)}}),
                     [this](const Result<Created>& created) {
                       parts_->env.Spawn(Release(created->opened.handle));
                       Forget(created->entry.node, 1);
                     });
}

Task<Result<Opened>> Mount::Open(const Caller& caller, NodeId node, OpenFlags flags) {
  auto open = flags.write || flags.truncate ? parts_->UnderLocks(&Files::Open, &parts_->files, caller, node, flags)
                                            : parts_->files.Open(parts_->ByPath(caller), node, flags);
  if (flags.truncate) open = parts_->Uncaching(caller, std::move(open), {}, node);
  return parts_->Run(caller, std::move(open),
                     [this](const Result<Opened>& opened) { parts_->env.Spawn(Release(opened->handle)); });
}

Task<Result<std::vector<Buffer>>> Mount::Read(Caller caller, HandleId handle, uint64_t offset, size_t size) {
  return parts_->RunOnHandle(caller, handle,
                             [&](HandleRef file) { return parts_->reads.Read(caller, std::move(file), offset, size); });
}

Task<Status> Mount::Write(Caller caller, HandleId id, uint64_t offset, Buffer bytes, WriteFlags flags) {
  Parts& p = *parts_;
  PICKET_CO_ASSIGN(handle, p.handles.Get(id));
  const uint64_t end = offset + bytes.size();
  KernelSize& kernel_size = handle->node->kernel_size;
  kernel_size.MayGrowTo(end);
  const Status written = co_await p.Run(
      caller, p.Changing(caller, handle, flags, p.writes.Write(caller, handle, offset, std::move(bytes), flags)));
  if (!written && !flags.from_cache && !handle->direct_io) p.revalidation.DropRefusedWrite(handle->node.ref());
  const bool in_place = !flags.append || handle->node->length() == end;
  if (written && in_place && !flags.from_cache) kernel_size.HasGrownTo(end);
  co_return written;
}

bool Mount::MayAppendAt(HandleId handle, uint64_t offset) const {
  const auto file = parts_->handles.Get(handle);
  return file && (*file)->node->kernel_size.MayBe(offset);
}

Task<Status> Mount::Parts::Allocate(Caller caller, HandleRef handle, uint64_t begin, uint64_t end) {
  if (!handle->flags.write) co_return Refuse(std::errc::bad_file_descriptor, "the file is not open for writing");
  handle->Authorize(&caller);
  handle->node->kernel_size.MayGrowTo(end);
  if (options.volume) {
    const Status reserved = co_await holes.Reserve(caller, handle, begin, end);
    if (!reserved) kernel.InvalidateNode(handle->node->id, -1, 0, nullptr);  // a part of it may have been taken
    PICKET_CO_TRY(reserved);
  } else {
    PICKET_CO_TRY(co_await lengths.Truncate(caller, handle->node.ref(), end, /*only_grow=*/true));
  }
  handle->node->kernel_length = std::max(handle->node->kernel_length, end);
  if (CheckWanted(caller)) handle->node->kernel_size.HasGrownTo(end);
  co_return Status();
}

Task<Status> Mount::Allocate(Caller caller, HandleId handle, uint64_t offset, uint64_t length) {
  const uint64_t end = offset + std::min(length, UINT64_MAX - offset);
  return parts_->RunOnHandle(caller, handle, [&](const HandleRef& file) {
    return parts_->Changing(caller, file, {}, parts_->Allocate(caller, file, offset, end));
  });
}

Task<Status> Mount::PunchHole(Caller caller, HandleId handle, uint64_t offset, uint64_t length) {
  const uint64_t end = offset + std::min(length, UINT64_MAX - offset);
  return parts_->RunOnHandle(caller, handle, [&](const HandleRef& file) {
    return parts_->Changing(caller, file, {}, parts_->holes.Punch(caller, file, offset, end));
  });
}

Task<Status> Mount::Flush(const Caller& caller, HandleId handle, uint64_t lock_owner) {
  return parts_->RunOnHandle(caller, handle,
                             [&](HandleRef file) { return parts_->files.Flush(caller, std::move(file), lock_owner); });
}

Task<Status> Mount::Fsync(const Caller& caller, HandleId handle, bool data_only) {
  return parts_->RunOnHandle(caller, handle,
                             [&](HandleRef file) { return parts_->files.Fsync(caller, std::move(file), data_only); });
}

Task<Status> Mount::SyncAll(const Caller& caller) {
  return parts_->Run(caller, parts_->write_back.OnAll(caller, nullptr, WriteEvent::kSync));
}

Task<> Mount::Release(HandleId handle) { return parts_->files.Release(handle); }

// ---- directories -----------------------------------------------------------------------------------

Task<Result<HandleId>> Mount::OpenDirectory(const Caller& caller, NodeId node) {
  return parts_->Run(caller, parts_->directories.Open(parts_->ByPath(caller), node),
                     [this](const Result<HandleId>& handle) { ReleaseDirectory(*handle); });
}

Task<Result<std::vector<DirectoryEntry>>> Mount::ReadDirectory(const Caller& caller, HandleId handle, uint64_t offset,
                                                               bool plus,
                                                               std::function<bool(const std::string& name)> fits) {
  return parts_->Run(caller, parts_->directories.Read(caller, handle, offset, plus, std::move(fits)));
}

Task<Result<std::vector<DirectoryEntry>>> Mount::ReadSharedDirectory(
    const Caller& caller, NodeId node, uint64_t offset, bool plus, std::function<bool(const std::string& name)> fits) {
  return parts_->Run(caller, parts_->directories.ReadShared(caller, node, offset, plus, std::move(fits)));
}

void Mount::ReleaseDirectory(HandleId handle) { parts_->directories.Release(handle); }

// ---- extended attributes ---------------------------------------------------------------------------

Task<Result<std::string>> Mount::GetXattr(const Caller& caller, NodeId node, std::string name) {
  return parts_->Run(caller, parts_->metadata.GetXattr(caller, node, std::move(name)));
}

Task<Result<std::vector<std::string>>> Mount::ListXattrs(const Caller& caller, NodeId node) {
  return parts_->Run(caller, parts_->metadata.ListXattrs(caller, node));
}

Task<Status> Mount::SetXattr(const Caller& caller, NodeId node, std::string name, std::string value, XattrMode mode) {
  return parts_->RunAt(caller, node,
                       parts_->UnderLocks(&Metadata::ChangeXattr, &parts_->metadata, caller, node, std::move(name),
                                          std::move(value), mode));
}

Task<Status> Mount::RemoveXattr(const Caller& caller, NodeId node, std::string name) {
  return parts_->RunAt(caller, node,
                       parts_->UnderLocks(&Metadata::ChangeXattr, &parts_->metadata, caller, node, std::move(name),
                                          std::nullopt, XattrMode::kCreateOrReplace));
}

Task<Result<proto::Acl>> Mount::GetAcl(const Caller& caller, NodeId node) {
  return parts_->Run(caller, parts_->metadata.GetAcl(caller, node));
}

bool Mount::LacksAcl(NodeId node) const {
  const auto known = parts_->nodes.Get(node);
  return known ? !(*known)->status.extended_acl() : node == DirectoryMover::kLimbo;
}

Task<Status> Mount::SetAcl(const Caller& caller, NodeId node, bool defaults, const proto::Acl& entries) {
  return parts_->RunAt(caller, node,
                       parts_->UnderLocks(&Metadata::SetAcl, &parts_->metadata, caller, node, defaults, entries));
}

// ---- locks -----------------------------------------------------------------------------------------

Task<Result<FileLock>> Mount::GetLock(const Caller& caller, HandleId handle, FileLock lock) {
  return parts_->RunOnHandle(caller, handle, [&](HandleRef file) { return parts_->locks.Test(std::move(file), lock); });
}

Task<Status> Mount::SetLock(Caller caller, HandleId handle, FileLock lock, bool wait) {
  return parts_->RunOnHandle(caller, handle, [&](HandleRef file) {
    return parts_->Lock(caller, std::move(file), lock, /*flock=*/false, wait);
  });
}

Task<Status> Mount::Flock(Caller caller, HandleId handle, FileLock lock, bool wait) {
  return parts_->RunOnHandle(caller, handle, [&](HandleRef file) {
    return parts_->Lock(caller, std::move(file), lock, /*flock=*/true, wait);
  });
}

}  // namespace picket::mount
