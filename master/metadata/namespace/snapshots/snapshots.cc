#include "master/metadata/namespace/snapshots/snapshots.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <ranges>
#include <set>
#include <span>

#include "common/base/mutation.h"
#include "common/base/rows_touched.h"
#include "common/obs/log.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/commit_group.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr size_t kImagesPage = 64;
constexpr size_t kPlacesKeptSingly = 8;  // of one file in a batch; then one look at the rest pays
constexpr size_t kMaxLinks = 16'384;
constexpr size_t kMaxSavedWays = 65'536;
constexpr size_t kRowsOfLargeBatch = 32;

bool IsOfTree(std::string_view key) {
  return key.starts_with(keys::kDentries) || key.starts_with(keys::kInodes) || key.starts_with(keys::kFileChunks) ||
         key.starts_with(keys::kXattrs);
}

// The inode of a row of the tree; for a directory entry, the directory.
InodeId InodeOfRow(std::string_view key) { return InodeId(LoadBigEndian64(key.data() + keys::kInodes.size())); }

record::Row AbsenceImage() {
  record::Row image;
  image.set_remove(true);
  return image;
}

}  // namespace

Snapshots::Snapshots(Env& env, MetaStore& store) : env_(env), store_(store), sweep_due_(env) {
  store_.AddHook(BatchHook::kSnapshots, [this](Batch* batch) { Keep(batch); });
  store_.OnUndone(std::string(keys::kSnapshots), "snapshots", [this](std::string_view key) -> Status {
    const auto row = store_.Get(key);
    return row ? ReadRow(key, *row) : Fail(row.error());
  });
  store_.OnUndone(std::string(keys::kInodes), "snapshots", [this](std::string_view key) {
    ancestry_.ForgetParent(InodeOfRow(key));
    return Status();
  });
  store_.OnFailure([this] {
    jumps_revision_ = 0;
    links_.clear();
    ForgetWays();
    unseen_ = {};
    if (auto loaded = LoadMarksAndSchedules(); !loaded) PICKET_LOG(env_, kError, "snapshots: {}", loaded.error().ToString());
  });
}

Task<Status> Snapshots::Load() {
  constexpr size_t kLoadedAtOnce = 1024;
  PICKET_CO_TRY(LoadMarksAndSchedules());
  for (std::string after;; co_await env_.Sleep(Nanos(0))) {
    const auto rows = store_.Scan(keys::kSnapshots, after, kLoadedAtOnce);
    if (!rows) co_return Fail(rows.error());
    for (const MetaRow& row : *rows) PICKET_CO_TRY(ReadRow(row.key, row.value));
    const auto more = ancestry_.ReadParents(kLoadedAtOnce);
    if (!more) co_return Fail(more.error());
    if (rows->size() < kLoadedAtOnce && !*more) co_return Status();
    if (!rows->empty()) after = rows->back().key;
  }
}

Status Snapshots::LoadMarksAndSchedules() {
  const auto marks = store_.GetAs<record::SnapshottableMarks>(keys::Counter(keys::kSnapshottable));
  if (!marks) return Fail(marks.error());
  std::set<InodeId> marked;
  if (*marks) {
    for (const uint64_t directory : (*marks)->directories()) marked.emplace(directory);
  }
  ReplaceMarked(std::move(marked));
  return schedules_.Load(store_);
}

Status Snapshots::ReadRow(std::string_view key, const std::optional<std::string>& value) {
  record::Snapshot snapshot;
  if (value && !snapshot.ParseFromString(*value)) return Fail(Code::kCorrupt, "the record of a snapshot does not parse");
  Erase(keys::LastNumber(key));
  if (value) Insert(keys::LastNumber(key), std::move(snapshot));
  return {};
}

void Snapshots::Insert(uint64_t as_of, record::Snapshot snapshot) {
  ForgetWays();
  index_.Add(as_of, snapshot);
  ancestry_.Add(InodeId(snapshot.directory()));
  if (snapshot.only().empty()) snapshottable_.emplace(snapshot.directory());
  snapshots_[as_of] = std::move(snapshot);
}

void Snapshots::Erase(uint64_t as_of) {
  const auto gone = snapshots_.extract(as_of);
  if (!gone) return;
  const InodeId directory(gone.mapped().directory());
  index_.Erase(as_of, gone.mapped());
  ancestry_.Prune(directory);
  if (index_.OfWhole(directory).empty() && !marked_.contains(directory)) snapshottable_.erase(directory);
}

void Snapshots::ReplaceMarked(std::set<InodeId> directories) {
  for (const InodeId directory : marked_) {
    if (index_.OfWhole(directory).empty()) snapshottable_.erase(directory);
  }
  marked_ = std::move(directories);
  snapshottable_.insert(marked_.begin(), marked_.end());
}

void Snapshots::SetMarked(Batch* batch, std::set<InodeId> directories) {
  record::SnapshottableMarks marks;
  for (const InodeId directory : directories) marks.add_directories(directory.value);
  batch->Put(keys::Counter(keys::kSnapshottable), marks);
  ReplaceMarked(std::move(directories));
}

uint64_t Snapshots::Find(InodeId directory, std::string_view name) const {
  const auto& by_name = index_.Of(directory).by_name;
  const auto found = by_name.find(name);
  return found == by_name.end() ? kNow : found->second;
}

size_t Snapshots::StepSize(size_t rows) const {
  constexpr size_t kSmallestStep = 8;
  constexpr size_t kSnapshotsPerRow = 32;  // so many cost as much as the row itself
  constexpr size_t kLevelsPerRow = 16;
  const size_t cost = 1 + (index_.most_in_one_directory() / kSnapshotsPerRow) + (deepest_ / kLevelsPerRow);
  return std::max(std::min(rows, kSmallestStep), rows / cost);
}

void Snapshots::Add(Batch* batch, record::Snapshot snapshot) {
  const uint64_t as_of = store_.next_revision();
  batch->Put(keys::Snapshot(as_of), snapshot);
  Insert(as_of, std::move(snapshot));
  if (!PICKET_MUTANT(snapshot_sees_anew)) unseen_ = {};
  std::ignore = ancestry_.ReadParents(RowBudget::kRows);  // FindWithin reads what is left
}

// The image says that the chunk was added just after the snapshot.
void Snapshots::HideChunk(Batch* batch, InodeId file, uint64_t index) const {
  if (PICKET_MUTANT(empty_hidden)) return;
  batch->Put(keys::Image(keys::FileChunk(file, index), store_.next_revision() + 1), AbsenceImage());
}

void Snapshots::Rename(Batch* batch, uint64_t as_of, std::string name) {
  record::Snapshot& snapshot = snapshots_.at(as_of);
  index_.Erase(as_of, snapshot);
  snapshot.set_name(std::move(name));
  snapshot.clear_scheduled();  // so a user can keep it
  snapshot.clear_schedule();
  index_.Add(as_of, snapshot);
  batch->Put(keys::Snapshot(as_of), snapshot);
}

void Snapshots::Remove(Batch* batch, std::span<const uint64_t> revisions) {
  for (const uint64_t as_of : revisions) {
    Erase(as_of);
    batch->Remove(keys::Snapshot(as_of));
  }
  if (snapshots_.empty()) unseen_ = {};
  // A deep tree that has gone must not shorten the steps for ever.
  deepest_ = snapshots_.empty() ? 0 : deepest_ * 3 / 4;
  batch->Put(keys::Counter(keys::kSnapshotSweep), keys::EncodeU64(store_.next_revision()));
  sweep_due_.NotifyAll();
}

// ---- what snapshots show ---------------------------------------------------------------------------

bool Snapshots::Way::Meets(const record::Snapshot& snapshot) const {
  return partial ||
         std::ranges::any_of(branches, [&](const Steps& steps) { return Snapshots::Meets(steps, snapshot); });
}

void Snapshots::Way::AddPlaces(InodeId top, const std::function<bool(const Steps::value_type&)>& is_shown,
                               const std::function<bool(InodeId)>& wanted, std::set<InodeId>* places) const {
  const auto enters = [&](const Steps::value_type& step) { return step.first == top && is_shown(step); };
  places->insert(top);
  std::set<InodeId> shown;  // on the earlier branches
  for (const Steps& steps : branches) {
    if (std::ranges::none_of(steps, enters) && !shown.contains(steps.back().first)) continue;
    for (auto step = steps.begin(); step != steps.end() && step->first != top; ++step) {
      if (wanted(step->first)) places->insert(step->first);
      if (&steps != &branches.back()) shown.insert(step->first);
    }
  }
}

bool Snapshots::Meets(const Steps& steps, const record::Snapshot& snapshot) {
  return std::ranges::any_of(steps, [&](const auto& step) {
    const auto& [directory, child] = step;
    if (directory.value != snapshot.directory()) return false;
    return snapshot.only().empty() || child.empty() || child == snapshot.only();
  });
}

Result<Snapshots::Link> Snapshots::LinkAt(InodeId id, uint64_t at) const {
  ++rows_touched;  // a remembered link costs as much as a cached row
  const auto known = at == kNow ? links_.end() : links_.upper_bound({id, at});
  if (known != links_.end() && known->first.first == id && known->second.from <= at) return known->second;
  auto row = GetAt(store_, keys::Inode(id), at);
  if (!row) return Fail(row.error());
  Link link{{}, at, row->until};
  // An inode that no snapshot shows may have changed since without an image: its directory's word counts.
  const auto confirm = [&](InodeId parent, const std::string& name) -> Status {
    auto named = GetAt(store_, keys::Dentry(parent, name), at);
    if (!named) return Fail(named.error());
    link.until = std::min(link.until, named->until);
    if (record::Dentry dentry; named->value && dentry.ParseFromString(*named->value) && dentry.inode() == id.value) {
      link.names.emplace_back(parent, name);
    }
    return {};
  };
  if (record::Inode inode; row->value && inode.ParseFromString(*row->value) && inode.parent() != 0) {
    PICKET_TRY(confirm(InodeId(inode.parent()), inode.name()));
    for (const record::Inode::Name& other : inode.other_names()) {
      if (!PICKET_MUTANT(snapshot_every_name)) PICKET_TRY(confirm(InodeId(other.parent()), other.name()));
    }
  }
  if (at != kNow && link.names.size() <= 1) Remember(id, link);
  return link;
}

// A directory has an image for each snapshot after which an entry changed, although it stays where it is. If those
// periods are joined, the next row in it needs one way up for all of them.
void Snapshots::Remember(InodeId id, Link link) const {
  if (links_.size() >= kMaxLinks) {
    std::erase_if(links_, [](const auto& known) { return !known.second.joined; });
    if (links_.size() >= kMaxLinks / 2) links_.clear();
  }
  link.until = std::min(link.until, std::max(store_.next_revision(), link.from + 1));
  links_.erase(links_.upper_bound({id, link.from}), links_.upper_bound({id, link.until}));
  if (auto earlier = links_.upper_bound({id, link.from}); earlier != links_.begin() && (--earlier)->first.first == id) {
    const auto next = snapshots_.lower_bound(earlier->second.until);
    if (next != snapshots_.end() && next->first == link.from && earlier->second.names == link.names) {
      link.from = earlier->second.from;
      link.joined = true;
      links_.erase(earlier);
    }
  }
  const std::pair key(id, link.until);
  links_[key] = std::move(link);
}

Result<Snapshots::Jump> Snapshots::JumpFrom(InodeId id, uint64_t at, const std::function<bool(InodeId)>& wanted) const {
  const auto ordinary = [&](InodeId one) { return one != kRootInode && !HasAny(one) && !(wanted && wanted(one)); };
  Jump jump{id};
  if (jumps_revision_ != store_.next_revision() || !ordinary(id)) return jump;
  if (jumps_.size() >= 4 * kMaxLinks) jumps_.clear();
  std::vector<std::pair<Jump*, uint64_t>> below;  // each with Link::until
  while (true) {
    const auto [known, added] = jumps_.try_emplace({jump.to, at, wanted != nullptr}, jump);
    jump = known->second;
    if (!added) break;
    const auto link = LinkAt(jump.to, at);
    if (!link) return Fail(link.error());
    if (link->names.empty() || !ordinary(link->names.front().first)) break;
    below.emplace_back(&known->second, link->until);
    jump.to = link->names.front().first;
  }
  for (auto step = below.rbegin(); step != below.rend(); ++step) {
    *step->first = jump = {jump.to, std::min(jump.until, step->second), jump.levels + 1};
  }
  return jump;
}

Result<Snapshots::Way> Snapshots::WayUp(std::string_view key, uint64_t at,
                                        const std::function<bool(InodeId)>& wanted) const {
  Way way;
  const InodeId own = InodeOfRow(key);
  way.branches.emplace_back().emplace_back(own, key.starts_with(keys::kDentries) ? keys::DentryName(key) : std::string_view());
  // What no snapshot shows then is read as it became later: directories that changed places since can seem to be in
  // each other. What one shows is reached before such a ring.
  std::set<InodeId> passed;
  for (size_t branch = 0; branch < way.branches.size(); ++branch) {
    for (InodeId id = way.branches[branch].back().first; id != kRootInode && passed.insert(id).second;) {
      way.partial = branch > 0 && at == kNow && passed.size() > RowBudget::kRows / 4;
      if (way.partial) return way;
      if (branch > 0 && at != kNow && saved_ways_.contains(id)) {
        const auto& [until, above] = *saved_ways_.at(id).upper_bound(at);
        way.until = std::min(way.until, until);
        way.branches[branch].insert(way.branches[branch].end(), above.begin(), above.end());
        break;
      }
      auto link = LinkAt(id, at);
      if (!link) return Fail(link.error());
      way.until = std::min(way.until, link->until);
      if (link->names.empty()) break;
      for (auto& name : std::span(link->names).subspan(1)) way.branches.push_back({{own, ""}, std::move(name)});
      id = link->names.front().first;
      way.branches[branch].push_back(std::move(link->names.front()));
      const auto jump = JumpFrom(id, at, wanted);
      if (!jump) return Fail(jump.error());
      if (std::exchange(id, jump->to) != jump->to) way.branches[branch].emplace_back(id, "");
      way.until = std::min(way.until, jump->until);
      deepest_ = std::max(deepest_, jump->levels);
    }
  }
  deepest_ = std::max(deepest_, passed.size());
  return way;
}

Status Snapshots::SaveWaysOf(InodeId directory, const std::function<bool(InodeId)>& wanted) const {
  if (HasWaysOf(directory)) return {};
  std::map<uint64_t, Steps> ways;
  for (auto it = snapshots_.begin(); it != snapshots_.end();) {
    const auto way = WayUp(keys::Inode(directory), it->first, wanted);
    if (!way) return Fail(way.error());
    Steps above;
    for (const auto& step : std::span(way->branches.front()).subspan(1)) {
      if (HasAny(step.first) || wanted(step.first)) above.push_back(step);
    }
    if (!ways.empty() && ways.rbegin()->second == above) ways.erase(std::prev(ways.end()));
    ways[way->until] = std::move(above);
    it = snapshots_.lower_bound(way->until);
  }
  if (saved_ways_.size() >= kMaxSavedWays) ForgetWays();
  saved_ways_[directory] = std::move(ways);
  return {};
}

Result<bool> Snapshots::Shows(std::string_view key, uint64_t from, uint64_t until) const {
  for (auto it = snapshots_.lower_bound(from); it != snapshots_.end() && it->first < until;) {
    auto way = WayUp(key, it->first);
    if (!way) return Fail(way.error());
    for (const auto& [directory, entry] : std::views::join(way->branches)) {
      if (index_.AnyShows(directory, entry, it->first, std::min(until, way->until))) return true;
    }
    it = snapshots_.lower_bound(way->until);
  }
  return false;
}

Result<std::set<InodeId>> Snapshots::ShownIn(std::string_view key, uint64_t from, uint64_t until,
                                             const std::function<bool(InodeId)>& wanted) const {
  std::set<InodeId> places;
  for (auto it = snapshots_.lower_bound(from); it != snapshots_.end() && it->first < until;) {
    auto way = WayUp(key, it->first, wanted);
    if (!way) return Fail(way.error());
    const auto is_shown = [&](const Steps::value_type& step) {
      return index_.AnyShows(step.first, step.second, it->first, std::min(until, way->until));
    };
    std::set<InodeId> met;
    for (const auto& step : std::views::join(way->branches)) {
      if (!is_shown(step) || !met.insert(step.first).second) continue;
      way->AddPlaces(step.first, is_shown, wanted, &places);
      if (PICKET_MUTANT(quota_every_snapshot)) return places;
    }
    it = snapshots_.lower_bound(way->until);
  }
  return places;
}

// A binary search that tries the newest snapshot first, since that usually is the one.
Result<uint64_t> Snapshots::Newest(uint64_t until, const std::function<Result<bool>(uint64_t, uint64_t)>& any) const {
  const auto below = [this](uint64_t revision) {
    const auto next = snapshots_.lower_bound(revision);
    return next == snapshots_.begin() ? 0 : std::prev(next)->first;
  };
  uint64_t low = 0;
  uint64_t high = below(until);
  for (uint64_t middle = high; low < high; middle = snapshots_.lower_bound((low + high + 1) / 2)->first) {
    const auto found = any(middle, high + 1);
    if (!found) return Fail(found.error());
    if (*found) {
      low = middle;
    } else {
      high = below(middle);
    }
  }
  return low;
}

// A row can have an image for each snapshot. Beyond the first few, this is a binary search.
Result<uint64_t> Snapshots::NewestImage(std::string_view key) const {
  uint64_t newest = 0;
  uint64_t highest = store_.next_revision();  // see HideChunk
  for (uint64_t after = 0; newest < highest; after = (newest + highest) / 2) {
    const auto images = store_.Scan(keys::Images(key), after == 0 ? "" : keys::Image(key, after), kImagesPage);
    if (!images) return Fail(images.error());
    if (images->empty()) {
      highest = after;
      continue;
    }
    newest = keys::LastNumber(images->back().key);
    if (images->size() < kImagesPage) break;
  }
  return newest;
}

Result<bool> Snapshots::ShowsNow(std::string_view key) const {
  const InodeId own = InodeOfRow(key);
  if (snapshots_.empty() || unseen_.Contains(own)) return false;
  // The usual case under a snapshot: the row has changed since the newest one.
  auto since = store_.Scan(keys::Images(key), keys::Image(key, snapshots_.rbegin()->first), 1);
  if (!since) return Fail(since.error());
  if (!since->empty()) return false;
  auto newest = NewestImage(key);
  if (!newest) return Fail(newest.error());
  auto shown = Shows(key, *newest, kNoEnd);
  // The snapshot of a file shows one entry of its directory, and not the others.
  if (shown && !*shown && *newest == 0 && (!HasAny(own) || PICKET_MUTANT(snapshot_of_sibling))) unseen_.Add(own);
  return shown;
}

void Snapshots::PrepareChange(InodeId id) const {
  if (snapshots_.empty() || unseen_.Contains(id)) return;
  if (!Shows(keys::Inode(id), 0, kNoEnd).value_or(true)) unseen_.Add(id);
}

// ---- what changes ----------------------------------------------------------------------------------

void Snapshots::Keep(Batch* batch) const {
  if (snapshots_.empty() || PICKET_MUTANT(snapshot_keeps)) return;
  ancestry_.Observe(*batch);
  CommitGroup::Rows changed;  // as the batch leaves them
  for (const Batch::Row& row : batch->rows()) {
    if (IsOfTree(row.key) && !unseen_.Contains(InodeOfRow(row.key))) changed[row.key] = row.value;
  }
  jumps_.clear();
  jumps_revision_ = changed.size() >= kRowsOfLargeBatch ? store_.next_revision() : 0;
  InodeId file;
  size_t places = 0;  // of that file so far
  bool beyond_end = false;
  for (const auto& [key, after] : changed) {
    const InodeId owner = InodeOfRow(key);
    if (unseen_.Contains(owner)) continue;  // found by an earlier row
    if (key.starts_with(keys::kFileChunks)) {
      places = std::exchange(file, owner) == owner ? places + 1 : 1;
      if (places == kPlacesKeptSingly) beyond_end = ShowsEndBefore(key);
      if (places >= kPlacesKeptSingly && beyond_end) {
        if (after) batch->Put(keys::Image(key, store_.next_revision()), AbsenceImage());
        continue;
      }
    }
    // The rows that it reads are those that the change itself has just read: this is a disk that begins to fail.
    if (auto kept = KeepRow(batch, key, after); !kept) {
      PICKET_LOG(env_, kError, "a snapshot may be wrong from now on, a change was not kept from it: {}",
                 kept.error().ToString());
    }
  }
}

bool Snapshots::ShowsEndBefore(const std::string& first) const {
  const std::string of_file = keys::FileChunks(InodeOfRow(first));
  const auto images = store_.Scan(std::string(keys::kImages) + of_file, keys::Images(first), 1);
  if (!images || !images->empty() || !Shows(first, 0, kNoEnd).value_or(false)) return false;
  const auto own = store_.Get(first);
  if (!own || *own) return false;
  const auto later = store_.Scan(of_file, first, 1);
  return later && later->empty();
}

Status Snapshots::KeepRow(Batch* batch, const std::string& key, const std::optional<std::string>& after) const {
  auto before = store_.Get(key);
  if (!before) return Fail(before.error());
  if (*before == after) return {};
  // Whoever cannot tell keeps it.
  if (auto shown = ShowsNow(key); shown && !*shown) return after ? Status() : DropAbsenceImage(batch, key);
  record::Row image;
  image.set_remove(!*before);
  if (*before) image.set_value(**before);
  batch->Put(keys::Image(key, store_.next_revision()), image);
  if (!*before || !key.starts_with(keys::kFileChunks)) return {};
  return KeepChunk(batch, ChunkId(keys::DecodeU64(**before)));
}

// A row that was created and removed since the last snapshot needs no image. Otherwise every temporary name would leave
// one, which no quota bounds.
Status Snapshots::DropAbsenceImage(Batch* batch, const std::string& key) const {
  const auto newest = NewestImage(key);
  if (!newest) return Fail(newest.error());
  if (*newest == 0) return {};
  const auto image = store_.GetAs<record::Row>(keys::Image(key, *newest));
  if (!image) return Fail(image.error());
  if (*image && (*image)->remove()) batch->Remove(keys::Image(key, *newest));
  return {};
}

Status Snapshots::KeepChunk(Batch* batch, ChunkId chunk) const {
  if (PICKET_MUTANT(snapshot_keeps_chunks)) return {};
  auto record = store_.GetAs<record::Chunk>(keys::Chunk(chunk));
  if (!record) return Fail(record.error());
  if (!*record || !(*record)->sealed()) {
    return Fail(Code::kCorrupt, fmt::format("chunk {} is in a snapshot and not sealed", ToString(chunk)));
  }
  // After what the batch says of it: the last row of a key counts.
  (*record)->set_inode(kKeptInode.value);
  (*record)->set_index(chunk.value);
  batch->Put(keys::Chunk(chunk), **record);
  batch->Put(keys::FileChunk(kKeptInode, chunk.value), keys::EncodeU64(chunk.value));
  batch->Remove(keys::Garbage(chunk));
  return {};
}

Status Snapshots::CheckOwn(ChunkId chunk, const record::Chunk& record) const {
  auto shown = ShowsNow(keys::FileChunk(InodeId(record.inode()), record.index()));
  if (!shown) return Fail(shown.error());
  if (!*shown || PICKET_MUTANT(snapshot_owns)) return {};
  return Fail(Error(Code::kSuperseded, fmt::format("chunk {}: a snapshot has been taken of it", ToString(chunk)))
                  .WithNextStep("ask again"));
}

void Snapshots::ShowCopy(Batch* batch, const record::Chunk& record, ChunkId copy) const {
  record::Row image;
  image.set_value(keys::EncodeU64(copy.value));
  batch->Put(keys::Image(keys::FileChunk(InodeId(record.inode()), record.index()), store_.next_revision()), image);
}

// ---- while one is being taken ----------------------------------------------------------------------

std::shared_ptr<void> Snapshots::Hold(const record::Snapshot& wanted) {
  std::erase_if(held_, [](const auto& held) { return held.second.expired(); });
  auto hold = std::make_shared<int>();
  held_.emplace_back(wanted, hold);
  return hold;
}

Status Snapshots::CheckMayOpen(InodeId file) const {
  const bool none = std::ranges::all_of(held_, [](const auto& hold) { return hold.second.expired(); });
  if (none || PICKET_MUTANT(snapshot_holds)) return {};
  auto way = WayUp(keys::Inode(file), kNow);
  if (!way) return Fail(way.error());
  const bool held = std::ranges::any_of(
      held_, [&](const auto& hold) { return !hold.second.expired() && way->Meets(hold.first); });
  if (!held) return {};
  Error error(Code::kWaitingFor, fmt::format("a snapshot of file {} is being taken", ToString(file)));
  error.retry_after_ms = 100;
  return Fail(std::move(error).WithNextStep("ask again"));
}

}  // namespace picket
