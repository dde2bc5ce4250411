// The master's durable state: typed rows in LevelDB (meta_database), one atomic batch per operation, group commit.
//
// 1. A staged batch is seen by every later read on this executor, so operations stay serial without
//    locks; it is durable when Durable(revision) returns. An answer leaves only after that.
// 2. Batches become durable in the order of their revisions; many waiting ones share one sync.
// 3. If a commit fails, every staged batch that is not durable is dropped together, their waiters
//    fail, and the store refuses further batches (kReadOnly) until the process starts again:
//    memory never runs ahead of the disk (HDFS-17861). Where room was all that lacked, it goes on when there is some
//    (OpenAgain): what was dropped has not happened then.
// 4. Each write also has an entry of the log (meta_log.h): rot inside synced data is found at open.
// 5. From metadata that are damaged nothing is answered at all (Condemn).
// 6. In a group of masters a batch is durable when the journal has it, and is applied to LevelDB afterwards. Nothing
//    enters LevelDB before that, so nothing is ever undone (I152).
// Runs on the master's executor; LevelDB writes and opens go through Env::Offload.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/env/env.h"
#include "common/rpc/deadline.h"
#include "master/metadata/store/event_rows.h"
#include "master/metadata/store/journal.h"
#include "master/metadata/store/master_duty.h"
#include "master/metadata/store/metadata_marker.h"
#include "proto/records.pb.h"
#include "proto/rpc.pb.h"

namespace picket {

class AgeClock;
class MetaDatabase;
namespace proto {
class Caller;
}  // namespace proto

// For whom a batch is staged: a request, a duty, or both if a request has joined a duty's batch.
struct BatchAuthor {
  MasterDuty duty = MasterDuty::kNone;
  proto::Method method = proto::METHOD_UNKNOWN;
  const proto::Caller* caller = nullptr;
  const google::protobuf::MessageLite* request = nullptr;  // of the method's type; a session's step names its session
  WorkOwner* work = nullptr;                               // the request, if the batch is staged outside its own tasks
};

// Row changes that become durable together or not at all.
class Batch {
 public:
  struct Row {
    std::string key;
    std::optional<std::string> value;  // nothing: it is removed
  };
  void Put(std::string key, std::string value);
  void Put(std::string key, const google::protobuf::MessageLite& value) { Put(std::move(key), value.SerializeAsString()); }
  void Remove(std::string key);
  bool empty() const { return rows_.empty(); }
  const std::vector<Row>& rows() const { return rows_; }
  std::vector<Row> TakeRows() && { return std::move(rows_); }
  // What watchers are told of this batch.
  EventNotes& events() { return events_; }
  const BatchAuthor& author() const { return author_; }

 private:
  friend class DutyHandle;
  friend class Mutation;

  BatchAuthor author_;
  std::vector<Row> rows_;
  EventNotes events_;
};

struct MetaRow {
  std::string key;
  std::string value;
};

// What sees each batch before it is staged, in this order. A hook also sees the rows that earlier ones have added.
enum class BatchHook {
  kQuotas,         // may rewrite inodes
  kSnapshots,      // adds images of the final rows, and takes back the deletion of chunks that snapshots show
  kRetainedUsage,  // charges those images
  kSharedChunks,   // takes back the deletion of chunks that still have references, counting those images
  kEventLog,       // adds its counter
  kAgeClock,       // adds its row now and then
  kObserver,       // changes nothing
};

class MetaStore {
 public:
  struct Options {
    std::string dir;               // of the LevelDB; made when missing
    size_t cache_bytes = 256 << 20;  // block cache: bounds memory whatever the number of files
  };
  MetaStore(Env& env, Options options);
  ~MetaStore();

  // Opens, checks the log chain, and activates: epoch + 1 (or an adopted one) with a fresh nonce, synced before it returns.
  Task<Status> Open();
  // Open in two steps, so that a start can be refused between them without any change to the directory. Prepare also
  // verifies the newest tables, up to `verify_bytes`. Until Persist returns, the activation and all commits exist only in
  // memory, whatever Durable says: nothing may be served. kCorrupt if anything that was acknowledged is missing.
  static constexpr uint64_t kVerifiedAtStart = uint64_t{1} << 30;
  Task<Status> Prepare(ExpectedMetadata expected, uint64_t verify_bytes = kVerifiedAtStart);
  Task<Status> Persist();

  // ---- A member of a group opens with Recover and PersistRecovered, follows the journal, and may then begin one term.
  // Prepare without the activation. Changes nothing on the disk.
  Task<Status> Recover(ExpectedMetadata expected, uint64_t verify_bytes = kVerifiedAtStart);
  Task<Status> PersistRecovered();
  // Applies entries of the journal, synced on return. kHistoryLost if one does not continue this store's log, and
  // some before it may have been applied; after any other error the store must be opened anew.
  Task<Status> Follow(std::vector<std::string> entries);
  // The first entry of a term that would begin now. Also brings activations() up to date.
  struct Candidacy {
    Epoch epoch;
    JournalEntry entry;
  };
  Result<Candidacy> Stand();
  // From now on batches go through `journal`. REQUIRES: the last entry that was followed is that of Stand.
  Status BeginTerm(Journal* journal);
  // What is synced in the local database.
  LogPosition applied() const;
  uint64_t unapplied_bytes() const;
  // Returns when everything that is durable now is applied. kUnavailable after `timeout`.
  Task<Status> AwaitApplied(Nanos timeout);
  // Journal::CheckTenure; a single master always has it.
  Status CheckTenure() const;

  Epoch epoch() const;
  // One row per activation, oldest first: what a chunkserver's mark is judged by (F12).
  const std::vector<record::Activation>& activations() const;
  // The clock for everything that is deleted for its age.
  AgeClock& age_clock() const;
  // The revision of the newest staged batch, and what the next one will get.
  uint64_t revision() const;
  uint64_t next_revision() const { return revision() + 1; }
  // Of the newest durable batch: what may be told to servers that remember it (F12).
  uint64_t durable_revision() const;
  // True after a failed commit that only a new start can mend.
  bool failed() const;
  // What the changes in that commit were told: that their outcome is unknown. REQUIRES: failed().
  const Error& failure() const;
  // True after one that failed for want of room, file descriptors or memory.
  bool out_of_room() const;
  // Whether something may be begun: kReadOnly, with the cause and the next step, after a failed commit and while the disk
  // is full; kCorrupt when damaged. What had begun by then may still be staged while the disk is only about to be full.
  Status CheckWritable() const;
  // With a refusal: the disk is about to be full, and CheckWritable says so. Without: there is room.
  void SetFull(std::optional<Error> refusal);
  // Opens the metadata again after a commit that had no room, and goes on. kUnavailable: try again soon; any other error:
  // there is too little room yet. Meanwhile reads are refused with kUnavailable. REQUIRES: out_of_room().
  Task<Status> OpenAgain();
  // What was read or is to be written can't be relied on: from now on everything is refused with that error.
  void Condemn(Error damage);
  // What is under it, for who reads all of it. Null while it is opened again. Not to be kept after a failure (OnFailure).
  std::shared_ptr<MetaDatabase> database() const;
  // The next activation begins at that epoch, above every mark that servers have seen, and says so in its row
  // (design §7). Into `batch`; only an operator decides it. REQUIRES: above the present one.
  static void AdoptAt(Batch* batch, uint32_t epoch);
  // Runs `fn` when a commit fails, after what was staged is dropped, and when the store goes on after that: for tables
  // that keep something of their rows in memory and must read it anew. `fn` must stay callable as long as the store.
  void OnFailure(Fn fn);
  // For a table that is too large to read again in one step. At the same moments, `reread` gets each key with that
  // prefix that a dropped or refused batch would have changed. Its errors are logged under the name `what`.
  void OnUndone(std::string prefix, std::string what, std::function<Status(std::string_view key)> reread);
  // `observer` gets each entry of the log when it has become durable. It replaces an earlier one.
  void OnDurable(std::function<void(JournalEntry)> observer);
  void AddHook(BatchHook position, std::function<void(Batch*)> hook);
  // `observer` gets the key of each row that is read alone, and the prefix of each scan. An empty one ends that.
  using ReadObserver = std::function<void(std::string_view key, bool is_prefix)>;
  void ObserveReads(ReadObserver observer);

  // Reads see staged batches. kCorrupt / kIoError when the disk does.
  Result<std::optional<std::string>> Get(std::string_view key);
  template <class Message>
  Result<std::optional<Message>> GetAs(std::string_view key) {
    Result<std::optional<Message>> message;
    if (const auto row = View(key); !row) {
      message = Fail(row.error());
    } else if (*row && !message->emplace().ParseFromArray((*row)->data(), static_cast<int>((*row)->size()))) {
      message = Fail(Code::kCorrupt, "a metadata row does not parse");
    }
    return message;
  }
  // The same without a copy: valid until the next call.
  Result<std::optional<std::string_view>> View(std::string_view key);
  // Many rows of a table whose key is a number, visited in the order of `numbers`. `visit` may end it by an error, and
  // must not use the store.
  using RowVisitor = std::function<Status(uint64_t number, std::optional<std::string_view> row)>;
  Status GetEach(std::string_view table, std::span<const uint64_t> numbers, const RowVisitor& visit);
  // Rows whose key begins with `prefix` and is > `start_after` (when not empty), in key order.
  Result<std::vector<MetaRow>> Scan(std::string_view prefix, std::string_view start_after, size_t limit);
  // The same without copies. `visit` must not stage anything.
  using Visitor = std::function<void(std::string_view key, std::string_view value)>;
  Status Scan(std::string_view prefix, std::string_view start_after, size_t limit, const Visitor& visit);

  // ---- A read that needs the disk parks its step (env.h). That is always correct, but other requests wait meanwhile, so
  // work on many rows first has them loaded by other threads (meta_store_misses.cc).
  // Whether rows that are not in memory have lately had to come from the disk itself.
  bool ReadsAreSlow() const;
  // Rises whenever another thread has had to load rows from the disk itself.
  uint64_t disk_loads() const;
  // Calls `read` once. Whatever it asks of the store fails if that may need the disk, and then this returns false: the
  // caller must discard all that `read` has found (I722). REQUIRES: `read` stages nothing, and caches no failure.
  bool TryWithoutWaiting(const std::function<void()>& read);
  // Repeats that until it succeeds, and loads the missing rows in between. Only the last run counts, and this returns in
  // its step. `caller`, if any, is told of the progress.
  Task<> ReadWithoutWaiting(std::function<void()> read, Deadline* caller = nullptr);
  // The same as a hint, for a `read` that only touches what the next step will need. Does nothing unless ReadsAreSlow.
  Task<> Preload(std::function<void()> read, Deadline* caller = nullptr);
  // Brings these rows into the caches.
  Task<> LoadRows(std::vector<std::string> keys, Deadline* caller = nullptr);
  // Whether the running `read` has missed a row. A loop should then go on, so that its other rows are loaded with it.
  bool has_missed() const;

  // ---- Finds the staged changes that a read has met, so that its answer need not wait for others (I723). The read may
  // consult rows, the sessions of their inodes, and tables in memory that seldom change (meta_store_reads.cc).
  class ReadScope {
   public:
    explicit ReadScope(MetaStore& store);
    ~ReadScope();
    ReadScope(const ReadScope&) = delete;
    // Returns read_revision(). REQUIRES: no suspension since the constructor.
    uint64_t End();

   private:
    MetaStore* store_;  // null after End
  };
  // What the answer to a read reports, and waits for. Outside a ReadScope it is revision().
  uint64_t read_revision() const;
  // For a cache of scans: the read depends on all rows with that prefix.
  void NoteRangeRead(std::string_view prefix);

  // The mean time of a write to the local disk, if that disk is slow (slow_disk.h).
  std::optional<Nanos> DiskSlowness() const;
  // kCorrupt when damaged, kUnavailable while it is opened again.
  Status CheckReadable() const;
  // Uses up one revision and changes no row.
  Result<uint64_t> SkipRevision() { return Stage(Batch()); }
  // Returns when that revision is durable, or with the cause why it never will be.
  Task<Status> Durable(uint64_t revision);
  // Waits while the compaction of removed rows is behind. A scan steps over all of those in one turn of the executor.
  Task<> AwaitCompaction();
  // For answers that only read: everything they may have seen is durable on return.
  Task<Status> ReadBarrier() { return Durable(revision()); }

 private:
  friend class DutyHandle;
  friend class Mutation;

  // Gives the batch the next revision and makes it visible; returns the revision. kReadOnly after a failed commit.
  Result<uint64_t> Stage(Batch&& batch);
  // Stage, then Durable.
  Task<Result<uint64_t>> Commit(Batch batch);
  // Commit, then AwaitCompaction: for background work that removes rows in bulk.
  Task<Result<uint64_t>> CommitPaced(Batch batch);

  struct Impl;
  Status CheckStageable() const;
  std::unique_ptr<Impl> impl_;
};

}  // namespace picket
