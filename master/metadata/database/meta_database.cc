#include "master/metadata/database/meta_database.h"

#include <fmt/format.h>
#include <leveldb/cache.h>
#include <leveldb/db.h>
#include <leveldb/filter_policy.h>
#include <leveldb/write_batch.h>

#include <algorithm>
#include <atomic>
#include <charconv>
#include <vector>

#include "common/base/ids.h"
#include "common/base/mutation.h"
#include "master/metadata/database/acknowledged_file.h"
#include "master/metadata/database/deferred_env.h"
#include "master/metadata/database/leveldb_support.h"
#include "master/metadata/database/needed_files.h"
#include "master/metadata/database/range_compactor.h"
#include "master/metadata/database/recovery_files.h"
#include "master/metadata/database/table_sums.h"

namespace picket {
namespace {

// One commit stays far below the memtable, so that a write never waits for a compaction it started.
constexpr size_t kWriteBufferBytes = 16 << 20;
// To open a table, LevelDB reads its index and its filter. Together these keep 128 GiB of tables open.
constexpr size_t kTableBytes = 32 << 20;
constexpr int kOpenTables = 4096;

leveldb::Slice AsSlice(std::string_view s) { return {s.data(), s.size()}; }
std::string_view AsView(const leveldb::Slice& s) { return {s.data(), s.size()}; }

// " 17:123['a' .. 'd']" → 17, 123; nothing for a line that names no table.
std::optional<std::pair<uint64_t, uint64_t>> ParseTable(std::string_view line) {
  std::pair<uint64_t, uint64_t> table;
  if (!line.starts_with(' ')) return std::nullopt;
  const char* const end = line.data() + line.size();
  const auto [colon, number_error] = std::from_chars(line.data() + 1, end, table.first);
  if (number_error != std::errc() || colon == end || *colon != ':') return std::nullopt;
  const auto [bracket, size_error] = std::from_chars(colon + 1, end, table.second);
  if (size_error != std::errc() || bracket == end || *bracket != '[') return std::nullopt;
  return table;
}

std::string Damage(uint64_t number, std::string_view how) {
  return fmt::format("table {:06} of the metadata {}", number, how);
}

// The number of the table that was found damaged last.
std::string DamageNote(const std::string& dir) { return dir + "/damaged"; }

// Before LevelDB can merge that table into others.
Status CheckNotedDamage(TableSums* sums, const std::string& dir) {
  if (!sums->FileExists(DamageNote(dir))) return {};
  std::string text;
  if (const auto s = leveldb::ReadFileToString(sums, DamageNote(dir), &text); !s.ok()) {
    return Fail(FromLevelDb(s, "reading what was damaged"));
  }
  uint64_t number = 0;
  if (FromHex(text, &number)) {
    TableSum now;
    const auto written = sums->Find(number);
    if (!written || !sums->Compute(number, &now).ok() || *written != now) {
      return Fail(CorruptMetadata(Damage(number, "was found damaged, and is not well")));
    }
  }
  sums->RemoveFile(DamageNote(dir));
  return {};
}

// The size of every table, and the checksums of the newest ones up to `verify_bytes`.
Status CheckTablesAtOpen(TableSums* sums, const std::map<uint64_t, uint64_t>& tables, uint64_t verify_bytes) {
  uint64_t verified = 0;
  for (auto table = tables.rbegin(); table != tables.rend(); ++table) {
    const auto [number, size] = *table;
    const std::string path = sums->TablePath(number);
    uint64_t found = 0;
    if (const auto s = sums->GetFileSize(path, &found); !s.ok()) return Fail(FromLevelDb(s, "reading " + path));
    if (found != size) return Fail(CorruptMetadata(fmt::format("the table {} has {} bytes, not {}", path, found, size)));
    if (verified >= verify_bytes || PICKET_MUTANT(meta_start_tables)) continue;
    verified += size;
    TableSum now;
    if (const auto s = sums->Compute(number, &now); !s.ok()) return Fail(FromLevelDb(s, "reading " + path));
    if (const auto written = sums->Find(number); written && *written != now) {
      return Fail(CorruptMetadata(
          fmt::format("the table {} is not as it was written: checksum {:08x}, not {:08x}", path, now.crc, written->crc)));
    }
  }
  return {};
}

}  // namespace

struct MetaDatabase::Impl {
  Impl(leveldb::Env* env, std::string d, const std::vector<std::string>& names)
      : dir(std::move(d)), files(env, dir, names), needed(&files, dir, names), sums(&needed, dir),
        acknowledged_file(&files, dir) {}
  ~Impl() { files.CancelCompactions(); }
  const std::string dir;
  DeferredEnv files;
  NeededFiles needed;
  TableSums sums;
  AcknowledgedFile acknowledged_file;
  std::optional<uint64_t> acknowledged;
  std::string log_damage;
  std::string log_end;
  std::atomic<uint64_t> writes = 0;
  std::unique_ptr<leveldb::Cache> cache;
  std::unique_ptr<const leveldb::FilterPolicy> filter;
  std::unique_ptr<leveldb::DB> db;  // destroyed before those above
  std::optional<RangeCompactor> compactor;
};

MetaDatabase::MetaDatabase(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
MetaDatabase::~MetaDatabase() = default;

Result<std::shared_ptr<MetaDatabase>> MetaDatabase::Open(Env* env, const Options& options) {
  auto database = Prepare(env, options);
  if (database) PICKET_TRY((*database)->Persist());
  return database;
}

Result<std::shared_ptr<MetaDatabase>> MetaDatabase::Prepare(Env* env, const Options& options) {
  leveldb::Env* const disk = env->fs().leveldb_env();
  std::vector<std::string> names;
  if (const auto s = disk->GetChildren(options.dir, &names); !s.ok() && !s.IsNotFound()) {
    return Fail(FromLevelDb(s, "listing " + options.dir));
  }
  auto impl = std::make_unique<Impl>(disk, options.dir, names);
  // Before the logs are read: if they are still being written, they can then only be ahead of it.
  if (impl->files.FileExists(impl->acknowledged_file.path())) {
    const auto acknowledged = impl->acknowledged_file.Read();
    if (!acknowledged) return Fail(acknowledged.error());
    impl->acknowledged = *acknowledged;
  }
  auto recovery = ReadRecoveryFiles(disk, options.dir, names, /*judge_last_record=*/!impl->acknowledged);
  if (!recovery) return Fail(recovery.error());
  for (auto& [path, content] : recovery->valid) impl->files.Substitute(path, std::move(content));
  if (!PICKET_MUTANT(meta_log_damage)) impl->log_damage = std::move(recovery->damage);
  impl->log_end = std::move(recovery->end);
  if (auto s = impl->sums.Load(); !s.ok()) {
    return Fail(FromLevelDb(s, "reading the checksums of the metadata in " + options.dir));
  }
  PICKET_TRY(CheckNotedDamage(&impl->sums, options.dir));
  impl->cache.reset(leveldb::NewLRUCache(options.cache_bytes));
  impl->filter.reset(leveldb::NewBloomFilterPolicy(10));
  leveldb::Options o;
  o.env = &impl->sums;
  o.comparator = CountingComparator();
  o.create_if_missing = true;
  o.paranoid_checks = false;  // ReadRecoveryFiles and TableSums check all that it would, and more
  o.write_buffer_size = kWriteBufferBytes;
  o.max_file_size = kTableBytes;
  o.max_open_files = kOpenTables;
  o.block_cache = impl->cache.get();
  o.filter_policy = impl->filter.get();
  leveldb::DB* db = nullptr;
  if (const auto s = leveldb::DB::Open(o, options.dir, &db); !s.ok()) {
    Error error = FromLevelDb(s, "opening the metadata in " + options.dir);
    // A MANIFEST that has lost the record of a compaction names tables that were rightly removed.
    if (error.message.contains("missing files")) error.message += ", or " + recovery->manifest_end;
    return Fail(std::move(error));
  }
  impl->db.reset(db);
  impl->compactor.emplace(disk, db);
  PICKET_TRY(impl->acknowledged_file.Reset(impl->acknowledged.value_or(0)));
  std::shared_ptr<MetaDatabase> database(new MetaDatabase(std::move(impl)));
  PICKET_TRY(CheckTablesAtOpen(&database->impl_->sums, database->Tables(), options.verify_bytes));
  return database;
}

Status MetaDatabase::Persist() {
  if (!impl_->log_damage.empty()) return Fail(CorruptMetadata(impl_->log_damage));
  const leveldb::Status s = impl_->files.Apply();
  if (!s.ok()) return Fail(FromLevelDb(s, "writing the metadata in " + impl_->dir));
  return {};
}

bool MetaDatabase::persisted() const { return impl_->files.applied(); }
const std::string& MetaDatabase::log_damage() const { return impl_->log_damage; }
const std::string& MetaDatabase::log_end() const { return impl_->log_end; }
std::optional<uint64_t> MetaDatabase::acknowledged() const { return impl_->acknowledged; }

Status MetaDatabase::RecordAcknowledged(uint64_t revision, bool sync) {
  return impl_->acknowledged_file.Append(revision, sync);
}

Result<std::optional<std::string>> MetaDatabase::Get(std::string_view key) const {
  std::string value;
  const leveldb::Status s = impl_->db->Get(leveldb::ReadOptions(), AsSlice(key), &value);
  if (s.IsNotFound()) return std::nullopt;
  if (!s.ok()) return Fail(FromLevelDb(s, "reading the metadata"));
  return value;
}

// ---- cursors ---------------------------------------------------------------------------------------

MetaDatabase::Cursor::Cursor(leveldb::Iterator* it) : it_(it) {}
MetaDatabase::Cursor::Cursor(Cursor&&) noexcept = default;
MetaDatabase::Cursor::~Cursor() = default;
void MetaDatabase::Cursor::Seek(std::string_view key) { it_->Seek(AsSlice(key)); }
void MetaDatabase::Cursor::SeekToFirst() { it_->SeekToFirst(); }
void MetaDatabase::Cursor::SeekToLast() { it_->SeekToLast(); }
void MetaDatabase::Cursor::Next() { it_->Next(); }
void MetaDatabase::Cursor::Prev() { it_->Prev(); }
bool MetaDatabase::Cursor::valid() const { return it_->Valid(); }
std::string_view MetaDatabase::Cursor::key() const { return AsView(it_->key()); }
std::string_view MetaDatabase::Cursor::value() const { return AsView(it_->value()); }
Status MetaDatabase::Cursor::status() const {
  if (it_->status().ok()) return {};
  return Fail(FromLevelDb(it_->status(), "reading the metadata"));
}

MetaDatabase::Cursor MetaDatabase::Read(bool once) const {
  leveldb::ReadOptions options;
  options.fill_cache = !once;
  return Cursor(impl_->db->NewIterator(options));
}

uint64_t MetaDatabase::Comparisons() { return ComparisonsOfThisThread(); }

void MetaDatabase::CompactSoon(std::string begin, std::string end) {
  if (persisted()) impl_->compactor->Request(std::move(begin), std::move(end));
}

bool MetaDatabase::CompactionIsBehind() const { return impl_->compactor->IsBehind(); }

void MetaDatabase::CompactAll() { impl_->db->CompactRange(nullptr, nullptr); }

// ---- writes ----------------------------------------------------------------------------------------

MetaDatabase::Write::Write() : batch_(std::make_unique<leveldb::WriteBatch>()) {}
MetaDatabase::Write::~Write() = default;
void MetaDatabase::Write::Put(std::string_view key, std::string_view value) { batch_->Put(AsSlice(key), AsSlice(value)); }
void MetaDatabase::Write::Remove(std::string_view key) { batch_->Delete(AsSlice(key)); }
size_t MetaDatabase::Write::size() const { return batch_->ApproximateSize(); }
void MetaDatabase::Write::Clear() { batch_->Clear(); }

Status MetaDatabase::CheckFiles() { return persisted() ? impl_->needed.Check() : Status(); }

Status MetaDatabase::Commit(const Write& write, bool sync) {
  leveldb::WriteOptions options;
  options.sync = sync;
  const leveldb::Status s = impl_->db->Write(options, write.batch_.get());
  ++impl_->writes;
  if (s.ok()) {
    if (persisted()) impl_->compactor->NoteRemovals(*write.batch_);
    return {};
  }
  Error error = FromLevelDb(s, "writing the metadata");
  // What the system could not sync it may have forgotten: then nothing is known, whatever the reason.
  if (impl_->sums.lost_a_sync() && error.code != Code::kCorrupt) error.code = Code::kIoError;
  return Fail(std::move(error));
}

uint64_t MetaDatabase::writes() const { return impl_->writes; }

// ---- tables ----------------------------------------------------------------------------------------

std::map<uint64_t, uint64_t> MetaDatabase::Tables() const {
  std::map<uint64_t, uint64_t> tables;
  std::string text;
  if (!impl_->db->GetProperty("leveldb.sstables", &text)) return tables;
  for (size_t at = 0; at < text.size();) {
    const size_t end = std::min(text.find('\n', at), text.size());
    if (const auto table = ParseTable(std::string_view(text).substr(at, end - at))) tables.insert(*table);
    at = end + 1;
  }
  return tables;
}

Result<MetaDatabase::TableCheck> MetaDatabase::CheckTable(uint64_t number, uint64_t size) {
  TableSum now;
  const leveldb::Status read = impl_->sums.Compute(number, &now);
  const auto written = impl_->sums.Find(number);
  TableCheck check;
  if (!Tables().contains(number)) return check;  // merged into others meanwhile
  if (read.IsNotFound()) {
    check.problem = Damage(number, "is lost");
  } else if (!read.ok()) {
    return Fail(FromLevelDb(read, Damage(number, "cannot be read")));
  } else if (now.size != size) {
    check.problem = Damage(number, fmt::format("has {} bytes, not {}", now.size, size));
  } else if (written && *written != now && !PICKET_MUTANT(meta_table_sums)) {
    check.problem = Damage(number, fmt::format("is not as it was written: checksum {:08x}, not {:08x}", now.crc, written->crc));
  } else if (!written) {
    check.unknown = true;
    if (const auto s = impl_->sums.Add(number, now); !s.ok()) return Fail(FromLevelDb(s, "keeping a table's checksum"));
  }
  if (!check.problem.empty()) {
    // Without the note the next start finds it later; what is known now counts.
    leveldb::WritableFile* opened = nullptr;
    if (impl_->sums.NewWritableFile(DamageNote(impl_->dir), &opened).ok()) {
      const std::unique_ptr<leveldb::WritableFile> note(opened);
      if (note->Append(ToHex(number)).ok()) note->Sync();
    }
  }
  return check;
}

}  // namespace picket
