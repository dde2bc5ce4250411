// The kernel's caches of names and attributes.
#include "tests/sim/workloads/name_kernel.h"

#include <algorithm>

namespace picket::sim {

NameKernel::NameKernel(Node& node, size_t machine, const FileSystem& fs, mount::Options options, Traits traits, Rng rng,
                       EntryHistory* history)
    : node_(node),
      machine_(machine),
      traits_(traits),
      rng_(rng),
      history_(history),
      mount_(fs, *this, std::move(options)) {}

NameKernel::Place NameKernel::Root(uint64_t inode) {
  if (!root_) {
    const mount::Entry entry{.node = mount::kRootNode, .attributes = {}};
    root_ = std::make_shared<Dentry>(nullptr, "", Take(entry, version_));
    root_->inode->attributes.inode = inode;
    root_->inode->attributes.kind = mount::Kind::kDirectory;
    root_->inode->alias = root_;
  }
  return {root_};
}

uint64_t NameKernel::InodeOf(const Place& place) { return place.dentry->inode->attributes.inode; }

// Only the working directory itself must still be hashed.
std::vector<NameKernel::Step> NameKernel::PathOf(const Place& place) {
  return place.dentry->hashed ? ParentsOf(place) : std::vector<Step>();
}

std::vector<NameKernel::Step> NameKernel::ParentsOf(const Place& place) {
  std::vector<Step> path;
  for (const Dentry* at = place.dentry.get(); at->parent && !at->parent->inode->bad; at = at->parent.get()) {
    path.push_back({Last{at->parent, at->name}.key(), at->inode->attributes.inode});
  }
  return path;
}

// ---- locks -----------------------------------------------------------------------------------------

bool NameKernel::Lock::Admits(const Held* held) const {
  for (const Held* earlier : queue_) {
    if (earlier == held) break;
    if (earlier->exclusive_ || held->exclusive_) return false;
  }
  return true;
}

bool NameKernel::Lock::HasWriter() const { return std::ranges::any_of(queue_, &Held::exclusive_); }

Task<> NameKernel::Lock::Held::Take(std::shared_ptr<Lock> lock, bool exclusive) {
  lock_ = std::move(lock);
  exclusive_ = exclusive;
  lock_->queue_.push_back(this);
  while (!lock_->Admits(this)) co_await lock_->released_.Wait();
}

NameKernel::Lock::Held::~Held() {
  if (!lock_) return;
  std::erase(lock_->queue_, this);
  lock_->released_.NotifyAll();
}

// ---- invalidations ---------------------------------------------------------------------------------

void NameKernel::InvalidateNode(mount::NodeId node, int64_t, int64_t, Fn done) {
  if (const auto inode = inodes_.find(node); inode != inodes_.end()) ExpireAttributes(*inode->second);
  if (done) node_.Post(std::move(done));
}

void NameKernel::InvalidateEntry(mount::NodeId parent, std::string name, Fn done) {
  invalidations_.push_back({parent, std::move(name), std::move(done)});
  if (invalidations_.size() == 1) node_.Spawn(RunInvalidations());
}

bool NameKernel::Prune(mount::NodeId node) {
  if (traits_.prunes) InvalidateEntry(node, "", nullptr);
  return traits_.prunes;
}

Task<> NameKernel::RunInvalidations() {
  for (; !invalidations_.empty(); invalidations_.pop_front()) {
    co_await node_.Sleep(rng_.Range(5, rng_.Chance(0.05) ? 5000 : 100) * 1us);
    Invalidation& next = invalidations_.front();
    const auto known = inodes_.find(next.parent);
    if (next.name.empty()) {
      DropUnused([&](const Dentry& dentry) { return dentry.inode->node == next.parent; });
    } else if (known != inodes_.end()) {
      const InodeRef parent = known->second;
      Lock::Held held;
      co_await held.Take(parent->lock, /*exclusive=*/true);
      if (const auto found = hashed_.find({next.parent, next.name}); found != hashed_.end()) {
        ExpireAttributes(*parent);
        Drop(found->second);
      }
    }
    SendForgets();
    if (next.done) node_.Post(std::move(next.done));
  }
}

void NameKernel::Visit(std::string path, uint64_t inode, std::function<void(Visited)> done) {
  node_.Spawn(RunVisit(std::move(path), inode, std::move(done)));
}

Task<> NameKernel::RunVisit(std::string path, uint64_t inode, std::function<void(Visited)> done) {
  co_await node_.Sleep(rng_.Range(20, rng_.Chance(0.05) ? 5000 : 200) * 1us);
  if (traits_.detached || !root_) co_return done(Visited::kRefused);
  SystemCall call{.caller = {.pid = kVisitor}};
  const auto found = co_await Walk(&call, root_, std::move(path), /*follow=*/false, 0);
  done(found && (*found)->inode->attributes.inode == inode ? Visited::kReached : Visited::kBusy);
}

// ---- entries ---------------------------------------------------------------------------------------

NameKernel::DentryRef NameKernel::Cached(const Last& last) const {
  const auto found = hashed_.find({last.directory->inode->node, last.name});
  return found == hashed_.end() ? nullptr : found->second;
}

void NameKernel::Unhash(Dentry& dentry) {
  if (std::exchange(dentry.hashed, false)) hashed_.erase({dentry.parent->inode->node, dentry.name});
}

void NameKernel::Move(const DentryRef& dentry, const Last& to) {
  Unhash(*dentry);
  if (const DentryRef replaced = Cached(to)) Unhash(*replaced);
  dentry->parent = to.directory;
  dentry->name = to.name;
  dentry->hashed = true;
  hashed_[{to.directory->inode->node, to.name}] = dentry;
}

bool NameKernel::IsAtOrBelow(const Dentry* dentry, const Dentry* top) {
  while (dentry != nullptr && dentry != top) dentry = dentry->parent.get();
  return dentry != nullptr;
}

// Those below it that are in use keep their names and their times.
void NameKernel::Drop(DentryRef dentry) {
  if (!dentry->hashed) return;
  Unhash(*dentry);
  DropUnused([&](const Dentry& other) { return IsAtOrBelow(&other, dentry.get()); });
}

void NameKernel::DropUnused(const std::function<bool(const Dentry&)>& chosen) {
  const auto is_unused = [&](const auto& entry) { return entry.second.use_count() == 1 && chosen(*entry.second); };
  while (std::erase_if(hashed_, is_unused) > 0) {
  }
}

void NameKernel::Shrink() {
  DropUnused([this](const Dentry&) { return rng_.Chance(0.3); });
  SendForgets();
}

void NameKernel::SendForgets() {
  std::erase_if(inodes_, [this](const auto& known) {
    if (known.second.use_count() > 1) return false;
    node_.Post([this, node = known.first, lookups = known.second->lookups] { mount_.Forget(node, lookups); });
    return true;
  });
}

// ---- replies ---------------------------------------------------------------------------------------

Task<> NameKernel::Deliver(std::vector<mount::Entry*> entries) {
  const Nanos ready_in_world = node_.world().now();
  if (rng_.Chance(traits_.late_replies)) co_await node_.Sleep(rng_.Range(1, 1500) * 1ms);
  mount_.Deliver(entries, [this] {
    if (!rng_.Chance(traits_.stalls)) return;
    const Nanos lasts = rng_.Range(50, 2500) * 1ms;
    node_.PauseWithClockAt(node_.Now() + lasts);
    node_.world().After(lasts, [&node = node_] { node.Resume(); });
  });
  const Nanos delay = rng_.Range(5, rng_.Chance(0.02) ? kLateThread / 1us - 100 : 50) * 1us;
  co_await node_.Sleep(delay);  // until the caller's thread runs
  if (node_.world().now() - ready_in_world <= kLateThread) co_return;
  for (const mount::Entry* entry : entries)
    late_until_ = std::max(late_until_, node_.Now() + entry->attributes.valid_for);
}

void NameKernel::ExpireAttributes(Inode& inode) {
  inode.valid_until = Mono();
  inode.version = ++version_;
}

void NameKernel::TakeAttributes(Inode& inode, const mount::Attributes& attributes, uint64_t version) {
  if (inode.version > version) return;
  inode.attributes = attributes;
  inode.valid_until = node_.Now() + attributes.valid_for;
  inode.version = ++version_;
}

NameKernel::InodeRef NameKernel::Take(const mount::Entry& entry, uint64_t version) {
  InodeRef& inode = inodes_[entry.node];
  if (inode && entry.node != mount::kRootNode && inode->attributes.kind != entry.attributes.kind) {
    std::exchange(inode, nullptr)->bad = true;
  }
  if (!inode) inode = std::make_shared<Inode>(entry.node, std::make_shared<Lock>(node_));
  ++inode->lookups;
  TakeAttributes(*inode, entry.attributes, version);
  return inode;
}

// d_splice_alias
Result<NameKernel::DentryRef> NameKernel::Splice(SystemCall* call, const Last& last, const mount::Entry& entry,
                                                 uint64_t version) {
  const InodeRef inode = Take(entry, version);
  DentryRef dentry = inode->alias.lock();
  if (!dentry) {
    dentry = std::make_shared<Dentry>(nullptr, "", inode);
    if (entry.attributes.kind == mount::Kind::kDirectory) inode->alias = dentry;
  } else if (IsAtOrBelow(last.directory.get(), dentry.get())) {
    return mount::Refuse(std::errc::too_many_symbolic_link_levels, "the directory would be below itself");
  } else if (dentry->parent != last.directory &&
             (rename_lock_->HasWriter() || dentry->parent->inode->lock->HasWriter())) {
    call->alias_busy = true;
    return mount::Refuse(std::errc{ESTALE}, "the directory's old parent is locked");
  }
  Move(dentry, last);
  dentry->valid_until = node_.Now() + entry.valid_for;
  return dentry;
}

Task<Result<NameKernel::DentryRef>> NameKernel::Instantiate(SystemCall* call, Last last, Result<mount::Entry> entry,
                                                            uint64_t version) {
  if (!entry) co_return Fail(std::move(entry).error());
  co_await Deliver({&*entry});
  co_return Splice(call, last, *entry, version);
}

Task<Status> NameKernel::Refresh(SystemCall* call, InodeRef inode) {
  if (node_.Now() < inode->valid_until) co_return Status();
  const uint64_t version = version_;
  const auto attributes = co_await mount_.GetAttributes(call->caller, inode->node);
  if (!attributes) co_return Fail(attributes.error());
  TakeAttributes(*inode, *attributes, version);
  co_return Status();
}

Task<Status> NameKernel::Enter(mount::Caller caller, Place place) {
  SystemCall call;
  call.caller = std::move(caller);
  if (traits_.checks_permissions) co_return co_await Refresh(&call, place.dentry->inode);
  co_return co_await mount_.Access(call.caller, place.dentry->inode->node, 1);
}

// ---- lookups ---------------------------------------------------------------------------------------

// It holds no lock, so the entry may have another name when the answer comes.
Task<NameKernel::DentryRef> NameKernel::Revalidate(SystemCall* call, Last last, bool forced) {
  DentryRef dentry = Cached(last);
  if (!dentry || (!forced && !call->again && node_.Now() < dentry->valid_until)) co_return dentry;
  const uint64_t version = version_;
  const mount::NodeId parent = last.directory->inode->node;
  auto entry = mount_.LookupAtOnce(call->caller.pid, parent, last.name);
  if (!entry) {
    if (auto asked = co_await mount_.Lookup(call->caller, parent, last.name)) entry = std::move(*asked);
  }
  if (entry) co_await Deliver({&*entry});
  if (entry && entry->node == dentry->inode->node && entry->attributes.kind == dentry->inode->attributes.kind) {
    Take(*entry, version);
    dentry->valid_until = node_.Now() + entry->valid_for;
    co_return dentry;
  }
  if (entry) mount_.Forget(entry->node, 1);
  Drop(std::move(dentry));
  co_return nullptr;
}

Task<Result<NameKernel::DentryRef>> NameKernel::Find(SystemCall* call, Last last, bool locked, bool forced) {
  const InodeRef directory = last.directory->inode;
  if (directory->attributes.kind != mount::Kind::kDirectory) {
    co_return mount::Refuse(std::errc::not_a_directory, "it is a file");
  }
  if (traits_.checks_permissions) PICKET_CO_TRY(co_await Refresh(call, directory));
  Result<DentryRef> found = co_await Revalidate(call, last, forced);
  Lock::Held held;
  if (!*found && !locked) {
    co_await held.Take(directory->lock, /*exclusive=*/false);
    found = co_await Revalidate(call, last, forced);
  }
  if (!*found) {
    if (directory->dead) co_return Fail(Code::kNotFound, "the directory has been removed");
    const uint64_t version = version_;
    Result<mount::Entry> entry;
    if (const auto known = mount_.LookupAtOnce(call->caller.pid, directory->node, last.name)) {
      entry = *known;
    } else {
      entry = co_await mount_.Lookup(call->caller, directory->node, last.name);
    }
    if (entry || entry.error().code != Code::kNotFound) found = co_await Instantiate(call, last, entry, version);
  }
  if (found) call->steps.push_back({last.key(), *found ? (*found)->inode->attributes.inode : 0, call->begun});
  co_return found;
}

}  // namespace picket::sim
