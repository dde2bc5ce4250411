// Finds out, in bounded steps, whether a file's bytes were written between two states. A chunk leaves an image before
// it is written in place or replaced, so the search reads the images of the file's chunk list.
// Runs on the master's executor.
#pragma once

#include <cstdint>
#include <string>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "master/metadata/store/meta_store.h"

namespace picket {

class WriteSearch {
 public:
  enum class Finding { kWritten, kNotWritten, kUndecided };

  // The states are revisions of snapshots; `later` may be kNow.
  WriteSearch(InodeId file, uint64_t earlier, uint64_t later) : file_(file), earlier_(earlier), later_(later) {}

  // Adds the rows that it has read to `reads`. After kUndecided, the next call continues the search.
  Result<Finding> Step(MetaStore& store, size_t* reads);

  static constexpr size_t kImagesPerStep = 32;

 private:
  Result<bool> IsOnlyConverted(MetaStore& store, std::string_view place) const;

  InodeId file_;
  uint64_t earlier_;
  uint64_t later_;
  std::string after_;
};

}  // namespace picket
