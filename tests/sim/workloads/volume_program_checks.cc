// VolumeProgram: the checks.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>
#include <set>

#include "client/core/write/write_failure.h"
#include "common/base/volume_paths.h"
#include "tests/sim/workloads/volume_program.h"

namespace picket::sim {
namespace {

std::string Join(const std::string& directory, const std::string& name) {
  return directory.empty() ? name : directory + "/" + name;
}

std::string InCluster(const std::string& path) {
  return VolumeDataPath(VolumeUnderTest::kName) + (path.empty() ? "" : "/" + path);
}

template <class Map>
std::string KeysOf(const Map& map) {
  return fmt::format("[{}]", fmt::join(std::views::keys(map), " "));
}

// The rows of a directory's files, by path.
Task<Result<std::map<std::string, proto::FileStatus>>> RowsIn(FileSystem* fs, std::string directory) {
  std::map<std::string, proto::FileStatus> rows;
  for (std::string after;;) {
    const auto page = co_await fs->List(InCluster(directory), after, 0);
    if (!page) co_return Fail(page.error());
    for (const proto::FileStatus& row : page->entries()) {
      if (row.type() != proto::DIRECTORY) rows[Join(directory, row.name())] = row;
      after = row.name();
    }
    if (!page->more()) co_return rows;
  }
}

}  // namespace

Task<Result<FoundFiles>> SurveyVolume(FileSystem* fs) {
  FoundFiles found;
  for (const std::string_view directory : {std::string_view(), VolumeUnderTest::kSubdirectory}) {
    const auto rows = co_await RowsIn(fs, std::string(directory));
    if (!rows && rows.error().code == Code::kNotFound) continue;
    if (!rows) co_return Fail(rows.error());
    for (const auto& [path, row] : *rows) {
      if (row.open()) co_return Fail(Code::kConflict, path + " is still open");
      const auto content = co_await fs->ReadFile(InCluster(path), UINT32_MAX);
      if (!content) co_return Fail(content.error());
      found[path] = {row.inode(), row.mode(), std::string(content->view())};
    }
  }
  co_return found;
}

// ---- outcomes --------------------------------------------------------------------------------------

void VolumeProgram::Report(const std::string& invariant, const std::string& detail) {
  ended_ = true;
  volume_.world->Fail(invariant, detail);
}

void VolumeProgram::Judge(const Error& error, Excuse excuse) {
  if (IsFenced(error.code)) {
    ended_ = true;
    if (!fenced_by_) fenced_by_ = error;
  } else if (excuse != Excuse::kShortage || !MayPass(error) || error.code == Code::kQuotaExceeded ||
             error.code == Code::kSafeMode || error.code == Code::kReadOnly) {
    Report("mount-error", error.ToString());
  }
}

// A file takes at most its length, also when it is only open.
void VolumeProgram::CheckRefusal(const VolumeFile& file, uint64_t end) {
  ++volume_.refused;
  std::set<const VolumeFile*> files;
  for (const auto& [path, named] : model().names) files.insert(named.get());
  for (const Descriptor& open : descriptors_) files.insert(open.file.get());
  files.erase(nullptr);
  uint64_t most = end - std::min<uint64_t>(end, file.accepted().size());
  for (const VolumeFile* other : files) most += other->accepted().size();
  if (end <= file.reserved) return Report("volume-room", "a call is refused that needs no room");
  if (most <= volume_.size) {
    Report("volume-room", fmt::format("a call is refused that would leave {} of {} bytes used", most, volume_.size));
  }
}

void VolumeProgram::CheckPromise() {
  if (!tenure_.left) return;
  if (const auto complaint = model().Complaint(*tenure_.left)) {
    Report("synced-lost", "a call of a former holder has succeeded, but for its successor " + *complaint);
  }
}

Task<bool> VolumeProgram::StillHolds() { co_return Succeeded(co_await mount().StatFileSystem({.pid = 1})); }

// ---- the mount's answers ---------------------------------------------------------------------------

VolumeModel::Names VolumeProgram::NamesIn(const std::string& directory) const {
  VolumeModel::Names names = model().names;
  std::erase_if(names, [&](const auto& entry) { return entry.first.contains('/') == directory.empty(); });
  return names;
}

uint32_t VolumeProgram::LinksOf(const VolumeFile& file) const {
  const auto leads_there = [&file](const auto& entry) { return entry.second.get() == &file; };
  return static_cast<uint32_t>(std::ranges::count_if(model().names, leads_there));
}

void VolumeProgram::CheckAttributes(const std::string& path, const VolumeFile& file,
                                    const mount::Attributes& attributes) {
  const auto describe = [](uint64_t inode, uint64_t size, uint32_t mode, uint32_t links) {
    return fmt::format("inode {}, {} bytes, mode {:o} and {} names", inode, size, mode, links);
  };
  const std::string shown = describe(attributes.inode, attributes.size, attributes.mode, attributes.links);
  const std::string expected = describe(file.inode, file.accepted().size(), file.mode, LinksOf(file));
  if (shown != expected) Report("volume-cache", fmt::format("{} is shown with {}, and has {}", path, shown, expected));
}

// Also a holder that has been replaced must read its own bytes or none.
Task<> VolumeProgram::CheckRead(Descriptor open) {
  const std::string_view accepted = open.file->accepted();
  const uint64_t offset = rng_.Chance(0.5) ? 0 : rng_.Below(accepted.size() + 1);
  const size_t size = rng_.Chance(0.5) ? UINT32_MAX : 1 + rng_.Below(100'000);
  const auto bytes = co_await host_.Read(open.handle, offset, size);
  if (!Succeeded(bytes)) co_return;
  if (const auto difference = DifferenceOf(*bytes, accepted.substr(offset, size))) {
    Report("volume-cache", fmt::format("a read of inode {} at {} {}", open.file->inode, offset, *difference));
  }
}

Task<> VolumeProgram::CheckLookup(std::string path) {
  const auto entry = co_await host_.Lookup(path);
  const bool missing = !entry && entry.error().code == Code::kNotFound;
  if (!missing && !Succeeded(entry)) co_return;
  if (missing == model().names.contains(path)) {
    co_return Report("volume-cache", path + (missing ? " is shown as missing" : " is shown, and does not exist"));
  }
  if (missing) co_return;
  const std::shared_ptr<VolumeFile> file = model().names.at(path);
  if (entry->attributes.valid_for > 0ns) CheckAttributes(path, *file, entry->attributes);
  const auto attributes = co_await mount().GetAttributes({.pid = 1}, entry->node);
  if (Succeeded(attributes)) CheckAttributes(path, *file, *attributes);
}

Task<> VolumeProgram::CheckListing(std::string directory) {
  const auto listing = co_await host_.List(directory, /*plus=*/rng_.Chance(0.8), 1 + rng_.Below(8));
  if (!Succeeded(listing)) co_return;
  VolumeHost::Listing files;
  for (const auto& [name, entry] : *listing) files[Join(directory, name)] = entry;
  const bool has_subdirectory = files.erase(std::string(VolumeUnderTest::kSubdirectory)) > 0;
  const VolumeModel::Names names = NamesIn(directory);
  if (KeysOf(files) != KeysOf(names) || has_subdirectory != directory.empty()) {
    co_return Report("volume-cache",
                     fmt::format("'{}' lists {}, and has {}", directory, KeysOf(*listing), KeysOf(names)));
  }
  for (const auto& [path, entry] : files) {
    if (entry.node != 0 && entry.attributes.valid_for > 0ns) CheckAttributes(path, *names.at(path), entry.attributes);
  }
}

Task<> VolumeProgram::Browse() {
  Succeeded(co_await host_.List(DrawDirectory(), /*plus=*/true, 1 + rng_.Below(8)));
  std::ignore = co_await host_.Lookup(DrawPath());
  browsing_ = false;
}

Task<> VolumeProgram::AwaitBrowser() {
  for (Nanos pause = 1ms; browsing_; pause = std::min<Nanos>(2 * pause, 500ms)) co_await env().Sleep(pause);
}

// ---- the master's rows -----------------------------------------------------------------------------

// Each row has its last mode, and that of a file without a session has all that was accepted.
Task<> VolumeProgram::CheckRows(std::string directory) {
  const auto rows = co_await RowsIn(&outside_, directory);
  if (!rows) co_return;
  std::map<std::string, Buffer> contents;
  for (const auto& [path, row] : *rows) {
    if (row.open() || !rng_.Chance(0.5)) continue;
    if (auto content = co_await outside_.ReadFile(InCluster(path), UINT32_MAX)) contents[path] = std::move(*content);
  }
  if (!co_await StillHolds()) co_return;
  ++volume_.audits;
  const VolumeModel::Names names = NamesIn(directory);
  if (KeysOf(*rows) != KeysOf(names)) {
    co_return Report("volume-cache", fmt::format("the master has {}, and the mount {}", KeysOf(*rows), KeysOf(names)));
  }
  for (const auto& [path, row] : *rows) {
    const auto entry = co_await host_.Lookup(path);
    if (!Succeeded(entry)) co_return;
    const auto shown = co_await mount().GetAttributes({.pid = 1}, entry->node);
    if (!Succeeded(shown)) co_return;
    CheckAttributes(path, *names.at(path), *shown);
    const bool same = shown->inode == row.inode() && shown->links == std::max(row.link_count(), 1U) &&
                      shown->mode == row.mode() && shown->owner == row.owner() && shown->group == row.group();
    const bool closed_the_same = shown->size == row.length() && shown->mtime_ns == row.mtime_ns();
    if (!same || (!row.open() && !closed_the_same)) {
      co_return Report(
          "volume-cache",
          fmt::format("{} is shown with {} bytes, mode {:o}, {} names and time {}, and its row is {}", path,
                      shown->size, shown->mode, shown->links, shown->mtime_ns, row.ShortDebugString()));
    }
  }
  for (const auto& [path, content] : contents) {
    if (const auto difference = DifferenceOf(content.view(), names.at(path)->accepted())) {
      co_return Report("accepted-lost", fmt::format("{} is closed, and {}", path, *difference));
    }
    names.at(path)->Sync();
  }
}

Task<> VolumeProgram::CheckSnapshot(std::string path) {
  if (!model().names.contains(path)) co_return;
  const std::shared_ptr<VolumeFile> file = model().names.at(path);
  if (!file->synced()) {
    const auto opened = co_await host_.Open(path);
    if (!Succeeded(opened)) co_return;
    Descriptor open{opened->opened.handle, opened->entry.node, file};
    co_await Sync(open);
    co_await Close(&open);
  }
  proto::SnapshotRequest request;
  request.set_action(proto::SnapshotRequest::CREATE);
  request.set_path(InCluster(""));
  request.set_name(fmt::format("synced-{}", volume_.steps));
  if (ended_ || !co_await outside_.Snapshot(request)) co_return;
  if (co_await StillHolds()) {
    ++volume_.snapshots;
    const auto content = co_await host_.ReadFile(fmt::format(".snapshot/{}/{}", request.name(), path));
    const auto difference = Succeeded(content) ? DifferenceOf(*content, file->accepted()) : std::nullopt;
    if (difference) co_return Report("accepted-lost", fmt::format("{} in a snapshot {}", path, *difference));
  }
  request.set_action(proto::SnapshotRequest::REMOVE);
  if (rng_.Chance(0.5)) std::ignore = co_await outside_.Snapshot(request);
}

}  // namespace picket::sim
