#include "master/writing/guards/border_survey.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/rows_touched.h"
#include "common/env/cache_misses.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/tree_rows.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr size_t kMaxFilesNamed = 5;

std::vector<Path> PresentOrFuturePaths(const Namespace& names, InodeId id) {
  const auto file = names.Get(id);
  if (!file || file->inode.replaces() == 0) return names.PathsOf(id).value_or(std::vector<Path>());
  const auto directory = names.PathOf(InodeId(file->inode.replaces())).value_or(std::nullopt);
  if (!directory) return {};
  return {directory->Child(file->inode.replaces_name())};
}

std::string NameSurveyedFiles(const Namespace& names, const proto::Caller& caller, const std::vector<InodeId>& files) {
  std::string text;
  size_t count = 0;
  for (const InodeId file : files) {
    for (const Path& path : PresentOrFuturePaths(names, file)) {
      if (count == kMaxFilesNamed) return text + " and more";
      text.append(count++ == 0 ? "" : ", ");
      text.append(IsVisible(names, caller, path) ? path.Quoted() : std::string(kHiddenPath));
    }
  }
  return text.empty() ? "(deleted since)" : text;
}

}  // namespace

Error BorderFindings::ToError(const Namespace& names, const proto::Caller& caller, std::string_view what,
                              std::string_view how_to_recover) const {
  if (crossing) {
    return Error(Code::kPermissionDenied,
                 fmt::format("{}, because a file would have hard links both inside and outside a guarded directory: {}",
                             what, NameSurveyedFiles(names, caller, {crossing})))
        .WithDetail(ErrorDetail::kCrossesGuard)
        .WithNextStep("replace the links on one side by copies");
  }
  return Error(Code::kPermissionDenied,
               fmt::format("{}, because files are open for writing without the guard's lock, or for record append: {}",
                           what, NameSurveyedFiles(names, caller, writers)))
      .WithDetail(ErrorDetail::kUnboundWriter)
      .WithNextStep(fmt::format("wait until they are closed, or stop their writers with {}", how_to_recover));
}

BorderWatch::BorderWatch(const Namespace& names, const SessionTable& sessions) : names_(names), sessions_(sessions) {
  names_.store().AddHook(BatchHook::kObserver, [this](Batch* batch) {
    if (surveys_.empty() || PICKET_MUTANT(guard_survey_changes)) return;
    for (const Batch::Row& row : batch->rows()) Observe(row);
  });
  // Batches that the surveys have seen are undone.
  names_.store().OnFailure([this] {
    for (BorderSurvey* survey : surveys_) survey->Restart();
  });
}

void BorderWatch::Observe(const Batch::Row& row) {
  bool moves_others = row.key.starts_with(keys::kGuards);
  if (row.value && row.key.starts_with(keys::kInodes)) {
    const auto stored = names_.store().GetAs<record::Inode>(row.key);
    if (stored && !*stored) return;  // a new inode has one name and nothing in it
    const record::Inode before = stored.value_or(std::nullopt).value_or(record::Inode());
    record::Inode after;
    if (after.ParseFromString(*row.value) && Namespace::IsLinkedAs(after, Namespace::ParentId(before), before.name()) &&
        Namespace::HasSameOtherNames(before, after)) {
      return;
    }
    moves_others = after.type() != kFileInode;
  } else if (!moves_others && !(row.value && row.key.starts_with(keys::kSessions))) {
    return;
  }
  for (BorderSurvey* survey : surveys_) survey->NoteChange(InodeId(keys::LastNumber(row.key)), moves_others);
}

BorderSurvey::BorderSurvey(BorderWatch& watch, Goal goal) : watch_(watch), names_(watch.names_), goal_(goal) {
  watch_.surveys_.push_back(this);
  Restart();
}

BorderSurvey::~BorderSurvey() { std::erase(watch_.surveys_, this); }

void BorderSurvey::Restart() {
  pending_.assign(1, Pending{goal_.top, ""});
  due_.clear();
  sides_.clear();
  moved_.clear();
  forgot_sides_ = false;
}

void BorderSurvey::NoteChange(InodeId id, bool moves_others) {
  due_.insert(id);
  if (sides_.contains(id)) moved_.insert(id);
  if (++changes_ > kMaxRemembered || (moves_others && forgot_sides_)) Restart();
}

Result<std::optional<BorderFindings>> BorderSurvey::Step() {
  changes_ = 0;
  auto findings = Advance();
  if (!findings) Restart();  // it has dropped what it could not read
  return findings;
}

Task<> BorderSurvey::Preload() const {
  const auto next = std::span(pending_).last(std::min(pending_.size(), kPage));
  return names_.store().Preload([&store = names_.store(), pages = std::vector<Pending>(next.rbegin(), next.rend())] {
    const uint64_t end = rows_touched + (4 * kWorkPerStep);
    for (const Pending& page : pages) {
      if (rows_touched < end) TouchTree(store, page.directory, page.after, kWorkPerStep);
    }
  });
}

Result<std::optional<BorderFindings>> BorderSurvey::Advance() {
  const RowBudget rows;
  PICKET_TRY(FollowMoves());
  Subtree tree(names_, goal_.top);
  if (crossing_) PICKET_TRY(ExamineChanged(std::exchange(crossing_, InodeId()), &tree));
  const uint64_t parked = cache_misses.parked;
  for (size_t work = 0; !crossing_ && !(due_.empty() && pending_.empty()); ++work) {
    if (work >= kWorkPerStep || rows.spent() || cache_misses.parked != parked) return std::nullopt;
    if (!due_.empty()) {
      if (!names_.link_paths().PrepareSome(*due_.begin())) return std::nullopt;
      PICKET_TRY(ExamineChanged(due_.extract(due_.begin()).value(), &tree));
      continue;
    }
    const Pending page = std::move(pending_.back());
    pending_.pop_back();
    PICKET_ASSIGN(entries, ExaminePage(page));
    work += entries;
  }
  if (crossing_) return BorderFindings{.crossing = crossing_};
  PICKET_ASSIGN(findings, ConfirmWriters(&tree));
  return std::move(findings);
}

Status BorderSurvey::FollowMoves() {
  std::map<InodeId, Side> before;
  for (const InodeId id : std::exchange(moved_, {})) before.insert(sides_.extract(id));
  for (const auto& [id, former] : before) {
    PICKET_ASSIGN(side, SideOf(id));
    if (side == former) continue;
    Restart();
    break;
  }
  return {};
}

Status BorderSurvey::ExamineChanged(InodeId id, Subtree* tree) {
  PICKET_ASSIGN(entry, FindInTree(id, tree));
  if (!entry) return {};
  if (entry->is_directory()) pending_.push_back({id, ""});
  if (HasUnboundSession(id)) writers_.insert(id);
  PICKET_ASSIGN(crosses, HasNameBeyond(std::move(*entry)));
  if (crosses) crossing_ = id;
  return {};
}

Result<size_t> BorderSurvey::ExaminePage(const Pending& page) {
  if (page.after.empty() && !PICKET_MUTANT(guard_survey_pending))
    due_.merge(watch_.sessions_.PendingIn(page.directory));
  PICKET_ASSIGN(entries, names_.List(page.directory, page.after, kPage));
  if (entries.size() == kPage) pending_.push_back({page.directory, entries.back().inode.name()});
  for (const Entry& entry : entries) {
    if (entry.is_directory()) pending_.push_back({entry.id, ""});
    if (Namespace::HasOtherNames(entry.inode) || HasUnboundSession(entry.id)) due_.insert(entry.id);
  }
  return entries.size();
}

Result<BorderFindings> BorderSurvey::ConfirmWriters(Subtree* tree) {
  BorderFindings findings;
  for (auto it = writers_.begin(); it != writers_.end() && findings.writers.size() < kMaxWriters;) {
    PICKET_ASSIGN(file, HasUnboundSession(*it) ? FindInTree(*it, tree) : std::optional<Entry>());
    if (file) findings.writers.push_back(*it);
    it = file ? std::next(it) : writers_.erase(it);
  }
  return findings;
}

Result<BorderFindings> BorderSurvey::OfFile(Entry file) {
  PICKET_ASSIGN(crosses, HasNameBeyond(std::move(file)));
  if (crosses) return BorderFindings{.crossing = goal_.top};
  return HasUnboundSession(goal_.top) ? BorderFindings{.writers = {goal_.top}} : BorderFindings();
}

Result<std::optional<Entry>> BorderSurvey::FindInTree(InodeId id, Subtree* tree) const {
  PICKET_ASSIGN(entry, names_.Find(id));
  for (int index = 0; entry && index <= entry->inode.other_names_size(); ++index) {
    Namespace::SelectName(&*entry, index);
    const InodeId future(entry->inode.replaces());
    PICKET_ASSIGN(inside, tree->Contains(future ? future : Namespace::ParentId(entry->inode)));
    if (inside) return std::move(*entry);
  }
  return std::nullopt;
}

bool BorderSurvey::HasUnboundSession(InodeId file) const {
  const auto session = goal_.lock ? watch_.sessions_.Find(file) : std::nullopt;
  if (!session || PICKET_MUTANT(guard_survey_writers)) return false;
  // The replicas still accept a holder that was dropped from it, and the session does not say how that one was bound.
  if (session->shared() && !PICKET_MUTANT(guard_survey_shared)) return true;
  return std::ranges::none_of(session->locks, [this](const record::SessionLock& bound) {
    return bound.lock().inode() == goal_.lock.value && bound.lock().mode() == proto::EXCLUSIVE;
  });
}

Result<bool> BorderSurvey::HasNameBeyond(Entry file) {
  if (!Namespace::HasOtherNames(file.inode) || PICKET_MUTANT(guard_survey_links)) return false;
  // A name in a directory of the tree is looked at too, so that the survey notices when that directory leaves.
  const int moving = file.id == goal_.top ? file.name_index : -1;
  for (int index = 0; index <= file.inode.other_names_size(); ++index) {
    if (index == moving) continue;
    Namespace::SelectName(&file, index);
    PICKET_ASSIGN(side, SideOf(Namespace::ParentId(file.inode)));
    if (side == Side::kOther) return true;
  }
  return false;
}

std::optional<BorderSurvey::Side> BorderSurvey::KnownSideOf(InodeId directory) const {
  if (!directory || directory == goal_.top || directory == goal_.guard) return Side::kSame;
  if (directory == kRootInode) return goal_.guard ? Side::kOther : Side::kSame;
  if (names_.guards().HasGuard(directory)) {
    return goal_.guard && names_.guards().IsAtOrBelow(directory, goal_.guard) ? Side::kSame : Side::kOther;
  }
  const auto known = sides_.find(directory);
  return known == sides_.end() ? std::nullopt : std::optional(known->second);
}

Result<BorderSurvey::Side> BorderSurvey::SideOf(InodeId directory) {
  if (sides_.size() > kMaxRemembered) {
    sides_.clear();
    forgot_sides_ = true;
  }
  const LinkPaths::Chain* const prepared = names_.link_paths().Find(directory);
  if (prepared != nullptr && sides_.size() > kMaxRemembered / 16) {
    forgot_sides_ = true;
    for (const InodeId id : prepared->ids) {
      if (id == kRootInode && prepared->in_trash()) return Side::kSame;
      if (const auto known = KnownSideOf(id)) return *known;
    }
  }
  std::vector<InodeId> passed{directory};
  std::optional<Side> side = KnownSideOf(directory);
  for (; !side; side = KnownSideOf(passed.back())) {
    PICKET_ASSIGN(entry, names_.Find(passed.back()));
    const bool deleted = !entry || Namespace::IsLinkedAs(entry->inode, kRootInode, kTrashName);
    passed.push_back(deleted ? InodeId() : Namespace::ParentId(entry->inode));
  }
  for (const InodeId id : passed) sides_[id] = *side;
  return *side;
}

}  // namespace picket
