#include "master/operations/archive/recent_entries.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "common/base/crc32c.h"
#include "master/metadata/store/keys.h"
#include "master/metadata/store/meta_log.h"

namespace picket {
namespace {

std::unexpected<Error> LogIsGoneAfter(LogPosition position) {
  return Fail(Code::kCompacted, fmt::format("the master no longer has the log after revision {}", position.revision));
}

}  // namespace

RecentEntries::~RecentEntries() { store_.OnDurable({}); }

void RecentEntries::Follow() {
  begin_ = store_.applied();
  store_.OnDurable([this](JournalEntry entry) {
    bytes_ += entry.bytes.size();
    entries_.push_back({std::move(entry), env_.Now()});
    Trim();
    added_.NotifyAll();
  });
}

void RecentEntries::KeepAfter(uint64_t revision) {
  keep_after_ = revision;
  Trim();
}

// In a group an entry is durable before the database has it.
void RecentEntries::Trim() {
  const uint64_t needless = std::min(keep_after_, store_.applied().revision);
  while (!entries_.empty() && (entries_.front().entry.end.revision <= needless || bytes_ > kMaxBytes)) {
    begin_ = entries_.front().entry.end;
    bytes_ -= entries_.front().entry.bytes.size();
    entries_.pop_front();
  }
}

std::deque<RecentEntries::Timed>::const_iterator RecentEntries::FirstAfter(uint64_t revision) const {
  return std::ranges::upper_bound(entries_, revision, {}, [](const Timed& timed) { return timed.entry.end.revision; });
}

std::optional<Mono> RecentEntries::TimeAfter(uint64_t revision) const {
  const auto next = FirstAfter(revision);
  if (revision < begin_.revision || next == entries_.end()) return std::nullopt;
  return next->durable;
}

Result<LogPosition> RecentEntries::Fill(LogPosition from, size_t max_bytes, proto::ArchiveFrame* frame) const {
  if (from.revision < begin_.revision) return FillFromDatabase(from, max_bytes, frame);
  auto next = FirstAfter(from.revision);
  if (from != (next == entries_.begin() ? begin_ : std::prev(next)->entry.end)) return LogIsGoneAfter(from);
  for (size_t bytes = 0; next != entries_.end(); ++next) {
    bytes += next->entry.bytes.size();
    if (bytes > max_bytes && !frame->entries().empty()) break;
    frame->add_entries(next->entry.bytes);
    from = next->entry.end;
  }
  return from;
}

Result<LogPosition> RecentEntries::FillFromDatabase(LogPosition from, size_t max_bytes,
                                                    proto::ArchiveFrame* frame) const {
  constexpr size_t kRowsAtOnce = 16;
  for (size_t bytes = 0; bytes < max_bytes && from.revision < begin_.revision;) {
    PICKET_ASSIGN(rows, store_.Scan(keys::kLog, keys::Log(from.revision), kRowsAtOnce));
    if (rows.empty()) return LogIsGoneAfter(from);
    for (MetaRow& row : rows) {
      if (bytes >= max_bytes || from.revision >= begin_.revision) break;
      record::LogEntry entry;
      if (!entry.ParseFromString(row.value) || !MetaLog::Follows(entry, from)) return LogIsGoneAfter(from);
      from = {entry.revision(), Crc32c(row.value)};
      bytes += row.value.size();
      frame->add_entries(std::move(row.value));
    }
  }
  return from;
}

}  // namespace picket
