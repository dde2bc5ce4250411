// The state of a MetaStore, shared by meta_store.cc and meta_store_journal.cc.
#pragma once

#include <deque>
#include <map>
#include <set>

#include "common/env/one_shot.h"
#include "common/env/sync.h"
#include "common/obs/slow_disk.h"
#include "master/metadata/store/age_clock.h"
#include "master/metadata/store/empty_ranges.h"
#include "master/metadata/store/meta_log.h"
#include "master/metadata/store/meta_store.h"
#include "master/metadata/store/numbered_rows.h"
#include "master/metadata/store/row_cache.h"
#include "master/metadata/store/young_keys.h"

namespace picket {

inline constexpr size_t kRowsShare = 2;  // one part of the cache is for rows, the other for LevelDB's blocks
inline constexpr size_t kYoungKeysShare = 128;
inline constexpr size_t kPassingShare = 256;

struct MetaStore::Impl {
  // What the executor shares with the thread that writes a group.
  struct Writing {
    std::shared_ptr<MetaDatabase> database;
    MetaDatabase::Write write;
    Status status;
    Status recorded;  // in the file of acknowledged revisions
  };

  // Of a durable group that waits to be applied.
  struct Unapplied {
    std::vector<JournalEntry> entries;
    uint64_t bytes = 0;
  };

  // A row, or with a `limit` a scan from `key` on.
  struct Lookup {
    std::string key;
    size_t limit = 0;
    size_t prefix_size = 0;
    auto operator<=>(const Lookup&) const = default;
  };
  // Of one ReadWithoutWaiting.
  struct Probe {
    std::set<Lookup> loaded;   // these never fail again, so that it ends although caches evict
    std::set<Lookup> missed;   // in this run
    std::optional<bool> slow;  // ReadsAreSlow, once it has mattered
  };

  Impl(Env& e, Options o) : env(e), options(std::move(o)), rows(options.cache_bytes / kRowsShare) {}

  Task<Status> OpenDatabase(ExpectedMetadata expected, uint64_t verify_bytes);
  Task<Status> PersistDatabase();
  Status LoadActivations();
  Status WatchYoungKeys();
  // Nothing: only the database can tell.
  std::optional<RowCache::Value> InMemory(std::string_view key) const;
  // Reads a row from the database (meta_store_misses.cc).
  Result<std::optional<std::string>> ReadRow(std::string_view key);
  Status ReadRows(std::string_view table, std::span<WantedRow> wanted);
  bool ReadsAreSlow() const;
  // After reads that began when this thread's count of cache misses was `before`.
  void NoteMisses(uint64_t before);
  bool Try(Probe* with, const std::function<void()>& read);
  // Whether the probe must not use a cursor, whose reads cannot be refused.
  bool AvoidsCursors();
  Error Miss(Lookup lookup);
  Task<> Load(std::vector<Lookup> lookups, Deadline* caller);
  Task<> LoadSome(std::span<const Lookup> lookups, bool bulk, Deadline* caller);
  // For a ReadScope (meta_store_reads.cc).
  bool TracksReads() const { return met < staged; }
  void NoteRead(std::string_view key);
  static bool ConcernsAllReads(std::string_view key);
  // What is in memory follows a row that is staged.
  void Note(std::string_view key, const std::optional<std::string>& value);
  Result<record::Activation> NextActivation(Batch* batch);
  void Activated();
  Task<Status> Write(std::shared_ptr<Writing> writing, uint64_t revision);
  Task<> CommitLoop();
  void WakeDurable();
  void Committed();
  void Failed(Error error);
  void NoteUndone(const std::string& key);
  // With a journal (meta_store_journal.cc).
  Task<> JournalLoop();
  void Journalled(JournalEntry entry);
  Task<> ApplyLoop();

  Env& env;
  Options options;
  std::shared_ptr<MetaDatabase> database;  // null only while it is opened again
  Epoch epoch;
  std::vector<record::Activation> activations;
  AgeClock age_clock{env};
  uint64_t staged = 0;   // revision of the newest staged batch
  uint64_t durable = 0;  // and of the newest durable one
  MetaLog log;
  std::optional<Error> failure;  // what waiters get
  std::string cause;
  std::string remedy;            // the next step that goes with `failure`; empty: a restart
  bool recording_fails = false;  // of acknowledged revisions
  bool out_of_room = false;      // then room is all that it takes to go on
  std::optional<Error> full;     // what is to be begun is refused with it
  std::optional<Error> damage;   // everything is
  std::vector<Fn> on_failure;
  std::map<std::string, std::set<std::string>> undone;  // the keys for OnUndone, by its prefix
  std::function<void(JournalEntry)> on_durable;
  std::multimap<BatchHook, std::function<void(Batch*)>> hooks;
  ReadObserver read_observer;
  bool committing = false;
  std::deque<CommitGroup> pending;                        // bounded by the callers, each of which waits for its batch
  RowCache rows;                                          // as the newest staged batch leaves them
  RowCache passing{options.cache_bytes / kPassingShare};  // until they change
  size_t misses = 0;
  SlowDisk commit_times;
  std::optional<Mono> last_disk_read;
  std::deque<FifoLock> bulk_lanes;
  uint64_t loads = 0;                      // that have ended
  uint64_t met = UINT64_MAX;               // in a ReadScope: the revision that it must wait for
  Probe* probe = nullptr;                  // while its `read` runs
  std::optional<std::string> read_seldom;  // the last such row
  std::string read_together;               // its memory serves every GetEach
  YoungKeys young{options.cache_bytes / kYoungKeysShare};
  EmptyRanges empty;  // of `database`; `pending` has the rows of a write that has not ended
  std::multimap<uint64_t, OneShot<Status>*> waiting;  // each lives in its waiter's frame

  Journal* journal = nullptr;
  LogPosition applied;
  // `pending` begins with the groups that are durable: at most one that is being applied, and those that wait for it.
  size_t durable_groups = 0;
  std::deque<Unapplied> unapplied;  // one for each waiting group
  uint64_t unapplied_bytes = 0;     // of all durable groups
  bool applying = false;
  bool apply_now = false;  // somebody waits for it
  Signal apply_wanted{env};
  Signal apply_done{env};
};

}  // namespace picket
