#include "master/metadata/database/recovery_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <optional>
#include <string_view>

#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "common/env/zeros.h"
#include "master/metadata/database/acknowledged_file.h"
#include "master/metadata/database/leveldb_support.h"
#include "master/metadata/database/table_sums.h"

namespace picket {
namespace {

// LevelDB's doc/log_format.md, which the MANIFEST follows too. A record is one or more fragments, each within a block
// and with a header of a masked CRC32C (4 bytes), a length (2) and a type (1).
constexpr size_t kLogBlock = 32 << 10;
constexpr size_t kFragmentHeader = 7;
enum FragmentType : uint8_t { kFull = 1, kFirst = 2, kMiddle = 3, kLast = 4 };
// A record of a write-ahead log starts with its first sequence number (8 bytes) and its number of rows (4).
constexpr size_t kBatchHeader = 12;
// Every MANIFEST record after the initial snapshot starts with this tag and the number of the oldest live log.
constexpr char kLogNumberTag = 2;
constexpr size_t kSector = 512;

struct Fragment {
  uint32_t masked_crc = 0;
  uint8_t type = 0;
  std::string_view data;

  bool starts_record() const { return type == kFull || type == kFirst; }
  bool MatchesCrc() const {
    const char type_byte = static_cast<char>(type);
    return UnmaskLevelDbCrc(masked_crc) == Crc32c(data, Crc32c(&type_byte, 1));
  }
};

// Nothing if the type is unknown or the length does not fit. `flip` is XORed into the length and type fields.
std::optional<Fragment> FragmentAt(std::string_view file, size_t at, uint32_t flip = 0) {
  if (at + kFragmentHeader > file.size()) return std::nullopt;
  const uint32_t fields = (LoadFixed<uint32_t>(file.data() + at + 3) >> 8) ^ flip;
  const size_t length = fields & 0xffff;
  const auto type = static_cast<uint8_t>(fields >> 16);
  const size_t room = std::min(file.size() - at, kLogBlock - at % kLogBlock);
  if (type < kFull || type > kLast || kFragmentHeader + length > room) return std::nullopt;
  return Fragment{LoadFixed<uint32_t>(file.data() + at), type, file.substr(at + kFragmentHeader, length)};
}

class LogRecords {
 public:
  explicit LogRecords(std::string_view file) : file_(file) {}

  // Nothing at the end of the file or at the first invalid fragment.
  std::optional<std::string> Next() {
    std::string record;
    for (bool first = true;; first = false) {
      if (const size_t left = kLogBlock - position_ % kLogBlock; left < kFragmentHeader) position_ += left;
      const auto fragment = FragmentAt(file_, position_);
      if (!fragment || fragment->starts_record() != first || !fragment->MatchesCrc()) return std::nullopt;
      record += fragment->data;
      position_ += kFragmentHeader + fragment->data.size();
      if (fragment->type == kFull || fragment->type == kLast) break;
    }
    end_ = position_;
    return record;
  }
  size_t end() const { return end_; }            // of the last complete record
  size_t position() const { return position_; }  // of the fragment at which Next gave up

 private:
  const std::string_view file_;
  size_t position_ = 0;
  size_t end_ = 0;
};

// Whether a write batch that can follow `next_sequence` (0: unknown) starts at or after `from`.
bool HasLaterRecord(std::string_view file, size_t from, uint64_t next_sequence) {
  for (size_t at = from; at + kFragmentHeader <= file.size(); ++at) {
    if (file[at + kFragmentHeader - 1] == 0) continue;  // the zeros that are written ahead
    const auto fragment = FragmentAt(file, at);
    if (!fragment || !fragment->starts_record() || fragment->data.size() < kBatchHeader) continue;
    const uint64_t skipped = LoadFixed<uint64_t>(fragment->data.data()) - next_sequence;
    if ((next_sequence == 0 || skipped <= file.size()) && fragment->MatchesCrc()) return true;
  }
  return false;
}

// Whether the invalid fragment at `at` was written completely and changed afterwards.
bool WasWrittenCompletely(std::string_view file, size_t at) {
  for (int bit = 0; bit < 24; ++bit) {
    const auto repaired = FragmentAt(file, at, uint32_t{1} << bit);
    if (repaired && repaired->MatchesCrc()) return true;
  }
  const auto fragment = FragmentAt(file, at);
  if (!fragment) return false;
  const size_t end = at + kFragmentHeader + fragment->data.size();
  const auto is_zero = [file](size_t from, size_t to) { return IsAllZeros(file.substr(from, to - from)); };
  // A write can also stop within a sector. Complete records end with fewer zeros than this.
  constexpr size_t kTrailingZeros = 16;
  if (end - at >= kTrailingZeros && is_zero(end - kTrailingZeros, end)) return false;
  for (size_t sector = at / kSector * kSector; sector < end; sector += kSector) {
    if (is_zero(std::max(sector, at), std::min(sector + kSector, end))) return false;
  }
  return true;
}

std::optional<uint64_t> LogNumber(std::string_view name) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
  if (error != std::errc() || name.substr(static_cast<size_t>(end - name.data())) != ".log") return std::nullopt;
  return number;
}

// A crash during the creation of a database can leave a MANIFEST and an empty log without CURRENT, but no data.
Status CheckHasNoData(leveldb::Env* env, const std::string& dir, const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    uint64_t size = 0;
    if (LogNumber(name)) {
      const auto status = env->GetFileSize(fmt::format("{}/{}", dir, name), &size);
      if (!status.ok()) return Fail(FromLevelDb(status, "opening the metadata in " + dir));
    }
    if (size > 0 || TableNumber(name) || name == AcknowledgedFile::kName) {
      return Fail(CorruptMetadata(fmt::format("{}/CURRENT is missing, although {} exists", dir, name)));
    }
  }
  return {};
}

// Adds CURRENT and the MANIFEST to `files`. Returns the number of the oldest live log, 0 if there has been none.
Result<uint64_t> ReadManifest(leveldb::Env* env, const std::string& dir, const std::vector<std::string>& names,
                              RecoveryFiles* files) {
  const std::string current_path = dir + "/CURRENT";
  PICKET_ASSIGN(current, ReadWholeFile(env, current_path));
  const std::string name = current.substr(0, current.find('\n'));
  constexpr std::string_view kPrefix = "MANIFEST-";
  if (current != name + "\n" || !name.starts_with(kPrefix) ||
      name.find_first_not_of("0123456789", kPrefix.size()) != std::string::npos) {
    return Fail(CorruptMetadata(current_path + " does not hold the name of a MANIFEST"));
  }
  const std::string path = dir + "/" + name;
  if (std::ranges::find(names, name) == names.end()) {
    return Fail(CorruptMetadata(fmt::format("{} is missing, or {}, which names it, is damaged", path, current_path)));
  }
  PICKET_ASSIGN(manifest, ReadWholeFile(env, path));

  LogRecords records(manifest);
  uint64_t oldest_log = 0;
  while (const auto record = records.Next()) {
    if (!record->starts_with(kLogNumberTag)) continue;
    std::string_view fields = std::string_view(*record).substr(1);
    oldest_log = TakeLevelDbVarint(&fields).value_or(0);
  }
  const bool has_logs = std::ranges::any_of(names, [](const std::string& n) { return LogNumber(n).has_value(); });
  files->manifest_end = fmt::format("{} is cut or damaged at byte {}", path, records.end());
  if (oldest_log == 0 && !CheckHasNoData(env, dir, names)) return Fail(CorruptMetadata(files->manifest_end));
  if (oldest_log != 0 && std::ranges::find(names, std::optional(oldest_log), LogNumber) == names.end()) {
    std::string message = fmt::format("the log {}/{:06}.log is missing", dir, oldest_log);
    if (has_logs) message += ", or " + files->manifest_end;
    return Fail(CorruptMetadata(std::move(message)));
  }
  manifest.resize(records.end());
  files->valid[current_path] = std::move(current);
  files->valid[path] = std::move(manifest);
  return oldest_log;
}

// Cuts `log` after its last usable record and returns the damage, if any. `next_sequence` is 0 before the first record.
std::string CheckLog(const std::string& path, bool oldest, bool judge_last_record, std::string* log,
                     uint64_t* next_sequence) {
  LogRecords records(*log);
  std::string damage;
  size_t usable = 0;
  while (const auto record = records.Next()) {
    const bool continues = record->size() >= kBatchHeader &&
                           (*next_sequence == 0 ? oldest : LoadFixed<uint64_t>(record->data()) == *next_sequence);
    if (!continues) {
      damage = fmt::format("records are missing before byte {} of {}{}", usable, path,
                           usable == 0 ? ": the log before it is cut or damaged" : "");
      break;
    }
    *next_sequence = LoadFixed<uint64_t>(record->data()) + LoadFixed<uint32_t>(record->data() + sizeof(uint64_t));
    usable = records.end();
  }
  if (damage.empty() && (HasLaterRecord(*log, records.position(), *next_sequence) ||
                         (judge_last_record && WasWrittenCompletely(*log, records.position())))) {
    damage = fmt::format("the record at byte {} of {} is corrupt", usable, path);
  }
  log->resize(usable);
  return damage;
}

}  // namespace

Result<RecoveryFiles> ReadRecoveryFiles(leveldb::Env* env, const std::string& dir,
                                        const std::vector<std::string>& names, bool judge_last_record) {
  RecoveryFiles files;
  if (std::ranges::find(names, "CURRENT") == names.end()) {
    PICKET_TRY(CheckHasNoData(env, dir, names));
    return files;
  }
  PICKET_ASSIGN(oldest_log, ReadManifest(env, dir, names, &files));

  std::map<uint64_t, std::string> logs;
  for (const std::string& name : names) {
    const auto number = LogNumber(name);
    if (number && *number >= oldest_log) logs[*number] = fmt::format("{}/{}", dir, name);
  }
  uint64_t next_sequence = 0;
  for (const auto& [number, path] : logs) {
    std::string& valid = files.valid[path];
    if (!files.damage.empty()) continue;
    PICKET_ASSIGN(log, ReadWholeFile(env, path));
    valid = std::move(log);
    files.damage = CheckLog(path, number == oldest_log, judge_last_record, &valid, &next_sequence);
    files.end = fmt::format("the valid records of {} end at byte {}", path, valid.size());
  }
  return files;
}

}  // namespace picket
