// The part of a Namespace that is about snapshots: entries as they were, and the names that they are reached by.
#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "common/base/mutation.h"
#include "common/base/shell_word.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

// Who may remove it: the owner of its file, if that is still there, and else the owner of its directory.
std::string SnapshotOwner(const Namespace& names, uint64_t as_of, const record::Snapshot& snapshot) {
  const auto directory = names.Get(InodeId(snapshot.directory()));
  const auto shown = names.Get(InodeId(snapshot.directory()), as_of);
  if (!directory || !shown) return "";
  const auto then = names.Lookup(*shown, snapshot.only()).value_or(std::nullopt);
  const auto now = names.Lookup(*directory, snapshot.only()).value_or(std::nullopt);
  return (then && now && then->id == now->id ? *now : *directory).inode.owner();
}

}  // namespace

// A walk may have waited since it came into the snapshot.
Status Namespace::CheckKept(uint64_t as_of) const {
  if (as_of == kNow || snapshots_.all().contains(as_of)) return {};
  return Fail(Code::kNotFound, "the snapshot has been removed");
}

Result<std::optional<Entry>> Namespace::Lookup(const Entry& directory, std::string_view name) const {
  if (directory.snapshots) {
    const uint64_t as_of = snapshots_.Find(directory.id, name);
    if (as_of == kNow) return std::optional<Entry>();
    auto then = Get(directory.id, as_of);
    if (!then) return Fail(then.error());
    then->inode.set_name(std::string(name));
    return std::optional<Entry>(std::move(*then));
  }
  if (name == kSnapshotsName && directory.as_of == kNow) {
    Entry entry = directory;
    entry.snapshots = true;
    entry.inode.set_name(std::string(name));
    return std::optional<Entry>(std::move(entry));
  }
  if (directory.as_of == kNow) return Lookup(directory.id, name);
  PICKET_TRY(CheckKept(directory.as_of));
  const record::Snapshot& snapshot = snapshots_.all().at(directory.as_of);
  const bool shown = directory.id.value != snapshot.directory() || snapshot.only().empty() || snapshot.only() == name;
  if (!shown) return std::optional<Entry>();
  auto dentry = GetAs<record::Dentry>(store_, keys::Dentry(directory.id, name), directory.as_of);
  if (!dentry) return Fail(dentry.error());
  if (!*dentry) return std::optional<Entry>();
  auto entry = Get(InodeId((*dentry)->inode()), directory.as_of);
  if (!entry) return Fail(entry.error());
  if (HasOtherNames(entry->inode)) SelectName(&*entry, directory.id, name);
  return std::optional<Entry>(std::move(*entry));
}

Result<std::vector<std::string>> Namespace::NamesIn(const Entry& directory, std::string_view start_after, size_t limit,
                                                    Page* page) const {
  PICKET_TRY(CheckKept(directory.as_of));
  std::vector<std::string> names;
  if (directory.snapshots) {
    const auto& by_name = snapshots_.index().Of(directory.id).by_name;
    for (auto it = by_name.upper_bound(start_after); it != by_name.end() && names.size() < limit; ++it) {
      names.push_back(it->first);
    }
    if (names.size() == limit) page->last = names.back();
  } else if (const record::Snapshot& snapshot = snapshots_.all().at(directory.as_of);
             directory.id.value == snapshot.directory() && !snapshot.only().empty()) {
    if (snapshot.only() > start_after) names.push_back(snapshot.only());
  } else {
    const std::string after = start_after.empty() ? std::string() : keys::Dentry(directory.id, start_after);
    const auto past = ScanPageAt(store_, keys::Dentry(directory.id, ""), after, limit, directory.as_of);
    if (!past) return Fail(past.error());
    for (const MetaRow& row : past->rows) names.emplace_back(keys::DentryName(row.key));
    if (!past->last.empty()) page->last = keys::DentryName(past->last);
    page->looked = past->looked;
  }
  page->looked = std::max(page->looked, names.size());
  return names;
}

Result<Namespace::Page> Namespace::ListPage(const Entry& directory, std::string_view start_after, size_t limit) const {
  Page page;
  if (directory.as_of == kNow && !directory.snapshots) {
    auto entries = List(directory.id, start_after, limit);
    if (!entries) return Fail(entries.error());
    page.entries = std::move(*entries);
    page.looked = page.entries.size();
    if (page.looked == limit) page.last = page.entries.back().inode.name();
    return page;
  }
  const auto names = NamesIn(directory, start_after, limit, &page);
  if (!names) return Fail(names.error());
  for (const std::string& name : *names) {
    auto entry = Lookup(directory, name);
    if (!entry && store_.has_missed() && &name != &names->back()) continue;
    if (!entry) return Fail(entry.error());
    if (*entry) page.entries.push_back(std::move(**entry));
  }
  return page;
}

Result<std::vector<Entry>> Namespace::List(const Entry& directory, std::string_view start_after, size_t limit) const {
  if (directory.as_of == kNow && !directory.snapshots) return List(directory.id, start_after, limit);
  std::vector<Entry> entries;
  for (std::string after(start_after); entries.size() < limit;) {
    auto page = ListPage(directory, after, limit);
    if (!page) return Fail(page.error());
    std::ranges::move(page->entries, std::back_inserter(entries));
    if (page->last.empty()) break;
    after = std::move(page->last);
  }
  if (entries.size() > limit) entries.resize(limit);
  return entries;
}

Task<Result<std::vector<Entry>>> Namespace::ListInSteps(Entry directory, std::string start_after, size_t limit,
                                                        Deadline* caller) const {
  constexpr size_t kNamesPerStep = 256;
  constexpr size_t kSmallestFurtherPage = 64;
  std::vector<Entry> entries;
  for (size_t size = limit, looked = 0; entries.size() < limit;) {
    if (looked >= kNamesPerStep) {
      looked = 0;
      co_await env_.Sleep(Nanos(0));
      if (caller != nullptr && !caller->Renew(env_.Now())) {
        co_return Fail(Code::kDeadlineExceeded, "listing the snapshot takes longer than the caller waits");
      }
    }
    Result<Page> page;
    const auto read = [&] { page = ListPage(directory, start_after, std::min(size, kNamesPerStep)); };
    co_await store_.ReadWithoutWaiting(read, caller);
    if (!page) co_return Fail(page.error());
    std::ranges::move(page->entries, std::back_inserter(entries));
    if (entries.size() > limit) entries.resize(limit);
    if (page->last.empty()) break;
    start_after = std::move(page->last);
    looked += page->looked;
    size = std::max(limit - entries.size(), kSmallestFurtherPage);
  }
  co_return entries;
}

Status Namespace::CheckNoSnapshots(const Path& path, const Entry& entry) const {
  if (!entry.is_directory() || PICKET_MUTANT(delete_snapshots)) return {};
  const auto found = snapshots_.FindWithin(entry.id);
  if (!found) return Fail(found.error());
  if (!*found) return {};
  const auto directory = PathOf(*found);
  if (!directory) return Fail(directory.error());
  if (!*directory) return Fail(Code::kCorrupt, "a snapshot is of a directory that has no path");
  const uint64_t as_of = *snapshots_.index().Of(*found).all.begin();
  const record::Snapshot& snapshot = snapshots_.all().at(as_of);
  Path subject = snapshot.only().empty() ? **directory : (*directory)->Child(snapshot.only());
  subject.set_anchor(path.anchor());
  const std::string user = SnapshotOwner(*this, as_of, snapshot);
  const std::string owner = user.empty() ? "a superuser" : "user " + Quoted(user);
  return Fail(Error(Code::kConflict, fmt::format("{} cannot be deleted: {} has the snapshot {}, which belongs to {}",
                                                 path.Quoted(), subject.Quoted(), Quoted(snapshot.name()), owner))
                  .WithNextStep(fmt::format("{}{} can remove it (picket snapshot rm {} {}), or move the directory "
                                            "aside to free its name (picket mv {} {})",
                                            owner, user.empty() ? "" : " or a superuser", ShellWord(subject.ToString()),
                                            ShellWord(snapshot.name()), ShellWord(path.ToString()),
                                            ShellWord(path.ToString() + ".old"))));
}

}  // namespace picket
