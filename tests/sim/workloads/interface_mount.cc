#include "tests/sim/workloads/interface_mount.h"

#include "client/core/acl.h"

namespace picket::sim::interfaces {

MountCalls::MountCalls(Env& env, const FileSystemOptions& options)
    : fs_(env, options), mount_(fs_, *this, {.soft_limit_ms = 4'000, .hard_limit_ms = 30'000, .busy_timeout = 2s}) {}

void MountCalls::InvalidateEntry(mount::NodeId parent, std::string name, Fn done) {
  names_.erase({parent, std::move(name)});
  if (done) fs_.env().Post(std::move(done));
}

void MountCalls::InvalidateNode(mount::NodeId, int64_t, int64_t, Fn done) {
  if (done) fs_.env().Post(std::move(done));
}

void MountCalls::Remember(const Place& place, mount::Entry entry) {
  mount_.Deliver(std::array{&entry}, [&] {
    names_[place] = {entry.node, entry.attributes.kind == mount::Kind::kSymlink, fs_.env().Now() + entry.valid_for};
  });
}

Task<Result<mount::NodeId>> MountCalls::Find(Walk* walk, Place place) {
  if (walk->revalidates || fs_.env().Now() >= names_[place].valid_until) {
    const bool known = std::exchange(names_[place], {}).node != 0;
    auto entry = co_await mount_.Lookup(walk->caller, place.parent, place.name);
    // Linux takes any error for the end of a name that it knows, and then looks the name up as a new one.
    if (!entry && known) entry = co_await mount_.Lookup(walk->caller, place.parent, place.name);
    if (!entry) co_return Fail(entry.error());
    Remember(place, *entry);
  }
  const CachedName found = names_[place];
  if (!found.is_symlink) co_return found.node;
  const auto target = co_await mount_.ReadLink(walk->caller, found.node);
  if (!target) co_return Fail(target.error());
  co_return co_await Find(walk, {place.parent, *target});
}

Task<Result<MountCalls::Place>> MountCalls::PlaceOf(Walk* walk, std::string path) {
  Place place{mount::kRootNode, path.substr(1)};
  while (place.name.contains('/')) {
    const size_t slash = place.name.find('/');
    const auto node = co_await Find(walk, {place.parent, place.name.substr(0, slash)});
    if (!node) co_return Fail(node.error());
    place = {*node, place.name.substr(slash + 1)};
  }
  co_return place;
}

Task<Result<int>> MountCalls::Call(StepCall call) {
  Walk walk{.caller = {.pid = ++last_pid_}};
  Result<int> done = co_await CallOnce(&walk, call);
  if (!done && !walk.opened && (IsFenced(done.error().code) || mount::RefusalOf(done.error()) == ESTALE)) {
    walk.revalidates = true;
    done = co_await CallOnce(&walk, call);
  }
  if (!done && walk.opened) co_return Fail(Code::kConflict, "after the open: " + done.error().ToString());
  co_return done;
}

Task<Result<int>> MountCalls::CallOnce(Walk* walk, StepCall call) {
  const Action action = call.step.action;
  const mount::Caller& caller = walk->caller;
  if (action == Action::kWrite) co_return co_await Write(walk, call);
  const auto from = co_await PlaceOf(walk, call.path());
  if (!from) co_return Fail(from.error());
  const auto node = co_await Find(walk, *from);
  if (!node) co_return Fail(node.error());
  if (action == Action::kRead) co_return co_await Read(walk, *node);
  if (action == Action::kSetAcl) {
    const proto::Acl acl = *ParseAclText(call.AclText(), true);
    co_return WithoutValue(co_await mount_.SetAcl(caller, *node, /*defaults=*/false, acl));
  }
  if (action == Action::kDelete) {
    PICKET_CO_TRY(co_await mount_.Unlink(caller, from->parent, from->name));
    names_.erase(*from);
    co_return 0;
  }
  const auto to = co_await PlaceOf(walk, call.to());
  if (!to) co_return Fail(to.error());
  const auto replaced = co_await Find(walk, *to);
  if (!replaced && replaced.error().code != Code::kNotFound) co_return Fail(replaced.error());
  if (action == Action::kLink) co_return WithoutValue(co_await mount_.Link(caller, *node, to->parent, to->name));
  PICKET_CO_TRY(co_await mount_.Rename(caller, from->parent, from->name, to->parent, to->name, /*no_replace=*/false));
  names_[*to] = names_[*from];
  names_.erase(*from);
  co_return 0;
}

Task<Result<int>> MountCalls::Read(Walk* walk, mount::NodeId node) {
  const auto file = co_await mount_.Open(walk->caller, node, {.read = true});
  if (!file) co_return Fail(file.error());
  walk->opened = true;
  const auto pieces = co_await mount_.Read(walk->caller, file->handle, 0, 2 << 20);
  co_await mount_.Release(file->handle);
  if (!pieces) co_return Fail(pieces.error());
  std::string bytes;
  for (const Buffer& piece : *pieces) bytes += piece.view();
  co_return ValueOfContent(bytes);
}

Task<Result<mount::Opened>> MountCalls::OpenForWriting(Walk* walk, std::string path) {
  constexpr mount::OpenFlags kFlags{.write = true, .truncate = true};
  const auto place = co_await PlaceOf(walk, std::move(path));
  if (!place) co_return Fail(place.error());
  const auto node = co_await Find(walk, *place);
  if (node) co_return co_await mount_.Open(walk->caller, *node, kFlags);
  if (node.error().code != Code::kNotFound) co_return Fail(node.error());
  const auto created = co_await mount_.Create(walk->caller, place->parent, place->name, {.mode = 0644}, kFlags);
  if (!created) co_return Fail(created.error());
  Remember(*place, created->entry);
  co_return created->opened;
}

Task<Result<int>> MountCalls::Write(Walk* walk, StepCall call) {
  const mount::Caller& caller = walk->caller;
  const std::string path = call.path();
  auto file = co_await OpenForWriting(walk, path);
  if (!file && file.error().code == Code::kNotFound && !call.step.path.starts_with(kSymlinkName)) {
    const auto parent = co_await PlaceOf(walk, path.substr(0, path.rfind('/')));
    if (!parent) co_return Fail(parent.error());
    std::ignore = co_await Find(walk, *parent);
    const auto made = co_await mount_.Mkdir(caller, parent->parent, parent->name, {.mode = 0755});
    if (made) Remember(*parent, *made);
    file = co_await OpenForWriting(walk, path);
  }
  if (!file) co_return Fail(file.error());
  walk->opened = true;
  const Status written = co_await mount_.Write(caller, file->handle, 0, call.Content(), {});
  co_await fs_.env().Sleep(call.stall());
  const Status flushed = co_await mount_.Flush(caller, file->handle, caller.pid);
  co_await mount_.Release(file->handle);
  co_return WithoutValue(written ? flushed : written);
}

}  // namespace picket::sim::interfaces
