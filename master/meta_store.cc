#include "master/meta_store.h"

#include <fmt/format.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/wire_format_lite.h>

#include <algorithm>
#include <deque>
#include <map>

#include "common/base/check.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"
#include "common/env/one_shot.h"
#include "common/obs/log.h"
#include "master/keys.h"
#include "master/meta_log.h"
#include "master/row_cache.h"

namespace picket {
namespace {

constexpr size_t kGroupBytes = 1 << 20;
constexpr size_t kUsualRows = 12;  // of a batch: moving them when there are more costs as much as making them
constexpr size_t kRowsShare = 4;  // one part of the cache is for rows, the others for LevelDB's blocks

// The newest staged change of a key that is not yet known to be in the database.
struct Staged {
  const record::Row* row = nullptr;  // of its pending batch
  uint64_t revision = 0;
};
using Overlay = std::map<std::string, Staged, std::less<>>;

struct PendingBatch {
  uint64_t revision = 0;
  std::vector<record::Row> rows;
  std::vector<Overlay::iterator> staged;  // by row
  std::string log_entry;
};

// One synced write of several batches.
struct Group {
  std::shared_ptr<MetaDatabase> database;
  MetaDatabase::Write write;
  Status status;
};

// `last`: the revision that the group ends with. Of a key that it changes often, only the end is written.
void Apply(const PendingBatch& batch, uint64_t last, MetaDatabase::Write* write) {
  for (size_t i = 0; i < batch.rows.size(); ++i) {
    const record::Row& row = batch.rows[i];
    const Staged& newest = batch.staged[i]->second;
    if (newest.row != &row && newest.revision <= last) continue;
    if (row.remove()) {
      write->Remove(row.key());
    } else {
      write->Put(row.key(), row.value());
    }
  }
  write->Put(keys::Log(batch.revision), batch.log_entry);
  if (batch.revision <= MetaStore::kLogEntriesKept) return;
  write->Remove(keys::Log(batch.revision - MetaStore::kLogEntriesKept));
}

// `entry` with these rows, which stay where they are.
std::string Serialize(const record::LogEntry& entry, const std::vector<record::Row>& rows) {
  constexpr size_t kRowHead = 1 + 5;  // tag and length
  size_t size = entry.ByteSizeLong();
  for (const record::Row& row : rows) size += kRowHead + row.ByteSizeLong();
  std::string bytes;
  bytes.reserve(size);
  entry.AppendToString(&bytes);
  google::protobuf::io::StringOutputStream stream(&bytes);
  google::protobuf::io::CodedOutputStream out(&stream);
  for (const record::Row& row : rows) {
    google::protobuf::internal::WireFormatLite::WriteMessage(record::LogEntry::kRowsFieldNumber, row, &out);
  }
  out.Trim();
  return bytes;
}

// Rows that somebody reads soon after they were made.
bool IsReadSoon(const record::Row& row) { return !row.remove() && row.key().starts_with(keys::kInodes); }

// What one opening of the database gives.
struct Opened {
  std::shared_ptr<MetaDatabase> database;
  LogTail tail;
};

Result<Opened> OpenDatabase(Env* env, const MetaStore::Options& options) {
  auto database = MetaDatabase::Open(env, {options.dir, options.cache_bytes - options.cache_bytes / kRowsShare});
  if (!database) return Fail(database.error());
  auto tail = VerifyLog(**database);
  if (!tail) return Fail(tail.error());
  return Opened{std::move(*database), *tail};
}

}  // namespace

void Batch::Put(std::string key, std::string value) {
  if (rows_.empty()) rows_.reserve(kUsualRows);
  record::Row& row = rows_.emplace_back();
  row.set_key(std::move(key));
  row.set_value(std::move(value));
}

void Batch::Remove(std::string key) {
  record::Row& row = rows_.emplace_back();
  row.set_key(std::move(key));
  row.set_remove(true);
}

struct MetaStore::Impl {
  Impl(Env& e, Options o) : env(e), options(std::move(o)), rows(options.cache_bytes / kRowsShare) {}

  Task<Status> OpenDatabase();
  Status LoadActivations();
  Task<> CommitLoop();
  void Committed(uint64_t up_to);
  void Failed(Error error);

  Env& env;
  Options options;
  std::shared_ptr<MetaDatabase> database;  // null only while it is opened again
  Epoch epoch;
  std::vector<record::Activation> activations;
  uint64_t staged = 0;    // revision of the newest staged batch
  uint64_t durable = 0;   // and of the newest durable one
  uint32_t last_crc = 0;  // of the newest staged log entry
  std::optional<Error> failure;  // what waiters get
  std::string cause;
  bool out_of_room = false;      // then room is all that it takes to go on
  std::optional<Error> full;     // what is to be begun is refused with it
  std::optional<Error> damage;   // everything is
  std::vector<Fn> on_failure;
  std::vector<std::function<void(Batch*)>> ledgers;
  bool committing = false;
  std::deque<PendingBatch> pending;  // bounded by the callers, each of which waits for its batch
  Overlay overlay;
  RowCache rows;  // as the newest staged batch leaves them
  std::multimap<uint64_t, OneShot<Status>*> waiting;  // each lives in its waiter's frame
};

MetaStore::MetaStore(Env& env, Options options) : impl_(std::make_unique<Impl>(env, std::move(options))) {}
MetaStore::~MetaStore() = default;

// Blocks for as long as it takes, off the executor; then `database` and the end of the log are set.
Task<Status> MetaStore::Impl::OpenDatabase() {
  auto opened = std::make_shared<Result<Opened>>();
  Fn open = [env = &env, options = options, opened] { *opened = picket::OpenDatabase(env, options); };
  co_await env.Offload(std::move(open));
  if (!*opened) co_return Fail(opened->error());
  database = std::move((*opened)->database);
  staged = durable = (*opened)->tail.revision;
  last_crc = (*opened)->tail.crc;
  co_return Status();
}

Status MetaStore::Impl::LoadActivations() {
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

Task<Status> MetaStore::Open() {
  Impl& m = *impl_;
  auto made = co_await m.env.fs().MakeDir(m.options.dir);
  if (!made) co_return Fail(made.error());
  PICKET_CO_TRY(co_await m.OpenDatabase());
  PICKET_CO_TRY(m.LoadActivations());

  record::Activation activation;
  const uint32_t previous = m.activations.empty() ? 0 : m.activations.back().epoch();
  activation.set_epoch(PICKET_MUTANT(meta_epoch_rises) && previous > 0 ? previous : previous + 1);
  auto adopted = Get(keys::Counter(keys::kAdoptedEpoch));
  if (!adopted) co_return Fail(adopted.error());
  if (*adopted) {
    activation.set_epoch(std::max(activation.epoch(), static_cast<uint32_t>(keys::DecodeU64(**adopted))));
    activation.set_adopted(true);
  }
  activation.set_nonce(LoadFixed<uint64_t>(m.env.RandomBytes(sizeof(uint64_t)).data()));
  activation.set_first_revision(next_revision());
  activation.set_wall_ns(m.env.WallNanos());
  m.epoch = Epoch{activation.epoch(), activation.nonce()};
  Batch batch;
  batch.Put(keys::Activation(activation.epoch()), activation);
  if (*adopted) batch.Remove(keys::Counter(keys::kAdoptedEpoch));
  m.activations.push_back(std::move(activation));
  auto committed = co_await Commit(std::move(batch));
  if (!committed) co_return Fail(committed.error());
  ProtocolEvent event;
  event.kind = ProtocolEvent::Kind::kEpochActivated;
  event.value = m.epoch.number;
  m.env.Trace(event);
  PICKET_LOG(m.env, kInfo, "metadata in {}: epoch {}, revision {}", m.options.dir, m.epoch.number, m.durable);
  co_return Status();
}

Epoch MetaStore::epoch() const { return impl_->epoch; }
const std::vector<record::Activation>& MetaStore::activations() const { return impl_->activations; }
uint64_t MetaStore::revision() const { return impl_->staged; }
uint64_t MetaStore::durable_revision() const { return impl_->durable; }
bool MetaStore::failed() const { return impl_->failure && !impl_->out_of_room; }
bool MetaStore::out_of_room() const { return impl_->out_of_room; }
std::shared_ptr<MetaDatabase> MetaStore::database() const { return impl_->database; }
void MetaStore::AdoptAt(Batch* batch, uint32_t epoch) {
  batch->Put(keys::Counter(keys::kAdoptedEpoch), keys::EncodeU64(epoch));
}
void MetaStore::AddLedger(std::function<void(Batch*)> ledger) { impl_->ledgers.push_back(std::move(ledger)); }
void MetaStore::OnFailure(Fn fn) { impl_->on_failure.push_back(std::move(fn)); }

Status MetaStore::CheckReadable() const {
  const Impl& m = *impl_;
  if (m.damage) return Fail(*m.damage);
  if (m.database == nullptr) return Fail(Code::kUnavailable, "the metadata is being opened again");
  return {};
}

Result<std::optional<std::string>> MetaStore::Get(std::string_view key) {
  Impl& m = *impl_;
  PICKET_TRY(CheckReadable());
  if (const auto* row = m.rows.Find(key)) return *row ? std::optional<std::string>(**row) : std::nullopt;
  if (auto it = m.overlay.find(key); it != m.overlay.end()) {
    return it->second.row->remove() ? std::nullopt : std::optional(it->second.row->value());
  }
  auto row = m.database->Get(key);
  // Nobody stages the log's rows: the cache would not hear of a new one.
  if (row && !key.starts_with(keys::kLog)) m.rows.Put(key, *row);
  return row;
}

Result<std::vector<MetaRow>> MetaStore::Scan(std::string_view prefix, std::string_view start_after, size_t limit) {
  Impl& m = *impl_;
  PICKET_TRY(CheckReadable());
  std::vector<MetaRow> out;
  MetaDatabase::Cursor it = m.database->Read();
  it.Seek(std::max(prefix, start_after));
  if (!start_after.empty() && it.valid() && it.key() == start_after) it.Next();
  auto over = start_after < prefix ? m.overlay.lower_bound(prefix) : m.overlay.upper_bound(start_after);
  while (out.size() < limit) {
    const bool on_disk = it.valid() && it.key().starts_with(prefix);
    const bool in_overlay = over != m.overlay.end() && over->first.starts_with(prefix);
    if (!on_disk && !in_overlay) break;
    // The overlay wins over an equal key of the database.
    if (in_overlay && (!on_disk || over->first <= it.key())) {
      if (on_disk && over->first == it.key()) it.Next();
      if (!over->second.row->remove()) out.push_back(MetaRow{over->first, over->second.row->value()});
      ++over;
    } else {
      out.push_back(MetaRow{std::string(it.key()), std::string(it.value())});
      if (out.size() < limit) it.Next();  // a step passes over all that was deleted there lately
    }
  }
  PICKET_TRY(it.status());
  return out;
}

Status MetaStore::CheckWritable() const {
  const Impl& m = *impl_;
  if (m.damage) return Fail(*m.damage);
  if (m.full) return Fail(*m.full);
  return CheckStageable();
}

// What has begun may end in the reserve.
Status MetaStore::CheckStageable() const {
  const Impl& m = *impl_;
  if (m.damage) return Fail(*m.damage);
  if (!m.failure) return {};
  Error error(Code::kReadOnly, "the metadata store refuses changes since a write failed: " + m.cause);
  return Fail(std::move(error).WithNextStep(m.out_of_room ? "make room on the master's disk: it goes on by itself then"
                                                          : "restart the master when its disk is well"));
}

void MetaStore::SetFull(std::optional<Error> refusal) { impl_->full = std::move(refusal); }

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
  auto old = std::make_shared<std::shared_ptr<MetaDatabase>>(std::exchange(m.database, nullptr));
  co_await m.env.Offload([] {});  // what LevelDB has begun ends
  Fn close = [old] { old->reset(); };
  co_await m.env.Offload(std::move(close));
  PICKET_CO_TRY(co_await m.OpenDatabase());
  m.failure.reset();
  m.out_of_room = false;
  for (Fn& fn : m.on_failure) fn();
  co_return Status();
}

Result<uint64_t> MetaStore::Stage(Batch batch) {
  Impl& m = *impl_;
  PICKET_TRY(CheckStageable());
  for (const auto& ledger : m.ledgers) ledger(&batch);
  PendingBatch& pending = m.pending.emplace_back();
  pending.revision = ++m.staged;
  pending.rows = std::move(batch).TakeRows();
  pending.staged.reserve(pending.rows.size());
  for (const record::Row& row : pending.rows) {
    if (IsReadSoon(row)) {
      m.rows.Put(row.key(), row.value());
    } else {
      m.rows.Update(row.key(), row.remove() ? nullptr : &row.value());
    }
    const auto staged = m.overlay.try_emplace(row.key()).first;
    staged->second = Staged{&row, m.staged};
    pending.staged.push_back(staged);
  }
  record::LogEntry entry;
  entry.set_revision(m.staged);
  entry.set_previous_crc(m.last_crc);
  entry.set_epoch(m.epoch.number);
  pending.log_entry = Serialize(entry, pending.rows);
  m.last_crc = Crc32c(pending.log_entry);
  if (!m.committing) {
    m.committing = true;
    m.env.Spawn(m.CommitLoop());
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

// Writes what is staged, a group at a time, until nothing is left. One runs at most.
Task<> MetaStore::Impl::CommitLoop() {
  auto group = std::make_shared<Group>();  // its memory serves every round
  while (!pending.empty()) {
    group->database = database;
    group->write.Clear();
    uint64_t last = 0;
    size_t bytes = 0;
    for (const PendingBatch& batch : pending) {
      bytes += 2 * batch.log_entry.size();  // and its rows
      if (last != 0 && bytes > kGroupBytes) break;
      last = batch.revision;
    }
    for (const PendingBatch& batch : pending) {
      if (batch.revision > last) break;
      Apply(batch, last, &group->write);
    }
    Fn write = [group] {
      group->status = group->database->Commit(group->write, /*sync=*/!PICKET_MUTANT(meta_sync_before_answer));
    };
    co_await env.Offload(std::move(write));
    if (env.Buggify("commit_lingers")) co_await env.Sleep(50ms);  // durable, and nobody knows it yet
    if (!group->status) {
      const Error error = group->status.error();
      group.reset();
      Failed(error);
      break;
    }
    Committed(last);
  }
  committing = false;
}

void MetaStore::Impl::Committed(uint64_t up_to) {
  durable = up_to;
  while (!pending.empty() && pending.front().revision <= up_to) {
    const PendingBatch& batch = pending.front();
    for (size_t i = 0; i < batch.rows.size(); ++i) {
      // A newer change of the key, in this batch or another, keeps it.
      if (batch.staged[i]->second.row == &batch.rows[i]) overlay.erase(batch.staged[i]);
    }
    pending.pop_front();
  }
  while (!waiting.empty() && waiting.begin()->first <= up_to) {
    auto first = waiting.begin();
    OneShot<Status>* waiter = first->second;
    waiting.erase(first);
    waiter->Set(Status());
  }
}

// Whether the failed write reached the disk shows at the next start; until then nothing may build on it. One that had no
// room did not: that is all that is lacking.
void MetaStore::Impl::Failed(Error error) {
  out_of_room = error.code == Code::kNoSpace;
  PICKET_LOG(env, kError, "{}; the metadata store refuses changes {}", error.message,
             out_of_room ? "until there is room" : "from now on");
  cause = error.message;
  if (error.code == Code::kCorrupt) {
    damage = std::move(error).WithNextStep("restore the metadata from a backup: picket-master restore");
  }
  Error lost = out_of_room ? Error(Code::kReadOnly, "the change is not made: " + cause)
                                 .WithNextStep("make room on the master's disk: it goes on by itself then")
                           : Error(Code::kUnavailable, "whether the change is durable is unknown: " + cause)
                                 .WithNextStep("restart the master when its disk is well; then repeat the request");
  failure = std::move(lost);
  pending.clear();
  overlay.clear();
  rows.Clear();
  staged = durable;
  for (Fn& fn : on_failure) fn();
  auto woken = std::exchange(waiting, {});
  for (auto& [revision, waiter] : woken) waiter->Set(Fail(*failure));
}

}  // namespace picket
