// Which promises an answer gives. They need the right to search the directory, and are given neither in a snapshot nor,
// to the mount of a volume, outside it (I1029). Runs on the master's executor.
#pragma once

#include "master/operations/watch/name_leases.h"
#include "master/operations/watch/name_observer.h"
#include "master/writing/files/name_grantor.h"
#include "master/writing/files/open_files.h"

namespace picket {

class NameGrants final : public NameGrantor {
 public:
  NameGrants(const Namespace& names, const OpenFiles& files, NameLeases& leases, NameObserver& observer)
      : names_(names), files_(files), leases_(leases), observer_(observer) {}

  proto::Promises ForLookup(const proto::Caller& caller, const Resolved& at) override;
  proto::Promises ForListing(const proto::Caller& caller, const Entry& directory, std::string_view page) override;
  proto::Promises ForChange(const proto::Caller& caller, const Batch& batch, const Name& name,
                            const std::optional<Name>& from) override;

 private:
  bool MayHavePromisesIn(const proto::Caller& caller, const Entry& directory) const;
  // On the entries of its directory, and on the name itself if it is a directory's or they are not promised.
  proto::Promises ForName(NameLeases::Holder& holder, const proto::Caller& caller, const Name& name, bool is_directory,
                          bool needed);
  // As the batch leaves it.
  std::optional<Entry> EntryAfter(const Batch& batch, InodeId id) const;

  const Namespace& names_;
  const OpenFiles& files_;
  NameLeases& leases_;
  NameObserver& observer_;
};

}  // namespace picket
