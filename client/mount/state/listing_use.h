// Whether programs use the files that they list, as ls -l does, or only their names. Pure.
//
// Other clients must wait until the kernel has dropped a file's name, and each brief promise may cost them a recall. So
// a listing brings neither until a program has looked up a file of the directory that was just listed.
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
