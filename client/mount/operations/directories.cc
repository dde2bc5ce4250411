#include "client/mount/operations/directories.h"

#include <algorithm>
#include <set>

#include "client/mount/state/fence.h"
#include "client/mount/state/interruptible.h"

namespace picket::mount {

Task<Result<HandleId>> Directories::Open(Caller caller, NodeId id) {
  PICKET_CO_ASSIGN(node, nodes_.Get(id));
  const auto listing = std::make_shared<Listing>(node, Caller{.user = caller.user, .pid = caller.pid});
  const Status loaded = co_await Load(listing, "", kFirstPageEntries, caller.by_path);
  if (!loaded) co_return FailOfNode(loaded.error());
  const HandleId handle = handles_.NewId();
  open_[handle] = listing;
  cache_.listing_use().Listed(id, env_.Now());
  if (cached_entries_ > options_.max_listed_entries) DropPage(*listing);
  co_return handle;
}

int Directories::Listing::IndexAfter(const std::string& name) const {
  const auto next = std::partition_point(entries.begin(), entries.end(),
                                         [&name](const proto::FileStatus& entry) { return entry.name() <= name; });
  return static_cast<int>(next - entries.begin());
}

Task<Status> Directories::Load(ListingRef listing, std::string after, uint32_t limit, std::optional<Mono> by_path) {
  const uint64_t entry_changes = listing->node->entry_changes;
  Answer<proto::ListResponse> answer{{}, env_.Now()};
  if (!listing->node->removed) {
    answer = co_await cache_.List({.user = listing->opener.user, .by_path = by_path}, listing->node, after, limit);
  }
  Result<proto::ListResponse>& page = answer.value;
  if (!page) co_return Fail(std::move(page).error());
  if (page->is_file()) co_return Refuse(std::errc::not_a_directory, "it is a file");
  DropPage(*listing);
  listing->entries.Swap(page->mutable_entries());
  cached_entries_ += static_cast<size_t>(listing->entries.size());
  listing->after = std::move(after);
  listing->more = page->more() && !listing->entries.empty();
  listing->as_of = answer.as_of;
  listing->entry_changes = entry_changes;
  co_return Status();
}

Task<Status> Directories::Reach(Caller caller, ListingRef listing, std::string name) {
  if (listing->Follows(name)) co_return Status();
  const Status loaded = co_await Load(std::move(listing), std::move(name), 0);
  PICKET_CO_TRY(CheckWanted(caller));
  co_return loaded;
}

Task<Result<std::optional<std::string>>> Directories::PlaceOf(Caller caller, ListingRef listing, uint64_t offset) {
  const std::shared_ptr<ListingOffsets> table = listing->offsets;
  ListingOffsets& offsets = *table;
  const ListingOffsets::Place place = offsets.Find(std::min(offset, offsets.newest()));
  std::string name = place.after;
  // The offset is unknown, because it is from before a rewind or from another handle. Take it as a number of entries.
  while (offsets.newest() < offset) {
    PICKET_CO_TRY(co_await Reach(caller, listing, name));
    int index = listing->IndexAfter(name);
    if (index == listing->entries.size()) co_return std::nullopt;
    for (; index < listing->entries.size() && offsets.newest() < offset; ++index) {
      offsets.Add(offsets.newest(), name, listing->entries[index].name());
      name = listing->entries[index].name();
    }
  }
  if (place.passed.empty()) co_return name;
  // The kernel usually comes back to one of the entries that it has just been given.
  for (const proto::FileStatus& entry : listing->entries) {
    if (ListingOffsets::Hash(entry.name()) == place.passed.back()) co_return entry.name();
  }
  const std::set<uint64_t> passed(place.passed.begin(), place.passed.end());
  for (std::string seen = place.after; seen < place.last;) {
    PICKET_CO_TRY(co_await Reach(caller, listing, seen));
    for (int index = listing->IndexAfter(seen); index < listing->entries.size() && seen < place.last; ++index) {
      seen = listing->entries[index].name();
      if (passed.contains(ListingOffsets::Hash(seen))) name = seen;
    }
    if (!listing->more) break;
  }
  co_return name;
}

void Directories::DropPage(Listing& listing) {
  cached_entries_ -= static_cast<size_t>(listing.entries.size());
  google::protobuf::RepeatedPtrField<proto::FileStatus>().Swap(&listing.entries);
  listing.after.reset();
}

bool Directories::IsFresh(const Listing& listing) const {
  return listing.entry_changes == listing.node->entry_changes && env_.Now() - listing.as_of < options_.cache_timeout;
}

DirectoryEntry Directories::Dots(const Listing& listing, uint64_t offset) const {
  NodeRef node = listing.node;
  if (offset == 1 && !node->names.empty()) node = nodes_.Get(node->names.back().parent).value_or(node);
  return {offset == 0 ? "." : "..", offset + 1, {.attributes = AttributesOf(node->status, node->key)}};
}

Task<Result<std::vector<DirectoryEntry>>> Directories::Read(Caller caller, HandleId id, uint64_t offset, bool plus,
                                                            Fits fits) {
  const auto open = open_.find(id);
  if (open == open_.end()) co_return Refuse(std::errc::bad_file_descriptor, "no directory is open under this handle");
  const ListingRef listing = open->second;
  if (offset == 0 && (std::exchange(listing->begun, true) || !IsFresh(*listing))) {
    DropPage(*listing);
    listing->offsets = std::make_shared<ListingOffsets>();
  }
  auto entries = co_await ReadFrom(std::move(caller), listing, offset, plus, std::move(fits));
  const bool ended = entries && entries->empty();
  if (ended || !open_.contains(id) || cached_entries_ > options_.max_listed_entries) DropPage(*listing);
  co_return entries;
}

Task<Result<std::vector<DirectoryEntry>>> Directories::ReadShared(Caller caller, NodeId id, uint64_t offset, bool plus,
                                                                  Fits fits) {
  PICKET_CO_ASSIGN(node, nodes_.Get(id));
  if (!node->offsets) node->offsets = std::make_unique<SharedOffsets>();
  const uint64_t table = offset == 0 ? node->offsets->Begin(env_.Now()) : offset >> SharedOffsets::kTableShift;
  const uint64_t first = table << SharedOffsets::kTableShift;
  auto listing = std::make_shared<Listing>(node, Caller{.user = caller.user, .pid = caller.pid});
  if (const auto known = std::ranges::find(shared_, node, &Listing::node); known != shared_.end()) {
    listing = *known;
    shared_.erase(known);
  }
  // The page may be that of a reader who began before a change.
  if (listing->entry_changes != node->entry_changes || (offset == 0 && !node->owned)) DropPage(*listing);
  listing->offsets = node->offsets->Table(table);
  Result<std::vector<DirectoryEntry>> entries = Stale("the listing has been paused for too long");
  if (listing->offsets) {
    entries = co_await ReadFrom(std::move(caller), listing, offset - (offset == 0 ? 0 : first), plus, std::move(fits));
  }
  if (entries && !entries->empty()) {
    for (DirectoryEntry& entry : *entries) entry.next_offset += first;
    shared_.push_back(listing);
    if (shared_.size() <= kMaxSharedListings) co_return entries;
    listing = shared_.front();
    shared_.pop_front();
  }
  DropPage(*listing);
  co_return entries;
}

Task<Result<std::vector<DirectoryEntry>>> Directories::ReadFrom(Caller caller, ListingRef listing, uint64_t offset,
                                                                bool plus, Fits fits) {
  std::vector<DirectoryEntry> entries;
  PICKET_CO_ASSIGN(place, co_await PlaceOf(caller, listing, std::max(offset, ListingOffsets::kStart)));
  if (!place) co_return entries;
  PICKET_CO_TRY(co_await Reach(caller, listing, *place));

  for (; offset < ListingOffsets::kStart; ++offset) {
    DirectoryEntry dots = Dots(*listing, offset);
    if (!fits(dots.name)) co_return entries;
    entries.push_back(std::move(dots));
  }
  const NodeRef& parent = listing->node;
  const bool enters = plus && IsFresh(*listing);
  cache_.listing_use().Listed(parent->id, env_.Now());
  const bool enters_files =
      parent->owned || parent->in_snapshot() || options_.cache_names || cache_.listing_use().UsesFiles(env_.Now());
  const std::string* previous = &*place;
  const bool continues = parent->owned && enters && *previous <= parent->known_to;
  int index = listing->IndexAfter(*previous);
  for (; index < listing->entries.size(); ++index) {
    const proto::FileStatus& status = listing->entries[index];
    const std::string& name = status.name();
    if (!fits(name)) break;
    // A renamed directory is listed without its node. The kernel may fail to move it to the new name, and repeats that
    // attempt only for a lookup, not for a listing.
    const NodeRef known = status.type() == proto::DIRECTORY ? nodes_.OfInode(status.inode()) : nullptr;
    const bool moved = known && !known->owned && !parent->in_snapshot() && known != nodes_.Child(*parent, name);
    const bool is_entered = enters && !moved && (enters_files || status.type() == proto::DIRECTORY);
    Entry entry = is_entered ? cache_.EntryOf(listing->opener.user, *parent, name,
                                              *nodes_.Enter(parent, name, status, listing->as_of))
                             : Entry{.attributes = AttributesOf(status, NodeTable::KeyOf(*parent, name, status))};
    offset = listing->offsets->Add(offset, *std::exchange(previous, &name), name);
    entries.push_back({name, offset, std::move(entry)});
  }
  if (continues) parent->known_to = std::max(parent->known_to, *previous);
  if (continues && index == listing->entries.size() && !listing->more) parent->complete = true;
  co_return entries;
}

void Directories::Release(HandleId id) {
  if (const auto listing = open_.extract(id)) DropPage(*listing.mapped());
}

}  // namespace picket::mount
