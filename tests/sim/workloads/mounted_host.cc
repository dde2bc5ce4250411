#include "tests/sim/workloads/mounted_host.h"

#include <algorithm>
#include <array>

namespace picket::sim {

// ---- caches ----------------------------------------------------------------------------------------

void MountedHost::Resize(Inode& inode, uint64_t size) {
  if (std::exchange(inode.size, size) == size) return;
  std::erase_if(inode.pages, [](const auto& page) { return !page.second.dirty; });
}

void MountedHost::Take(mount::NodeId node, const mount::Attributes& attributes) {
  Resize(inodes_[node], attributes.size);
  inodes_[node].valid_until = env_.Now() + attributes.valid_for;
}

void MountedHost::Remember(mount::NodeId parent, const std::string& name, const mount::Entry& entry) {
  Name& known = names_[{parent, name}];
  if (known.node != entry.node) known = {entry.node};
  const auto is_old_name = [&](const auto& other) {
    return &other.second != &known && other.second.node == entry.node;
  };
  if (const auto old = std::ranges::find_if(names_, is_old_name);
      old != names_.end() && entry.attributes.kind == mount::Kind::kDirectory) {
    known.lookups += old->second.lookups;
    names_.erase(old);
  }
  mount::Entry given = entry;
  // Once it has replied, Deliver may invalidate the name, and with it `known`.
  mount_.Deliver(std::array{&given}, [&] {
    known.valid_until = env_.Now() + given.valid_for;
    ++known.lookups;
  });
  Take(entry.node, entry.attributes);
}

Nanos MountedHost::TimeOf(mount::NodeId parent, const std::string& name) const {
  const auto known = names_.find({parent, name});
  return known == names_.end() ? 0ns : std::max<Nanos>(known->second.valid_until - env_.Now(), 0ns);
}

std::string MountedHost::PathOf(mount::NodeId directory) const {
  if (directory == mount::kRootNode) return "";
  const auto known = std::ranges::find(names_, directory, [](const auto& name) { return name.second.node; });
  return known == names_.end() ? "?" : PathOf(known->first.first) + "/" + known->first.second;
}

void MountedHost::Visit(std::string path, uint64_t /*inode*/, std::function<void(Visited)> done) {
  if (invalidations_wait) return;
  if (visits_end) return done(*visits_end);
  env_.Spawn(RunVisit(std::move(path), std::move(done)));
}

Task<> MountedHost::RunVisit(std::string path, std::function<void(Visited)> done) {
  const auto node = co_await Resolve({.pid = kVisitor}, std::move(path), /*again=*/true);
  done(node ? Visited::kReached : Visited::kBusy);
}

void MountedHost::InvalidateEntry(mount::NodeId parent, std::string name, Fn done) {
  if (invalidations_wait) return;
  if (done) env_.Post(std::move(done));
  const auto known = names_.extract({parent, std::move(name)});
  if (!known) return;
  if (in_use.contains(known.mapped().node)) {
    broke_one_in_use = true;
    return;
  }
  env_.Post([this, dropped = known.mapped()] { mount_.Forget(dropped.node, dropped.lookups); });
}

bool MountedHost::Prune(mount::NodeId node) {
  const auto known = std::ranges::find(names_, node, [](const auto& name) { return name.second.node; });
  if (prunes && known != names_.end() && !in_use.contains(node))
    InvalidateEntry(known->first.first, known->first.second, nullptr);
  return prunes;
}

void MountedHost::InvalidateNode(mount::NodeId node, int64_t offset, int64_t length, Fn done) {
  const uint64_t begin = offset < 0 ? UINT64_MAX : static_cast<uint64_t>(offset);
  env_.Spawn(DropPages(node, begin, length == 0 ? UINT64_MAX : begin + static_cast<uint64_t>(length), std::move(done)));
}

Task<> MountedHost::DropPages(mount::NodeId node, uint64_t begin, uint64_t end, Fn done) {
  inodes_[node].valid_until = Mono();
  co_await WriteBack(node);
  std::erase_if(inodes_[node].pages, [&](const auto& page) {
    return (page.first + 1) * kPageBytes > begin && page.first * kPageBytes < end;
  });
  if (done) done();
}

Task<> MountedHost::WriteBack(mount::NodeId node) {
  Inode& inode = inodes_[node];
  while (true) {
    const auto page = std::ranges::find_if(inode.pages, [](const auto& p) { return p.second.dirty; });
    if (page == inode.pages.end()) co_return;
    page->second.dirty = false;
    const uint64_t offset = page->first * kPageBytes;
    if (offset >= inode.size) continue;
    Buffer bytes = Buffer::Copy(std::string_view(page->second.bytes).substr(0, inode.size - offset));
    if (!co_await mount_.Write({}, inode.mapped_by, offset, std::move(bytes), {.from_cache = true})) {
      inode.write_back_failed = true;
    }
  }
}

Task<Status> MountedHost::Fill(File file, uint64_t first_page, uint64_t end_page) {
  const uint64_t size = (end_page - first_page) * kPageBytes;
  const auto pieces = co_await mount_.Read(file.caller, file.opened.handle, first_page * kPageBytes, size);
  if (!pieces) co_return Fail(pieces.error());
  std::string bytes;
  for (const Buffer& piece : *pieces) bytes += piece.view();
  Inode& inode = inodes_[file.node];
  if (bytes.size() < size) inode.size = std::min(inode.size, first_page * kPageBytes + bytes.size());
  bytes.resize(size);
  for (uint64_t i = first_page; i < end_page; ++i) {
    inode.pages.try_emplace(i, bytes.substr((i - first_page) * kPageBytes, kPageBytes));
  }
  co_return Status();
}

// ---- names -----------------------------------------------------------------------------------------

Task<Result<mount::NodeId>> MountedHost::Resolve(mount::Caller caller, std::string path, bool again) {
  mount::NodeId node = mount::kRootNode;
  for (size_t at = 0; at < path.size();) {
    const std::string name = path.substr(at, path.find('/', at) - at);
    at += name.size() + 1;
    const auto known = names_.find({node, name});
    if (!again && known != names_.end() && env_.Now() < known->second.valid_until) {
      node = known->second.node;
      continue;
    }
    const auto entry = co_await mount_.Lookup(caller, node, name);
    if (!entry) co_return Fail(entry.error());
    Remember(node, name, *entry);
    node = entry->node;
  }
  co_return node;
}

Task<Result<MountedHost::File>> MountedHost::OpenOnce(mount::Caller caller, std::string path, mount::OpenFlags flags,
                                                      uint32_t mode, bool again) {
  const auto node = co_await Resolve(caller, path, again);
  if (!node && node.error().code == Code::kNotFound && mode != 0) {
    const auto created = co_await mount_.Create(caller, mount::kRootNode, path, {.mode = mode}, flags);
    if (!created) co_return Fail(created.error());
    Remember(mount::kRootNode, path, created->entry);
    co_return File{caller, created->entry.node, created->opened, flags};
  }
  if (!node) co_return Fail(node.error());
  const auto opened = co_await mount_.Open(caller, *node, flags);
  if (!opened) co_return Fail(opened.error());
  if (flags.truncate) Resize(inodes_[*node], 0);
  if (!opened->keep_cache) co_await DropPages(*node, 0, UINT64_MAX, nullptr);
  co_return File{caller, *node, *opened, flags};
}

Task<Result<MountedHost::File>> MountedHost::Open(mount::Caller caller, std::string path, mount::OpenFlags flags,
                                                  uint32_t mode) {
  auto file = co_await OpenOnce(caller, path, flags, mode, false);
  if (!file && IsFenced(file.error().code)) file = co_await OpenOnce(caller, path, flags, mode, true);
  co_return file;
}

Task<Status> MountedHost::Unlink(mount::Caller caller, std::string name) {
  PICKET_CO_TRY(co_await Resolve(caller, name));
  PICKET_CO_TRY(co_await mount_.Unlink(caller, mount::kRootNode, name));
  names_.erase({mount::kRootNode, name});
  co_return Status();
}

Task<Status> MountedHost::Rename(mount::Caller caller, std::string from, std::string to) {
  PICKET_CO_TRY(co_await Resolve(caller, from));
  (void)co_await Resolve(caller, to);
  PICKET_CO_TRY(co_await mount_.Rename(caller, mount::kRootNode, from, mount::kRootNode, to, false));
  names_[{mount::kRootNode, to}] = names_[{mount::kRootNode, from}];
  names_.erase({mount::kRootNode, from});
  co_return Status();
}

// ---- open files ------------------------------------------------------------------------------------

Task<Result<std::string>> MountedHost::Read(File file, uint64_t offset, uint64_t size) {
  constexpr uint64_t kPagesPerRequest = 8;
  Inode& inode = inodes_[file.node];
  if (offset + size > inode.size && env_.Now() >= inode.valid_until) {
    const auto attributes = co_await mount_.GetAttributes(file.caller, file.node);
    if (!attributes) co_return Fail(attributes.error());
    Take(file.node, *attributes);
  }
  std::string bytes;
  for (uint64_t at = offset; at < std::min(offset + size, inode.size); at = offset + bytes.size()) {
    const uint64_t page = at / kPageBytes;
    if (!inode.pages.contains(page)) {
      const uint64_t end_page = (std::min(offset + size, inode.size) - 1) / kPageBytes + 1;
      PICKET_CO_TRY(co_await Fill(file, page, std::min(end_page, page + kPagesPerRequest)));
      continue;
    }
    bytes.append(inode.pages[page].bytes, at % kPageBytes, std::min(offset + size, inode.size) - at);
  }
  co_return bytes;
}

Task<Status> MountedHost::Write(File file, uint64_t offset, std::string bytes) {
  Inode& inode = inodes_[file.node];
  if (file.flags.append) offset = inode.size;
  // As in Linux, the pages get the bytes first, and keep them after a failure.
  for (auto& [index, page] : inode.pages) {
    const uint64_t from = std::max(offset, index * kPageBytes);
    const uint64_t to = std::min<uint64_t>(offset + bytes.size(), (index + 1) * kPageBytes);
    if (from < to && !file.opened.direct_io)
      page.bytes.replace(from % kPageBytes, to - from, bytes, from - offset, to - from);
  }
  PICKET_CO_TRY(co_await mount_.Write(file.caller, file.opened.handle, offset, Buffer::Copy(bytes),
                                      {.append = file.flags.append}));
  inode.size = std::max<uint64_t>(inode.size, offset + bytes.size());
  inode.valid_until = Mono();
  co_return Status();
}

Task<Status> MountedHost::Store(File file, uint64_t offset, std::string bytes) {
  Inode& inode = inodes_[file.node];
  const uint64_t page = offset / kPageBytes;
  if (!inode.pages.contains(page)) PICKET_CO_TRY(co_await Fill(file, page, page + 1));
  inode.pages[page].bytes.replace(offset % kPageBytes, bytes.size(), bytes);
  inode.pages[page].dirty = true;
  inode.mapped_by = file.opened.handle;
  co_return Status();
}

Task<Status> MountedHost::Truncate(File file, uint64_t length) {
  co_await WriteBack(file.node);
  const auto attributes = co_await mount_.SetAttributes(
      file.caller, file.node, {.size = length, .mtime_now = true, .handle = file.opened.handle});
  if (!attributes) co_return Fail(attributes.error());
  Take(file.node, *attributes);
  co_return Status();
}

Task<Status> MountedHost::Fsync(File file) {
  co_await WriteBack(file.node);
  PICKET_CO_TRY(co_await mount_.Fsync(file.caller, file.opened.handle));
  if (std::exchange(inodes_[file.node].write_back_failed, false)) co_return Fail(Code::kIoError, "a page was lost");
  co_return Status();
}

Task<Status> MountedHost::Lock(const File& file, LockType type, bool wait) {
  return mount_.SetLock(file.caller, file.opened.handle, {.type = type, .owner = file.caller.pid}, wait);
}

Task<Status> MountedHost::Close(File file) {
  co_await WriteBack(file.node);
  const Status flushed = co_await mount_.Flush(file.caller, file.opened.handle, file.caller.pid);
  co_await mount_.Release(file.opened.handle);
  co_return flushed;
}

Task<Result<std::string>> MountedHost::ReadFile(mount::Caller caller, std::string path) {
  const auto file = co_await Open(std::move(caller), std::move(path), {.read = true});
  if (!file) co_return Fail(file.error());
  auto bytes = co_await Read(*file, 0, UINT32_MAX);
  PICKET_CO_TRY(co_await Close(*file));
  co_return bytes;
}

Task<Status> MountedHost::WriteFile(mount::Caller caller, std::string path, std::string bytes) {
  constexpr size_t kMaxWrite = 1 << 20;
  const auto file = co_await Open(std::move(caller), std::move(path), {.write = true, .truncate = true}, 0644);
  if (!file) co_return Fail(file.error());
  Status written;
  for (size_t at = 0; written && at < bytes.size(); at += kMaxWrite) {
    written = co_await Write(*file, at, bytes.substr(at, kMaxWrite));
  }
  const Status closed = co_await Close(*file);
  co_return written ? closed : written;
}

}  // namespace picket::sim
