#include "master/chunks/state/replica_table.h"

#include <boost/container/small_vector.hpp>

namespace picket {

bool ReplicaTable::Record::AgreesWith(const Entry& entry) const {
  return version == entry.version && generation == entry.generation && length == entry.length &&
         digest == entry.digest && state == entry.state && leaving == entry.leaving;
}

bool ReplicaTable::Record::TryAdd(const Entry& entry) {
  if (count == kReplicas || (count > 0 && !AgreesWith(entry))) return false;
  version = entry.version;
  generation = entry.generation;
  length = entry.length;
  digest = entry.digest;
  state = entry.state;
  leaving = entry.leaving;
  instances[count] = entry.instance;
  sources[count] = entry.source;
  ++count;
  return true;
}

const ReplicaTable::Record* ReplicaTable::FirstRecord(ChunkId chunk) const {
  if (recent_ == nullptr || recent_->first != chunk.value >> kSectionBits) {
    const auto section = sections_.find(chunk.value >> kSectionBits);
    if (section == sections_.end()) return nullptr;
    recent_ = &*section;
  }
  const Page* const page = recent_->second.Find(PlaceInSection(chunk));
  return page == nullptr ? nullptr : page->Find(PlaceInPage(chunk));
}

ReplicaTable::Record& ReplicaTable::FirstRecordOrNew(ChunkId chunk) {
  if (const Record* const known = FirstRecord(chunk)) return const_cast<Record&>(*known);
  return sections_[chunk.value >> kSectionBits].FindOrInsert(PlaceInSection(chunk)).FindOrInsert(PlaceInPage(chunk));
}

void ReplicaTable::Add(ChunkId chunk, const Entry& entry) {
  Record& first = FirstRecordOrNew(chunk);
  if (first.TryAdd(entry)) return;
  first.has_more = true;
  for (Further& further : further_.Of(chunk)) {
    if (further.record.TryAdd(entry)) return;
  }
  Further further{chunk, {}};
  further.record.TryAdd(entry);
  further_.Insert(further);
}

void ReplicaTable::Replace(ChunkId chunk, uint32_t source, const Entry& entry) {
  Record& first = FirstRecordOrNew(chunk);
  for (size_t i = 0; i < first.count; ++i) {
    if (first.sources[i] != source || !first.AgreesWith(entry)) continue;
    first.sources[i] = entry.source;
    first.instances[i] = entry.instance;
    return;
  }
  Regroup(chunk, source, &entry);
}

void ReplicaTable::Erase(ChunkId chunk, uint32_t source) { Regroup(chunk, source, nullptr); }

void ReplicaTable::Regroup(ChunkId chunk, uint32_t source, const Entry* added) {
  boost::container::small_vector<Entry, 2 * Record::kReplicas> entries;
  ForEach(chunk, [&](const Entry& entry) {
    if (entry.source != source) entries.push_back(entry);
  });
  if (added != nullptr) entries.push_back(*added);
  if (std::exchange(FirstRecordOrNew(chunk), Record()).has_more) {
    while (!further_.Of(chunk).empty()) further_.Erase(chunk, further_.Of(chunk).back());
  }
  for (const Entry& entry : entries) Add(chunk, entry);
  if (entries.empty()) EraseFirstRecord(chunk);
}

void ReplicaTable::EraseFirstRecord(ChunkId chunk) {
  const auto section = sections_.find(chunk.value >> kSectionBits);
  Page& page = section->second.FindOrInsert(PlaceInSection(chunk));
  page.Erase(PlaceInPage(chunk));
  if (page.empty()) section->second.Erase(PlaceInSection(chunk));
  if (!section->second.empty()) return;
  recent_ = nullptr;
  sections_.erase(section);
}

std::vector<ChunkId> ReplicaTable::Next(ChunkId after, size_t limit) const {
  std::vector<ChunkId> out;
  if (limit == 0) return out;
  for (auto section = sections_.lower_bound(after.value >> kSectionBits); section != sections_.end(); ++section) {
    const uint64_t base = section->first << kSectionBits;
    const auto visit_page = [&](uint64_t page_index, const Page& page) {
      return page.From(0, [&](uint64_t index, const Record&) {
        const ChunkId chunk(base | (page_index << Page::kIndexBits) | index);
        if (chunk > after) out.push_back(chunk);
        return out.size() < limit;
      });
    };
    if (!section->second.From(base <= after.value ? PlaceInSection(after) : 0, visit_page)) break;
  }
  return out;
}

std::vector<ChunkId> ReplicaTable::NextIrregular(ChunkId after, size_t limit) const {
  std::vector<ChunkId> out;
  further_.Above(after, [&](const Further& further) {
    if (out.size() == limit) return false;
    if (out.empty() || out.back() != further.chunk) out.push_back(further.chunk);
    return true;
  });
  return out;
}

}  // namespace picket
