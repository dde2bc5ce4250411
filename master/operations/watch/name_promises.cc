#include "master/operations/watch/name_promises.h"

namespace picket {

NamePromises::Promise& NamePromises::Grant(const KeyView& key, Kind kind) {
  Ages& ages = ages_[key.holder];
  std::list<Row*>& list = ages.at(static_cast<size_t>(kind));
  auto row = rows_.lower_bound(key);
  if (row != rows_.end() && !Order()(key, row->first)) {
    list.splice(list.end(), ages.at(ListOf(row->second)), row->second.place);
  } else {
    row = rows_.emplace_hint(row, Key{key.directory, std::string(key.name), key.holder}, Promise());
    row->second.place = list.insert(list.end(), &*row);
  }
  row->second.kind = kind;
  row->second.recall = 0;
  row->second.names_directory = kind == Kind::kLasting;
  return row->second;
}

NamePromises::Row* NamePromises::Find(const KeyView& key) {
  const auto row = rows_.find(key);
  return row == rows_.end() ? nullptr : &*row;
}

void NamePromises::AddHolders(InodeId directory, std::string_view name, std::vector<uint64_t>* holders) const {
  for (auto row = rows_.lower_bound(KeyView{directory.value, name, 0}); row != rows_.end(); ++row) {
    const auto& [its_directory, its_name, holder] = row->first;
    if (its_directory != directory.value || its_name != name) break;
    holders->push_back(holder);
  }
}

void NamePromises::MarkRecalled(Row* row, uint64_t recall) {
  Promise& promise = row->second;
  if (promise.recall != 0) return;
  Ages& ages = ages_.at(row->first.holder);
  ages[kRecalled].splice(ages[kRecalled].end(), ages.at(ListOf(promise)), promise.place);
  promise.recall = recall;
}

void NamePromises::Erase(Row* row) {
  ages_.at(row->first.holder).at(ListOf(row->second)).erase(row->second.place);
  rows_.erase(rows_.find(row->first));
}

void NamePromises::EraseRecalled(uint64_t holder) {
  for (const std::list<Row*>& recalled = ages_[holder][kRecalled]; !recalled.empty();) Erase(recalled.front());
}

void NamePromises::EraseBriefBefore(uint64_t holder, uint64_t period) {
  const std::list<Row*>& brief = ages_[holder][static_cast<size_t>(Kind::kBrief)];
  while (!brief.empty() && brief.front()->second.period < period) Erase(brief.front());
}

void NamePromises::EraseAll(uint64_t holder) {
  for (const std::list<Row*>& list : ages_[holder]) {
    while (!list.empty()) Erase(list.front());
  }
  ages_.erase(holder);
}

NamePromises::Row* NamePromises::Excess(uint64_t holder, size_t share) {
  const auto& [entries, brief, lasting, recalled] = ages_[holder];
  if (entries.size() + brief.size() + lasting.size() <= share) return nullptr;
  // Promises on the names of directories go last. But each other kind keeps a quarter of the share. Otherwise one large
  // `find` would fill the share with those names, and every new promise of another kind would be recalled at once.
  if (entries.size() > share / 4) return entries.front();
  return brief.size() > share / 4 ? brief.front() : lasting.front();
}

}  // namespace picket
