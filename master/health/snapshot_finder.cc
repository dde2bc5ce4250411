#include "master/health/snapshot_finder.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "master/store/keys.h"

namespace picket {
namespace {

// Of what the snapshot shows of the file under its selected name, if it does.
std::optional<Path> PathIn(const Namespace& names, const Entry& file, uint64_t as_of, const record::Snapshot& snapshot) {
  if (!Namespace::IsLinked(file.inode)) return std::nullopt;
  std::vector<std::string> below{file.inode.name()};
  for (InodeId at = Namespace::ParentId(file.inode); at.value != snapshot.directory();) {
    // What the snapshot does not show has another place by now, or none: whoever asks looks whether the path is right.
    auto entry = names.Get(at, as_of);
    if (!entry || !Namespace::IsLinked(entry->inode) || below.size() == kMaxPathDepth) return std::nullopt;
    below.push_back(entry->inode.name());
    at = Namespace::ParentId(entry->inode);
  }
  auto directory = names.PathOf(InodeId(snapshot.directory()));
  if (!directory || !*directory) return std::nullopt;
  Path path = (*directory)->Child(kSnapshotsName).Child(snapshot.name());
  for (auto name = below.rbegin(); name != below.rend(); ++name) path = path.Child(*name);
  return path;
}

}  // namespace

Result<bool> SnapshotFinder::AnyWithin(const Path& top) const {
  for (const auto& [as_of, snapshot] : names_.snapshots().all()) {
    auto directory = names_.PathOf(InodeId(snapshot.directory()));
    if (!directory) return Fail(directory.error());
    if (*directory && (*directory)->IsWithin(top)) return true;
  }
  return false;
}

Result<std::optional<SnapshotFinder::Place>> SnapshotFinder::PlaceOf(const Kept& kept, const Path& top) const {
  const auto& all = names_.snapshots().all();
  for (auto it = all.lower_bound(kept.from); it != all.end() && it->first < kept.until; ++it) {
    auto file = names_.Get(kept.file, it->first);
    for (int index = 0; file && index <= file->inode.other_names_size(); ++index) {
      Namespace::SelectName(&*file, index);
      auto path = PathIn(names_, *file, it->first, it->second);
      if (!path || !path->IsWithin(top)) continue;
      auto found = names_.Resolve(*path);
      if (found && found->id == kept.file) return Place{std::move(*path), std::move(*found)};
      if (!found && found.error().code != Code::kNotFound) return Fail(found.error());
    }
  }
  return std::optional<Place>();
}

Result<std::vector<SnapshotFinder::Kept>> SnapshotFinder::Next(std::string* after) const {
  auto images = store_.Scan(std::string(keys::kImages).append(keys::kFileChunks), *after, kStep);
  if (!images) return Fail(images.error());
  std::vector<Kept> found;
  for (const MetaRow& row : *images) {
    const std::string_view key = keys::ImageOf(row.key);
    // It is what snapshots from the image before it on show.
    const uint64_t from = !after->empty() && keys::ImageOf(*after) == key ? keys::LastNumber(*after) : 0;
    *after = row.key;
    record::Row image;
    if (!image.ParseFromString(row.value)) return Fail(Code::kCorrupt, "the image of a row does not parse");
    if (image.remove()) continue;
    found.push_back({ChunkId(keys::DecodeU64(image.value())), InodeId(keys::NumberBeforeLast(key)),
                     keys::LastNumber(key), from, keys::LastNumber(row.key)});
  }
  if (images->size() < kStep) after->clear();
  return found;
}

std::string SnapshotFinder::BeforeMovedOut() { return std::string(keys::kImages).append(keys::kDentries); }

Result<std::optional<Path>> SnapshotFinder::NextMovedOut(std::string* after, const Path& top) const {
  const auto images = store_.Scan(BeforeMovedOut(), *after, 1);
  if (!images) return Fail(images.error());
  if (images->empty()) {
    after->clear();
    return std::optional<Path>();
  }
  const MetaRow& row = images->front();
  const uint64_t from = keys::ImageOf(*after) == keys::ImageOf(row.key) ? keys::LastNumber(*after) : 0;
  *after = row.key;
  record::Row image;
  record::Dentry name;
  if (!image.ParseFromString(row.value) || !name.ParseFromString(image.value())) {
    return Fail(Code::kCorrupt, "the image of a row does not parse");
  }
  if (image.remove()) return std::optional<Path>();
  const InodeId id(name.inode());
  if (const auto entry = names_.Get(id); !entry) {
    if (entry.error().code != Code::kNotFound) return Fail(entry.error());
    return std::optional<Path>();
  }
  const auto present = names_.PathOf(id);
  if (!present) return Fail(present.error());
  if (*present && (*present)->IsWithin(top)) return std::optional<Path>();
  const auto& all = names_.snapshots().all();
  for (auto it = all.lower_bound(keys::LastNumber(row.key)); it != all.begin();) {
    const uint64_t as_of = (--it)->first;
    if (as_of < from) break;
    auto place = PlaceOf({ChunkId(), id, 0, as_of, as_of + 1}, top);
    if (!place) return Fail(place.error());
    if (*place) return std::optional<Path>(std::move((*place)->path));
  }
  return std::optional<Path>();
}

Result<bool> SnapshotFinder::IsInPlace(const Entry& then) const {
  const auto now = names_.Lookup(Namespace::ParentId(then.inode), then.inode.name());
  if (!now) return Fail(now.error());
  return now->has_value() && (*now)->id == then.id;
}

Task<Result<std::string>> SnapshotFinder::Find(ChunkId chunk, Mono deadline) const {
  std::set<ChunkId> chunks;
  chunks.insert(chunk);
  auto paths = co_await FindAll(std::move(chunks), deadline);
  if (!paths) co_return Fail(paths.error());
  co_return std::move((*paths)[chunk]);
}

Task<Result<std::map<ChunkId, std::string>>> SnapshotFinder::FindAll(std::set<ChunkId> chunks, Mono deadline) const {
  std::map<ChunkId, std::string> paths;
  for (std::string after; !chunks.empty();) {
    auto some = Next(&after);
    if (!some) co_return Fail(some.error());
    for (const Kept& kept : *some) {
      if (!chunks.contains(kept.chunk)) continue;
      auto place = PlaceOf(kept, Path());
      if (!place) co_return Fail(place.error());
      if (!*place) continue;
      paths[kept.chunk] = (*place)->path.ToString();
      chunks.erase(kept.chunk);
    }
    if (chunks.empty() || after.empty() || env_.Now() >= deadline) break;
    co_await env_.Sleep(Nanos(0));
  }
  co_return paths;
}

}  // namespace picket
