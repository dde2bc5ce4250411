// Remembers which directories change so often that mounts should not cache their whole listing (I1024). Pure.
//
// A change of a directory waits until every mount that caches its listing has dropped that. After one such wait the
// directory is busy, and mounts get only short promises on single names in it, until it has not changed for kQuiet.
// A mount's own changes do not make the directory busy for that mount.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "common/base/ids.h"
#include "common/env/env.h"

namespace picket {

class BusyDirectories {
 public:
  static constexpr Nanos kQuiet = 10s;

  // `author`: the mount that makes the change, or 0. `recalled`: another mount had cached the listing. Only such a
  // change makes a quiet directory busy, but any change keeps it so.
  void NoteChange(InodeId directory, uint64_t author, bool recalled, Mono now) {
    if (const auto known = changes_.find(directory); known != changes_.end()) {
      Last& last = known->second;
      if (last.author != author) last.by_another = last.at;
      last.author = author;
      last.at = now;
    } else if (recalled) {
      changes_.emplace(directory, Last{.author = author, .at = now, .by_another = std::nullopt});
    }
  }
  // Whether anybody but that holder has changed it lately.
  bool IsBusy(InodeId directory, uint64_t holder, Mono now) const {
    const auto known = changes_.find(directory);
    if (known == changes_.end()) return false;
    const std::optional<Mono> at = known->second.author != holder ? known->second.at : known->second.by_another;
    return at && now - *at < kQuiet;
  }
  void ForgetQuiet(Mono now) {
    std::erase_if(changes_, [now](const auto& one) { return now - one.second.at >= kQuiet; });
  }

 private:
  struct Last {
    uint64_t author = 0;
    Mono at;
    std::optional<Mono> by_another;
  };
  std::map<InodeId, Last> changes_;
};

}  // namespace picket
