#include "client/gateway/hadoop/snapshot_listing.h"

#include <utility>

namespace picket::gateway {

Task<Result<SnapshotDiffListing>> ListSnapshotDiff(Actor& actor, std::string from, std::string to, std::string cursor) {
  using proto::SnapshotChange;
  PICKET_CO_ASSIGN(page, co_await DiffPage(actor, from, to, std::move(cursor)));
  SnapshotDiffListing listing;
  listing.set_from_is_earlier(!page.reversed());
  listing.mutable_cursor()->set_path(page.cursor());
  listing.mutable_cursor()->set_index(-1);
  for (const SnapshotChange& change : page.changes()) {
    const bool modified = change.kind() == SnapshotChange::MODIFIED;
    const bool renamed = change.kind() == SnapshotChange::RENAMED;
    const bool created = change.kind() == (page.reversed() ? SnapshotChange::DELETED : SnapshotChange::CREATED);
    auto* entry = modified ? listing.add_modified() : created ? listing.add_created() : listing.add_deleted();
    const bool swapped = renamed && page.reversed();
    entry->set_path(swapped ? change.target() : change.path());
    if (const std::string& target = swapped ? change.path() : change.target(); !target.empty())
      entry->set_target(target);
    entry->set_directory_id(GroupOf(change));
    entry->set_file_id(change.inode());
    entry->set_reference(modified ? change.directory() : renamed);
  }
  co_return listing;
}

}  // namespace picket::gateway
