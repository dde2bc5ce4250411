#include "master/metadata/store/meta_log.h"

#include <fmt/format.h>

#include <deque>
#include <limits>
#include <set>
#include <utility>

#include "common/base/crc32c.h"
#include "common/base/mutation.h"
#include "common/rpc/message_bytes.h"
#include "master/metadata/store/keys.h"
#include "proto/records.pb.h"

namespace picket {
namespace {

// The newest revisions, whose rows are compared with the tables.
constexpr uint64_t kRevisionsCompared = 1000;
constexpr int kRowsCompared = 100'000;  // fewer revisions if they are large, as in a purge

// The newest entries tell what the tables must hold: of each key the last row that touched it.
Status CompareRows(const MetaDatabase& database, const std::deque<record::LogEntry>& newest) {
  std::set<std::string, std::less<>> seen;
  for (auto entry = newest.rbegin(); entry != newest.rend(); ++entry) {
    for (auto row = entry->rows().rbegin(); row != entry->rows().rend(); ++row) {
      if (!seen.insert(row->key()).second) continue;
      const auto value = database.Get(row->key());
      if (!value) return Fail(value.error());
      // BeginTimeline raises this one without an entry in the log.
      const bool is_timeline = row->key() == keys::Counter(keys::kRestoredTimeline) && *value && !row->remove();
      if (is_timeline && keys::DecodeU64(**value) > keys::DecodeU64(row->value())) continue;
      if (value->has_value() == row->remove() || (*value && **value != row->value())) {
        return Fail(BrokenLog(entry->revision(), "a row that it wrote is not there"));
      }
    }
  }
  return {};
}

// A record::Row among the entry's, without a copy into such a message.
void AppendRow(std::string_view key, const std::optional<std::string>& value, std::string* entry) {
  static const std::string removed = [] {
    record::Row row;
    row.set_remove(true);
    return row.SerializeAsString();
  }();
  AppendFieldHead(record::LogEntry::kRowsFieldNumber, FieldSize(key) + (value ? FieldSize(*value) : removed.size()), entry);
  AppendField(record::Row::kKeyFieldNumber, key, entry);
  if (value) return AppendField(record::Row::kValueFieldNumber, *value, entry);
  entry->append(removed);
}

}  // namespace

Error BrokenLog(uint64_t revision, std::string_view how) {
  return Error(Code::kCorrupt, fmt::format("the metadata log is broken at revision {}: {}", revision, how))
      .WithNextStep("restore the metadata directory from a backup; do not start an older copy beside this one");
}

Result<MetaLog> MetaLog::Verify(const MetaDatabase& database) {
  MetaDatabase::Cursor it = database.Read(/*once=*/true);
  MetaLog log;
  it.Seek(keys::Log(std::numeric_limits<uint64_t>::max()));
  it.StepBack();
  PICKET_TRY(it.status());
  if (!it.valid() || !it.key().starts_with(keys::kLog)) {
    it.SeekToFirst();
    if (it.valid()) return Fail(BrokenLog(0, "there is metadata, but no log"));
    return log;
  }
  const uint64_t last = keys::LastNumber(it.key());
  const uint64_t first = last > kRevisionsKept ? last - kRevisionsKept + 1 : 1;
  std::deque<record::LogEntry> newest;
  int newest_rows = 0;
  uint64_t expected = first;
  for (it.Seek(keys::Log(first)); it.valid() && it.key().starts_with(keys::kLog); it.Next()) {
    record::LogEntry entry;
    const bool parsed = entry.ParseFromArray(it.value().data(), static_cast<int>(it.value().size()));
    if (!parsed || entry.revision() != keys::LastNumber(it.key()) || entry.earlier_batches() >= entry.revision()) {
      return Fail(BrokenLog(keys::LastNumber(it.key()), "the entry does not parse"));
    }
    const uint64_t begin = entry.revision() - entry.earlier_batches();
    if (begin > expected) return Fail(BrokenLog(expected, "the entry is missing"));
    const bool follows_pruned = log.entries_.empty() && begin > 1;
    if (!follows_pruned && entry.previous_crc() != log.crc_ && !PICKET_MUTANT(meta_log_chain)) {
      return Fail(BrokenLog(expected, "it does not follow the entry before it"));
    }
    log.entries_.push_back(entry.revision());
    log.crc_ = Crc32c(it.value());
    expected = entry.revision() + 1;
    if (last - entry.revision() >= kRevisionsCompared) continue;
    newest_rows += entry.rows_size();
    newest.push_back(std::move(entry));
    for (; newest_rows - newest.front().rows_size() >= kRowsCompared; newest.pop_front()) {
      newest_rows -= newest.front().rows_size();
    }
  }
  PICKET_TRY(it.status());
  if (log.revision() != last) return Fail(BrokenLog(expected, "the entry is missing"));
  PICKET_TRY(CompareRows(database, newest));
  return log;
}

JournalEntry MetaLog::Encode(const CommitGroup& group, uint32_t epoch, LogPosition after) {
  PICKET_CHECK(group.first_revision == after.revision + 1);
  record::LogEntry head;
  head.set_revision(group.last_revision);
  head.set_earlier_batches(group.last_revision - group.first_revision);
  head.set_previous_crc(after.crc);
  head.set_epoch(epoch);
  std::string entry = head.SerializeAsString();
  entry.reserve(entry.size() + group.bytes + group.rows.size() * 2 * kFieldHeadRoom);
  for (const auto& [key, value] : group.rows) AppendRow(key, value, &entry);
  const LogPosition end{group.last_revision, Crc32c(entry)};
  return {std::move(entry), end};
}

void MetaLog::Keep(std::string_view entry, LogPosition end, MetaDatabase::Write* write) {
  write->Put(keys::Log(end.revision), entry);
  crc_ = end.crc;
  entries_.push_back(end.revision);
  for (; revision() - entries_.front() >= kRevisionsKept; entries_.pop_front()) {
    write->Remove(keys::Log(entries_.front()));
    // A scan of the preceding table ends at this row. Without it, it would read all removed entries, which are large.
    if (!std::exchange(has_first_row_, true)) write->Put(keys::Log(0), "");
  }
}

void MetaLog::Record(const CommitGroup& group, std::span<const JournalEntry> entries, MetaDatabase::Write* write) {
  for (const auto& [key, value] : group.rows) value ? write->Put(key, *value) : write->Remove(key);
  for (const JournalEntry& entry : entries) Keep(entry.bytes, entry.end, write);
}

JournalEntry MetaLog::Append(const CommitGroup& group, uint32_t epoch, MetaDatabase::Write* write) {
  JournalEntry entry = Encode(group, epoch, position());
  Record(group, {&entry, 1}, write);
  return entry;
}

Status MetaLog::Follow(std::span<const std::string> entries, MetaDatabase::Write* write) {
  std::vector<LogPosition> ends;
  LogPosition at = position();
  record::LogEntry entry;
  for (const std::string& bytes : entries) {
    const bool follows = entry.ParseFromString(bytes) && Follows(entry, at);
    if (!follows && !PICKET_MUTANT(follow_chain)) {
      return Fail(Code::kHistoryLost,
                  fmt::format("the journal's entry after revision {} continues another history than this master's", at.revision));
    }
    for (const record::Row& row : entry.rows()) row.remove() ? write->Remove(row.key()) : write->Put(row.key(), row.value());
    at = {entry.revision(), Crc32c(bytes)};
    ends.push_back(at);
  }
  for (size_t i = 0; i < ends.size(); ++i) Keep(entries[i], ends[i], write);
  return {};
}

}  // namespace picket
