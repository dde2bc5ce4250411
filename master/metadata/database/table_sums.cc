#include "master/metadata/database/table_sums.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <vector>

#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"
#include "common/env/cache_misses.h"
#include "master/metadata/database/leveldb_support.h"

namespace picket {
namespace {

constexpr std::string_view kMagic = "PCKTSUM1";
constexpr size_t kRecordBytes = 24;  // number, size, checksum of the table; chain
constexpr size_t kReadBytes = 256 << 10;

std::string_view BaseName(std::string_view path) { return path.substr(path.rfind('/') + 1); }

std::string Record(uint64_t number, const TableSum& sum, uint32_t* chain) {
  std::string out;
  PutFixed(&out, number);
  PutFixed(&out, sum.size);
  PutFixed(&out, sum.crc);
  *chain = Crc32c(out, *chain);
  PutFixed(&out, *chain);
  return out;
}

// DB::Get would pass NotFound on, where it means that the row does not exist.
leveldb::Status MissingTableIsCorruption(const leveldb::Status& s, const std::string& path) {
  return s.IsNotFound() ? leveldb::Status::Corruption(path, "the table is missing") : s;
}

}  // namespace

std::optional<uint64_t> TableNumber(std::string_view path) {
  const std::string_view name = BaseName(path);
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
  const std::string_view rest = name.substr(static_cast<size_t>(end - name.data()));
  if (error != std::errc() || (rest != ".ldb" && rest != ".sst")) return std::nullopt;
  return number;
}

// LevelDB reads a table by its footer, and then by whole blocks, each with the kind of compression and a masked CRC32C
// behind it.
class TableSums::Checked final : public leveldb::RandomAccessFile {
 public:
  Checked(std::string path, uint64_t footer, leveldb::RandomAccessFile* file)
      : path_(std::move(path)), footer_(footer), file_(file) {}
  leveldb::Status Read(uint64_t offset, size_t size, leveldb::Slice* result, char* scratch) const override {
    const leveldb::Status s = file_->Read(offset, size, result, scratch);
    if (!s.ok()) return MissingTableIsCorruption(s, path_);
    if (result->size() != size || size < kTrailerBytes) return leveldb::Status::Corruption(path_, "the table is cut");
    if (offset >= footer_) {
      return PointsIntoFile({result->data(), size}) ? s : leveldb::Status::Corruption(path_, "the footer is damaged");
    }
    const size_t covered = size - sizeof(uint32_t);
    const uint32_t crc = UnmaskLevelDbCrc(LoadFixed<uint32_t>(result->data() + covered));
    if (crc == Crc32c(result->data(), covered) || PICKET_MUTANT(meta_block_crc)) return s;
    return leveldb::Status::Corruption(path_, "a block does not match its checksum");
  }

  static constexpr uint64_t kFooterBytes = 48;

 private:
  static constexpr uint64_t kTrailerBytes = 5;

  // The footer has no checksum, and LevelDB allocates whatever sizes its two block handles give.
  bool PointsIntoFile(std::string_view footer) const {
    for (int handle = 0; handle < 2; ++handle) {
      const auto offset = TakeLevelDbVarint(&footer);
      const auto size = TakeLevelDbVarint(&footer);
      if (!offset || !size || *offset > footer_ || *size > footer_) return false;
      if (*offset + *size + kTrailerBytes > footer_) return false;
    }
    return true;
  }

  const std::string path_;
  const uint64_t footer_;
  const std::unique_ptr<leveldb::RandomAccessFile> file_;
};

// A table's file gives its sum when it is synced, which LevelDB does once, at its end.
class TableSums::Watched final : public leveldb::WritableFile {
 public:
  Watched(TableSums& sums, std::optional<uint64_t> table, leveldb::WritableFile* file)
      : sums_(sums), table_(table), file_(file) {}
  leveldb::Status Append(const leveldb::Slice& data) override {
    if (table_) {
      sum_.crc = Crc32c(data.data(), data.size(), sum_.crc);
      sum_.size += data.size();
    }
    return file_->Append(data);
  }
  leveldb::Status Close() override { return file_->Close(); }
  leveldb::Status Flush() override { return file_->Flush(); }
  leveldb::Status Sync() override {
    // A write that fails is no sync that was lost.
    if (auto s = file_->Flush(); !s.ok()) return s;
    leveldb::Status s = file_->Sync();
    if (!table_) {
      if (!s.ok()) sums_.lost_a_sync_ = true;
      return s;
    }
    return s.ok() ? sums_.Add(*table_, sum_) : s;
  }

 private:
  TableSums& sums_;
  const std::optional<uint64_t> table_;
  const std::unique_ptr<leveldb::WritableFile> file_;
  TableSum sum_;
};

TableSums::TableSums(leveldb::Env* env, std::string dir) : EnvWrapper(env), dir_(std::move(dir)) {}
TableSums::~TableSums() = default;

leveldb::Status TableSums::Load() {
  const std::lock_guard lock(mutex_);
  std::string bytes;
  if (target()->FileExists(File())) {
    if (auto s = leveldb::ReadFileToString(target(), File(), &bytes); !s.ok()) return s;
  }
  uint32_t chain = Crc32c(kMagic);
  if (bytes.starts_with(kMagic)) {
    for (size_t at = kMagic.size(); at + kRecordBytes <= bytes.size(); at += kRecordBytes) {
      const char* record = bytes.data() + at;
      chain = Crc32c(record, kRecordBytes - sizeof chain, chain);
      if (chain != LoadFixed<uint32_t>(record + kRecordBytes - sizeof chain)) break;
      const auto number = LoadFixed<uint64_t>(record);
      sums_[number] = TableSum{LoadFixed<uint64_t>(record + 8), LoadFixed<uint32_t>(record + 16)};
    }
  }
  // A table that counts and is lost is missed by LevelDB itself.
  std::erase_if(sums_, [this](const auto& entry) { return !target()->FileExists(TablePath(entry.first)); });

  chain_ = Crc32c(kMagic);
  std::string anew(kMagic);
  for (const auto& [number, sum] : sums_) anew += Record(number, sum, &chain_);
  const std::string temporary = File() + ".tmp";
  leveldb::WritableFile* file = nullptr;
  if (auto s = target()->NewWritableFile(temporary, &file); !s.ok()) return s;
  file_.reset(file);
  if (auto s = file_->Append(anew); !s.ok()) return s;
  if (auto s = file_->Sync(); !s.ok()) return s;
  return target()->RenameFile(temporary, File());
}

std::string TableSums::TablePath(uint64_t number) const {
  const std::string path = fmt::format("{}/{:06}.ldb", dir_, number);
  const std::string old = fmt::format("{}/{:06}.sst", dir_, number);
  return !target()->FileExists(path) && target()->FileExists(old) ? old : path;
}

std::optional<TableSum> TableSums::Find(uint64_t number) const {
  const std::lock_guard lock(mutex_);
  const auto it = sums_.find(number);
  return it == sums_.end() ? std::nullopt : std::optional(it->second);
}

leveldb::Status TableSums::Add(uint64_t number, TableSum sum) {
  const std::lock_guard lock(mutex_);
  const std::string record = Record(number, sum, &chain_);
  if (auto s = file_->Append(record); !s.ok()) return s;
  if (auto s = file_->Sync(); !s.ok()) return s;
  sums_[number] = sum;
  return leveldb::Status::OK();
}

leveldb::Status TableSums::Compute(uint64_t number, TableSum* sum) {
  leveldb::SequentialFile* opened = nullptr;
  if (auto s = target()->NewSequentialFile(TablePath(number), &opened); !s.ok()) return s;
  const std::unique_ptr<leveldb::SequentialFile> file(opened);
  std::vector<char> scratch(kReadBytes);
  for (;;) {
    leveldb::Slice read;
    if (auto s = file->Read(scratch.size(), &read, scratch.data()); !s.ok()) return s;
    if (read.empty()) return leveldb::Status::OK();
    sum->crc = Crc32c(read.data(), read.size(), sum->crc);
    sum->size += read.size();
  }
}

leveldb::Status TableSums::NewRandomAccessFile(const std::string& path, leveldb::RandomAccessFile** out) {
  if (cache_misses.refuse) {
    ++cache_misses.count;
    return leveldb::Status::IOError(path, "the table is not open yet");
  }
  uint64_t size = 0;
  if (auto s = target()->GetFileSize(path, &size); !s.ok()) return MissingTableIsCorruption(s, path);
  leveldb::RandomAccessFile* file = nullptr;
  if (auto s = target()->NewRandomAccessFile(path, &file); !s.ok()) return MissingTableIsCorruption(s, path);
  *out = new Checked(path, size - std::min(size, Checked::kFooterBytes), file);
  return leveldb::Status::OK();
}

leveldb::Status TableSums::NewWritableFile(const std::string& path, leveldb::WritableFile** out) {
  leveldb::WritableFile* file = nullptr;
  if (auto s = target()->NewWritableFile(path, &file); !s.ok()) return s;
  *out = new Watched(*this, TableNumber(path), file);
  return leveldb::Status::OK();
}

leveldb::Status TableSums::RemoveFile(const std::string& path) {
  if (const auto number = TableNumber(path)) {
    const std::lock_guard lock(mutex_);
    sums_.erase(*number);
  }
  return target()->RemoveFile(path);
}

}  // namespace picket
