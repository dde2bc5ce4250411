// The kernel's walks of paths, and its system calls.
#include <algorithm>

#include "tests/sim/workloads/name_kernel.h"

namespace picket::sim {
namespace {

constexpr int kMaxLinkDepth = 3;

std::unexpected<Error> NoSuchName() { return Fail(Code::kNotFound, "the name does not exist"); }

}  // namespace

// The time of one request that changes names.
class NameKernel::Change {
 public:
  Change(NameKernel& kernel, SystemCall* call, std::vector<EntryHistory::Key> keys)
      : kernel_(kernel), call_(call), keys_(std::move(keys)) {
    call_->change_begun = kernel_.node_.world().now();
    for (const EntryHistory::Key& key : keys_) kernel_.history_->NoteChanging(key, kernel_.machine_, true);
  }
  ~Change() {
    call_->change_took = kernel_.node_.world().now() - call_->change_begun;
    for (const EntryHistory::Key& key : keys_) kernel_.history_->NoteChanging(key, kernel_.machine_, false);
  }
  Change(const Change&) = delete;

 private:
  NameKernel& kernel_;
  SystemCall* call_;
  const std::vector<EntryHistory::Key> keys_;
};

bool IsStaleHandle(const Error& error) {
  return IsFenced(error.code) || error.code == Code::kNotLeaseHolder || mount::RefusalOf(error) == ESTALE;
}

// ---- paths -----------------------------------------------------------------------------------------

Task<Result<std::string>> NameKernel::TargetOf(SystemCall* call, InodeRef link, int depth) {
  if (depth >= kMaxLinkDepth) co_return mount::Refuse(std::errc::too_many_symbolic_link_levels, "too many links");
  if (!link->target.empty()) co_return link->target;
  auto target = co_await mount_.ReadLink(call->caller, link->node);
  if (target) link->target = *target;
  co_return target;
}

Task<Result<NameKernel::Last>> NameKernel::WalkToLast(SystemCall* call, DentryRef from, std::string path, int depth) {
  const size_t slash = path.rfind('/');
  if (slash == std::string::npos) co_return Last{std::move(from), std::move(path)};
  Result<DentryRef> directory = root_;
  if (slash > 0) directory = co_await Walk(call, std::move(from), path.substr(0, slash), /*follow=*/true, depth);
  if (!directory) co_return Fail(std::move(directory).error());
  co_return Last{std::move(*directory), path.substr(slash + 1)};
}

Task<Result<NameKernel::DentryRef>> NameKernel::Walk(SystemCall* call, DentryRef from, std::string path, bool follow,
                                                     int depth) {
  const auto last = co_await WalkToLast(call, std::move(from), std::move(path), depth);
  if (!last) co_return Fail(last.error());
  if (last->name.empty()) co_return last->directory;
  auto found = co_await Find(call, *last, /*locked=*/false);
  if (found && !*found) co_return NoSuchName();
  if (!found || !follow || (*found)->inode->attributes.kind != mount::Kind::kSymlink) co_return found;
  const auto target = co_await TargetOf(call, (*found)->inode, depth);
  if (!target) co_return Fail(target.error());
  co_return co_await Walk(call, last->directory, *target, follow, depth + 1);
}

Task<Status> NameKernel::Run(SystemCall* call) {
  call->begun = node_.world().now();
  const Mono begun = node_.Now();
  Status outcome = co_await Attempt(call);
  if (!outcome && IsStaleHandle(outcome.error())) {
    call->again = true;
    call->steps.clear();
    outcome = co_await Attempt(call);
  }
  call->late_attributes = begun <= late_until_;
  SendForgets();
  co_return outcome;
}

Task<Status> NameKernel::Attempt(SystemCall* call) {
  switch (call->verb) {
    case Verb::kOverwrite:
    case Verb::kCreate:
      return OpenOrCreate(call, call->from.dentry, call->path, 0);
    case Verb::kMkdir:
    case Verb::kSymlink:
    case Verb::kLink:
      return Add(call);
    case Verb::kUnlink:
    case Verb::kRmdir:
      return Remove(call);
    case Verb::kRename:
      return Rename(call);
    default:
      return UseNode(call);
  }
}

// ---- calls on a node -------------------------------------------------------------------------------

Task<Status> NameKernel::UseNode(SystemCall* call) {
  const auto found = co_await Walk(call, call->from.dentry, call->path, /*follow=*/true, 0);
  if (!found) co_return Fail(found.error());
  const InodeRef inode = (*found)->inode;
  if (call->verb == Verb::kRead) co_return co_await Open(call, *found, {.read = true});
  if (call->verb == Verb::kStat || traits_.checks_permissions) PICKET_CO_TRY(co_await Refresh(call, inode));
  call->attributes = inode->attributes;
  if (call->verb == Verb::kStat) co_return Status();
  if (call->verb == Verb::kChmod) {
    Lock::Held held;
    co_await held.Take(inode->lock, /*exclusive=*/true);
    const auto attributes = co_await mount_.SetAttributes(call->caller, inode->node, {.mode = call->mode});
    if (!attributes) co_return Fail(attributes.error());
    TakeAttributes(*inode, *attributes, version_);
    call->changes.emplace_back(EntryHistory::Key{attributes->inode}, call->mode);
    co_return Status();
  }
  if (inode->attributes.kind != mount::Kind::kDirectory) co_return mount::Refuse(std::errc::not_a_directory, "a file");
  call->reached = {*found, call->path.starts_with('/') ? std::vector<Step>() : call->from.trail};
  call->reached.trail.insert(call->reached.trail.end(), call->steps.begin(), call->steps.end());
  if (call->verb == Verb::kList) co_return co_await List(call, *found);
  co_return Status();
}

Task<Status> NameKernel::List(SystemCall* call, DentryRef directory) {
  const InodeRef inode = directory->inode;
  const auto handle = co_await mount_.OpenDirectory(call->caller, inode->node);
  if (!handle) co_return Fail(handle.error());
  if (rng_.Chance(0.2)) co_await node_.Sleep(rng_.Range(1, 200) * 1ms);
  const auto fits = [](const std::string&) { return true; };
  Lock::Held held;
  co_await held.Take(inode->lock, /*exclusive=*/false);
  const uint64_t version = version_;
  Result<std::vector<mount::DirectoryEntry>> entries = NoSuchName();
  if (!inode->dead) entries = co_await mount_.ReadDirectory(call->caller, *handle, 0, /*plus=*/true, fits);
  mount_.ReleaseDirectory(*handle);
  if (!entries) co_return Fail(entries.error());
  std::erase_if(*entries, [](const mount::DirectoryEntry& entry) { return entry.name.starts_with('.'); });
  std::vector<mount::Entry*> delivered;
  for (mount::DirectoryEntry& entry : *entries) delivered.push_back(&entry.entry);
  co_await Deliver(std::move(delivered));
  for (const mount::DirectoryEntry& entry : *entries) {
    const Last last{directory, entry.name};
    call->listed.emplace_back(entry.name, entry.entry.attributes.kind);
    call->steps.push_back({last.key(), entry.entry.attributes.inode, call->begun});
    if (entry.entry.node != 0) TakeListed(call, last, entry.entry, version);
  }
  co_return Status();
}

// fuse_direntplus_link
void NameKernel::TakeListed(SystemCall* call, const Last& last, const mount::Entry& entry, uint64_t version) {
  DentryRef known = Cached(last);
  if (known && known->inode->node == entry.node) {
    Take(entry, version);
    known->valid_until = node_.Now() + entry.valid_for;
    return;
  }
  if (known) Drop(std::move(known));
  std::ignore = Splice(call, last, entry, version);
}

// ---- opening ---------------------------------------------------------------------------------------

Task<Status> NameKernel::Open(SystemCall* call, DentryRef file, mount::OpenFlags flags) {
  const InodeRef inode = file->inode;
  if (inode->attributes.kind == mount::Kind::kDirectory) co_return Fail(Code::kIsDirectory, "it is a directory");
  if (traits_.checks_permissions) PICKET_CO_TRY(co_await Refresh(call, inode));
  Lock::Held held;
  if (flags.truncate) co_await held.Take(inode->lock, /*exclusive=*/true);
  const auto opened = co_await mount_.Open(call->caller, inode->node, flags);
  if (!opened) co_return Fail(opened.error());
  co_await Close(call, opened->handle);
  co_return Status();
}

// Other workloads check what becomes of the bytes.
Task<> NameKernel::Close(SystemCall* call, mount::HandleId handle) {
  if (call->writes) std::ignore = co_await mount_.Write(call->caller, handle, 0, Buffer::Copy("content"), {});
  std::ignore = co_await mount_.Flush(call->caller, handle, call->caller.pid);
  co_await mount_.Release(handle);
}

// Sets `handle` if CREATE has opened the file.
Task<Result<NameKernel::DentryRef>> NameKernel::FindOrCreate(SystemCall* call, Last last, mount::OpenFlags flags,
                                                             mount::HandleId* handle) {
  Lock::Held held;
  co_await held.Take(last.directory->inode->lock, /*exclusive=*/true);
  auto found = co_await Find(call, last, /*locked=*/true, flags.exclusive);
  if (!found || *found) co_return found;
  call->steps.back().directs = false;
  const uint64_t version = version_;
  const Change change(*this, call, {last.key()});
  const mount::NewNode made{.mode = call->mode};
  const auto created = co_await mount_.Create(call->caller, last.directory->inode->node, last.name, made, flags);
  if (!created) co_return Fail(created.error());
  *handle = created->opened.handle;
  call->changes.emplace_back(last.key(), created->entry.attributes.inode);
  ExpireAttributes(*last.directory->inode);
  co_return co_await Instantiate(call, last, created->entry, version);
}

Task<Status> NameKernel::OpenOrCreate(SystemCall* call, DentryRef from, std::string path, int depth) {
  const bool exclusive = call->verb == Verb::kCreate;
  const mount::OpenFlags flags{.write = true, .truncate = !exclusive, .exclusive = exclusive};
  const auto last = co_await WalkToLast(call, std::move(from), std::move(path), depth);
  if (!last) co_return Fail(last.error());
  mount::HandleId handle = 0;
  const auto found = co_await FindOrCreate(call, *last, flags, &handle);
  if (!found) co_return Fail(found.error());
  if (handle != 0) {
    co_await Close(call, handle);
    co_return Status();
  }
  if (exclusive) co_return Fail(Code::kAlreadyExists, "the name exists");
  if ((*found)->inode->attributes.kind != mount::Kind::kSymlink) co_return co_await Open(call, *found, flags);
  const auto target = co_await TargetOf(call, (*found)->inode, depth);
  if (!target) co_return Fail(target.error());
  co_return co_await OpenOrCreate(call, last->directory, *target, depth + 1);
}

// ---- changing names --------------------------------------------------------------------------------

Task<Status> NameKernel::Add(SystemCall* call) {
  Result<DentryRef> existing;
  const bool links = call->verb == Verb::kLink;
  if (links) existing = co_await Walk(call, call->from.dentry, call->path, /*follow=*/false, 0);
  if (!existing) co_return Fail(existing.error());
  if (links && (*existing)->inode->attributes.kind == mount::Kind::kDirectory) {
    co_return Fail(Code::kIsDirectory, "a directory has one name");
  }
  const std::string& path = links ? call->other : call->path;
  const auto last = co_await WalkToLast(call, call->from.dentry, path, 0);
  if (!last) co_return Fail(last.error());
  const InodeRef parent = last->directory->inode;
  Lock::Held held;
  co_await held.Take(parent->lock, /*exclusive=*/true);
  const auto found = co_await Find(call, *last, /*locked=*/true, /*forced=*/true);
  if (!found) co_return Fail(found.error());
  if (*found) co_return Fail(Code::kAlreadyExists, "the name exists");
  call->steps.back().directs = false;
  const uint64_t version = version_;
  const Change change(*this, call, {last->key()});
  const mount::NewNode made{.kind = mount::Kind::kDirectory, .mode = call->mode};
  auto request = links ? mount_.Link(call->caller, (*existing)->inode->node, parent->node, last->name)
                 : call->verb == Verb::kMkdir ? mount_.Mkdir(call->caller, parent->node, last->name, made)
                                              : mount_.Symlink(call->caller, parent->node, last->name, call->other);
  const auto entry = co_await std::move(request);
  if (!entry) co_return Fail(entry.error());
  call->changes.emplace_back(last->key(), entry->attributes.inode);
  ExpireAttributes(*parent);
  PICKET_CO_TRY(co_await Instantiate(call, *last, entry, version));
  co_return Status();
}

Task<Status> NameKernel::Remove(SystemCall* call) {
  const auto last = co_await WalkToLast(call, call->from.dentry, call->path, 0);
  if (!last) co_return Fail(last.error());
  const InodeRef parent = last->directory->inode;
  Lock::Held held;
  co_await held.Take(parent->lock, /*exclusive=*/true);
  const auto found = co_await Find(call, *last, /*locked=*/true);
  if (!found) co_return Fail(found.error());
  if (!*found) co_return NoSuchName();
  call->steps.back().directs = false;
  const InodeRef victim = (*found)->inode;
  const bool is_directory = victim->attributes.kind == mount::Kind::kDirectory;
  if (is_directory != (call->verb == Verb::kRmdir)) co_return Fail(Code::kNotDirectory, "it is of another kind");
  Lock::Held victim_held;
  co_await victim_held.Take(victim->lock, /*exclusive=*/true);
  const Change change(*this, call, {last->key()});
  auto request = is_directory ? mount_.Rmdir(call->caller, parent->node, last->name)
                              : mount_.Unlink(call->caller, parent->node, last->name);
  const Status removed = co_await std::move(request);
  if (!removed && removed.error().code == Code::kNotFound) Drop(*found);
  PICKET_CO_TRY(removed);
  call->changes.emplace_back(last->key(), 0);
  victim->dead = is_directory;
  ExpireAttributes(*parent);
  ExpireAttributes(*victim);
  Drop(*found);
  co_return Status();
}

Task<Status> NameKernel::Rename(SystemCall* call) {
  const auto from = co_await WalkToLast(call, call->from.dentry, call->path, 0);
  if (!from) co_return Fail(from.error());
  const auto to = co_await WalkToLast(call, call->from.dentry, call->other, 0);
  if (!to) co_return Fail(to.error());
  DentryRef first = from->directory;
  DentryRef second = to->directory;
  Lock::Held renaming;
  Lock::Held first_held;
  Lock::Held second_held;
  const bool crosses = first->inode != second->inode;
  if (crosses) co_await renaming.Take(rename_lock_, /*exclusive=*/true);
  if (IsAtOrBelow(first.get(), second.get())) std::swap(first, second);
  co_await first_held.Take(first->inode->lock, /*exclusive=*/true);
  if (crosses) co_await second_held.Take(second->inode->lock, /*exclusive=*/true);
  co_return co_await RenameLocked(call, *from, *to);
}

Task<Status> NameKernel::RenameLocked(SystemCall* call, Last from, Last to) {
  const auto moved = co_await Find(call, from, /*locked=*/true);
  if (!moved) co_return Fail(moved.error());
  if (!*moved) co_return NoSuchName();
  call->steps.back().directs = false;
  const auto replaced = co_await Find(call, to, /*locked=*/true);
  if (!replaced) co_return Fail(replaced.error());
  call->steps.back().directs = false;
  const InodeRef victim = *replaced ? (*replaced)->inode : nullptr;
  if (IsAtOrBelow(to.directory.get(), moved->get()) || (victim && IsAtOrBelow(from.directory.get(), replaced->get()))) {
    co_return Fail(Code::kInvalidArgument, "one is below the other");
  }
  if (victim == (*moved)->inode) co_return Fail(Code::kAlreadyExists, "both are names of one file");
  const bool is_directory = (*moved)->inode->attributes.kind == mount::Kind::kDirectory;
  if (victim && is_directory != (victim->attributes.kind == mount::Kind::kDirectory)) {
    co_return Fail(Code::kNotDirectory, "they are of different kinds");
  }
  Lock::Held victim_held;
  if (victim) co_await victim_held.Take(victim->lock, /*exclusive=*/true);
  const Change change(*this, call, {from.key(), to.key()});
  const Status renamed = co_await mount_.Rename(call->caller, from.directory->inode->node, from.name,
                                                to.directory->inode->node, to.name, /*no_replace=*/false);
  if (!renamed && renamed.error().code == Code::kNotFound) {
    Drop(*moved);
    if (victim) Drop(*replaced);
  }
  PICKET_CO_TRY(renamed);
  call->changes = {{from.key(), 0}, {to.key(), EntryHistory::kAnyInode}};
  if (victim) victim->dead = is_directory;
  for (const InodeRef& changed : {from.directory->inode, to.directory->inode, (*moved)->inode, victim}) {
    if (changed) ExpireAttributes(*changed);
  }
  Move(*moved, to);
  co_return Status();
}

}  // namespace picket::sim
