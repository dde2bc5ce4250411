#include "master/operations/health/snapshot_finder.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "master/metadata/store/keys.h"

namespace picket {
namespace {

// Of what the snapshot shows of the file under its selected name, if it does.
std::optional<Path> PathIn(const Namespace& names, const Entry& file, uint64_t as_of, const record::Snapshot& snapshot) {
  if (!Namespace::IsLinked(file.inode)) return std::nullopt;
  std::vector<std::string> below{file.inode.name()};
  std::set<InodeId> passed;
  for (InodeId at = Namespace::ParentId(file.inode); at.value != snapshot.directory();) {
    // What the snapshot does not show has another place by now, or none: whoever asks looks whether the path is right.
    auto entry = names.Get(at, as_of);
    if (!entry || !Namespace::IsLinked(entry->inode) || !passed.insert(at).second) return std::nullopt;
    below.push_back(entry->inode.name());
    at = Namespace::ParentId(entry->inode);
  }
  auto directory = names.PathOf(InodeId(snapshot.directory()));
  if (!directory || !*directory) return std::nullopt;
  std::vector<std::string> whole = (*directory)->Child(kSnapshotsName).Child(snapshot.name()).names();
  whole.insert(whole.end(), below.rbegin(), below.rend());
  return Path::Join(std::move(whole));
}

}  // namespace

Task<Result<SnapshotFinder::Scope>> SnapshotFinder::ScopeOf(Path top, StepPacer* pacer) const {
  Scope scope{std::move(top), {}, pacer};
  const SnapshotIndex& index = names_.snapshots().index();
  for (auto next = index.directories().begin(); next != index.directories().end();) {
    const InodeId id = next->first;
    co_await pacer->Pace();
    auto directory = names_.PathOf(id);
    if (!directory) co_return Fail(directory.error());
    const SnapshotIndex::Revisions& own = index.Of(id).all;
    if (*directory && (*directory)->IsWithin(scope.top)) scope.snapshots.insert(own.begin(), own.end());
    next = index.directories().upper_bound(id);
  }
  co_return scope;
}

Task<Result<std::optional<SnapshotFinder::Place>>> SnapshotFinder::PlaceIn(InodeId id, uint64_t as_of,
                                                                           const Scope* scope) const {
  const auto& all = names_.snapshots().all();
  co_await scope->pacer->Pace();
  auto file = names_.Get(id, as_of);
  for (int index = 0; file && index <= file->inode.other_names_size(); ++index) {
    co_await scope->pacer->Pace();
    const auto snapshot = all.find(as_of);
    if (snapshot == all.end()) break;
    Namespace::SelectName(&*file, index);
    auto path = PathIn(names_, *file, as_of, snapshot->second);
    if (!path || !path->IsWithin(scope->top)) continue;
    auto found = names_.Resolve(*path);
    if (found && found->id == id) co_return Place{std::move(*path), std::move(*found)};
    if (!found && found.error().code != Code::kNotFound) co_return Fail(found.error());
  }
  co_return std::optional<Place>();
}

Task<Result<std::optional<SnapshotFinder::Place>>> SnapshotFinder::PlaceOf(Kept kept, const Scope* scope) const {
  const Snapshots& all = names_.snapshots();
  const auto shows = [&](uint64_t from, uint64_t until) { return all.Shows(keys::Inode(kept.file), from, until); };
  for (auto it = scope->snapshots.lower_bound(kept.from); it != scope->snapshots.end() && *it < kept.until; ++it) {
    // Skips the snapshots of other directories, up to the next one that shows the file.
    const auto last_unrelated = all.Newest(kept.until, [&](uint64_t last, uint64_t) -> Result<bool> {
      const auto shown = shows(*it, last + 1);
      return shown ? Result<bool>(!*shown) : shown;
    });
    if (!last_unrelated) co_return Fail(last_unrelated.error());
    if (*last_unrelated >= *it) it = scope->snapshots.upper_bound(*last_unrelated);
    if (it == scope->snapshots.end() || *it >= kept.until) break;
    auto place = co_await PlaceIn(kept.file, *it, scope);
    if (!place || *place) co_return place;
  }
  co_return std::optional<Place>();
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
                     keys::LastNumber(key), from, keys::LastNumber(row.key), row.key});
  }
  if (images->size() < kStep) after->clear();
  return found;
}

std::string SnapshotFinder::BeforeMovedOut() { return std::string(keys::kImages).append(keys::kDentries); }

Task<Result<std::optional<Path>>> SnapshotFinder::NextMovedOut(std::string* after, const Scope* scope) const {
  const auto images = store_.Scan(BeforeMovedOut(), *after, 1);
  if (!images) co_return Fail(images.error());
  if (images->empty()) {
    after->clear();
    co_return std::optional<Path>();
  }
  const MetaRow& row = images->front();
  const uint64_t from = keys::ImageOf(*after) == keys::ImageOf(row.key) ? keys::LastNumber(*after) : 0;
  *after = row.key;
  record::Row image;
  record::Dentry name;
  if (!image.ParseFromString(row.value) || !name.ParseFromString(image.value())) {
    co_return Fail(Code::kCorrupt, "the image of a row does not parse");
  }
  if (image.remove()) co_return std::optional<Path>();
  const InodeId id(name.inode());
  if (const auto entry = names_.Get(id); !entry) {
    if (entry.error().code != Code::kNotFound) co_return Fail(entry.error());
    co_return std::optional<Path>();
  }
  const auto present = names_.PathOf(id);
  if (!present) co_return Fail(present.error());
  if (*present && (*present)->IsWithin(scope->top)) co_return std::optional<Path>();
  for (auto it = scope->snapshots.lower_bound(keys::LastNumber(row.key)); it != scope->snapshots.begin();) {
    const uint64_t as_of = *--it;
    if (as_of < from) break;
    auto place = co_await PlaceIn(id, as_of, scope);
    if (!place) co_return Fail(place.error());
    if (*place) co_return std::optional<Path>(std::move((*place)->path));
  }
  co_return std::optional<Path>();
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
  if (chunks.empty()) co_return paths;
  StepPacer pacer(env_);
  const auto scope = co_await ScopeOf(Path(), &pacer);
  if (!scope) co_return Fail(scope.error());
  for (std::string after;;) {
    auto some = Next(&after);
    if (!some) co_return Fail(some.error());
    for (const Kept& kept : *some) {
      if (!chunks.contains(kept.chunk)) continue;
      auto place = co_await PlaceOf(kept, &*scope);
      if (!place) co_return Fail(place.error());
      if (*place) {
        paths[kept.chunk] = (*place)->path.ToString();
        chunks.erase(kept.chunk);
      }
      if (env_.Now() >= deadline) break;
    }
    if (chunks.empty() || after.empty() || env_.Now() >= deadline) break;
    co_await pacer.Yield();
  }
  co_return paths;
}

}  // namespace picket
