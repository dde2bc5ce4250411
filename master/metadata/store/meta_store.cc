#include "master/metadata/store/meta_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <deque>
#include <map>

#include "common/base/check.h"
#include "common/base/mutation.h"
#include "common/base/rows_touched.h"
#include "common/env/cache_misses.h"
#include "common/env/one_shot.h"
#include "common/obs/log.h"
#include "master/metadata/store/keys.h"
#include "master/metadata/store/meta_log.h"
#include "master/metadata/store/meta_store_impl.h"
#include "master/metadata/store/numbered_rows.h"
#include "master/metadata/store/row_cache.h"
#include "master/metadata/store/timeline.h"
#include "master/metadata/store/young_keys.h"

namespace picket {
namespace {

constexpr size_t kGroupBytes = 512 << 10;  // and as much again for the log
constexpr size_t kJournalGroupBytes = 48 << 10;  // its entry usually fits into one piece of the journal
constexpr size_t kUsualRows = 12;  // of a batch: moving them when there are more costs as much as making them
// Of rows that are read together so many may push out others: a directory that is larger than the cache would else empty
// it for nothing. One that is listed often gets in by and by.
constexpr size_t kAdmittedTogether = 32;
// The same for rows that are read one by one. The others are kept in passing, as an operation reads a row several times.
constexpr size_t kAdmittedOneIn = 7;
// A scan that compares more keys than this has stepped over thousands of removed rows.
constexpr uint64_t kSlowScanComparisons = 20'000;
constexpr uint64_t kComparisonsPerRow = 64;
constexpr std::string_view kAnswersMark{"\0\0\0\0\0\0\0\0", 8};  // ends the key of a client's mark: sequence 0

// The rows of groups that are not durable yet, in the order of their keys; of equal keys the newest.
class StagedCursor {
 public:
  StagedCursor(const std::deque<CommitGroup>& groups, std::string_view from) {
    for (auto g = groups.rbegin(); g != groups.rend(); ++g) left_.emplace_back(g->rows.lower_bound(from), g->rows.end());
    Next();
  }
  // Null at the end.
  const CommitGroup::Rows::value_type* row() const { return row_; }
  void Next() {
    const auto* const passed = std::exchange(row_, nullptr);
    for (auto& [at, end] : left_) {
      if (passed != nullptr && at != end && at->first == passed->first) ++at;
      if (at != end && (row_ == nullptr || at->first < row_->first)) row_ = &*at;
    }
  }

 private:
  using Position = CommitGroup::Rows::const_iterator;
  std::vector<std::pair<Position, Position>> left_;  // of each group, the newest first
  const CommitGroup::Rows::value_type* row_ = nullptr;
};

// Rows that somebody reads soon after they were made.
bool IsReadSoon(std::string_view key) {
  constexpr std::array kTables{keys::kInodes, keys::kDentries, keys::kFileChunks, keys::kChunks};
  return std::ranges::any_of(kTables, [key](std::string_view table) { return key.starts_with(table); });
}

// Rows that no cache holds, and so none has to hear of: the log's, and answers, which only a repeated request reads.
bool IsReadSeldom(std::string_view key) {
  return key.starts_with(keys::kLog) || (key.starts_with(keys::kAnswers) && !key.ends_with(kAnswersMark));
}

Task<> InNextTurn(Env* env, Task<> task) {
  env->ExchangeWorkOwner(nullptr);  // everybody waits for a commit, so it must not wait for one user's turn
  co_await env->Sleep(Nanos(0));
  co_await std::move(task);
}

// What one opening of the database gives.
struct Opened {
  std::shared_ptr<MetaDatabase> database;
  MetaLog log;
};

// Whether the recovered metadata, which end at `revision`, hold everything that was acknowledged.
Status CheckComplete(const MetaDatabase& database, const std::string& dir, uint64_t revision, ExpectedMetadata expected) {
  if (!database.log_damage().empty()) return Fail(BrokenLog(revision + 1, database.log_damage()));
  const auto acknowledged = database.acknowledged();
  if (acknowledged && revision < *acknowledged && !PICKET_MUTANT(meta_acknowledged)) {
    return Fail(BrokenLog(revision + 1, fmt::format("revisions up to {} were acknowledged, but {}", *acknowledged,
                                                    database.log_end())));
  }
  if (expected == ExpectedMetadata::kUnknown || PICKET_MUTANT(meta_marker)) return {};
  if (revision == 0) {
    return Fail(Error(Code::kCorrupt, fmt::format("{} is missing or holds no metadata, but this master has run before", dir))
                    .WithNextStep("mount its disk, or restore the metadata from a backup: picket-master restore"));
  }
  if (expected == ExpectedMetadata::kAcknowledged && !acknowledged) {
    return Fail(Error(Code::kCorrupt, fmt::format("{}/acknowledged is missing, so the metadata, which end at revision {}, "
                                                  "cannot be shown to be complete", dir, revision))
                    .WithNextStep(fmt::format("to start with them as they are, remove the file {} from the master's "
                                              "directory; or restore a backup: picket-master restore", kMetadataMarker)));
  }
  return {};
}

// Changes nothing on the disk.
Result<Opened> PrepareDatabase(Env* env, const MetaStore::Options& options, ExpectedMetadata expected,
                               uint64_t verify_bytes) {
  const size_t cache_bytes = options.cache_bytes - options.cache_bytes / kRowsShare;
  auto database = MetaDatabase::Prepare(env, {options.dir, cache_bytes, verify_bytes});
  if (!database) return Fail(database.error());
  auto log = MetaLog::Verify(**database);
  if (!log) return Fail(log.error());
  PICKET_TRY(CheckComplete(**database, options.dir, log->revision(), expected));
  return Opened{std::move(*database), std::move(*log)};
}

}  // namespace

void Batch::Put(std::string key, std::string value) {
  if (rows_.empty()) rows_.reserve(kUsualRows);
  rows_.emplace_back(std::move(key), std::move(value));
}

void Batch::Remove(std::string key) { rows_.emplace_back(std::move(key), std::nullopt); }

MetaStore::MetaStore(Env& env, Options options) : impl_(std::make_unique<Impl>(env, std::move(options))) {}
MetaStore::~MetaStore() = default;

// Blocks for as long as it takes, off the executor; then `database` and the end of the log are set.
Task<Status> MetaStore::Impl::OpenDatabase(ExpectedMetadata expected, uint64_t verify_bytes) {
  auto opened = std::make_shared<Result<Opened>>();
  Fn open = [env = &env, options = options, expected, verify_bytes, opened] {
    *opened = PrepareDatabase(env, options, expected, verify_bytes);
  };
  co_await env.Offload(std::move(open));
  if (!*opened) co_return Fail(opened->error());
  if ((*opened)->log.revision() < durable) {
    co_return Fail(BrokenLog((*opened)->log.revision() + 1, (*opened)->database->log_end()));
  }
  database = std::move((*opened)->database);
  empty = {};
  log = std::move((*opened)->log);
  staged = durable = log.revision();
  applied = log.position();
  co_return Status();
}

// The acknowledged revision is synced here, so that not even a power cut lets an activation be lost unnoticed.
Task<Status> MetaStore::Impl::PersistDatabase() {
  auto status = std::make_shared<Status>();
  Fn persist = [database = database, revision = durable, status]() mutable {
    *status = database->Persist();
    if (*status) *status = database->RecordAcknowledged(revision, /*sync=*/true);
    database.reset();
  };
  co_await env.Offload(std::move(persist));
  co_return *status;
}

Status MetaStore::Impl::LoadActivations() {
  activations.clear();
  MetaDatabase::Cursor it = database->Read();
  for (it.Seek(keys::kActivations); it.valid() && it.key().starts_with(keys::kActivations); it.Next()) {
    record::Activation a;
    if (!a.ParseFromArray(it.value().data(), static_cast<int>(it.value().size()))) {
      return Fail(Code::kCorrupt, "an activation row of the metadata does not parse");
    }
    activations.push_back(std::move(a));
  }
  PICKET_TRY(it.status());
  if (activations.empty() != (durable == 0)) return Fail(BrokenLog(durable, "the activation rows are missing"));
  return {};
}

// The ids of this epoch are above all before them. That is looked at, not taken for granted.
Status MetaStore::Impl::WatchYoungKeys() {
  const uint64_t first = uint64_t{epoch.number} << 32;
  MetaDatabase::Cursor it = database->Read();
  for (const std::string& frontier : {keys::Dentry(InodeId(first), ""), keys::FileChunks(InodeId(first)),
                                      keys::Xattrs(InodeId(first)), keys::Chunk(ChunkId(first)),
                                      keys::Shares(ChunkId(first)), keys::Unsynced(ChunkId(first))}) {
    it.Seek(frontier);
    PICKET_TRY(it.status());
    if (!it.valid() || it.key().front() != frontier.front()) young.Watch(frontier);
  }
  return {};
}

Task<Status> MetaStore::Open() {
  PICKET_CO_TRY(co_await Prepare(ExpectedMetadata::kUnknown, /*verify_bytes=*/0));
  co_return co_await Persist();
}

Result<record::Activation> MetaStore::Impl::NextActivation(Batch* batch) {
  PICKET_TRY(LoadActivations());
  record::Activation activation;
  const uint32_t previous = activations.empty() ? 0 : activations.back().epoch();
  activation.set_epoch(PICKET_MUTANT(meta_epoch_rises) && previous > 0 ? previous : previous + 1);
  auto adopted = database->Get(keys::Counter(keys::kAdoptedEpoch));
  if (!adopted) return Fail(adopted.error());
  if (*adopted) {
    activation.set_epoch(std::max(activation.epoch(), static_cast<uint32_t>(keys::DecodeU64(**adopted))));
    activation.set_adopted(true);
  }
  const auto timeline = ReadTimeline(*database);
  if (!timeline) return Fail(timeline.error());
  activation.set_timeline(*timeline);
  activation.set_nonce(LoadFixed<uint64_t>(env.RandomBytes(sizeof(uint64_t)).data()));
  activation.set_first_revision(staged + 1);
  activation.set_has_lock_marks(true);
  activation.set_wall_ns(env.WallNanos());
  batch->Put(keys::Activation(activation.epoch()), activation);
  if (*adopted) batch->Remove(keys::Counter(keys::kAdoptedEpoch));
  return activation;
}

void MetaStore::Impl::Activated() {
  ProtocolEvent event;
  event.kind = ProtocolEvent::Kind::kEpochActivated;
  event.value = epoch.number;
  env.Trace(event);
  PICKET_LOG(env, kInfo, "metadata in {}: epoch {}, revision {}", options.dir, epoch.number, durable);
}

Task<Status> MetaStore::Recover(ExpectedMetadata expected, uint64_t verify_bytes) {
  return impl_->OpenDatabase(expected, verify_bytes);
}

Task<Status> MetaStore::PersistRecovered() { return impl_->PersistDatabase(); }

Task<Status> MetaStore::Prepare(ExpectedMetadata expected, uint64_t verify_bytes) {
  Impl& m = *impl_;
  PICKET_CO_TRY(co_await Recover(expected, verify_bytes));
  if (PICKET_MUTANT(meta_deferred_start)) PICKET_CO_TRY(co_await m.PersistDatabase());
  Batch batch;
  auto activation = m.NextActivation(&batch);
  if (!activation) co_return Fail(activation.error());
  m.epoch = Epoch{activation->epoch(), activation->nonce()};
  PICKET_CO_TRY(m.WatchYoungKeys());
  m.activations.push_back(std::move(*activation));
  auto committed = co_await Commit(std::move(batch));
  if (!committed) co_return Fail(committed.error());
  co_return Status();
}

Task<Status> MetaStore::Persist() {
  Impl& m = *impl_;
  PICKET_CO_TRY(co_await ReadBarrier());
  if (!PICKET_MUTANT(meta_deferred_start)) PICKET_CO_TRY(co_await m.PersistDatabase());
  m.Activated();
  co_return Status();
}

Epoch MetaStore::epoch() const { return impl_->epoch; }
std::optional<Nanos> MetaStore::DiskSlowness() const { return impl_->commit_times.Slowness(impl_->env.Now()); }
const std::vector<record::Activation>& MetaStore::activations() const { return impl_->activations; }
AgeClock& MetaStore::age_clock() const { return impl_->age_clock; }
uint64_t MetaStore::revision() const { return impl_->staged; }
uint64_t MetaStore::durable_revision() const { return impl_->durable; }
bool MetaStore::failed() const { return impl_->failure && !impl_->out_of_room; }
const Error& MetaStore::failure() const { return impl_->failure.value(); }
bool MetaStore::out_of_room() const { return impl_->out_of_room; }
std::shared_ptr<MetaDatabase> MetaStore::database() const { return impl_->database; }
void MetaStore::AdoptAt(Batch* batch, uint32_t epoch) {
  batch->Put(keys::Counter(keys::kAdoptedEpoch), keys::EncodeU64(epoch));
}
void MetaStore::AddHook(BatchHook position, std::function<void(Batch*)> hook) {
  impl_->hooks.emplace(position, std::move(hook));
}
void MetaStore::OnDurable(std::function<void(JournalEntry)> observer) { impl_->on_durable = std::move(observer); }
void MetaStore::OnFailure(Fn fn) { impl_->on_failure.push_back(std::move(fn)); }

void MetaStore::OnUndone(std::string prefix, std::string what, std::function<Status(std::string_view)> reread) {
  const std::set<std::string>& keys = impl_->undone[std::move(prefix)];
  OnFailure([this, &keys, what = std::move(what), reread = std::move(reread)] {
    for (const std::string& key : keys) {
      if (const Status read = reread(key); !read) PICKET_LOG(impl_->env, kError, "{}: {}", what, read.error().ToString());
    }
  });
}

void MetaStore::Impl::NoteUndone(const std::string& key) {
  for (auto& [prefix, keys] : undone) {
    if (key.starts_with(prefix)) keys.insert(key);
  }
}

std::optional<RowCache::Value> MetaStore::Impl::InMemory(std::string_view key) const {
  if (const auto row = rows.Find(key)) return row;
  if (!young.MayExist(key)) return std::make_optional<RowCache::Value>();
  if (const auto row = passing.Find(key)) return row;
  for (auto group = pending.rbegin(); group != pending.rend(); ++group) {
    const auto row = group->rows.find(key);
    if (row != group->rows.end()) return std::make_optional<RowCache::Value>(row->second);
  }
  return std::nullopt;
}

Result<std::optional<std::string_view>> MetaStore::View(std::string_view key) {
  Impl& m = *impl_;
  PICKET_TRY(CheckReadable());
  ++rows_touched;
  if (m.TracksReads()) m.NoteRead(key);
  if (m.read_observer) m.read_observer(key, /*is_prefix=*/false);
  if (const auto known = m.InMemory(key)) return *known;
  const auto row = m.ReadRow(key);
  if (!row) return Fail(row.error());
  if (IsReadSeldom(key)) return RowCache::Value(m.read_seldom = *row);
  const bool admitted = !m.rows.full() || ++m.misses % kAdmittedOneIn == 0;
  return (admitted ? m.rows : m.passing).Put(key, *row);
}

Result<std::optional<std::string>> MetaStore::Get(std::string_view key) {
  const auto row = View(key);
  if (!row) return Fail(row.error());
  return std::optional<std::string>(*row);
}

Status MetaStore::GetEach(std::string_view table, std::span<const uint64_t> numbers, const RowVisitor& visit) {
  Impl& m = *impl_;
  PICKET_TRY(CheckReadable());
  rows_touched += numbers.size();
  NumberedKey key(table);
  std::vector<RowCache::Value> values(numbers.size());
  std::vector<WantedRow> wanted;
  for (size_t i = 0; i < numbers.size(); ++i) {
    if (m.TracksReads()) m.NoteRead(key.Of(numbers[i]));
    if (const auto known = m.InMemory(key.Of(numbers[i]))) {
      values[i] = *known;
    } else {
      wanted.push_back({numbers[i], &values[i]});
    }
  }
  PICKET_TRY(m.ReadRows(table, wanted));
  for (size_t i = 0; i < numbers.size(); ++i) PICKET_TRY(visit(numbers[i], values[i]));
  for (size_t i = 0; i < wanted.size() && (i < kAdmittedTogether || !m.rows.full()); ++i) {
    m.rows.Put(key.Of(wanted[i].number), *wanted[i].value);
  }
  return {};
}

Result<std::vector<MetaRow>> MetaStore::Scan(std::string_view prefix, std::string_view start_after, size_t limit) {
  std::vector<MetaRow> rows;
  PICKET_TRY(Scan(prefix, start_after, limit,
                  [&rows](auto key, auto value) { rows.emplace_back(std::string(key), std::string(value)); }));
  return rows;
}

Status MetaStore::Scan(std::string_view prefix, std::string_view start_after, size_t limit, const Visitor& visit) {
  PICKET_TRY(CheckReadable());
  if (impl_->read_observer) impl_->read_observer(prefix, /*is_prefix=*/true);
  const std::string from = start_after < prefix ? std::string(prefix) : std::string(start_after) + '\0';
  std::optional<Impl::Lookup> unloaded;
  if (impl_->probe != nullptr) {
    unloaded = Impl::Lookup{from, limit, prefix.size()};
    if (impl_->probe->loaded.contains(*unloaded)) unloaded.reset();
    if (unloaded && impl_->AvoidsCursors()) return Fail(impl_->Miss(std::move(*unloaded)));
  }
  const uint64_t misses = cache_misses.count;
  const uint64_t compared = MetaDatabase::Comparisons();
  uint64_t steps = 0;
  MetaDatabase::Cursor disk = impl_->empty.Seek(*impl_->database, from);
  for (StagedCursor staged(impl_->pending, from); limit > 0; ++steps) {
    if (unloaded && cache_misses.count != misses) break;
    const auto on_disk = disk.valid() ? std::optional(disk.key()) : std::nullopt;
    const auto* const row = staged.row();
    if (row != nullptr && row->first.starts_with(prefix) && (!on_disk || row->first <= *on_disk)) {
      if (row->first == on_disk) disk.Next();
      staged.Next();
      if (impl_->TracksReads() && (row->second || !PICKET_MUTANT(read_awaits_removals))) impl_->NoteRead(row->first);
      if (!row->second) continue;
      visit(row->first, *row->second);
      --limit;
    } else if (on_disk && on_disk->starts_with(prefix)) {
      visit(*on_disk, disk.value());
      if (--limit > 0) disk.Next();  // a step passes over all that was deleted there lately
    } else {
      break;
    }
  }
  rows_touched += steps + 1;
  impl_->NoteMisses(misses);
  if (unloaded && cache_misses.count != misses) return Fail(impl_->Miss(std::move(*unloaded)));
  if (MetaDatabase::Comparisons() - compared > kSlowScanComparisons + steps * kComparisonsPerRow && CheckWritable()) {
    impl_->database->CompactSoon(from, std::string(PositionOf(disk)));
  }
  return disk.status();
}

Status MetaStore::CheckWritable() const {
  const Impl& m = *impl_;
  if (m.damage) return Fail(*m.damage);
  if (m.full) return Fail(*m.full);
  if (m.journal != nullptr) PICKET_TRY(m.journal->CheckRoom());
  return CheckStageable();
}

// What has begun may end in the reserve.
Status MetaStore::CheckStageable() const {
  const Impl& m = *impl_;
  if (m.damage) return Fail(*m.damage);
  if (!m.failure) return {};
  Error error(Code::kReadOnly, "the metadata store refuses changes since a write failed: " + m.cause);
  return Fail(std::move(error).WithNextStep(m.remedy.empty() ? "restart the master when its disk is well" : m.remedy));
}

void MetaStore::SetFull(std::optional<Error> refusal) {
  if (refusal && impl_->journal != nullptr) impl_->journal->LocalDiskFull(*refusal);
  impl_->full = std::move(refusal);
}

void MetaStore::Condemn(Error damage) {
  PICKET_LOG(impl_->env, kError, "{}; nothing is answered from these metadata any more", damage.ToString());
  if (!impl_->damage) impl_->damage = std::move(damage);
}

Task<Status> MetaStore::OpenAgain() {
  Impl& m = *impl_;
  PICKET_CHECK(m.out_of_room);
  // A backup's last page may still be on its way.
  if (m.database.use_count() > 1) co_return Fail(Code::kUnavailable, "the metadata is still being read");
  m.rows.Clear();
  m.passing.Clear();
  auto old = std::make_shared<std::shared_ptr<MetaDatabase>>(std::exchange(m.database, nullptr));
  co_await m.env.Offload([] {});  // what LevelDB has begun ends
  Fn close = [old] { old->reset(); };
  co_await m.env.Offload(std::move(close));
  Status opened = co_await m.OpenDatabase(ExpectedMetadata::kUnknown, /*verify_bytes=*/0);
  if (!opened && opened.error().code == Code::kCorrupt) Condemn(opened.error());
  PICKET_CO_TRY(std::move(opened));
  PICKET_CO_TRY(co_await m.PersistDatabase());  // if it fails, reads are served until the next attempt
  m.failure.reset();
  m.out_of_room = false;
  m.remedy.clear();
  for (Fn& fn : m.on_failure) fn();
  for (auto& [prefix, keys] : m.undone) keys.clear();
  co_return Status();
}

void MetaStore::Impl::Note(std::string_view key, const std::optional<std::string>& value) {
  if (value) young.Note(key);
  passing.Forget(key);
  if (value && IsReadSoon(key)) {
    rows.Put(key, *value);
  } else {
    rows.Update(key, value ? &*value : nullptr);
  }
}

Result<uint64_t> MetaStore::Stage(Batch&& batch) {
  Impl& m = *impl_;
  PICKET_CHECK(m.probe == nullptr);
  if (m.out_of_room) {  // the caller may have changed its table in memory already
    for (const Batch::Row& row : batch.rows()) m.NoteUndone(row.key);
  }
  PICKET_TRY(CheckStageable());
  for (const auto& [position, hook] : m.hooks) hook(&batch);
  const size_t group_bytes = m.journal != nullptr ? kJournalGroupBytes : kGroupBytes;
  if (m.pending.empty() || m.pending.back().closed || m.pending.back().bytes >= group_bytes) {
    m.pending.push_back({.first_revision = next_revision()});
  }
  CommitGroup& group = m.pending.back();
  group.last_revision = ++m.staged;
  rows_touched += batch.rows().size();
  if (!batch.events().empty()) batch.events().AppendTo(&group, m.age_clock.Read().stamp_ns());
  for (auto& [key, value] : std::move(batch).TakeRows()) {
    if (!IsReadSeldom(key)) m.Note(key, value);
    if (Impl::ConcernsAllReads(key)) group.concerns_all_reads = true;
    group.bytes += key.size() + (value ? value->size() : 0);
    group.rows.insert_or_assign(std::move(key), std::move(value));
  }
  if (!m.committing) {
    m.committing = true;
    Task<> commit = m.journal != nullptr ? m.JournalLoop() : m.CommitLoop();
    // Staging and encoding a large batch take too long for one turn.
    m.env.Spawn(group.bytes > kGroupBytes ? InNextTurn(&m.env, std::move(commit)) : std::move(commit));
  }
  return m.staged;
}

Task<Status> MetaStore::Durable(uint64_t revision) {
  Impl& m = *impl_;
  if (revision <= m.durable || PICKET_MUTANT(meta_answer_after_durable)) co_return Status();
  if (m.failure) co_return Fail(*m.failure);
  PICKET_CHECK(revision <= m.staged);
  OneShot<Status> done(m.env);
  m.waiting.emplace(revision, &done);
  Status result = co_await done.Wait();
  co_return result;
}

Task<Result<uint64_t>> MetaStore::Commit(Batch batch) {
  auto revision = Stage(std::move(batch));
  if (!revision) co_return Fail(revision.error());
  PICKET_CO_TRY(co_await Durable(*revision));
  co_return *revision;
}

Task<> MetaStore::AwaitCompaction() {
  constexpr Nanos kPoll = 20ms;
  while (impl_->database != nullptr && impl_->database->CompactionIsBehind()) co_await impl_->env.Sleep(kPoll);
}

Task<Result<uint64_t>> MetaStore::CommitPaced(Batch batch) {
  auto revision = co_await Commit(std::move(batch));
  if (revision) co_await AwaitCompaction();
  co_return revision;
}

Task<Status> MetaStore::Impl::Write(std::shared_ptr<Writing> writing, uint64_t revision) {
  writing->database = database;
  const LogPosition end = log.position();
  Fn write = [writing, revision, only_copy = journal == nullptr] {
    MetaDatabase& db = *writing->database;
    writing->status = only_copy && !PICKET_MUTANT(commit_needs_files) ? db.CheckFiles() : Status();
    if (writing->status) writing->status = db.Commit(writing->write, /*sync=*/!PICKET_MUTANT(meta_sync_before_answer));
    if (writing->status && db.persisted()) writing->recorded = db.RecordAcknowledged(revision, /*sync=*/false);
  };
  const Mono begun = env.Now();
  co_await env.Offload(std::move(write));
  const Mono now = env.Now();
  commit_times.Note(now - begun, now);
  if (env.Buggify("commit_lingers")) co_await env.Sleep(50ms);  // durable, and nobody knows it yet
  if (!writing->status) co_return writing->status;
  applied = end;
  // The commit is durable all the same. The next one tries again.
  if (!std::exchange(recording_fails, !writing->recorded) && recording_fails) {
    PICKET_LOG(env, kWarning, "{}; until that works again, a loss of the newest commits may go unnoticed",
               writing->recorded.error().message);
  }
  co_return Status();
}

// Writes what is staged, a group at a time, until nothing is left. One runs at most.
Task<> MetaStore::Impl::CommitLoop() {
  auto writing = std::make_shared<Writing>();  // its memory serves every round
  while (!pending.empty()) {
    pending.front().closed = true;
    writing->write.Clear();
    JournalEntry entry = log.Append(pending.front(), epoch.number, &writing->write);
    if (Status written = co_await Write(writing, pending.front().last_revision); !written) {
      writing.reset();
      Failed(std::move(written).error());
      break;
    }
    if (on_durable) on_durable(std::move(entry));
    Committed();
  }
  committing = false;
}

void MetaStore::Impl::Committed() {
  durable = pending.front().last_revision;
  pending.pop_front();
  WakeDurable();
}

void MetaStore::Impl::WakeDurable() {
  while (!waiting.empty() && waiting.begin()->first <= durable) {
    auto first = waiting.begin();
    OneShot<Status>* waiter = first->second;
    waiting.erase(first);
    waiter->Set(Status());
  }
}

// Whether the failed write reached the disk shows at the next start; until then nothing may build on it. One that had no
// room did not: that is all that is lacking. Neither did one that a missing file kept from beginning.
void MetaStore::Impl::Failed(Error error) {
  out_of_room = error.code == Code::kNoSpace || error.code == Code::kUnavailable;
  const bool not_written = out_of_room || error.code == Code::kReadOnly;
  remedy = not_written ? error.next_step + (out_of_room ? ": it goes on by itself then" : "") : "";
  PICKET_LOG(env, kError, "{}; the metadata store refuses changes {}{}", error.message,
             out_of_room ? "for now" : "from now on", not_written ? "; " + remedy : "");
  cause = error.message;
  if (error.code == Code::kCorrupt) {
    damage = std::move(error).WithNextStep("restore the metadata from a backup: picket-master restore");
  }
  Error lost = not_written ? Error(Code::kReadOnly, "the change is not made: " + cause).WithNextStep(remedy)
                           : Error(Code::kUnavailable, "whether the change is durable is unknown: " + cause)
                                 .WithNextStep("restart the master when its disk is well; then check whether the change was made");
  failure = std::move(lost);
  for (const CommitGroup& group : pending) {
    for (const auto& [key, value] : group.rows) NoteUndone(key);
  }
  pending.clear();
  rows.Clear();
  staged = durable;
  for (Fn& fn : on_failure) fn();
  auto woken = std::exchange(waiting, {});
  for (auto& [revision, waiter] : woken) waiter->Set(Fail(*failure));
}

}  // namespace picket
