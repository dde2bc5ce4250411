// Turns a directory of a mirror's copy into a volume, and back (docs/protocol/volumes.md, "Mirrors"). The copy is a
// plain tree, which the mirror's guard covers throughout. So no request meets a volume that only some of its files are
// in. Runs on the master's executor.
#pragma once

#include "master/metadata/namespace/namespace.h"
#include "master/writing/volumes/volume_holders.h"
#include "proto/mirrors.pb.h"

namespace picket {

// All of it is for superusers: a volume's holder chooses owners freely, and its readers pass every mode.
// REQUIRES: the paths are in a copy that changes its role under the caller's lock.
class CopiedVolumes {
 public:
  static constexpr size_t kEntriesPerPage = 256;

  CopiedVolumes(Env& env, Namespace& names, const VolumeHolders& holders)
      : env_(env), names_(names), holders_(holders) {}

  Result<proto::MirrorResponse> MoveEntries(const proto::MirrorRequest& request, const Resolved& at,
                                            Batch* batch) const;
  // The volume's guard replaces one that the directory has.
  Status Add(const proto::MirrorRequest& request, const Resolved& at, Batch* batch) const;
  // On the top of the copy, the mirror's guard takes its place. kVolumeHeld while it is held or granted.
  Status Remove(const proto::Caller& caller, const Entry& copy, const Resolved& at, Batch* batch) const;

 private:
  Status CheckCaller(const proto::Caller& caller) const;
  Status CheckOtherNames(const Entry& file, const Path& volume) const;

  Env& env_;
  Namespace& names_;
  const VolumeHolders& holders_;
};

}  // namespace picket
