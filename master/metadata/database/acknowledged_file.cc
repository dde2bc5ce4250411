#include "master/metadata/database/acknowledged_file.h"

#include <algorithm>
#include <optional>

#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "master/metadata/database/leveldb_support.h"

namespace picket {
namespace {

constexpr std::string_view kAcknowledgedMagic = "PCKTACK1";
constexpr size_t kAcknowledgedRecordBytes = 12;

std::string AcknowledgedRecord(uint64_t revision) {
  std::string record;
  PutFixed(&record, revision);
  PutFixed(&record, Crc32c(record, Crc32c(kAcknowledgedMagic)));
  return record;
}

}  // namespace

Result<uint64_t> AcknowledgedFile::Read() const {
  PICKET_ASSIGN(content, ReadWholeFile(env_, path_));
  std::optional<uint64_t> highest;
  for (size_t at = kAcknowledgedMagic.size(); at + kAcknowledgedRecordBytes <= content.size();
       at += kAcknowledgedRecordBytes) {
    const auto revision = LoadFixed<uint64_t>(content.data() + at);
    if (content.compare(at, kAcknowledgedRecordBytes, AcknowledgedRecord(revision)) != 0) continue;
    highest = std::max(highest.value_or(0), revision);
  }
  if (highest) return *highest;
  return Fail(Error(Code::kCorrupt, path_ + " has no valid record, so the metadata cannot be shown to be complete")
                  .WithNextStep("remove that file; the next start says how to go on without it"));
}

Status AcknowledgedFile::Reset(uint64_t revision) {
  const std::string temporary = path_ + ".tmp";
  const std::string content = std::string(kAcknowledgedMagic) + AcknowledgedRecord(revision);
  leveldb::WritableFile* opened = nullptr;
  leveldb::Status status = env_->NewWritableFile(temporary, &opened);
  std::unique_ptr<leveldb::WritableFile> file(opened);
  if (status.ok()) status = file->Append(content);
  if (status.ok()) status = file->Sync();
  if (status.ok()) status = env_->RenameFile(temporary, path_);
  if (!status.ok()) return Fail(FromLevelDb(status, "replacing " + path_));
  file_ = std::move(file);
  size_ = content.size();
  return {};
}

Status AcknowledgedFile::Append(uint64_t revision, bool sync) {
  if (file_ == nullptr) return Reset(revision);
  leveldb::Status status = file_->Append(AcknowledgedRecord(revision));
  if (status.ok()) status = sync ? file_->Sync() : file_->Flush();
  if (!status.ok()) {
    file_.reset();
    return Fail(FromLevelDb(status, "writing " + path_));
  }
  size_ += kAcknowledgedRecordBytes;
  return size_ < kSizeMax ? Status() : Reset(revision);
}

}  // namespace picket
