#include "tests/sim/checkers/metadata_rows.h"

#include "proto/attachment_records.pb.h"

#include <utility>

namespace picket::sim {

MetadataRows::MetadataRows(MetaStore* store, const Batch& batch) : store_(store) {
  for (const Batch::Row& row : batch.rows()) changed_[row.key] = row.value;
}

std::optional<std::string> MetadataRows::Value(const std::string& key) {
  if (const auto row = changed_.find(key); row != changed_.end()) return row->second;
  auto stored = store_->Get(key);
  unreadable_ = unreadable_ || !stored;
  return stored ? std::move(*stored) : std::nullopt;
}

std::set<std::string> MetadataRows::Keys(std::string_view prefix) {
  constexpr size_t kMaxRows = 1'000'000;
  std::set<std::string> found;
  const auto add = [&found](std::string_view key, std::string_view) { found.emplace(key); };
  if (!store_->Scan(prefix, "", kMaxRows, add)) unreadable_ = true;
  for (const auto& [key, value] : changed_) {
    if (!value) found.erase(key);
    if (value && key.starts_with(prefix)) found.insert(key);
  }
  return found;
}

const MetadataRows::Place& MetadataRows::PlaceOf(uint64_t id) {
  if (const auto known = places_.find(id); known != places_.end()) return known->second;
  Place place;
  if (id == 1) {  // the root
    place.live = true;
  } else if (const auto inode = Inode(id); inode && inode->parent() != 0) {
    place = PlaceOf(inode->parent());
    place.path += "/" + inode->name();
    place.live = place.live && place.path != "/.Trash";
  }
  if (place.guard == 0 && Guard(id)) place.guard = id;
  return places_[id] = std::move(place);
}

std::set<uint64_t> MetadataRows::GuardsOf(uint64_t id, const record::Inode& inode) {
  if (Guard(id)) return {PlaceOf(id).guard};
  std::vector<uint64_t> directories = {inode.parent(), inode.replaces()};
  for (const auto& name : inode.other_names()) directories.push_back(name.parent());
  std::set<uint64_t> guards;
  for (const uint64_t directory : directories) {
    if (directory != 0 && PlaceOf(directory).live) guards.insert(PlaceOf(directory).guard);
  }
  return guards;
}

uint64_t MetadataRows::LockOf(uint64_t guard) {
  const auto row = Guard(guard);
  return row && !row->lock_chain().empty() ? *row->lock_chain().rbegin() : 0;
}

std::optional<record::Session> MetadataRows::HeldLock(uint64_t lock) {
  auto session = Session(lock);
  if (!session || !session->lock() || session->recovering() || session->mode() > proto::EXCLUSIVE) return std::nullopt;
  return session;
}

bool MetadataRows::HoldsVolume(uint64_t attachment, uint64_t guard) {
  const auto row = Row<record::Attachment>(keys::Attachment(attachment));
  return row && row->volume() == guard && row->end_reason().empty();
}

}  // namespace picket::sim
