// Decides which names a mount may cache from a response, and records those promises (name_leases.h). The caller needs
// the right to search the directory. Nothing is promised in a snapshot, and the mount of a volume gets no promise
// outside that volume (I1029). Runs on the master's executor.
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
  // Tries to promise the whole directory. The name gets a promise of its own if that fails, if it names a
  // subdirectory, or if it is `needed` (see NameLeases::PromiseName).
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
