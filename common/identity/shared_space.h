// Adds up the space of data directories, so that a file system that several of them share counts once (I1063). Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>

#include "common/base/mutation.h"
#include "proto/chunkserver_master.pb.h"

namespace picket {

class SharedSpace {
 public:
  using Directories = google::protobuf::RepeatedPtrField<proto::Space::Directory>;

  // Those of one server, which offers no more than these limits in all.
  void Add(const Directories& directories, uint64_t max_total = UINT64_MAX, uint64_t max_free = UINT64_MAX) {
    for (const proto::Space::Directory& directory : directories) {
      Counted alone;
      const bool known = directory.file_system() != 0 && !PICKET_MUTANT(space_counts_disks_once);
      Counted& counted = known ? counted_[directory.file_system()] : alone;
      sum_.total += Take(directory.total_bytes(), &counted.total, &max_total);
      sum_.free += Take(directory.free_bytes(), &counted.free, &max_free);
    }
  }
  // Space of which it is not known where it is.
  void Add(uint64_t total, uint64_t free) {
    sum_.total += total;
    sum_.free += free;
  }
  uint64_t total_bytes() const { return sum_.total; }
  uint64_t free_bytes() const { return sum_.free; }

 private:
  struct Counted {
    uint64_t total = 0;
    uint64_t free = 0;
  };

  // The part of `bytes` that has not been counted for the file system yet, and that the server's limit allows.
  static uint64_t Take(uint64_t bytes, uint64_t* counted, uint64_t* limit) {
    const uint64_t taken = std::min(bytes - std::min(bytes, *counted), *limit);
    *counted += taken;
    *limit -= taken;
    return taken;
  }

  std::map<uint64_t, Counted> counted_;  // by file system
  Counted sum_;
};

}  // namespace picket
