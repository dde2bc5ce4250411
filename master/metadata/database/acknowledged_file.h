// The file meta/acknowledged: a lower bound of the revision that the metadata must reach. A log that has lost its end
// looks the same as one that a crash tore; only a record outside of that log can tell them apart.
//
// 1. A revision is appended after its commit is synced and before it is acknowledged. So the file is never ahead of the
//    durable metadata.
// 2. An append is not synced. It survives the death of the process; after a power cut the bound may be an older one.
// 3. The file is the magic "PCKTACK1" and records of 12 bytes: a revision and the CRC32C of the magic and the revision.
//    The highest valid record counts. The file is created atomically with one record, so one without any is damaged.
// Blocks. Not thread-safe.
#pragma once

#include <leveldb/env.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/error.h"

namespace picket {

class AcknowledgedFile {
 public:
  static constexpr std::string_view kName = "acknowledged";
  // At this size the file is replaced by one with a single record.
  static constexpr uint64_t kSizeMax = 1 << 20;

  AcknowledgedFile(leveldb::Env* env, const std::string& dir) : env_(env), path_(dir + "/" + std::string(kName)) {}

  const std::string& path() const { return path_; }
  // kCorrupt without a valid record.
  Result<uint64_t> Read() const;
  // Replaces the file atomically by one with that revision.
  Status Reset(uint64_t revision);
  // REQUIRES: the revision is durable.
  Status Append(uint64_t revision, bool sync);

 private:
  leveldb::Env* const env_;
  const std::string path_;
  std::unique_ptr<leveldb::WritableFile> file_;  // null after a failed append
  uint64_t size_ = 0;
};

}  // namespace picket
