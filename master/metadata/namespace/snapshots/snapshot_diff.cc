#include "master/metadata/namespace/snapshots/snapshot_diff.h"

#include <fmt/format.h>

#include <deque>
#include <ranges>
#include <set>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/shell_word.h"
#include "common/env/cache_misses.h"
#include "common/rpc/previous_release.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/snapshots/write_search.h"
#include "master/metadata/namespace/upload_directories.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

using proto::SnapshotChange;

constexpr size_t kDiffReadsPerPage = 1024;
constexpr size_t kDiffReadsPerColdPage = 32;  // they depend on each other, so they are loaded one by one
constexpr size_t kDiffReadAhead = 32;

uint64_t RevisionShown(const Entry& entry) { return entry.as_of == kNow ? kNoEnd : entry.as_of; }

std::string Below(const std::string& path, const std::string& name) { return path.empty() ? name : path + "/" + name; }

Error ForeignCursor() {
  return Error(Code::kConflict, "the cursor is not of these snapshots; one may have been renamed or replaced")
      .WithNextStep("compare them again without a cursor");
}

// What moves into the trash or into a multipart upload counts as deleted.
bool IsLeftOut(const Entry& entry) {
  return Namespace::IsLinkedAs(entry.inode, kRootInode, kTrashName) || IsUploadDirectory(entry);
}

// What is at `path` in the nearest snapshot of that name that covers it.
Result<Entry> StateIn(const Namespace& names, const proto::Caller& caller, const Path& path, const std::string& name) {
  if (name.empty()) return TargetOf(names.Resolve(&caller, kRootInode, path, Purpose::kRead));
  std::optional<Path> nearest;
  InodeId directory = kRootInode;
  for (size_t depth = 0; directory; ++depth) {
    const std::string next = depth < path.names().size() ? path.names()[depth] : "";
    if (const uint64_t as_of = names.snapshots().Find(directory, name); as_of != kNow) {
      std::vector<std::string> shown = path.names();
      shown.insert(shown.begin() + static_cast<ptrdiff_t>(depth), {std::string(kSnapshotsName), name});
      const std::string& only = names.snapshots().all().at(as_of).only();
      if (only.empty() || only == next) nearest = Path::Join(std::move(shown));
    }
    if (next.empty()) break;
    PICKET_ASSIGN(child, names.Lookup(directory, next));
    directory = child ? child->id : InodeId();
  }
  if (!nearest) return Fail(NoSuchSnapshot(path, name));
  return TargetOf(names.Resolve(&caller, kRootInode, *nearest, Purpose::kRead));
}

// A file that a page reports as modified, although the search for a write has not ended.
struct UndecidedChange {
  int index;  // in the page
  WriteSearch search;
};

class DiffWalk {
 public:
  DiffWalk(MetaStore& store, const Namespace& names, const proto::SnapshotRequest& request, const Entry& from,
           const Entry& to)
      : store_(store),
        names_(names),
        request_(request),
        reversed_(RevisionShown(from) > RevisionShown(to)),
        earlier_(reversed_ ? to : from),
        later_(reversed_ ? from : to) {}

  // With `changed`, it compares only those names. `begun`: a page that ended while passing(), and is to be finished.
  Result<proto::SnapshotResponse> Page(const ChangedNames* changed, std::optional<proto::SnapshotResponse> begun,
                                       size_t max_reads);
  // The cursor ends with a name that neither state has, which the caller must not learn (I257).
  bool passing() const { return passing_; }
  // The revisions of the two states, if ChangedNames can guide the walk. That needs a directory that is in both.
  std::optional<std::pair<uint64_t, uint64_t>> GuidedStates() const {
    if (earlier_.id != later_.id || !earlier_.is_directory() || earlier_.as_of == later_.as_of) return std::nullopt;
    return std::pair(earlier_.as_of, later_.as_of);
  }
  std::pair<uint64_t, uint64_t> states() const { return {earlier_.as_of, later_.as_of}; }
  std::vector<UndecidedChange> TakeUndecided() { return std::move(undecided_); }

 private:
  // A directory in one state.
  struct Side {
    Entry directory;
    std::deque<Entry> ahead = {};
    bool exhausted = false;
    std::string read_to = {};  // it has no further entry up to this name
  };
  struct Level {
    Side earlier;
    Side later;
    std::string path;
    bool reported = false;   // as modified
    std::string after = {};  // the last name that was compared; the next level, if any, is of that name
  };

  // The cursor is this prefix, and for each level a slash, '+' or '-' for `reported`, and `after`.
  std::string CursorPrefix() const { return fmt::format("{}:{}:", earlier_.as_of, later_.as_of); }
  Status Resume(std::string_view cursor);
  Status Step();
  Status StepToChange(const ChangedNames& changed);
  Status CompareName(const std::string& name, const std::optional<Entry>& earlier, const std::optional<Entry>& later);
  Status ReadAhead(Side* side, const std::string& after);
  Status Compare(const Entry& earlier, const Entry& later, const std::string& path);
  Status Enter(const Entry& earlier, const Entry& later, const std::string& path, bool reported);
  Status Arrived(const Entry& later, const std::string& path);
  Status Left(const Entry& earlier, const std::string& path);
  Status MayList(const Entry& directory) const;
  // The inode as it is in the state of `top`, and the directories above it without `top`. Empty: it is not below `top`.
  Result<std::vector<Entry>> Locate(InodeId id, const Entry& top);
  Result<bool> IsModified(const Entry& earlier, const Entry& later);
  Result<bool> WasWritten(const Entry& earlier, const Entry& later, bool touched);
  void Report(SnapshotChange::Kind kind, const Entry& entry, std::string path, std::string target = {});

  MetaStore& store_;
  const Namespace& names_;
  const proto::SnapshotRequest& request_;
  const bool reversed_;
  const Entry earlier_;
  const Entry later_;
  std::deque<Level> levels_;
  proto::SnapshotResponse page_;
  std::vector<UndecidedChange> undecided_;
  size_t reads_ = 0;
  size_t bytes_ = 0;
  bool passing_ = false;
};

Result<proto::SnapshotResponse> DiffWalk::Page(const ChangedNames* changed,
                                               std::optional<proto::SnapshotResponse> begun, size_t max_reads) {
  if (begun) page_.mutable_changes()->Swap(begun->mutable_changes());
  PICKET_TRY(request_.cursor().empty() ? Compare(earlier_, later_, "") : Resume(request_.cursor()));
  previous_release::EchoExactDiff(request_, &page_);
  if (earlier_.as_of == later_.as_of) {
    page_.clear_changes();
    undecided_.clear();
    return std::move(page_);
  }
  reads_ = 0;
  const uint64_t parked = cache_misses.parked;
  while (!levels_.empty()) {
    PICKET_TRY(changed != nullptr ? StepToChange(*changed) : Step());
    const bool enough = request_.limit() != 0 && std::cmp_greater_equal(page_.changes_size(), request_.limit());
    if (cache_misses.parked != parked) break;
    if (enough || reads_ >= max_reads || bytes_ >= kSnapshotPageBytes || (begun && !passing_)) break;
  }
  if (!levels_.empty()) page_.set_cursor(CursorPrefix());
  for (const Level& level : levels_) *page_.mutable_cursor() += (level.reported ? "/+" : "/-") + level.after;
  page_.set_reversed(reversed_);
  return std::move(page_);
}

Status DiffWalk::Resume(std::string_view cursor) {
  const std::string prefix = CursorPrefix() + "/";
  if (!cursor.starts_with(prefix) || cursor == prefix) return Fail(ForeignCursor());
  for (const auto piece : std::views::split(cursor.substr(prefix.size()), '/')) {
    const std::string_view text(piece.begin(), piece.end());
    if (text.empty()) return Fail(ForeignCursor());
    if (levels_.empty()) {
      PICKET_TRY(Enter(earlier_, later_, "", text[0] == '+'));
    } else {
      const Level& above = levels_.back();
      PICKET_ASSIGN(earlier, names_.Lookup(above.earlier.directory, above.after));
      if (!earlier || !earlier->is_directory()) return Fail(ForeignCursor());
      auto later = Locate(earlier->id, above.later.directory);
      if (later && later->empty()) later = Locate(earlier->id, later_);
      if (!later) return Fail(later.error());
      if (later->empty()) return {};  // deleted from the present state since the last page
      // From the top, because a refusal names the directory.
      for (const Entry& directory : std::views::reverse(*later)) PICKET_TRY(MayList(directory));
      PICKET_TRY(Enter(*earlier, later->front(), Below(above.path, above.after), text[0] == '+'));
    }
    levels_.back().after = text.substr(1);
  }
  return {};
}

Status DiffWalk::ReadAhead(Side* side, const std::string& after) {
  if (!side->ahead.empty() || side->exhausted || after < side->read_to) return {};
  PICKET_ASSIGN(page, names_.ListPage(side->directory, after, kDiffReadAhead));
  reads_ += 1 + page.looked;
  side->exhausted = page.last.empty();
  side->read_to = std::move(page.last);
  for (Entry& entry : page.entries) {
    if (!IsLeftOut(entry)) side->ahead.push_back(std::move(entry));
  }
  return {};
}

// Compares the next name of the innermost directory.
Status DiffWalk::Step() {
  Level& level = levels_.back();
  std::optional<std::string> name;
  for (Side* side : {&level.earlier, &level.later}) {
    PICKET_TRY(ReadAhead(side, level.after));
    if (side->ahead.empty() && side->exhausted) continue;
    const std::string& first = side->ahead.empty() ? side->read_to : side->ahead.front().inode.name();
    if (!name || first < *name) name = first;
  }
  passing_ = false;
  if (!name) {
    levels_.pop_back();
    return {};
  }
  const auto take = [&](Side* side) -> std::optional<Entry> {
    if (side->ahead.empty() || side->ahead.front().inode.name() != *name) return std::nullopt;
    Entry entry = std::move(side->ahead.front());
    side->ahead.pop_front();
    return entry;
  };
  const auto earlier = take(&level.earlier);
  const auto later = take(&level.later);
  passing_ = !earlier && !later;
  return CompareName(*name, earlier, later);
}

Status DiffWalk::StepToChange(const ChangedNames& changed) {
  const Level& level = levels_.back();
  const std::optional<std::string> name = changed.Next(level.earlier.directory.id, level.after);
  if (!name) {
    levels_.pop_back();
    return {};
  }
  PICKET_ASSIGN(earlier, names_.Lookup(level.earlier.directory, *name));
  PICKET_ASSIGN(later, names_.Lookup(level.later.directory, *name));
  reads_ += 2;
  for (std::optional<Entry>* entry : {&earlier, &later}) {
    if (*entry && IsLeftOut(**entry)) entry->reset();
  }
  return CompareName(*name, earlier, later);
}

Status DiffWalk::CompareName(const std::string& name, const std::optional<Entry>& earlier,
                             const std::optional<Entry>& later) {
  Level& level = levels_.back();
  level.after = name;
  if (!earlier && !later) return {};
  const std::string path = Below(level.path, name);
  if (earlier && later && earlier->id == later->id) return Compare(*earlier, *later, path);
  if (!std::exchange(level.reported, true)) Report(SnapshotChange::MODIFIED, level.earlier.directory, level.path);
  if (later) PICKET_TRY(Arrived(*later, path));
  return earlier ? Left(*earlier, path) : Status();
}

Status DiffWalk::Compare(const Entry& earlier, const Entry& later, const std::string& path) {
  PICKET_ASSIGN(modified, IsModified(earlier, later));
  if (modified) Report(SnapshotChange::MODIFIED, earlier, path);
  return earlier.is_directory() && later.is_directory() ? Enter(earlier, later, path, modified) : Status();
}

Status DiffWalk::MayList(const Entry& directory) const {
  return PICKET_MUTANT(diff_listing) ? Status() : CheckListing(names_, request_.caller(), directory);
}

Status DiffWalk::Enter(const Entry& earlier, const Entry& later, const std::string& path, bool reported) {
  PICKET_TRY(MayList(earlier));
  PICKET_TRY(MayList(later));
  levels_.push_back({{earlier}, {later}, path, reported});
  return {};
}

// A rename is reported at its source, if the walk gets there.
Status DiffWalk::Arrived(const Entry& later, const std::string& path) {
  PICKET_ASSIGN(source, Locate(later.id, earlier_));
  bool renamed = !source.empty() && !Namespace::HasOtherNames(later.inode);
  for (size_t i = 1; renamed && i < source.size(); ++i) {
    PICKET_ASSIGN(directory, Locate(source[i].id, later_));
    renamed = !directory.empty();
  }
  if (!renamed) Report(reversed_ ? SnapshotChange::DELETED : SnapshotChange::CREATED, later, path);
  return {};
}

Status DiffWalk::Left(const Entry& earlier, const std::string& path) {
  PICKET_ASSIGN(found, Locate(earlier.id, later_));
  if (found.empty() || Namespace::HasOtherNames(earlier.inode)) {
    Report(reversed_ ? SnapshotChange::CREATED : SnapshotChange::DELETED, earlier, path);
    return {};
  }
  std::string target;
  for (size_t i = found.size(); i-- > 0;) {
    if (i > 0) PICKET_TRY(MayList(found[i]));
    target = Below(target, found[i].inode.name());
  }
  Report(SnapshotChange::RENAMED, earlier, reversed_ ? target : path, reversed_ ? path : target);
  return Compare(earlier, found.front(), path);
}

// An inode that a snapshot does not show reads as it became later, so each directory has to confirm its entry.
Result<std::vector<Entry>> DiffWalk::Locate(InodeId id, const Entry& top) {
  std::vector<Entry> way;
  for (std::set<InodeId> passed; id != top.id && passed.insert(id).second;) {
    ++reads_;
    PICKET_ASSIGN(entry, names_.Find(id, top.as_of));
    // The names of a file that has several are created and deleted, never renamed.
    if (!entry || IsLeftOut(*entry) || Namespace::HasOtherNames(entry->inode)) break;
    const InodeId parent = Namespace::ParentId(entry->inode);
    PICKET_ASSIGN(named, GetAs<record::Dentry>(store_, keys::Dentry(parent, entry->inode.name()), top.as_of));
    if (!named || named->inode() != id.value) break;
    way.push_back(std::move(*entry));
    id = parent;
  }
  if (id != top.id) way.clear();
  return way;
}

// As in HDFS, a new name or time alone is no modification.
Result<bool> DiffWalk::IsModified(const Entry& earlier, const Entry& later) {
  if (earlier.id != later.id) return true;
  const record::Inode& a = earlier.inode;
  const record::Inode& b = later.inode;
  const bool touched = a.mod_revision() != b.mod_revision();
  if (request_.exact() && (touched || a.mtime_ns() != b.mtime_ns() || a.other_names_size() != b.other_names_size()))
    return true;
  if (!touched && later.as_of != kNow) return false;
  if (a.length() != b.length() || a.mode() != b.mode() || a.owner() != b.owner() || a.group() != b.group() ||
      a.replication() != b.replication() || a.acl().SerializeAsString() != b.acl().SerializeAsString()) {
    return true;
  }
  if (touched && (a.has_xattrs() || b.has_xattrs())) {
    const auto before = GetAt(store_, keys::Xattrs(earlier.id), earlier.as_of);
    const auto after = GetAt(store_, keys::Xattrs(later.id), later.as_of);
    if (!before || !after) return Fail(before ? after.error() : before.error());
    if (before->value != after->value) return true;
  }
  if (earlier.is_directory()) return false;
  return WasWritten(earlier, later, touched);
}

Result<bool> DiffWalk::WasWritten(const Entry& earlier, const Entry& later, bool touched) {
  // Only a writer that is still at work changes bytes and leaves the inode alone.
  if (!touched) {
    PICKET_ASSIGN(session, store_.Get(keys::Session(later.id)));
    if (!session.has_value()) return false;
  }
  WriteSearch search(earlier.id, RevisionShown(earlier), later.as_of);
  PICKET_ASSIGN(found, search.Step(store_, &reads_));
  if (found == WriteSearch::Finding::kUndecided) undecided_.push_back({page_.changes_size(), std::move(search)});
  return found != WriteSearch::Finding::kNotWritten;
}

void DiffWalk::Report(SnapshotChange::Kind kind, const Entry& entry, std::string path, std::string target) {
  SnapshotChange* change = page_.add_changes();
  change->set_kind(kind);
  change->set_path(std::move(path));
  change->set_target(std::move(target));
  change->set_directory(entry.is_directory());
  change->set_inode(entry.id.value);
  if (kind != SnapshotChange::MODIFIED) change->set_parent(levels_.back().earlier.directory.id.value);
  bytes_ += change->ByteSizeLong();
}

}  // namespace

Error NoSuchSnapshot(const Path& path, std::string_view name) {
  return Error(Code::kNotFound, fmt::format("there is no snapshot {} of {}", Quoted(name), path.Quoted()))
      .WithNextStep(fmt::format("see which there are: picket snapshot ls {}", ShellWord(path.ToString())));
}

namespace {

Result<DiffWalk> BeginDiff(MetaStore& store, const Namespace& names, const proto::SnapshotRequest& request) {
  PICKET_ASSIGN(at, names.Resolve(&request.caller(), request.path(), Purpose::kExempt));
  PICKET_ASSIGN(from, StateIn(names, request.caller(), at.path, request.name()));
  PICKET_ASSIGN(to, StateIn(names, request.caller(), at.path, request.to()));
  return DiffWalk(store, names, request, from, to);
}

// Ends the searches, and takes the files that were not written off the page.
Task<Status> DropUnwritten(Env* env, MetaStore* store, std::vector<UndecidedChange> undecided,
                           proto::SnapshotResponse* page) {
  for (; !undecided.empty(); co_await env->Sleep(Nanos(0))) {
    size_t reads = 0;
    PICKET_CO_ASSIGN(found, undecided.back().search.Step(*store, &reads));
    if (found == WriteSearch::Finding::kUndecided) continue;
    if (found == WriteSearch::Finding::kNotWritten) page->mutable_changes()->DeleteSubrange(undecided.back().index, 1);
    undecided.pop_back();
  }
  co_return Status();
}

}  // namespace

Task<Result<proto::SnapshotResponse>> DiffSnapshots(Env* env, MetaStore* store, const Namespace* names,
                                                    ChangeFinder* finder, proto::SnapshotRequest request) {
  co_await store->Preload([&] { std::ignore = BeginDiff(*store, *names, request); });
  PICKET_CO_ASSIGN(before, BeginDiff(*store, *names, request));
  const auto states = before.GuidedStates();
  Result<std::shared_ptr<const ChangedNames>> changed;
  if (states) changed = co_await finder->Find(states->first, states->second, request.cursor().empty());
  if (!changed) co_return Fail(changed.error());
  for (std::optional<proto::SnapshotResponse> begun;; co_await env->Sleep(Nanos(0))) {
    const uint64_t loads = store->disk_loads();
    co_await store->Preload([&] {
      auto trial = BeginDiff(*store, *names, request);
      if (trial && trial->GuidedStates() == states)
        std::ignore = trial->Page(changed->get(), {}, kDiffReadsPerColdPage);
    });
    const size_t max_reads = store->disk_loads() == loads ? kDiffReadsPerPage : kDiffReadsPerColdPage;
    // Snapshots may have been removed or renamed meanwhile.
    PICKET_CO_ASSIGN(walk, BeginDiff(*store, *names, request));
    auto page =
        walk.Page(walk.GuidedStates() == states ? changed->get() : nullptr, std::exchange(begun, {}), max_reads);
    if (!page) co_return page;
    if (auto undecided = walk.TakeUndecided(); !undecided.empty()) {
      PICKET_CO_TRY(co_await DropUnwritten(env, store, std::move(undecided), &*page));
      // The images of a snapshot that was removed meanwhile may have been swept.
      PICKET_CO_ASSIGN(after, BeginDiff(*store, *names, request));
      if (after.states() != walk.states()) co_return Fail(ForeignCursor());
    }
    if (!walk.passing()) co_return page;
    request.set_cursor(page->cursor());
    begun = std::move(*page);
  }
}

}  // namespace picket
