#include "tests/sim/checkers/entry_history.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <span>

#include "master/metadata/store/keys.h"
#include "master/metadata/store/meta_store.h"
#include "proto/records.pb.h"

namespace picket::sim {

void EntryHistory::Watch(MetaStore* store) {
  store->AddHook(BatchHook::kObserver, [this](const Batch* batch) { Observe(*batch); });
}

void EntryHistory::Observe(const Batch& batch) {
  for (const Batch::Row& row : batch.rows()) {
    if (row.key.starts_with(keys::kDentries)) {
      record::Dentry entry;
      if (row.value) PICKET_CHECK(entry.ParseFromString(*row.value));
      Add({LoadBigEndian64(row.key.data() + keys::kDentries.size()), std::string(keys::DentryName(row.key))},
          entry.inode());
    } else if (row.key.starts_with(keys::kInodes)) {
      record::Inode inode;
      if (row.value) PICKET_CHECK(inode.ParseFromString(*row.value));
      const uint64_t id = keys::LastNumber(row.key);
      if (row.value) Add({id}, inode.mode() & 07777);
      if (inode.parent() == 0 && inode.replaces() == 0) MarkDeleted(id);
    }
  }
}

void EntryHistory::Add(const Key& key, uint64_t value) {
  std::vector<Version>& versions = versions_[key];
  if (versions.empty()) versions.emplace_back();
  if (key.name.empty() && versions.back().value == value) return;
  for (auto at = changing_.lower_bound({key, 0}); at != changing_.end() && at->first == key; ++at) {
    versions.back().changing.insert(at->second);
  }
  versions.push_back({.value = value, .staged = world_->now()});
}

void EntryHistory::MarkDeleted(uint64_t inode) {
  if (inode == 0 || !deleted_.insert(inode).second) return;
  for (auto at = versions_.upper_bound({inode}); at != versions_.end() && at->first.directory == inode; ++at) {
    for (const Version& version : at->second) {
      if (version.ended.empty()) MarkDeleted(version.value);
    }
  }
}

// The call's own batch is this one or a later one.
void EntryHistory::Acknowledge(const Key& key, uint64_t value, Nanos begun, size_t machine) {
  const auto known = versions_.find(key);
  if (known == versions_.end()) return;
  std::vector<Version>& versions = known->second;
  const auto made = std::ranges::find_if(versions, [&](const Version& version) {
    return version.staged >= begun && (value == kAnyInode ? version.value != 0 : version.value == value);
  });
  if (made == versions.end()) return;  // it has changed nothing
  for (Version& earlier : std::ranges::subrange(versions.begin(), made)) {
    earlier.ended.try_emplace(machine, world_->now());
  }
}

// It has read this version or a later one.
void EntryHistory::NoteRead(const Key& key, uint64_t value, Nanos begun) {
  const auto known = versions_.find(key);
  if (known == versions_.end()) return;
  std::vector<Version>& versions = known->second;
  const auto read = std::ranges::find_if(versions, [&](const Version& version) {
    return version.value == value &&
           std::ranges::none_of(version.ended, [&](const auto& end) { return end.second < begun; });
  });
  if (read == versions.end()) return;
  for (Version& earlier : std::ranges::subrange(versions.begin(), read)) {
    if (!earlier.read_over) earlier.read_over = world_->now();
  }
}

void EntryHistory::NoteChanging(const Key& key, size_t machine, bool changing) {
  if (changing) {
    changing_.emplace(key, machine);
  } else {
    changing_.erase(changing_.find({key, machine}));
  }
}

bool EntryHistory::Allows(const Key& key, uint64_t value, const Observer& observer) const {
  const auto known = versions_.find(key);
  if (known == versions_.end()) return value == 0;
  const auto is_known = [&](const std::pair<const size_t, Nanos>& end) {
    return end.second < observer.since && (!observer.only_own || end.first == observer.machine);
  };
  return std::ranges::any_of(std::views::reverse(known->second), [&](const Version& version) {
    if (version.value != value || std::ranges::any_of(version.ended, is_known)) return false;
    const bool was_read = version.read_over && *version.read_over < observer.since;
    return !was_read || !observer.with_reads || version.changing.contains(observer.machine);
  });
}

std::vector<std::pair<std::string, uint64_t>> EntryHistory::EntriesOf(uint64_t directory) const {
  std::vector<std::pair<std::string, uint64_t>> entries;
  for (auto at = versions_.upper_bound({directory}); at != versions_.end() && at->first.directory == directory; ++at) {
    if (at->second.back().value != 0) entries.emplace_back(at->first.name, at->second.back().value);
  }
  return entries;
}

std::string EntryHistory::Describe(const Key& key) const {
  constexpr size_t kShown = 4;
  const auto seconds = [](Nanos time) { return std::chrono::duration<double>(time).count(); };
  std::string text = fmt::format("{:x}/{} has been", key.directory, key.name);
  const auto known = versions_.find(key);
  if (known == versions_.end()) return text + " missing";
  const std::vector<Version>& versions = known->second;
  for (const Version& version : std::span(versions).last(std::min(versions.size(), kShown))) {
    text += fmt::format(" [{:x} from {:.3f}", version.value, seconds(version.staged));
    for (const auto& [machine, time] : version.ended) text += fmt::format(", c{} told {:.3f}", machine, seconds(time));
    if (version.read_over) text += fmt::format(", read over {:.3f}", seconds(*version.read_over));
    text += "]";
  }
  return text;
}

}  // namespace picket::sim
