#include "tests/sim/workloads/volume_host.h"

#include <algorithm>
#include <ranges>

#include "common/base/volume_paths.h"

namespace picket::sim {
namespace {

constexpr uint32_t kPid = 1;

mount::Options AtItsVolume(mount::Options options) {
  options.root = VolumeDataPath(options.volume.value_or(mount::VolumeClaim()).name);
  return options;
}

FileSystem NewClient(Env& env, FileSystemOptions options) {
  options.id = {};
  return {env, std::move(options)};
}

}  // namespace

VolumeHost::VolumeHost(Env& env, FileSystemOptions client, mount::Options options)
    : env_(env), mount_(NewClient(env, std::move(client)), *this, AtItsVolume(std::move(options))) {}

void VolumeHost::InvalidateNode(mount::NodeId node, int64_t /*offset*/, int64_t /*length*/, Fn done) {
  dropped_nodes.insert(node);
  if (done) env_.Post(std::move(done));
}

void VolumeHost::InvalidateEntry(mount::NodeId parent, std::string name, Fn done) {
  if (done) env_.Post(std::move(done));
  dropped_names.emplace(parent, std::move(name));
}

void VolumeHost::Remember(const mount::Entry& entry) {
  if (entry.node == 0) return;
  References& references = references_[entry.node];
  ++references.count;
  references.directory = entry.attributes.kind == mount::Kind::kDirectory;
}

void VolumeHost::Forget(bool directories) {
  for (const bool of_directories : {false, true}) {
    if (of_directories && (!directories || !open_.empty())) return;
    std::erase_if(references_, [&](const auto& entry) {
      const auto& [node, references] = entry;
      if (references.directory != of_directories || std::ranges::count(std::views::values(open_), node) > 0) {
        return false;
      }
      mount_.Forget(node, references.count);
      return true;
    });
  }
}

Task<Result<mount::Entry>> VolumeHost::LookupIn(mount::NodeId parent, std::string name) {
  auto entry = co_await mount_.Lookup({.pid = kPid}, parent, std::move(name));
  if (entry) Remember(*entry);
  co_return entry;
}

Task<Result<std::pair<mount::NodeId, std::string>>> VolumeHost::Locate(std::string path) {
  mount::NodeId parent = mount::kRootNode;
  for (size_t slash = path.find('/'); slash != std::string::npos; slash = path.find('/')) {
    const auto entry = co_await LookupIn(parent, path.substr(0, slash));
    if (!entry) co_return Fail(entry.error());
    parent = entry->node;
    path.erase(0, slash + 1);
  }
  co_return std::pair(parent, std::move(path));
}

Task<Result<mount::Entry>> VolumeHost::Lookup(std::string path) {
  if (path.empty()) co_return mount::Entry{.node = mount::kRootNode, .attributes = {}};
  const auto place = co_await Locate(std::move(path));
  if (!place) co_return Fail(place.error());
  co_return co_await LookupIn(place->first, place->second);
}

Task<Result<VolumeHost::Listing>> VolumeHost::List(std::string path, bool plus, size_t per_call) {
  const auto directory = co_await Lookup(std::move(path));
  if (!directory) co_return Fail(directory.error());
  Listing listing;
  for (uint64_t offset = 0;;) {
    const auto fits = [left = per_call](const std::string&) mutable { return left-- > 0; };
    const auto entries = co_await mount_.ReadSharedDirectory({.pid = kPid}, directory->node, offset, plus, fits);
    if (!entries) co_return Fail(entries.error());
    if (entries->empty()) co_return listing;
    for (const mount::DirectoryEntry& listed : *entries) {
      Remember(listed.entry);
      offset = listed.next_offset;
      if (listed.name == "." || listed.name == "..") continue;
      if (!listing.emplace(listed.name, listed.entry).second) {
        co_return Fail(Code::kCorrupt, "the listing repeats " + listed.name);
      }
    }
  }
}

Task<Result<mount::Created>> VolumeHost::Open(std::string path, uint32_t mode, bool truncate) {
  const mount::OpenFlags flags{.read = true, .write = true, .truncate = truncate};
  const auto place = co_await Locate(std::move(path));
  if (!place) co_return Fail(place.error());
  const auto entry = co_await LookupIn(place->first, place->second);
  Result<mount::Created> file;
  if (entry) {
    const auto opened = co_await mount_.Open({.pid = kPid}, entry->node, flags);
    if (!opened) co_return Fail(opened.error());
    file = mount::Created{*entry, *opened};
  } else {
    if (entry.error().code != Code::kNotFound || mode == 0) co_return Fail(entry.error());
    file = co_await mount_.Create({.pid = kPid}, place->first, place->second, {.mode = mode}, flags);
    if (!file) co_return file;
    Remember(file->entry);
  }
  open_[file->opened.handle] = file->entry.node;
  co_return file;
}

Task<Result<std::string>> VolumeHost::Read(mount::HandleId handle, uint64_t offset, size_t size) {
  const auto pieces = co_await mount_.Read({.pid = kPid}, handle, offset, size);
  if (!pieces) co_return Fail(pieces.error());
  std::string bytes;
  for (const Buffer& piece : *pieces) bytes += piece.view();
  co_return bytes;
}

Task<Result<std::string>> VolumeHost::ReadFile(std::string path) {
  const auto entry = co_await Lookup(std::move(path));
  if (!entry) co_return Fail(entry.error());
  const auto opened = co_await mount_.Open({.pid = kPid}, entry->node, {.read = true});
  if (!opened) co_return Fail(opened.error());
  auto bytes = co_await Read(opened->handle, 0, UINT32_MAX);
  co_await mount_.Release(opened->handle);
  co_return bytes;
}

Task<Status> VolumeHost::Close(mount::HandleId handle) {
  const Status flushed = co_await mount_.Flush({.pid = kPid}, handle, kPid);
  co_await mount_.Release(handle);
  open_.erase(handle);
  co_return flushed;
}

}  // namespace picket::sim
