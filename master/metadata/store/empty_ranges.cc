#include "master/metadata/store/empty_ranges.h"

#include <utility>

namespace picket {
namespace {

constexpr uint64_t kSlowSeekComparisons = 500;
constexpr size_t kMaxEmptyRanges = 256;
constexpr int kPassesBeforeLookingBack = 4;  // a step back may pass many more removed rows

}  // namespace

MetaDatabase::Cursor EmptyRanges::Seek(const MetaDatabase& database, const std::string& from) {
  const uint64_t writes = database.writes();
  if (std::exchange(writes_, writes) != writes || ranges_.size() >= kMaxEmptyRanges) ranges_.clear();
  const uint64_t compared = MetaDatabase::Comparisons();
  MetaDatabase::Cursor cursor = database.Read();
  const auto known = ranges_.upper_bound(from);
  const bool skips = known != ranges_.end() && known->second.begin <= from;
  cursor.Seek(skips ? known->first : from);
  if (skips || MetaDatabase::Comparisons() - compared <= kSlowSeekComparisons || !cursor.status()) return cursor;

  auto& [end, range] = *ranges_.try_emplace(std::string(PositionOf(cursor))).first;
  range.begin = from;
  if (++range.passes < kPassesBeforeLookingBack) return cursor;
  // The keys descend, as on a walk to the root, so find where the range begins.
  cursor.StepBack();
  if (cursor.status()) range.begin = cursor.valid() ? std::string(cursor.key()) + '\0' : std::string();
  cursor.Seek(end);
  return cursor;
}

}  // namespace picket
