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
  if (std::exchange(record.rights_era, rights_era_) != rights_era_) record.allowed = 0;
  by_use_.splice(by_use_.end(), by_use_, record.use);
  return &record;
}

KnownAnswers::Record* KnownAnswers::FindAllowed(const UserRef& user, uint64_t inode, uint32_t rights) {
  Record* const record = Find(user, inode);
  return record != nullptr && (record->allowed >> rights & 1) != 0 ? record : nullptr;
}

bool KnownAnswers::Allows(const UserRef& user, uint64_t inode, uint32_t rights) {
  const Record* const record = FindAllowed(user, inode, rights);
  return record != nullptr && record->HasStatus();
}

std::optional<proto::FileStatus> KnownAnswers::StatusOf(const UserRef& user, uint64_t inode, const std::string& name) {
  const Record* const record = Find(user, inode);
  proto::FileStatus status;
  if (record == nullptr || !record->HasStatus() || !status.ParseFromString(record->status)) return std::nullopt;
  status.set_name(name);
  // Its bucket may have got a policy since then, which shows as an extended attribute.
  if (record->revision < rights_revision_) status.clear_no_xattrs();
  return status;
}

std::optional<proto::FileStatus> KnownAnswers::FindStatus(const UserRef& user, uint64_t inode) {
  return FindAllowed(user, inode, kReachOnly) != nullptr ? StatusOf(user, inode, "") : std::nullopt;
}

const KnownAnswers::Name* KnownAnswers::FindName(const UserRef& user, uint64_t directory, const std::string& name) {
  const Record* const record = FindAllowed(user, directory, kExecuteRight);
  if (record == nullptr || !record->directory) return nullptr;
  const auto found = record->directory->names.find(name);
  return found != record->directory->names.end() && IsHeld(found->second.promise) ? &found->second : nullptr;
}

std::optional<proto::FileStatus> KnownAnswers::FindEntry(const UserRef& user, uint64_t directory,
                                                         const std::string& name) {
  const Name* const target = FindName(user, directory, name);
  return target != nullptr ? StatusOf(user, target->inode, name) : std::nullopt;
}

PromiseRef KnownAnswers::PromiseOn(const UserRef& user, uint64_t directory, const std::string& name, uint64_t inode) {
  const Name* const target = FindName(user, directory, name);
  return target != nullptr && target->inode == inode ? target->promise : nullptr;
}

bool KnownAnswers::IsMissing(const UserRef& user, uint64_t directory, const std::string& name) {
  const Record* const record = FindAllowed(user, directory, kExecuteRight);
  if (record == nullptr || !record->directory) return false;
  const Directory& known = *record->directory;
  return IsHeld(known.entries) && !known.names.contains(name) && (known.Lists(name) || known.missing.contains(name));
}

std::optional<proto::ListResponse> KnownAnswers::FindPage(const UserRef& user, uint64_t directory,
                                                          const std::string& after, int limit) {
  const Record* const record = FindAllowed(user, directory, kReadRight);
  if (record == nullptr || !record->directory || !IsHeld(record->directory->entries)) return std::nullopt;
  const Directory& known = *record->directory;
  const auto end = known.listed_to_end ? known.names.end() : known.names.upper_bound(std::max(after, known.listed_to));
  proto::ListResponse page;
  auto next = known.names.upper_bound(after);
  for (; next != end && page.entries_size() < limit; ++next) {
    auto status = StatusOf(user, next->second.inode, next->first);
    if (!status) return std::nullopt;
    *page.add_entries() = std::move(*status);
  }
  page.set_more(next != end || !known.listed_to_end);
  if (page.more() && page.entries().empty()) return std::nullopt;
  return page;
}

std::optional<std::string> KnownAnswers::ListedTo(const UserRef& user, uint64_t directory, size_t limit) {
  const Record* const record = FindAllowed(user, directory, kReadRight);
  if (record == nullptr || !record->directory || !IsHeld(record->directory->entries)) return "";
  const Directory& known = *record->directory;
  return known.listed_to_end || known.names.size() > limit ? std::nullopt : std::optional(known.listed_to);
}

// ---- keeping ---------------------------------------------------------------------------------------

void KnownAnswers::Directory::Rely(const PromiseRef& promise) {
  if (std::exchange(entries, promise) == promise) return;
  listed_to.clear();
  listed_to_end = false;
  missing.clear();
}

KnownAnswers::Record& KnownAnswers::Add(const UserRef& user, uint64_t inode) {
  if (Record* const known = Find(user, inode)) return *known;
  Record& record = records_[KeyOf(user, inode)];
  record.user = user;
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

void KnownAnswers::Allow(Record& record, uint32_t rights, uint64_t revision) const {
  if (revision >= rights_revision_) record.allowed |= 1U << rights;
}

void KnownAnswers::SetStatus(Record& record, const proto::FileStatus& status, uint64_t revision) const {
  const bool changed = std::exchange(record.mod_revision, status.mod_revision()) != status.mod_revision();
  // A changed file may have a new mode. For directories the master reports lost rights separately (RightsChanged).
  if (changed && status.type() != proto::DIRECTORY) record.allowed &= 1U << kReachOnly;
  record.revision = revision;
  record.status.clear();
  if (!changed_.ChangedAfter(status.inode(), revision) || PICKET_MUTANT(mount_status_overtaken)) {
    status.AppendToString(&record.status);
  }
}

void KnownAnswers::AddStatus(const UserRef& user, const proto::FileStatus& status, uint64_t revision,
                             const PromiseRef& promise) {
  if (!promise) return;
  Record& record = Add(user, status.inode());
  if (record.HasStatus() && record.revision > revision) return;
  record.promise = promise;
  record.gaps = promise->gaps;
  SetStatus(record, status, revision);
  Allow(record, kReachOnly, revision);
}

void KnownAnswers::KeepStatus(const UserRef& user, const proto::FileStatus& status, uint64_t revision,
                              const PromiseRef& promise) {
  AddStatus(user, status, revision, promise);
  Trim();
}

void KnownAnswers::KeepEntry(const UserRef& user, uint64_t directory, const std::string& name,
                             const proto::FileStatus& status, uint64_t revision, const Promises::Grant& grant) {
  const PromiseRef promise = grant.On(name, status);
  if (!promise) return ForgetName(directory, name);
  AddStatus(user, status, revision, promise);
  Record& parent = AddDirectory(user, directory);
  Allow(parent, kExecuteRight, revision);
  parent.directory->Rely(grant.entries());
  parent.directory->names[name] = {.inode = status.inode(), .promise = promise};
  parent.directory->missing.erase(name);
  Recount(parent);
  Trim();
}

// A missing name does not prove that the user may enter the directory: another user's trash gives the same response.
void KnownAnswers::KeepMissing(const UserRef& user, uint64_t directory, const std::string& name,
                               const PromiseRef& entries) {
  if (!entries) return ForgetName(directory, name);
  Record& parent = AddDirectory(user, directory);
  Directory& known = *parent.directory;
  if (known.names.erase(name) > 0) known.Rely(nullptr);
  known.Rely(entries);
  if (!known.Lists(name)) known.missing.insert(name);
  Recount(parent);
  Trim();
}

void KnownAnswers::KeepPage(const UserRef& user, uint64_t directory, const std::string& after,
                            const proto::ListResponse& page, const Promises::Grant& grant) {
  if (page.is_file() || (page.more() && page.entries().empty())) return;
  Record& parent = AddDirectory(user, directory);
  Directory& known = *parent.directory;
  known.Rely(grant.entries());
  const std::string& last = page.entries().empty() ? after : page.entries().rbegin()->name();
  known.names.erase(known.names.upper_bound(after), page.more() ? known.names.upper_bound(last) : known.names.end());
  bool promised = known.entries != nullptr;
  for (const proto::FileStatus& status : page.entries()) {
    const PromiseRef promise = grant.On(status.name(), status);
    if (!promise) continue;
    promised = true;
    AddStatus(user, status, page.revision(), promise);
    known.names[status.name()] = {.inode = status.inode(), .promise = promise};
    known.missing.erase(status.name());
  }
  Allow(parent, kReadRight, page.revision());
  if (promised) Allow(parent, kExecuteRight, page.revision());  // a promise needs that right
  if (known.entries && after <= known.listed_to) {
    known.listed_to = std::max(known.listed_to, last);
    known.listed_to_end = known.listed_to_end || !page.more();
  }
  Recount(parent);
  Trim();
}

void KnownAnswers::KeepRights(const UserRef& user, uint64_t inode, uint32_t rights, uint64_t revision) {
  Record* const record = Find(user, inode);
  if (record != nullptr && record->HasStatus() && record->mod_revision <= revision) Allow(*record, rights, revision);
}

// ---- changing and dropping -------------------------------------------------------------------------

template <class Visit>
void KnownAnswers::ForEachUser(uint64_t inode, Visit visit) {
  for (auto at = records_.lower_bound({inode, nullptr}); at != records_.end() && at->first.first == inode; ++at) {
    visit(at->second);
  }
}

void KnownAnswers::ForgetName(uint64_t directory, const std::string& name, const UserRef& user,
                              const PromiseRef& entries) {
  ForEachUser(directory, [&](Record& record) {
    if (!record.directory) return;
    record.directory->names.erase(name);
    record.directory->Rely(record.user == user ? entries : nullptr);
    Recount(record);
  });
}

void KnownAnswers::Update(const proto::FileStatus& status) {
  changed_.Note(status.inode(), status.mod_revision());
  ForEachUser(status.inode(), [&](Record& record) {
    const bool known = record.status.empty() ? record.mod_revision > status.mod_revision()
                                             : record.mod_revision >= status.mod_revision();
    if (!known && record.IsReported()) SetStatus(record, status, status.mod_revision());
  });
}

void KnownAnswers::InodeChanged(uint64_t inode, uint64_t revision) {
  changed_.Note(inode, revision);
  ForEachUser(inode, [revision](Record& record) {
    if (record.revision < revision) record.status.clear();
  });
}

void KnownAnswers::ForgetStatus(uint64_t inode, uint64_t revision) {
  changed_.Note(inode, revision);
  ForEachUser(inode, [](Record& record) { record.promise.reset(); });
}

void KnownAnswers::RightsChanged(uint64_t revision) {
  ++rights_era_;
  rights_revision_ = std::max(rights_revision_, revision);
}

void KnownAnswers::Recount(Record& record) {
  const Directory* const known = record.directory.get();
  const uint64_t items = 1 + (known != nullptr ? known->names.size() + known->missing.size() : 0);
  items_ = items_ + items - std::exchange(record.items, items);
}

void KnownAnswers::Trim() {
  while (items_ > max_items_) {
    const auto oldest = records_.find(by_use_.front());
    items_ -= oldest->second.items;
    by_use_.pop_front();
    records_.erase(oldest);
  }
}

}  // namespace picket::mount
