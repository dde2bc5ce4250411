#include "master/metadata/store/numbered_rows.h"

#include <algorithm>
#include <vector>

#include "common/env/cache_misses.h"

namespace picket {
namespace {

constexpr uint64_t kStepsInLookUp = 8;  // so many cost as much
constexpr size_t kShortestRun = 6;      // that is worth a seek

// Takes those from the front of which each is near the one before.
std::span<WantedRow> TakeRun(std::span<WantedRow>* wanted) {
  size_t size = 1;
  while (size < wanted->size() && (*wanted)[size].number - (*wanted)[size - 1].number <= kStepsInLookUp) ++size;
  return std::exchange(*wanted, wanted->subspan(size)).first(size);
}

class Reader {
 public:
  Reader(const MetaDatabase& database, std::string_view table, std::string* memory, bool stop_at_miss)
      : database_(database), key_(table), memory_(*memory), max_misses_(stop_at_miss ? cache_misses.count : UINT64_MAX) {
    memory_.clear();
  }

  Status LookUp(std::span<WantedRow> run) {
    for (const WantedRow& row : run) {
      if (cache_misses.count > max_misses_) return Fail(Code::kUnavailable, "further rows may need the disk");
      const auto value = database_.Get(key_.Of(row.number));
      if (!value) return Fail(value.error());
      if (*value) Found(row, **value);
    }
    return {};
  }

  Status Walk(std::span<WantedRow> run) {
    if (!cursor_) cursor_.emplace(database_.Read());
    cursor_->Seek(key_.Of(run.front().number));
    for (const WantedRow& row : run) {
      if (cache_misses.count > max_misses_) return Fail(Code::kUnavailable, "further rows may need the disk");
      const std::string_view key = key_.Of(row.number);
      std::strong_ordering order = std::strong_ordering::less;
      while (cursor_->valid() && (order = cursor_->key() <=> key) < 0) cursor_->Next();
      if (order == 0) Found(row, cursor_->value());
    }
    return cursor_->status();  // also when all are there: past a block that can't be read it may have found older ones
  }

  // When the memory moves no more.
  void SetValues() const {
    for (const char* at = memory_.data(); const auto& [row, size] : found_) {
      row->value->emplace(std::exchange(at, at + size), size);
    }
  }

 private:
  void Found(const WantedRow& row, std::string_view value) {
    memory_.append(value);
    found_.emplace_back(&row, value.size());
  }

  const MetaDatabase& database_;
  NumberedKey key_;
  std::optional<MetaDatabase::Cursor> cursor_;
  std::string& memory_;
  const uint64_t max_misses_;
  std::vector<std::pair<const WantedRow*, size_t>> found_;  // with the size of its value
};

}  // namespace

Status ReadNumberedRows(const MetaDatabase& database, std::string_view table, std::span<WantedRow> wanted,
                        std::string* memory, bool stop_at_miss) {
  std::ranges::sort(wanted, {}, &WantedRow::number);
  Reader reader(database, table, memory, stop_at_miss);
  while (!wanted.empty()) {
    const std::span<WantedRow> run = TakeRun(&wanted);
    PICKET_TRY(run.size() < kShortestRun ? reader.LookUp(run) : reader.Walk(run));
  }
  reader.SetValues();
  return {};
}

}  // namespace picket
