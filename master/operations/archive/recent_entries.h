// The committed entries of the metadata log that are still to be archived. The newest are in memory, and older ones
// are read from the log in the database for as long as it has them. Runs on the master's executor.
#pragma once

#include <deque>
#include <optional>

#include "common/env/sync.h"
#include "master/metadata/store/meta_store.h"
#include "proto/archive.pb.h"

namespace picket {

class RecentEntries {
 public:
  static constexpr uint64_t kMaxBytes = uint64_t{64} << 20;

  RecentEntries(Env& env, MetaStore& store) : env_(env), store_(store), added_(env) {}
  ~RecentEntries();
  RecentEntries(const RecentEntries&) = delete;
  RecentEntries& operator=(const RecentEntries&) = delete;

  // Begins to follow the store. REQUIRES: nothing is being committed.
  void Follow();
  // Of the newest durable entry.
  LogPosition end() const { return entries_.empty() ? begin_ : entries_.back().entry.end; }
  // Adds entries after `from` to the frame, until it has about `max_bytes`, and returns where they end. kCompacted:
  // they are gone, or `from` is of another history.
  Result<LogPosition> Fill(LogPosition from, size_t max_bytes, proto::ArchiveFrame* frame) const;
  // When the entry after that revision became durable; nothing if it is not in memory.
  std::optional<Mono> TimeAfter(uint64_t revision) const;
  // Keeps in memory what follows that revision, up to kMaxBytes.
  void KeepAfter(uint64_t revision);
  Signal& added() { return added_; }

 private:
  struct Timed {
    JournalEntry entry;
    Mono durable;
  };
  std::deque<Timed>::const_iterator FirstAfter(uint64_t revision) const;
  Result<LogPosition> FillFromDatabase(LogPosition from, size_t max_bytes, proto::ArchiveFrame* frame) const;
  void Trim();

  Env& env_;
  MetaStore& store_;
  std::deque<Timed> entries_;
  LogPosition begin_;  // before the first of them
  uint64_t bytes_ = 0;
  uint64_t keep_after_ = UINT64_MAX;
  Signal added_;
};

}  // namespace picket
