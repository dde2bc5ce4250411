#include "master/metadata/database/deferred_env.h"

namespace picket {

struct DeferredEnv::NewFile {
  bool is_log() const { return path.ends_with(".log"); }
  leveldb::Status WriteOut() const {
    const leveldb::Status status = on_disk->Append(*content);
    return status.ok() ? on_disk->Sync() : status;
  }

  std::string path;  // under which it was created
  Content content = std::make_shared<std::string>();
  bool closed = false;
  std::unique_ptr<leveldb::WritableFile> on_disk;
};

// Of a file that is complete. A table that recovery wrote is read from memory for as long as LevelDB keeps it open.
class DeferredEnv::Reader final : public leveldb::SequentialFile, public leveldb::RandomAccessFile {
 public:
  explicit Reader(Content content) : content_(std::move(content)) {}
  leveldb::Status Read(uint64_t offset, size_t size, leveldb::Slice* result, char* scratch) const override {
    *result = leveldb::Slice(scratch, offset < content_->size() ? content_->copy(scratch, size, offset) : 0);
    return leveldb::Status::OK();
  }
  leveldb::Status Read(size_t size, leveldb::Slice* result, char* scratch) override {
    Read(position_, size, result, scratch);
    return Skip(result->size());
  }
  leveldb::Status Skip(uint64_t size) override {
    position_ += size;
    return leveldb::Status::OK();
  }

 private:
  const Content content_;
  uint64_t position_ = 0;
};

class DeferredEnv::Writer final : public leveldb::WritableFile {
 public:
  Writer(DeferredEnv& env, std::shared_ptr<NewFile> file) : env_(env), file_(std::move(file)) {}
  leveldb::Status Append(const leveldb::Slice& data) override {
    if (env_.applied_) return file_->on_disk->Append(data);
    const std::lock_guard lock(env_.mutex_);
    file_->content->append(data.data(), data.size());
    return leveldb::Status::OK();
  }
  leveldb::Status Flush() override { return env_.applied_ ? file_->on_disk->Flush() : leveldb::Status::OK(); }
  leveldb::Status Sync() override { return env_.applied_ ? file_->on_disk->Sync() : leveldb::Status::OK(); }
  leveldb::Status Close() override {
    if (env_.applied_) return file_->on_disk->Close();
    const std::lock_guard lock(env_.mutex_);
    file_->closed = true;
    return leveldb::Status::OK();
  }

 private:
  DeferredEnv& env_;
  const std::shared_ptr<NewFile> file_;
};

class DeferredEnv::InfoLog final : public leveldb::Logger {
 public:
  explicit InfoLog(DeferredEnv& env) : env_(env) {}
  void Logv(const char* format, std::va_list arguments) override {
    if (env_.applied_ && env_.info_log_ != nullptr) env_.info_log_->Logv(format, arguments);
  }

 private:
  DeferredEnv& env_;
};

DeferredEnv::DeferredEnv(leveldb::Env* env, std::string dir, const std::vector<std::string>& names)
    : EnvWrapper(env), dir_(std::move(dir)) {
  for (const std::string& name : names) files_[dir_ + "/" + name] = nullptr;
}

DeferredEnv::~DeferredEnv() = default;

void DeferredEnv::Substitute(const std::string& path, std::string content) {
  const std::lock_guard lock(mutex_);
  files_[path] = std::make_shared<std::string>(std::move(content));
}

// Nothing refers to these files yet. The new log stays empty: it must not follow the old logs in a later recovery.
leveldb::Status DeferredEnv::CreateFiles() {
  for (const auto& file : created_) {
    leveldb::WritableFile* opened = nullptr;
    leveldb::Status status = target()->NewWritableFile(file->path, &opened);
    file->on_disk.reset(opened);
    if (status.ok() && !file->is_log()) status = file->WriteOut();
    if (status.ok()) continue;
    for (const auto& written : created_) {
      if (std::exchange(written->on_disk, nullptr) != nullptr) target()->RemoveFile(written->path);
    }
    return status;
  }
  return leveldb::Status::OK();
}

leveldb::Status DeferredEnv::SwitchToNewFiles() {
  for (const Rename& rename : renames_) {
    leveldb::Status status = target()->RenameFile(rename.from, rename.to);
    if (!status.ok() && rename.required) return status;
  }
  // The sync of a MANIFEST includes its directory, and so the new CURRENT.
  for (const auto& file : created_) {
    if (file->closed || !file->path.starts_with(dir_ + "/MANIFEST-")) continue;
    if (leveldb::Status status = file->on_disk->Sync(); !status.ok()) return status;
  }
  for (const auto& file : created_) {
    if (!file->is_log() || file->content->empty()) continue;
    if (leveldb::Status status = file->WriteOut(); !status.ok()) return status;
  }
  return leveldb::Status::OK();
}

leveldb::Status DeferredEnv::Apply() {
  std::vector<Job> jobs;
  {
    const std::lock_guard lock(mutex_);
    target()->CreateDir(dir_);  // usually it exists; any other failure shows in the next call
    leveldb::Status status = lock_ != nullptr ? leveldb::Status::OK() : target()->LockFile(lock_path_, &lock_);
    if (status.ok()) status = CreateFiles();
    if (status.ok()) status = SwitchToNewFiles();
    if (!status.ok()) return status;
    // As in LevelDB, an obsolete file that cannot be removed and an info log that cannot be opened are no errors.
    for (const std::string& path : removals_) target()->RemoveFile(path);
    leveldb::Logger* info_log = nullptr;
    if (target()->NewLogger(info_log_path_, &info_log).ok()) info_log_.reset(info_log);
    for (const auto& file : created_) file->content.reset();
    created_.clear();
    files_.clear();
    jobs = std::exchange(jobs_, {});
    applied_ = true;
  }
  for (const auto& [function, arg] : jobs) target()->Schedule(function, arg);
  return leveldb::Status::OK();
}

// A compaction fails when it creates its first file. One that only moves a table may schedule another.
void DeferredEnv::CancelCompactions() {
  while (!applied_) {
    std::vector<Job> jobs;
    {
      const std::lock_guard lock(mutex_);
      cancelled_ = true;
      jobs = std::exchange(jobs_, {});
    }
    if (jobs.empty()) return;
    for (const auto& [function, arg] : jobs) function(arg);
  }
}

DeferredEnv::Content DeferredEnv::InMemory(const std::string& path) {
  if (applied_) return nullptr;
  const std::lock_guard lock(mutex_);
  const auto file = files_.find(path);
  return file == files_.end() ? nullptr : file->second;
}

leveldb::Status DeferredEnv::NewSequentialFile(const std::string& path, leveldb::SequentialFile** out) {
  Content content = InMemory(path);
  if (content == nullptr) return target()->NewSequentialFile(path, out);
  *out = new Reader(std::move(content));
  return leveldb::Status::OK();
}

leveldb::Status DeferredEnv::NewRandomAccessFile(const std::string& path, leveldb::RandomAccessFile** out) {
  Content content = InMemory(path);
  if (content == nullptr) return target()->NewRandomAccessFile(path, out);
  *out = new Reader(std::move(content));
  return leveldb::Status::OK();
}

leveldb::Status DeferredEnv::GetFileSize(const std::string& path, uint64_t* size) {
  const Content content = InMemory(path);
  if (content == nullptr) return target()->GetFileSize(path, size);
  *size = content->size();
  return leveldb::Status::OK();
}

leveldb::Status DeferredEnv::NewWritableFile(const std::string& path, leveldb::WritableFile** out) {
  if (applied_) return target()->NewWritableFile(path, out);
  const std::lock_guard lock(mutex_);
  if (cancelled_) return leveldb::Status::IOError(path, "the database is being closed");
  const auto file = std::make_shared<NewFile>();
  file->path = path;
  created_.push_back(file);
  files_[path] = file->content;
  removals_.erase(path);
  *out = new Writer(*this, file);
  return leveldb::Status::OK();
}

// LevelDB appends to an existing file only with Options::reuse_logs.
leveldb::Status DeferredEnv::NewAppendableFile(const std::string& path, leveldb::WritableFile** /*out*/) {
  return leveldb::Status::NotSupported(path, "appending to an existing file");
}

bool DeferredEnv::FileExists(const std::string& path) {
  if (applied_) return target()->FileExists(path);
  const std::lock_guard lock(mutex_);
  return files_.contains(path);
}

leveldb::Status DeferredEnv::GetChildren(const std::string& dir, std::vector<std::string>* out) {
  if (applied_) return target()->GetChildren(dir, out);
  const std::lock_guard lock(mutex_);
  out->clear();
  for (const auto& [path, content] : files_) out->push_back(path.substr(dir_.size() + 1));
  return leveldb::Status::OK();
}

leveldb::Status DeferredEnv::RemoveFile(const std::string& path) {
  if (applied_) return target()->RemoveFile(path);
  const std::lock_guard lock(mutex_);
  if (files_.erase(path) == 0) return leveldb::Status::NotFound(path);
  removals_.insert(path);
  return leveldb::Status::OK();
}

leveldb::Status DeferredEnv::RenameFile(const std::string& from, const std::string& to) {
  if (applied_) return target()->RenameFile(from, to);
  const std::lock_guard lock(mutex_);
  const auto file = files_.extract(from);
  if (file.empty()) return leveldb::Status::NotFound(from);
  files_[to] = file.mapped();
  removals_.erase(to);
  renames_.push_back({from, to, /*required=*/file.mapped() != nullptr});
  return leveldb::Status::OK();
}

leveldb::Status DeferredEnv::CreateDir(const std::string& /*dir*/) { return leveldb::Status::OK(); }

// Locking creates the file, so a missing one is locked by Apply. Nobody can hold it in the meantime without creating
// it.
leveldb::Status DeferredEnv::LockFile(const std::string& path, leveldb::FileLock** lock) {
  const std::lock_guard guard(mutex_);
  lock_path_ = path;
  if (files_.contains(path)) {
    if (leveldb::Status status = target()->LockFile(path, &lock_); !status.ok()) return status;
  }
  *lock = new leveldb::FileLock();
  return leveldb::Status::OK();
}

leveldb::Status DeferredEnv::UnlockFile(leveldb::FileLock* lock) {
  delete lock;
  const std::lock_guard guard(mutex_);
  return lock_ == nullptr ? leveldb::Status::OK() : target()->UnlockFile(std::exchange(lock_, nullptr));
}

leveldb::Status DeferredEnv::NewLogger(const std::string& path, leveldb::Logger** out) {
  const std::lock_guard lock(mutex_);
  info_log_path_ = path;
  *out = new InfoLog(*this);
  return leveldb::Status::OK();
}

void DeferredEnv::Schedule(void (*function)(void*), void* arg) {
  {
    const std::lock_guard lock(mutex_);
    if (!applied_) {
      jobs_.emplace_back(function, arg);
      return;
    }
  }
  target()->Schedule(function, arg);
}

}  // namespace picket
