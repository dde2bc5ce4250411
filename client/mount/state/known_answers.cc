#include "client/mount/state/known_answers.h"

#include <algorithm>

#include "common/base/mutation.h"

namespace picket::mount {
namespace {

constexpr uint32_t kReachOnly = 0;

}  // namespace

// ---- finding ---------------------------------------------------------------------------------------

KnownAnswers::Key KnownAnswers::KeyOf(const UserRef& user, uint64_t inode) {
  return {inode, PICKET_MUTANT(mount_answers_by_user) ? nullptr : user.get()};
}

KnownAnswers::Record* KnownAnswers::Find(const UserRef& user, uint64_t inode) {
  const auto found = records_.find(KeyOf(user, inode));
  if (found == records_.end()) return nullptr;
  Record& record = found->second;
  if (record.serial < cleared_at_) {
    Erase(found);
    return nullptr;
  }
  if (std::exchange(record.rights_era, rights_era_) != rights_era_) {
    record.allowed = 0;
    if (record.directory) record.directory->missing.clear();
    Recount(record);
  }
  by_use_.splice(by_use_.end(), by_use_, record.use);
  return &record;
}

KnownAnswers::Record* KnownAnswers::FindAllowed(const UserRef& user, uint64_t inode, uint32_t rights) {
  Record* const record = Find(user, inode);
  return record != nullptr && (record->allowed >> rights & 1) != 0 ? record : nullptr;
}

bool KnownAnswers::Allows(const UserRef& user, uint64_t inode, uint32_t rights) {
  return FindAllowed(user, inode, rights) != nullptr;
}

std::optional<proto::FileStatus> KnownAnswers::StatusOf(const UserRef& user, const std::string& name,
                                                        const Name& target) {
  const Record* const record = Find(user, target.inode);
  if (record == nullptr || record->status_serial == 0 || record->status_serial != target.status_serial) {
    return std::nullopt;
  }
  proto::FileStatus status;
  if (!status.ParseFromString(record->status)) return std::nullopt;
  status.set_name(name);
  return status;
}

std::optional<proto::FileStatus> KnownAnswers::FindStatus(const UserRef& user, uint64_t inode) {
  const Record* const record = FindAllowed(user, inode, kReachOnly);
  if (record == nullptr) return std::nullopt;
  return StatusOf(user, "", {inode, record->status_serial});
}

std::optional<proto::FileStatus> KnownAnswers::FindEntry(const UserRef& user, uint64_t directory,
                                                         const std::string& name) {
  const Record* const record = FindAllowed(user, directory, kExecuteRight);
  if (record == nullptr || !record->directory) return std::nullopt;
  const auto target = record->directory->names.find(name);
  if (target == record->directory->names.end()) return std::nullopt;
  return StatusOf(user, name, target->second);
}

bool KnownAnswers::HasSubdirectory(const UserRef& user, uint64_t directory, const std::string& name, uint64_t inode) {
  const Record* const parent = FindAllowed(user, directory, kExecuteRight);
  const Record* const child = Find(user, inode);
  if (parent == nullptr || !parent->directory || child == nullptr) return false;
  const auto target = parent->directory->names.find(name);
  if (target == parent->directory->names.end() || target->second.inode != inode) return false;
  // Since then, a deletion would have erased the child's record, and a rename would have begun a new era.
  const uint64_t seen = target->second.status_serial;
  return seen > child->serial && (seen > rights_era_ || seen == child->status_serial);
}

bool KnownAnswers::IsMissing(const UserRef& user, uint64_t directory, const std::string& name) {
  const Record* const record = Find(user, directory);
  return record != nullptr && record->directory && record->directory->missing.contains(name);
}

std::optional<proto::ListResponse> KnownAnswers::FindPage(const UserRef& user, uint64_t directory,
                                                          const std::string& after, int limit) {
  const Record* const record = FindAllowed(user, directory, kReadRight);
  if (record == nullptr || !record->directory) return std::nullopt;
  const Directory& known = *record->directory;
  const auto end = known.listed_to_end ? known.names.end() : known.names.upper_bound(std::max(after, known.listed_to));
  proto::ListResponse page;
  auto next = known.names.upper_bound(after);
  for (; next != end && page.entries_size() < limit; ++next) {
    auto status = StatusOf(user, next->first, next->second);
    if (!status) return std::nullopt;
    *page.add_entries() = std::move(*status);
  }
  page.set_more(next != end || !known.listed_to_end);
  if (page.more() && page.entries().empty()) return std::nullopt;
  return page;
}

// ---- keeping ---------------------------------------------------------------------------------------

KnownAnswers::Record& KnownAnswers::Add(const UserRef& user, uint64_t inode) {
  if (Record* const known = Find(user, inode)) return *known;
  Record& record = records_[KeyOf(user, inode)];
  record.user = user;
  record.serial = ++serial_;
  record.rights_era = rights_era_;
  record.use = by_use_.insert(by_use_.end(), KeyOf(user, inode));
  Recount(record);
  return record;
}

KnownAnswers::Record& KnownAnswers::AddDirectory(const UserRef& user, uint64_t inode) {
  Record& record = Add(user, inode);
  if (!record.directory) record.directory = std::make_unique<Directory>();
  return record;
}

KnownAnswers::Record& KnownAnswers::AddStatus(const UserRef& user, const proto::FileStatus& status) {
  Record& record = Add(user, status.inode());
  // An open file grows without any change at the master.
  if (status.open()) {
    record.status_serial = 0;
    return record;
  }
  record.status = status.SerializeAsString();
  // A file that is found under its new name before any poll must not keep the old one.
  const bool changed = std::exchange(record.mod_revision, status.mod_revision()) != status.mod_revision();
  if (changed || record.status_serial == 0) record.status_serial = ++serial_;
  return record;
}

void KnownAnswers::KeepStatus(const UserRef& user, const proto::FileStatus& status) {
  AddStatus(user, status).allowed |= 1U << kReachOnly;
  Trim();
}

void KnownAnswers::KeepEntry(const UserRef& user, uint64_t directory, const std::string& name,
                             const proto::FileStatus& status) {
  Record& child = AddStatus(user, status);
  child.allowed |= 1U << kReachOnly;
  Record& parent = AddDirectory(user, directory);
  parent.allowed |= 1U << kExecuteRight;
  parent.directory->names[name] = {status.inode(), child.status_serial};
  parent.directory->missing.erase(name);
  Recount(parent);
  Trim();
}

// It grants no right, because the answer is the same if the directory is in another user's trash.
void KnownAnswers::KeepMissing(const UserRef& user, uint64_t directory, const std::string& name) {
  Record& parent = AddDirectory(user, directory);
  if (parent.directory->names.erase(name) > 0) parent.directory->ForgetListing();
  parent.directory->missing.insert(name);
  Recount(parent);
  Trim();
}

void KnownAnswers::KeepPage(const UserRef& user, uint64_t directory, const std::string& after,
                            const proto::ListResponse& page) {
  if (page.is_file() || (page.more() && page.entries().empty())) return;
  Record& parent = AddDirectory(user, directory);
  parent.allowed |= 1U << kReadRight;
  Directory& known = *parent.directory;
  const std::string& last = page.entries().empty() ? after : page.entries().rbegin()->name();
  known.names.erase(known.names.upper_bound(after), page.more() ? known.names.upper_bound(last) : known.names.end());
  for (const proto::FileStatus& status : page.entries()) {
    known.names[status.name()] = {status.inode(), AddStatus(user, status).status_serial};
    known.missing.erase(status.name());
  }
  if (after <= known.listed_to) {
    known.listed_to = std::max(known.listed_to, last);
    known.listed_to_end = known.listed_to_end || !page.more();
  }
  Recount(parent);
  Trim();
}

void KnownAnswers::KeepRights(const UserRef& user, uint64_t inode, uint32_t rights) {
  Add(user, inode).allowed |= 1U << rights;
  Trim();
}

// ---- dropping --------------------------------------------------------------------------------------

void KnownAnswers::InodeChanged(uint64_t inode, bool deleted) {
  for (auto at = records_.lower_bound({inode, nullptr}); at != records_.end() && at->first.first == inode;) {
    Record& record = at->second;
    if (deleted || !record.directory) {
      at = Erase(at);
      continue;
    }
    // The rights to a directory change only with RightsChanged, and each of its names with its own inode.
    record.status_serial = 0;
    record.directory->missing.clear();
    record.directory->ForgetListing();
    Recount(record);
    ++at;
  }
}

void KnownAnswers::Recount(Record& record) {
  const Directory* const known = record.directory.get();
  const uint64_t items = 1 + (known != nullptr ? known->names.size() + known->missing.size() : 0);
  items_ = items_ + items - std::exchange(record.items, items);
}

KnownAnswers::Records::iterator KnownAnswers::Erase(Records::iterator record) {
  items_ -= record->second.items;
  by_use_.erase(record->second.use);
  return records_.erase(record);
}

void KnownAnswers::Trim() {
  while (items_ > max_items_) Erase(records_.find(by_use_.front()));
}

}  // namespace picket::mount
