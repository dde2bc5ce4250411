// Counts the batches that may have changed a file, a chunk or what is done with them. Walks over all data use it
// instead of the store's revision, which an idle master's housekeeping raises too. Runs on the master's executor.
#pragma once

#include <cstdint>

#include "master/metadata/store/meta_store.h"

namespace picket {

class DataChanges {
 public:
  // It must live as long as the store is used.
  explicit DataChanges(MetaStore& store);
  DataChanges(const DataChanges&) = delete;

  uint64_t count() const { return count_; }

 private:
  uint64_t count_ = 0;
};

}  // namespace picket
