#include "master/metadata/store/timeline.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "master/metadata/database/meta_database.h"
#include "master/metadata/store/keys.h"

namespace picket {

uint64_t TimelineAbove(uint64_t timeline, int64_t wall_ns) {
  return std::max(timeline + 1, static_cast<uint64_t>(std::max<int64_t>(wall_ns, 0)));
}

Result<uint64_t> ReadTimeline(const MetaDatabase& database) {
  uint64_t timeline = 0;
  for (const std::string_view name : {keys::kRestoredTimeline, keys::kAdoptedTimeline}) {
    PICKET_ASSIGN(row, database.Get(keys::Counter(name)));
    if (row) timeline = std::max(timeline, keys::DecodeU64(*row));
  }
  return timeline;
}

Result<uint64_t> BeginTimeline(MetaDatabase* database, int64_t wall_ns) {
  auto previous = ReadTimeline(*database);
  if (!previous || PICKET_MUTANT(restore_timeline)) return previous;
  const uint64_t timeline = TimelineAbove(*previous, wall_ns);
  MetaDatabase::Write write;
  write.Put(keys::Counter(keys::kRestoredTimeline), keys::EncodeU64(timeline));
  PICKET_TRY(database->Commit(write, /*sync=*/true));
  return timeline;
}

}  // namespace picket
