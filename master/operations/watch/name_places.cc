#include "master/operations/watch/name_places.h"

#include <algorithm>
#include <ranges>
#include <vector>

#include "common/base/mutation.h"
#include "master/metadata/namespace/access/access.h"

namespace picket {
namespace {

// The directory and those above it, as far as the caller's volume goes. None if it is not there.
Result<std::vector<Entry>> DirectoryAndAbove(const Namespace& names, const proto::Caller& caller, InodeId id) {
  const InodeId top =
      caller.volume() != 0 && !PICKET_MUTANT(name_place_in_volume) ? InodeId(caller.volume()) : kRootInode;
  std::vector<Entry> chain;
  while (id) {
    PICKET_ASSIGN(entry, names.Find(id));
    if (!entry || !entry->is_directory()) break;
    chain.push_back(std::move(*entry));
    if (id == top) return chain;
    id = Namespace::ParentId(chain.back().inode);
  }
  return std::vector<Entry>();
}

}  // namespace

Result<proto::NameLeaseResponse> LocateDirectory(const Namespace& names, const proto::NameLeaseRequest& request,
                                                 NameLeases* leases, NameLeases::Holder* holder) {
  const proto::Caller& caller = request.caller();
  PICKET_ASSIGN(chain, DirectoryAndAbove(names, caller, InodeId(request.directory())));
  proto::NameLeaseResponse response;
  response.set_gone(chain.empty());
  const auto may = [&](const Entry& directory, Right right) {
    return IsSuperuser(names.superusers(), caller) || Allows(directory.inode, caller, right) ||
           PICKET_MUTANT(name_place_needs_rights);
  };
  const auto root = std::ranges::find(chain, InodeId(request.root()), &Entry::id);
  const auto may_enter = [&](const Entry& directory) { return may(directory, kMayEnter); };
  if (root == chain.end() || !std::ranges::all_of(chain | std::views::drop(1), may_enter)) return response;
  auto above = chain.begin();
  while (above != root && may(*std::next(above), kMayRead)) ++above;
  for (; above != chain.begin(); --above) {
    const Entry& entry = *std::prev(above);
    if (!PICKET_MUTANT(name_place_promised)) {
      leases->PromiseName(*holder, above->id, entry.inode.name(), /*is_directory=*/true, /*period=*/0);
    }
    proto::NameLeaseResponse::Step* const step = response.add_place();
    step->set_directory(above->id.value);
    *step->mutable_entry() = ToFileStatus(entry, /*open=*/false);
  }
  return response;
}

}  // namespace picket
