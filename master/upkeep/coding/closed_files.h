// The files that were closed or renamed lately and are large enough for a code, by the time at which to look at them.
// They come from the event log. They are only hints: what is lost or does not fit is left to the walk over all files.
// Runs on the master's executor.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "common/env/env.h"
#include "master/metadata/store/meta_store.h"

namespace picket {

class ClosedFiles {
 public:
  ClosedFiles(Env& env, MetaStore& store) : env_(env), store_(store) {}

  // Adds the files of the events since the last call of this or Skip. They are due at once.
  Task<Status> ReadEvents();
  void Skip() { revision_ = store_.revision(); }
  // Times are of the wall clock.
  void Add(InodeId file, int64_t due_ns);
  std::optional<InodeId> TakeDue(int64_t now_ns);

  static constexpr size_t kMaxFiles = 100'000;  // beyond, the one that is due last goes
  static constexpr size_t kRowsPerStep = 16;
  static constexpr size_t kBytesPerStep = 256 << 10;  // and one row more

 private:
  void ReadRow(std::string_view row);

  Env& env_;
  MetaStore& store_;
  uint64_t revision_ = 0;  // its events and all earlier ones are read
  std::set<std::pair<int64_t, InodeId>> due_;
};

}  // namespace picket
