#include "master/metadata/database/needed_files.h"

#include <algorithm>
#include <string_view>

#include "master/metadata/database/table_sums.h"

namespace picket {

NeededFiles::NeededFiles(leveldb::Env* env, const std::string& dir, const std::vector<std::string>& names)
    : EnvWrapper(env), always_checked_{dir + "/CURRENT"} {
  // An opening replaces the logs and the MANIFEST.
  for (const std::string& name : names) {
    if (TableNumber(name)) tables_.insert(std::string(dir).append("/").append(name));
  }
}

void NeededFiles::Add(const std::string& path) {
  const std::string_view name = std::string_view(path).substr(path.rfind('/') + 1);
  const std::lock_guard lock(mutex_);
  if (TableNumber(name)) tables_.insert(path);
  if (name.ends_with(".log") || name.starts_with("MANIFEST-")) always_checked_.insert(path);
}

leveldb::Status NeededFiles::NewWritableFile(const std::string& path, leveldb::WritableFile** out) {
  leveldb::Status status = target()->NewWritableFile(path, out);
  if (status.ok()) Add(path);
  return status;
}

leveldb::Status NeededFiles::RemoveFile(const std::string& path) {
  {
    const std::lock_guard lock(mutex_);
    always_checked_.erase(path);
    tables_.erase(path);
  }
  return target()->RemoveFile(path);
}

Status NeededFiles::Check() {
  const auto check = [this](const std::string& path) -> Status {
    uint64_t size = 0;
    // The second call tells a missing file from a failing disk, which the write reports itself.
    if (FileExists(path) || !GetFileSize(path, &size).IsNotFound()) return {};
    return Fail(Error(Code::kReadOnly, path + " was removed, or its disk unmounted or wiped")
                    .WithNextStep("run 'picket admin backup DIR' before you stop the master, whose open files may be "
                                  "the only copy; then mount the disk and restart it, or restore the cluster"));
  };
  const std::lock_guard lock(mutex_);
  for (const std::string& path : always_checked_) PICKET_TRY(check(path));
  for (size_t i = 0; i < std::min(tables_.size(), kTablesPerCheck); ++i) {
    const auto next = tables_.upper_bound(last_checked_table_);
    last_checked_table_ = next == tables_.end() ? *tables_.begin() : *next;
    PICKET_TRY(check(last_checked_table_));
  }
  return {};
}

}  // namespace picket
