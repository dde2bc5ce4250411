#include "master/writing/files/trash.h"

#include <fmt/format.h>

#include <utility>

#include "common/base/mutation.h"
#include "common/base/rows_touched.h"
#include "common/env/cache_misses.h"
#include "common/obs/log.h"
#include "master/metadata/namespace/events.h"
#include "master/metadata/namespace/tree_rows.h"
#include "master/metadata/store/age_clock.h"
#include "master/metadata/store/keys.h"
#include "master/writing/files/directory_defaults.h"
#include "master/writing/files/trashed_parents.h"

namespace picket {
namespace {

constexpr Nanos kExpiryPeriod = 60s;

// Unique, because the inode id is; cut at a character so that it fits.
std::string NameInTrash(std::string_view name, InodeId id) {
  const std::string suffix = "." + ToString(id);
  size_t size = std::min(name.size(), kMaxNameBytes - suffix.size());
  while (size < name.size() && (static_cast<unsigned char>(name[size]) & 0xC0) == 0x80) --size;
  return std::string(name.substr(0, size)) + suffix;
}

}  // namespace

bool Trash::Contains(const Path& path) { return !path.is_root() && path.names().front() == kTrashName; }

std::string Trash::RowOf(const Entry& entry) {
  const record::Inode& inode = entry.inode;
  return inode.trash_expires_ns() != 0 ? keys::OwnTrash(inode.trash_expires_ns(), entry.id)
                                       : keys::Trash(inode.trashed_at_ns(), entry.id);
}

int64_t Trash::ExpiresAt(const record::Inode& inode) const {
  if (inode.trash_expires_ns() != 0) return inode.trash_expires_ns();
  return inode.trashed_at_ns() + static_cast<int64_t>(options_.retention_ms) * 1'000'000;
}

void Trash::Describe(const Entry& entry, proto::FileStatus* status) const {
  if (!entry.inode.trashed()) return;
  status->set_trashed_from(entry.inode.trashed_from());
  status->set_trashed_at_ns(entry.inode.trashed_at_ns());
  status->set_trash_expires_ns(ExpiresAt(entry.inode));
}

Result<Entry> Trash::DirectoryIn(Batch* batch, Entry* parent, std::string_view name, const Namespace::Ownership& as) {
  auto present = names_.Lookup(parent->id, name);
  if (!present) return Fail(present.error());
  if (*present) {
    if ((*present)->is_directory()) return std::move(**present);
    return Fail(Code::kNotDirectory, fmt::format("{} in the trash is a file", Quoted(name)));
  }
  Entry made = names_.NewInode(batch, kDirectoryInode, as);
  names_.Touch(batch, parent, 1);
  names_.Link(batch, parent->id, name, &made);
  const Path above = parent->id == kRootInode ? Path() : Path().Child(kTrashName);
  NoteEventIn(batch, EventKind::kCreate, made, above.names());
  return made;
}

Result<Path> Trash::Move(Batch* batch, Resolved from, std::string_view user, bool yields) {
  Entry& entry = *from.target;
  if (Namespace::HasOtherNames(entry.inode) && !PICKET_MUTANT(trash_last_name)) {
    names_.Touch(batch, &*from.directory);
    NoteEvent(batch, EventOf(EventKind::kDelete, entry), from.path);
    purge_.AddUnreadable(batch, std::move(entry));
    return Path();
  }
  auto defaults = PolicyAt(names_, *from.directory);
  if (!defaults) return Fail(defaults.error());
  PICKET_TRY(RecordParents(names_, *from.directory, &entry.inode));
  auto root = names_.Get(kRootInode);
  if (!root) return Fail(root.error());
  auto all = DirectoryIn(batch, &*root, kTrashName, Namespace::Ownership{"", "", 01777});
  if (!all) return Fail(all.error());
  auto mine = DirectoryIn(batch, &*all, user, Namespace::Ownership{std::string(user), "", 0700});
  if (!mine) return Fail(mine.error());

  const std::string name = NameInTrash(entry.inode.name(), entry.id);
  names_.Touch(batch, &*from.directory, entry.is_directory() ? -1 : 0);
  mine->inode.clear_subdirectories();  // its entries expire without a change of its row
  names_.Touch(batch, &*mine);
  NoteEvent(batch, EventOf(EventKind::kDelete, entry), from.path);
  names_.Unlink(batch, &entry);
  entry.inode.set_trashed(true);
  entry.inode.set_released(true);  // Quotas takes this back for a tree that is too large to count now
  entry.inode.set_trashed_at_ns(store_.age_clock().Read().stamp_ns());
  const bool parents_recorded = std::cmp_equal(entry.inode.trashed_parents_size() + 1, from.path.names().size());
  const int64_t readable_until_ns = store_.age_clock().running_ns() + purge_.read_grace().count();
  if (parents_recorded) entry.inode.set_readable_until_ns(readable_until_ns);
  if (defaults->trash_retention_ms.source) {
    entry.inode.set_trash_expires_ns(entry.inode.trashed_at_ns() +
                                     static_cast<int64_t>(defaults->trash_retention_ms.value) * 1'000'000);
  }
  entry.inode.set_trashed_from(from.path.ToString());
  batch->Put(RowOf(entry), std::string());
  if ((yields || PICKET_MUTANT(yield_only_marked)) && entry.inode.chunk_count() > 0) {
    entry.inode.set_trash_yields(true);
    batch->Put(keys::YieldingTrash(entry.inode.trashed_at_ns(), entry.id), std::string());
  }
  names_.Link(batch, mine->id, name, &entry);
  Path path = Path::Join({std::string(kTrashName), std::string(user), name});
  NoteEvent(batch, EventOf(EventKind::kCreate, entry), path);
  return path;
}

void Trash::Forget(Batch* batch, Entry* entry) {
  record::Inode* const inode = &entry->inode;
  if (inode->trashed()) batch->Remove(RowOf(*entry));
  if (inode->trash_yields()) batch->Remove(keys::YieldingTrash(inode->trashed_at_ns(), entry->id));
  inode->clear_trashed();
  inode->clear_trash_yields();
  inode->clear_released();
  inode->clear_readable_until_ns();
  inode->clear_trashed_at_ns();
  inode->clear_trash_expires_ns();
  inode->clear_trashed_from();
  inode->clear_trashed_parents();
}

void Trash::Restored(Batch* batch, Entry* entry) const {
  if (!entry->inode.trashed()) return;
  Forget(batch, entry);
  names_.PutInode(batch, entry);
}

void Trash::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "trash expiry",
              .effect = TaskEffect::kChangesMetadata,
              .duty = MasterDuty::kTrashExpiry,
              .interval = kExpiryPeriod,
              .step = std::bind_front(&Trash::Step, this),
              .backlog = [this] { return MeasureBacklog(); }});
}

void Trash::TouchExpired(std::string_view index, int64_t until_ns) const {
  const auto cursor = expired_until_.find(index.front());
  const auto rows = store_.Scan(index, cursor == expired_until_.end() ? "" : cursor->second,
                                names_.snapshots().StepSize(kMaxExpiredAtOnce));
  if (!rows) return;
  for (const RowBudget budget; const MetaRow& row : *rows) {
    if (static_cast<int64_t>(keys::NumberBeforeLast(row.key)) > until_ns || budget.spent()) return;
    const auto entry = names_.Get(InodeId(keys::LastNumber(row.key)));
    if (!entry) continue;
    std::ignore = names_.PathOf(entry->id);
    std::ignore = names_.snapshots().ShowsNow(keys::Inode(entry->id));
    if (entry->is_directory() && entry->inode.charged() != 0) {
      return TouchTree(store_, entry->id, "", Quotas::kCountedAtOnce);
    }
  }
}

StepResult Trash::Step(const TaskContext& task) {
  if (store_.ReadsAreSlow()) {
    co_await store_.ReadWithoutWaiting([this] {
      const AgeReading now = store_.age_clock().Read();
      TouchExpired(keys::kOwnTrash, now.passed_ns());
      TouchExpired(keys::kTrash, now.CutoffNs(std::chrono::milliseconds(options_.retention_ms)));
    });
    co_await env_.Sleep(0ns);
    PICKET_CO_TRY(task.MayGoOn());
  }
  const auto expired = co_await ExpireSome(task.duty());
  if (expired) co_return *expired > 0 ? NextStep::More() : NextStep::Idle();
  expired_until_.clear();  // rows may be left behind the cursors
  co_return Fail(expired.error());
}

Status Trash::CollectExpired(std::string_view index, int64_t until_ns, std::vector<Entry>* expired, Batch* batch,
                             size_t* count) {
  std::string& after = expired_until_[index.front()];
  auto rows = store_.Scan(index, after, names_.snapshots().StepSize(kMaxExpiredAtOnce - *count));
  if (!rows) return Fail(rows.error());
  const uint64_t parked = cache_misses.parked;
  for (const RowBudget budget; const MetaRow& row : *rows) {
    if (static_cast<int64_t>(keys::NumberBeforeLast(row.key)) > until_ns || budget.spent()) break;
    if (cache_misses.parked != parked) break;  // others have waited for the disk
    auto entry = names_.Get(InodeId(keys::LastNumber(row.key)));
    if (!entry && entry.error().code != Code::kNotFound) return Fail(entry.error());
    const auto ready = entry ? names_.quotas().CanLeaveTrash(*entry) : Result<bool>(true);
    if (!ready) return Fail(ready.error());
    if (!*ready) break;  // until the next period
    ++*count;
    after = row.key;
    if (entry && entry->inode.trashed() && RowOf(*entry) == row.key) {
      // Quotas walks such a tree when the batch is staged.
      const bool walked = entry->is_directory() && entry->inode.charged() != 0;
      PICKET_TRY(NoteEventOf(names_, batch, EventKind::kDelete, *entry));
      expired->push_back(std::move(*entry));
      if (walked) break;
    } else {
      batch->Remove(row.key);
    }
  }
  return {};
}

Task<Result<size_t>> Trash::ExpireSome(DutyHandle duty) {
  const int64_t now_ns = store_.age_clock().Read().passed_ns();
  Batch batch;
  size_t count = 0;
  std::vector<Entry> expired;  // handed over when nothing can fail any more
  PICKET_CO_TRY(CollectExpired(keys::kOwnTrash, now_ns, &expired, &batch, &count));
  const int64_t retention_ns = static_cast<int64_t>(options_.retention_ms) * 1'000'000;
  PICKET_CO_TRY(CollectExpired(keys::kTrash, now_ns - retention_ns, &expired, &batch, &count));
  if (count == 0) {
    expired_until_.clear();
    co_return size_t{0};
  }
  for (Entry& entry : expired) {
    purge_.AddForGood(&batch, std::move(entry), "it was deleted, and its time in the trash is over (trash_retention)");
  }
  auto committed = co_await duty.CommitPaced(std::move(batch));
  if (!committed) co_return Fail(committed.error());
  expired_ += count;
  co_return count;
}

Result<BackgroundTasks::Backlog> Trash::MeasureBacklog() const {
  uint64_t left = 0;
  const auto count_before = [this, &left](std::string_view index, int64_t until_ns) {
    const auto cursor = expired_until_.find(index.front());
    const std::string after = cursor == expired_until_.end() ? "" : cursor->second;
    return store_.Scan(index, after, kMaxExpiredAtOnce, [&left, until_ns](std::string_view key, std::string_view) {
      if (static_cast<int64_t>(keys::NumberBeforeLast(key)) < until_ns) ++left;
    });
  };
  const int64_t overdue_ns = store_.age_clock().Read().CutoffNs(2 * kExpiryPeriod);
  PICKET_TRY(count_before(keys::kOwnTrash, overdue_ns));
  PICKET_TRY(count_before(keys::kTrash, overdue_ns - (static_cast<int64_t>(options_.retention_ms) * 1'000'000)));
  return BackgroundTasks::Backlog{left, "trash entries", expired_, env_.Now(), "", left > 0};
}

}  // namespace picket
