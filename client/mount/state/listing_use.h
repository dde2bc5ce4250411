// Whether programs use the files that they list, as ls -l does, or only their names. Pure.
//
// Caching the names of listed files has a cost for other clients: their changes must wait until this mount has given
// those names up. So a listing caches them only after a program has looked up a file that was just listed.
#pragma once

#include "client/mount/types.h"
#include "common/env/env.h"

namespace picket::mount {

class ListingUse {
 public:
  static constexpr Nanos kJustListed = 1s;
  static constexpr Nanos kUsedFor = 10s;

  void Listed(NodeId directory, Mono now) {
    directory_ = directory;
    listed_ = now;
  }
  void LookedUpFile(NodeId directory, Mono now) {
    if (directory == directory_ && now < listed_ + kJustListed) used_until_ = now + kUsedFor;
  }
  bool UsesFiles(Mono now) const { return now < used_until_; }

 private:
  NodeId directory_ = 0;
  Mono listed_;
  Mono used_until_;
};

}  // namespace picket::mount
