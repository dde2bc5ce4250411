// Which mounts have recently given up an exclusive lock of a file. The next holder is told, because its caches may
// hide what was changed under that lock (I357). In memory only. Runs on the master's executor.
#pragma once

#include <deque>
#include <map>
#include <optional>

#include "common/base/ids.h"
#include "common/env/env.h"

namespace picket {

class ReleasedLocks {
 public:
  static constexpr Nanos kRememberedFor = 10s;  // every mount renews its caches within this time
  static constexpr size_t kMaxFiles = 65536;

  explicit ReleasedLocks(Env& env) : env_(env) {}

  void Note(InodeId file, uint64_t attachment);
  // Any lock may have been released just now, as when a master begins to serve.
  void NoteUnknown() { unknown_ = env_.Now(); }
  // The time since another attachment's latest release, or less. Nothing if there was no recent one.
  std::optional<Nanos> SinceOthers(InodeId file, uint64_t attachment) const;

 private:
  struct Releases {
    uint64_t attachment = 0;  // of the latest
    Mono latest;
    std::optional<Mono> by_another;
  };

  Env& env_;
  std::map<InodeId, Releases> files_;
  std::deque<InodeId> order_;  // of their first releases
  std::optional<Mono> unknown_;
};

}  // namespace picket
