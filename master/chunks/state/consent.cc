#include "master/chunks/state/consent.h"

#include "common/base/mutation.h"
#include "master/chunks/state/coded_chunk.h"

namespace picket {

bool MayForgetTombstone(const record::Chunk* record, bool being_made) {
  if (record != nullptr && record->has_coding()) return true;
  return (record == nullptr && !being_made) || PICKET_MUTANT(tombstone_confirmed);
}

bool MayLeaveQuarantine(const record::Chunk* record, size_t good_replicas) {
  if (record == nullptr || record->inode() == 0) return true;
  if (record->has_coding()) return good_replicas >= CodeOf(*record).fragments() || PICKET_MUTANT(quarantine_coded);
  return good_replicas >= record->replication() || PICKET_MUTANT(quarantine_last_hope);
}

}  // namespace picket
